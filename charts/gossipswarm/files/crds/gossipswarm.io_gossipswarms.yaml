apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: gossipswarms.gossipswarm.io
spec:
  group: gossipswarm.io
  scope: Namespaced
  names:
    kind: GossipSwarm
    listKind: GossipSwarmList
    plural: gossipswarms
    singular: gossipswarm
    shortNames: [gswarm]
    categories: [gossip]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicasPerRegion
          statusReplicasPath: .status.replicasPerRegion
          labelSelectorPath: .status.selector
      additionalPrinterColumns:
        - name: Regions
          type: integer
          description: Number of regions
          jsonPath: .status.regionCount
        - name: Ready
          type: string
          description: Agents that are ready, of all that are wanted
          jsonPath: .status.ready
        - name: Converged
          type: string
          description: Whether the agents hold the same state
          jsonPath: .status.conditions[?(@.type=="Converged")].status
        - name: Partition
          type: string
          description: Regions that hear each other, where some do not
          jsonPath: .status.partition
        - name: Version
          type: string
          description: Image that the agents run
          jsonPath: .status.version
        - name: Age
          type: date
          description: Time since the swarm was made
          jsonPath: .metadata.creationTimestamp
        - name: Agents
          type: string
          priority: 1
          description: Agents that hold the newest write, of all
          jsonPath: .status.convergedAgents
        - name: Settings
          type: integer
          priority: 1
          description: Version of the parameters that the agents have
          jsonPath: .status.settingsVersion
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            A swarm of agents that replicate configuration and shared state to each other, in one or more regions.
            Each agent takes reads and writes all the time, also while its region is cut off.
          required: [spec]
          x-kubernetes-validations:
            - rule: "self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
              message: metadata.name must be lower-case letters, digits and inner hyphens, and begin with a letter
              messageExpression: >-
                'metadata.name is %s, but must be lower-case letters, digits and inner hyphens, and begin with a letter, such as
                demo, because a Service is named after it'.format([self.metadata.name])
            - rule: "self.spec.regions.all(region, size(self.metadata.name) + size(region.name) <= 47)"
              message: the names of the swarm and of a region may have 47 characters together
              messageExpression: >-
                'pods are named after the swarm and the region, whose names may have 47 characters together, but %s has %d, which
                is too long with %s'.format([self.metadata.name, size(self.metadata.name), self.spec.regions.filter(region,
                size(self.metadata.name) + size(region.name) > 47).map(region, region.name)])
          properties:
            apiVersion:
              type: string
              description: Version of this kind, gossipswarm.io/v1alpha1.
            kind:
              type: string
              description: Name of this kind, GossipSwarm.
            metadata:
              type: object
            spec:
              type: object
              description: What the swarm is to be. Only regions must be given.
              required: [regions]
              x-kubernetes-validations:
                - rule: >-
                    self.regions.map(region, region.?replicas.orValue(self.replicasPerRegion)).sum() <=
                    self.?maxAgents.orValue(1000)
                  message: the regions may not have more agents together than spec.maxAgents, which is 1000 where it is absent
                  messageExpression: >-
                    'the regions have %d agents together, but spec.maxAgents is %d; it may be up to
                    10000'.format([self.regions.map(region, region.?replicas.orValue(self.replicasPerRegion)).sum(),
                    self.?maxAgents.orValue(1000)])
                - rule: "self.storage.type == oldSelf.storage.type"
                  fieldPath: .storage.type
                  reason: FieldValueForbidden
                  message: cannot be changed in a swarm that exists
                  messageExpression: >-
                    'cannot be changed from %s to %s in a swarm that exists: make a new
                    swarm'.format([oldSelf.storage.type, self.storage.type])
                - rule: >-
                    has(self.storage.storageClassName) == has(oldSelf.storage.storageClassName) &&
                    (!has(self.storage.storageClassName) || self.storage.storageClassName == oldSelf.storage.storageClassName)
                  fieldPath: .storage.storageClassName
                  reason: FieldValueForbidden
                  message: "cannot be changed, because volumes stay in their class: add a region with the other class and remove the old one"
                - rule: >-
                    self.regions.all(region, oldSelf.regions.all(old, old.name != region.name ||
                    ((has(region.storage) && has(region.storage.storageClassName)) == (has(old.storage) && has(old.storage.storageClassName)) &&
                    (!has(region.storage) || !has(region.storage.storageClassName) || region.storage.storageClassName == old.storage.storageClassName))))
                  fieldPath: .regions
                  reason: FieldValueForbidden
                  message: "storageClassName of a region that exists cannot be changed, because volumes stay in their class: add a region with the other class and remove the old one"
                - rule: >-
                    self.storage.type == 'Ephemeral' || quantity(self.storage.size).compareTo(quantity(oldSelf.storage.size)) >= 0
                  fieldPath: .storage.size
                  reason: FieldValueForbidden
                  message: can only grow
                  messageExpression: "'is %s, but was %s already: volumes can only grow'.format([self.storage.size, oldSelf.storage.size])"
                - rule: >-
                    self.storage.type == 'Ephemeral' || self.regions.all(region, oldSelf.regions.all(old, old.name != region.name ||
                    (has(old.storage) && has(old.storage.size)
                    ? has(region.storage) && has(region.storage.size) && quantity(region.storage.size).compareTo(quantity(old.storage.size)) >= 0
                    : !has(region.storage) || !has(region.storage.size) || quantity(region.storage.size).compareTo(quantity(oldSelf.storage.size)) >= 0)))
                  fieldPath: .regions
                  reason: FieldValueForbidden
                  message: storage.size of a region that exists can only grow, and cannot be taken away
              properties:
                regions:
                  type: array
                  description: Regions of the swarm, each with agents of its own. A region that is removed from the list is drained first.
                  minItems: 1
                  maxItems: 64
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    description: A region.
                    required: [name]
                    properties:
                      name:
                        type: string
                        description: Name of the region, such as us-east. It is part of the names of pods.
                        minLength: 1
                        maxLength: 40
                        x-kubernetes-validations:
                          - rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')"
                            message: "must be lower-case letters, digits and inner hyphens, such as us-east"
                            messageExpression: "'is \"%s\", but must be lower-case letters, digits and inner hyphens, such as us-east'.format([self])"
                      replicas:
                        type: integer
                        format: int32
                        description: Agents of this region. Where it is absent, replicasPerRegion says how many.
                        minimum: 0
                        maximum: 1000
                      storage:
                        type: object
                        description: What is different about the volumes of this region.
                        properties:
                          size: &size
                            type: string
                            description: Size of each agent's volume, such as 1Gi. It can only grow. Where it is absent, storage.size says how large.
                            maxLength: 24
                            x-kubernetes-validations: &isSize
                              - rule: "isQuantity(self) && quantity(self).compareTo(quantity('1Mi')) >= 0"
                                message: "must be a quantity of at least 1Mi, such as 512Mi or 1Gi"
                                messageExpression: "'is \"%s\", but must be a quantity of at least 1Mi, such as 512Mi or 1Gi'.format([self])"
                          storageClassName: &storageClassName
                            type: string
                            description: Class of the volumes. Where it is absent, storage.storageClassName says which. It cannot be changed later.
                            minLength: 1
                            maxLength: 253
                      nodeSelector: &nodeSelector
                        type: object
                        description: Labels that a node must have to run these agents. Labels of the region and of podTemplate count together; the region's win.
                        maxProperties: 64
                        additionalProperties:
                          type: string
                          description: Value of the label.
                          maxLength: 63
                      affinity: &affinity
                        type: object
                        description: Where these agents may and should run, as in a pod. That of a region takes the place of podTemplate's.
                        properties:
                          nodeAffinity:
                            type: object
                            description: Nodes, by their labels.
                            properties:
                              requiredDuringSchedulingIgnoredDuringExecution:
                                type: object
                                description: What a node must have.
                                required: [nodeSelectorTerms]
                                x-kubernetes-map-type: atomic
                                properties:
                                  nodeSelectorTerms:
                                    type: array
                                    description: Terms, of which one must hold.
                                    minItems: 1
                                    maxItems: 32
                                    x-kubernetes-list-type: atomic
                                    items: &nodeSelectorTerm
                                      type: object
                                      description: Requirements that must all hold.
                                      x-kubernetes-map-type: atomic
                                      properties:
                                        matchExpressions: &nodeRequirements
                                          type: array
                                          description: Requirements on labels of the node.
                                          maxItems: 32
                                          x-kubernetes-list-type: atomic
                                          items:
                                            type: object
                                            description: A requirement.
                                            required: [key, operator]
                                            properties:
                                              key:
                                                type: string
                                                description: Label or field.
                                                maxLength: 317
                                              operator:
                                                type: string
                                                description: How the values are compared.
                                                enum: [In, NotIn, Exists, DoesNotExist, Gt, Lt]
                                              values:
                                                type: array
                                                description: Values to compare with; none for Exists and DoesNotExist.
                                                maxItems: 128
                                                x-kubernetes-list-type: atomic
                                                items:
                                                  type: string
                                                  description: A value.
                                                  maxLength: 253
                                        matchFields: *nodeRequirements
                              preferredDuringSchedulingIgnoredDuringExecution:
                                type: array
                                description: What a node should have.
                                maxItems: 32
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  description: A preference.
                                  required: [weight, preference]
                                  properties:
                                    weight: &weight
                                      type: integer
                                      format: int32
                                      description: How much it counts, from 1 to 100.
                                      minimum: 1
                                      maximum: 100
                                    preference: *nodeSelectorTerm
                          podAffinity: &podAffinity
                            type: object
                            description: Near other pods.
                            properties:
                              requiredDuringSchedulingIgnoredDuringExecution:
                                type: array
                                description: What must hold.
                                maxItems: 32
                                x-kubernetes-list-type: atomic
                                items: &podAffinityTerm
                                  type: object
                                  description: Which pods, and what near means.
                                  required: [topologyKey]
                                  properties:
                                    topologyKey: &topologyKey
                                      type: string
                                      description: Label of nodes. Nodes with the same value of it are the same place, such as topology.kubernetes.io/zone.
                                      minLength: 1
                                      maxLength: 317
                                    labelSelector: &labelSelector
                                      type: object
                                      description: Pods, by their labels.
                                      x-kubernetes-map-type: atomic
                                      properties:
                                        matchLabels:
                                          type: object
                                          description: Labels that they must have.
                                          maxProperties: 64
                                          additionalProperties:
                                            type: string
                                            description: Value of the label.
                                            maxLength: 63
                                        matchExpressions:
                                          type: array
                                          description: Requirements on their labels.
                                          maxItems: 32
                                          x-kubernetes-list-type: atomic
                                          items:
                                            type: object
                                            description: A requirement.
                                            required: [key, operator]
                                            properties:
                                              key:
                                                type: string
                                                description: Label.
                                                maxLength: 317
                                              operator:
                                                type: string
                                                description: How the values are compared.
                                                enum: [In, NotIn, Exists, DoesNotExist]
                                              values:
                                                type: array
                                                description: Values to compare with; none for Exists and DoesNotExist.
                                                maxItems: 128
                                                x-kubernetes-list-type: atomic
                                                items:
                                                  type: string
                                                  description: A value.
                                                  maxLength: 63
                                    namespaceSelector: *labelSelector
                                    namespaces:
                                      type: array
                                      description: Namespaces of the pods, beside those that namespaceSelector selects.
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                      items:
                                        type: string
                                        description: Name of a namespace.
                                        maxLength: 63
                                    matchLabelKeys: &labelKeys
                                      type: array
                                      description: Labels whose values are taken from the new pod and added to labelSelector.
                                      maxItems: 16
                                      x-kubernetes-list-type: atomic
                                      items:
                                        type: string
                                        description: Label.
                                        maxLength: 317
                                    mismatchLabelKeys: *labelKeys
                              preferredDuringSchedulingIgnoredDuringExecution:
                                type: array
                                description: What should hold.
                                maxItems: 32
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  description: A preference.
                                  required: [weight, podAffinityTerm]
                                  properties:
                                    weight: *weight
                                    podAffinityTerm: *podAffinityTerm
                          podAntiAffinity: *podAffinity
                      tolerations: &tolerations
                        type: array
                        description: Taints of nodes that these agents put up with. Those of the region and of podTemplate count together.
                        maxItems: 32
                        x-kubernetes-list-type: atomic
                        items:
                          type: object
                          description: A toleration.
                          properties:
                            key:
                              type: string
                              description: Key of the taint; every taint where it is absent.
                              maxLength: 317
                            operator:
                              type: string
                              description: Whether the value must be Equal, or the taint need only exist.
                              enum: [Exists, Equal]
                            value:
                              type: string
                              description: Value of the taint.
                              maxLength: 63
                            effect:
                              type: string
                              description: Effect of the taint; every effect where it is absent.
                              enum: [NoSchedule, PreferNoSchedule, NoExecute]
                            tolerationSeconds:
                              type: integer
                              format: int64
                              description: Seconds until an agent goes from a node with a NoExecute taint; never where it is absent.
                      topologySpreadConstraints: &topologySpreadConstraints
                        type: array
                        description: >-
                          How evenly these agents are spread over nodes and zones. Those of a region take the place of podTemplate's. Where
                          there are none, agents of a region are spread over nodes as far as possible. An absent labelSelector is
                          that of the region's agents.
                        maxItems: 8
                        x-kubernetes-list-type: atomic
                        items:
                          type: object
                          description: A constraint.
                          required: [maxSkew, topologyKey, whenUnsatisfiable]
                          properties:
                            maxSkew:
                              type: integer
                              format: int32
                              description: By how many agents two places may differ.
                              minimum: 1
                            topologyKey: *topologyKey
                            whenUnsatisfiable:
                              type: string
                              description: What to do when there is no such place.
                              enum: [DoNotSchedule, ScheduleAnyway]
                            labelSelector: *labelSelector
                            matchLabelKeys: *labelKeys
                            minDomains:
                              type: integer
                              format: int32
                              description: Least number of places.
                              minimum: 1
                            nodeAffinityPolicy: &honorOrIgnore
                              type: string
                              description: Whether nodes that the pod does not select or tolerate count.
                              enum: [Honor, Ignore]
                            nodeTaintsPolicy: *honorOrIgnore
                replicasPerRegion:
                  type: integer
                  format: int32
                  description: Agents of each region that does not say how many itself. kubectl scale changes it.
                  minimum: 0
                  maximum: 1000
                  default: 3
                maxAgents:
                  type: integer
                  format: int32
                  description: Agents that the swarm admits. The regions may not have more together. From 1 to 10000. Where it is absent, 1000, or what was set live.
                  minimum: 1
                  maximum: 10000
                durability:
                  type: string
                  description: >-
                    When a write is acknowledged. Fsync: when it is on the disk. Memory: when it is in memory.
                    Where it is absent, Fsync, or what was set live.
                  enum: [Fsync, Memory]
                image:
                  type: object
                  description: Image of the agents. What is absent is that of the operator's own default.
                  default: {}
                  properties:
                    repository:
                      type: string
                      description: Registry and path, without a tag, such as registry.example.com/gossipswarm/agent.
                      minLength: 1
                      maxLength: 255
                      x-kubernetes-validations:
                        - rule: "self.matches('^[a-z0-9]([a-z0-9._-]*[a-z0-9])?(:[0-9]{1,5})?(/[a-z0-9]([a-z0-9._-]*[a-z0-9])?)*$')"
                          message: "must be a registry and a path in lower case without a tag, such as registry.example.com/gossipswarm/agent; the tag belongs into image.tag"
                          messageExpression: "'is \"%s\", but must be a registry and a path in lower case without a tag, such as registry.example.com/gossipswarm/agent; the tag belongs into image.tag'.format([self])"
                    tag:
                      type: string
                      description: Tag of the image.
                      minLength: 1
                      maxLength: 128
                      x-kubernetes-validations:
                        - rule: "self.matches('^[A-Za-z0-9_][A-Za-z0-9_.-]*$')"
                          message: "must be a tag of an image, such as 1.4.0"
                          messageExpression: "'is \"%s\", but must be a tag of an image, such as 1.4.0'.format([self])"
                    digest:
                      type: string
                      description: Digest of the image, such as sha256:4f6c...; it wins over the tag.
                      maxLength: 71
                      x-kubernetes-validations:
                        - rule: "self.matches('^sha256:[0-9a-f]{64}$')"
                          message: "must be sha256 and 64 hexadecimal digits, such as sha256:4f6c..."
                          messageExpression: "'is \"%s\", but must be sha256 and 64 hexadecimal digits, such as sha256:4f6c...'.format([self])"
                    pullPolicy:
                      type: string
                      description: When a node fetches the image.
                      enum: [Always, IfNotPresent, Never]
                      default: IfNotPresent
                    pullSecrets:
                      type: array
                      description: Secrets of this namespace to fetch the image with.
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      items:
                        type: object
                        description: A Secret.
                        required: [name]
                        properties:
                          name:
                            type: string
                            description: Name of the Secret.
                            minLength: 1
                            maxLength: 253
                gossip:
                  type: object
                  description: >-
                    Parameters of the gossip. Agents take a change live, without a restart. What is set here is kept so;
                    what is absent may be changed live by gossipctl gossip config.
                  properties:
                    fanout:
                      type: integer
                      format: int32
                      description: "Peers that an agent contacts in a round, and arity of the spread trees. Default: 3."
                      minimum: 1
                      maximum: 16
                    interval:
                      type: string
                      description: "Time between rounds, from 10ms to 1m. Default: 100ms."
                      maxLength: 16
                      pattern: &duration '^[0-9]+(\.[0-9]+)?(ms|s|m|h)$'
                      x-kubernetes-validations:
                        - rule: "self.matches('^[0-9]+([.][0-9]+)?(ms|s|m|h)$') && duration(self) >= duration('10ms') && duration(self) <= duration('1m')"
                          message: "must be a duration from 10ms to 1m, such as 100ms"
                          messageExpression: "'is \"%s\", but must be a duration from 10ms to 1m, such as 100ms'.format([self])"
                    mode:
                      type: string
                      description: "Direction of the exchange with random peers. Default: PushPull."
                      enum: [Push, Pull, PushPull]
                    eager:
                      type: string
                      description: >-
                        Whether writes are forwarded on receipt over trees. Disabled is the textbook mode, in which they wait for
                        the next round. Default: Enabled.
                      enum: [Enabled, Disabled]
                    redundancy:
                      type: integer
                      format: int32
                      description: "Spread trees of each origin. Default: 2."
                      minimum: 1
                      maximum: 4
                    convergenceThreshold:
                      type: string
                      description: "Share of agents that counts as converged, from 0 to 1. Default: 0.95."
                      maxLength: 8
                      pattern: &share '^[0-9](\.[0-9]+)?$'
                      x-kubernetes-validations: &isShare
                        - rule: "self.matches('^[0-9]([.][0-9]+)?$') && double(self) >= 0.0 && double(self) <= 1.0"
                          message: "must be a decimal from 0 to 1, such as 0.95"
                          messageExpression: "'is \"%s\", but must be a decimal from 0 to 1, such as 0.95'.format([self])"
                    antiEntropy:
                      type: string
                      description: "Whether agents compare their whole state by checksums from time to time. Default: Enabled."
                      enum: [Enabled, Disabled]
                    antiEntropyInterval:
                      type: string
                      description: "Time between such comparisons, from 100ms to 1h. Default: 10s."
                      maxLength: 16
                      pattern: *duration
                      x-kubernetes-validations:
                        - rule: "self.matches('^[0-9]+([.][0-9]+)?(ms|s|m|h)$') && duration(self) >= duration('100ms') && duration(self) <= duration('1h')"
                          message: "must be a duration from 100ms to 1h, such as 10s"
                          messageExpression: "'is \"%s\", but must be a duration from 100ms to 1h, such as 10s'.format([self])"
                    partitionDetection:
                      type: string
                      description: "Whether cuts between regions are declared. Default: Enabled."
                      enum: [Enabled, Disabled]
                    partitionTimeout:
                      type: string
                      description: "Silence between two regions until they count as cut off, from 100ms to 1m. Default: 300ms."
                      maxLength: 16
                      pattern: *duration
                      x-kubernetes-validations:
                        - rule: "self.matches('^[0-9]+([.][0-9]+)?(ms|s|m|h)$') && duration(self) >= duration('100ms') && duration(self) <= duration('1m')"
                          message: "must be a duration from 100ms to 1m, such as 300ms"
                          messageExpression: "'is \"%s\", but must be a duration from 100ms to 1m, such as 300ms'.format([self])"
                    healingStrategy:
                      type: string
                      description: "What regions do that hear each other again: merge at once, or wait for somebody to say so. Default: MergeLastWriteWins."
                      enum: [MergeLastWriteWins, Merge, Manual]
                    conflictResolution:
                      type: string
                      description: "How writes that did not know of each other are decided. Default: VectorClock."
                      enum: &resolutions [VectorClock, LastWriteWins, Max, Min, Union, Manual]
                    conflictPolicies:
                      type: array
                      description: "How such writes are decided under some prefixes; the longest that fits counts. Default: none."
                      maxItems: 64
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [prefix]
                      items:
                        type: object
                        description: A prefix and its rule.
                        required: [prefix, resolution]
                        properties:
                          prefix: &prefix
                            type: string
                            description: Begin of keys in whole segments, such as counters or app.limits.
                            minLength: 1
                            maxLength: 256
                            x-kubernetes-validations:
                              - rule: "!self.startsWith('$') && self.matches('^([^.]|\\\\\\\\.)+([.]([^.]|\\\\\\\\.)+)*$')"
                                message: "must be dotted segments, none of them empty, such as app.config; what begins with $ is for the swarm itself"
                                messageExpression: "'is \"%s\", but must be dotted segments, none of them empty, such as app.config; what begins with $ is for the swarm itself'.format([self])"
                          resolution:
                            type: string
                            description: How writes under this prefix are decided.
                            enum: *resolutions
                    compression:
                      type: string
                      description: "What is saved on the wire. Delta: only changed leaves travel, and large batches are compressed. Zstd: large batches are compressed. Default: Delta."
                      enum: [None, Delta, Zstd]
                    regionAffinity:
                      type: string
                      description: "Share of exchanges with random peers that stay in the own region, from 0 to 1. Default: 0.7."
                      maxLength: 8
                      pattern: *share
                      x-kubernetes-validations: *isShare
                    crossRegionFanout:
                      type: integer
                      format: int32
                      description: "Edges of a spread tree that enter a region from another. Default: 1."
                      minimum: 1
                      maximum: 8
                    historyVersions:
                      type: integer
                      format: int32
                      description: "Former versions that are remembered of each key; 0 for none. Default: 10."
                      minimum: 0
                      maximum: 1000
                    historyBytes:
                      type: integer
                      format: int32
                      description: "Bytes of values that the former versions of a key may have together. Default: 65536."
                      minimum: 1
                      maximum: 1073741824
                    historyExclude:
                      type: array
                      description: "Prefixes of keys of which no former versions are remembered. Default: none."
                      maxItems: 64
                      x-kubernetes-list-type: set
                      items: *prefix
                    maxClockSkew:
                      type: string
                      description: "How far an agent's clock may be off from the others' before it goes by theirs, from 1ms to 1h. Default: 500ms."
                      maxLength: 16
                      pattern: *duration
                      x-kubernetes-validations:
                        - rule: "self.matches('^[0-9]+([.][0-9]+)?(ms|s|m|h)$') && duration(self) >= duration('1ms') && duration(self) <= duration('1h')"
                          message: "must be a duration from 1ms to 1h, such as 500ms"
                          messageExpression: "'is \"%s\", but must be a duration from 1ms to 1h, such as 500ms'.format([self])"
                    degradedMode:
                      type: string
                      description: "Whether agents refuse writes and only answer reads. Default: Disabled."
                      enum: [Enabled, Disabled]
                    probeInterval:
                      type: string
                      description: "Time between probes by which an agent finds out that another is gone, from 10ms to 1m. Default: 500ms."
                      maxLength: 16
                      pattern: *duration
                      x-kubernetes-validations:
                        - rule: "self.matches('^[0-9]+([.][0-9]+)?(ms|s|m|h)$') && duration(self) >= duration('10ms') && duration(self) <= duration('1m')"
                          message: "must be a duration from 10ms to 1m, such as 500ms"
                          messageExpression: "'is \"%s\", but must be a duration from 10ms to 1m, such as 500ms'.format([self])"
                    suspicionTimeout:
                      type: string
                      description: "Time that an agent has to contradict when others believe that it is gone, from 10ms to 10m. Default: 850ms."
                      maxLength: 16
                      pattern: *duration
                      x-kubernetes-validations:
                        - rule: "self.matches('^[0-9]+([.][0-9]+)?(ms|s|m|h)$') && duration(self) >= duration('10ms') && duration(self) <= duration('10m')"
                          message: "must be a duration from 10ms to 10m, such as 850ms"
                          messageExpression: "'is \"%s\", but must be a duration from 10ms to 10m, such as 850ms'.format([self])"
                api:
                  type: object
                  description: How the agents' HTTP API is reached.
                  default: {}
                  properties:
                    service:
                      type: object
                      description: The Service that clients use. It leads to any agent that is ready.
                      default: {}
                      properties:
                        type:
                          type: string
                          description: Type of the Service.
                          enum: [ClusterIP, NodePort, LoadBalancer]
                          default: ClusterIP
                        annotations:
                          type: object
                          description: Annotations of the Service.
                          maxProperties: 64
                          additionalProperties:
                            type: string
                            description: Value of the annotation.
                            maxLength: 4096
                    tls:
                      type: object
                      description: TLS of the API.
                      properties:
                        mode:
                          type: string
                          description: "Optional: the API speaks TLS at port 7603 and plain HTTP at 7601. Required: it speaks nothing but TLS. Default: Required with a secretName, else Optional."
                          enum: [Disabled, Optional, Required]
                        secretName:
                          type: string
                          description: "Secret of type kubernetes.io/tls, with tls.crt and tls.key. Default: one that the operator makes and renews."
                          minLength: 1
                          maxLength: 253
                hooks:
                  type: object
                  description: What agents do on events.
                  properties:
                    configMapName:
                      type: string
                      description: ConfigMap whose key hooks.yaml holds the hooks.
                      minLength: 1
                      maxLength: 253
                storage:
                  type: object
                  description: Where agents keep their journal.
                  default: {}
                  properties:
                    type:
                      type: string
                      description: >-
                        Persistent: a volume for each agent, which outlives its pod. Ephemeral: a directory that goes with the pod; what
                        it held is fetched from the other agents. It cannot be changed later.
                      enum: [Persistent, Ephemeral]
                      default: Persistent
                    size:
                      type: string
                      description: Size of each agent's volume, such as 1Gi. It can only grow.
                      maxLength: 24
                      default: 1Gi
                      x-kubernetes-validations: *isSize
                    storageClassName:
                      type: string
                      description: Class of the volumes; the cluster's default where it is absent. It cannot be changed later.
                      minLength: 1
                      maxLength: 253
                    retention:
                      type: string
                      description: What becomes of a volume when its agent is removed for good. Retain keeps it, Delete removes it.
                      enum: [Retain, Delete]
                      default: Retain
                update:
                  type: object
                  description: How a change of the pods, such as another image, is rolled out.
                  default: {}
                  properties:
                    strategy:
                      type: string
                      description: >-
                        RegionByRegion: one region after the other, each when the swarm has converged. AllRegions: all at the same time.
                        OnDelete: a pod changes when somebody deletes it.
                      enum: [RegionByRegion, AllRegions, OnDelete]
                      default: RegionByRegion
                    minReady:
                      x-kubernetes-int-or-string: true
                      description: Agents of the swarm that must be ready for an update to go on, as a number or as a share such as 80%. Where it is absent, all.
                      x-kubernetes-validations: &countOrPercent
                        - rule: "type(self) == int ? self >= 0 && self <= 10000 : string(self).size() <= 4 && string(self).matches('^(100|[0-9]{1,2})%$')"
                          message: "must be a number from 0 to 10000 or a share from 0% to 100%"
                          messageExpression: "'is \"%s\", but must be a number from 0 to 10000 or a share from 0%% to 100%%'.format([self])"
                    timeout:
                      type: string
                      description: Time in which a region must be ready and converged, from 1s to 24h; after it the update counts as failed and stops.
                      maxLength: 16
                      default: 10m
                      pattern: *duration
                      x-kubernetes-validations: &longDuration
                        - rule: "self.matches('^[0-9]+([.][0-9]+)?(ms|s|m|h)$') && duration(self) >= duration('1s') && duration(self) <= duration('24h')"
                          message: "must be a duration from 1s to 24h, such as 10m"
                          messageExpression: "'is \"%s\", but must be a duration from 1s to 24h, such as 10m'.format([self])"
                encryption:
                  type: object
                  description: Encryption and authentication between agents.
                  default: {mode: Enabled}
                  x-kubernetes-validations:
                    - rule: "self.mode == oldSelf.mode"
                      fieldPath: .mode
                      reason: FieldValueForbidden
                      message: cannot be changed in a swarm that exists
                      messageExpression: >-
                        'cannot be changed from %s to %s in a swarm that exists, because agents with and without encryption do not
                        understand each other: make a new swarm'.format([oldSelf.mode, self.mode])
                  properties:
                    mode:
                      type: string
                      description: Whether what agents send to each other is encrypted. It cannot be changed later.
                      enum: [Enabled, Disabled]
                      default: Enabled
                    secretName:
                      type: string
                      description: Secret with keys of your own, each 32 bytes in base64. Where it is absent, the operator makes one.
                      minLength: 1
                      maxLength: 253
                    rotation:
                      type: object
                      description: Change of the key.
                      default: {generation: 0}
                      x-kubernetes-validations:
                        - rule: "self.generation >= oldSelf.generation"
                          fieldPath: .generation
                          message: can only be raised
                          messageExpression: "'is %d, but was %d already: it can only be raised'.format([self.generation, oldSelf.generation])"
                      properties:
                        generation:
                          type: integer
                          format: int64
                          description: Raise it to have the key changed, without a moment in which agents do not understand each other.
                          minimum: 0
                          maximum: 1000000
                          default: 0
                pdb:
                  type: object
                  description: PodDisruptionBudget of each region, which limits how many agents may be evicted at a time.
                  default: {}
                  properties:
                    mode:
                      type: string
                      description: Whether there is one.
                      enum: [Enabled, Disabled]
                      default: Enabled
                    maxUnavailable:
                      x-kubernetes-int-or-string: true
                      description: Agents of a region that may be missing, as a number or as a share such as 20%.
                      default: 1
                      x-kubernetes-validations: *countOrPercent
                networkPolicy:
                  type: object
                  description: NetworkPolicy of each region. It leaves the gossip port to agents of the swarm and everything else open.
                  default: {}
                  properties:
                    mode:
                      type: string
                      description: Whether there is one.
                      enum: [Enabled, Disabled]
                      default: Enabled
                podTemplate:
                  type: object
                  description: What the pods of all regions have beside what the operator gives them.
                  default: {}
                  properties:
                    metadata:
                      type: object
                      description: Labels and annotations of the pods.
                      properties:
                        labels:
                          type: object
                          description: Labels, beside the operator's own.
                          maxProperties: 32
                          x-kubernetes-validations:
                            - rule: "self.all(name, size(name) <= 317 && !name.startsWith('gossipswarm.io/') && !name.startsWith('app.kubernetes.io/'))"
                              message: "may not hold labels of gossipswarm.io/ and app.kubernetes.io/: the operator sets those"
                          additionalProperties:
                            type: string
                            description: Value of the label.
                            maxLength: 63
                        annotations:
                          type: object
                          description: Annotations, beside the operator's own.
                          maxProperties: 32
                          x-kubernetes-validations:
                            - rule: "self.all(name, size(name) <= 317 && !name.startsWith('gossipswarm.io/'))"
                              message: "may not hold annotations of gossipswarm.io/: the operator sets those"
                          additionalProperties:
                            type: string
                            description: Value of the annotation.
                            maxLength: 4096
                    resources:
                      type: object
                      description: CPU and memory of an agent.
                      properties:
                        requests: &resources
                          type: object
                          description: Amounts by resource, such as cpu and memory.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            description: A quantity, such as 100m or 256Mi.
                            anyOf: [{type: integer}, {type: string}]
                            pattern: '^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$'
                        limits: *resources
                    priorityClassName:
                      type: string
                      description: Priority class of the pods.
                      maxLength: 253
                    runtimeClassName:
                      type: string
                      description: Runtime class of the pods.
                      maxLength: 253
                    securityContext:
                      type: object
                      description: "Whom agents run as, beside what the operator says. Default: user and group 10001, and on OpenShift what that gives them."
                      properties:
                        runAsUser:
                          type: integer
                          format: int64
                          description: User that agents run as; not root.
                          minimum: 1
                          maximum: 4294967295
                        runAsGroup:
                          type: integer
                          format: int64
                          description: Group that agents run as.
                          minimum: 0
                          maximum: 4294967295
                        fsGroup:
                          type: integer
                          format: int64
                          description: Group that the files on their volumes belong to.
                          minimum: 0
                          maximum: 4294967295
                        fsGroupChangePolicy:
                          type: string
                          description: When files of a volume are given to that group.
                          enum: [Always, OnRootMismatch]
                        supplementalGroups:
                          type: array
                          description: Further groups that agents are in.
                          maxItems: 16
                          x-kubernetes-list-type: set
                          items:
                            type: integer
                            format: int64
                            description: A group.
                            minimum: 0
                            maximum: 4294967295
                        seLinuxOptions:
                          type: object
                          description: SELinux labels of the containers.
                          properties:
                            level:
                              type: string
                              description: Level, such as s0:c123,c456.
                              maxLength: 256
                            role:
                              type: string
                              description: Role.
                              maxLength: 256
                            type:
                              type: string
                              description: Type.
                              maxLength: 256
                            user:
                              type: string
                              description: User.
                              maxLength: 256
                    terminationGracePeriodSeconds:
                      type: integer
                      format: int64
                      description: Seconds that an agent has to hand over what it holds and to say goodbye, from 30 to 3600.
                      minimum: 30
                      maximum: 3600
                      default: 30
                    env:
                      type: array
                      description: Environment of the agent, such as GOSSIPSWARM_LOG_LEVEL.
                      maxItems: 64
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      items:
                        type: object
                        description: A variable.
                        required: [name]
                        x-kubernetes-validations:
                          - rule: "!(has(self.value) && has(self.valueFrom))"
                            message: must have value or valueFrom, not both
                        properties:
                          name:
                            type: string
                            description: Name of the variable.
                            minLength: 1
                            maxLength: 128
                            x-kubernetes-validations:
                              - rule: "self.matches('^[A-Za-z_][A-Za-z0-9_]*$')"
                                message: "must be letters, digits and underscores, and not begin with a digit, such as GOSSIPSWARM_LOG_LEVEL"
                                messageExpression: "'is \"%s\", but must be letters, digits and underscores, and not begin with a digit, such as GOSSIPSWARM_LOG_LEVEL'.format([self])"
                              - rule: >-
                                  !(self in ['NODE_NAME', 'GOSSIPSWARM_CONFIG', 'GOSSIPSWARM_NAME', 'GOSSIPSWARM_REGION', 'GOSSIPSWARM_SWARM',
                                  'GOSSIPSWARM_HOST', 'GOSSIPSWARM_ADVERTISE', 'GOSSIPSWARM_DATA_DIR', 'GOSSIPSWARM_KEYS_FILE',
                                  'GOSSIPSWARM_PLAINTEXT', 'GOSSIPSWARM_GOSSIP_PORT', 'GOSSIPSWARM_API_HOST', 'GOSSIPSWARM_API_PORT',
                                  'GOSSIPSWARM_READ_TOKEN_FILE', 'GOSSIPSWARM_WRITE_TOKEN_FILE', 'GOSSIPSWARM_TLS_CERTIFICATE',
                                  'GOSSIPSWARM_TLS_KEY', 'GOSSIPSWARM_SEEDS', 'GOSSIPSWARM_DECLARED', 'GOSSIPSWARM_SETTINGS',
                                  'GOSSIPSWARM_LABELS', 'GOSSIPSWARM_HOOKS', 'GOSSIPSWARM_DROP_REGIONS', 'GOSSIPSWARM_CUT_FILE'])
                                message: may not be one that the operator sets
                                messageExpression: "'is %s, which the operator sets'.format([self])"
                          value:
                            type: string
                            description: Value of the variable.
                            maxLength: 4096
                          valueFrom:
                            type: object
                            description: Where the value comes from.
                            x-kubernetes-map-type: atomic
                            minProperties: 1
                            maxProperties: 1
                            properties:
                              configMapKeyRef: &keyRef
                                type: object
                                description: A key of an object in this namespace.
                                required: [name, key]
                                properties:
                                  name:
                                    type: string
                                    description: Name of the object.
                                    minLength: 1
                                    maxLength: 253
                                  key:
                                    type: string
                                    description: Key in it.
                                    minLength: 1
                                    maxLength: 253
                                  optional:
                                    type: boolean
                                    description: Whether the pod starts also where there is no such key.
                              secretKeyRef: *keyRef
                              fieldRef:
                                type: object
                                description: A field of the pod.
                                required: [fieldPath]
                                properties:
                                  apiVersion:
                                    type: string
                                    description: Version of the pod's schema, v1.
                                    maxLength: 16
                                  fieldPath:
                                    type: string
                                    description: Path of the field, such as spec.nodeName.
                                    maxLength: 253
                              resourceFieldRef:
                                type: object
                                description: A resource of the agent's container.
                                required: [resource]
                                properties:
                                  containerName:
                                    type: string
                                    description: Name of the container.
                                    maxLength: 63
                                  resource:
                                    type: string
                                    description: Resource, such as limits.memory.
                                    maxLength: 253
                                  divisor:
                                    x-kubernetes-int-or-string: true
                                    description: Unit in which it is given, such as 1Mi.
                    nodeSelector: *nodeSelector
                    affinity: *affinity
                    tolerations: *tolerations
                    topologySpreadConstraints: *topologySpreadConstraints
                reconciliation:
                  type: string
                  description: Whether the operator works on the swarm. Paused leaves everything as it is; the agents go on without it.
                  enum: [Active, Paused]
                  default: Active
            status:
              type: object
              description: What the operator has seen of the swarm.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: Generation of the spec that this status is about.
                replicas:
                  type: integer
                  format: int32
                  description: Pods of agents that exist.
                readyReplicas:
                  type: integer
                  format: int32
                  description: Agents that are ready.
                ready:
                  type: string
                  description: Agents that are ready, of all that are wanted, such as 9/9.
                replicasPerRegion:
                  type: integer
                  format: int32
                  description: Pods that selector selects.
                selector:
                  type: string
                  description: Label selector, for autoscalers, of the agents of the first region that goes by spec.replicasPerRegion.
                regionCount:
                  type: integer
                  format: int32
                  description: Number of regions.
                regions:
                  type: array
                  description: The regions one by one.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    description: A region.
                    required: [name]
                    properties:
                      name:
                        type: string
                        description: Name of the region.
                      desired:
                        type: integer
                        format: int32
                        description: Agents that are wanted.
                      replicas:
                        type: integer
                        format: int32
                        description: Pods of agents that exist.
                      ready:
                        type: integer
                        format: int32
                        description: Agents that are ready.
                      updated:
                        type: integer
                        format: int32
                        description: Agents that are as the spec wants them now.
                      version:
                        type: string
                        description: Tag of the image that they run, such as 1.4.0, or 1.4.0 -> 1.5.0 while it changes.
                partition:
                  type: string
                  description: "Regions that hear each other, where some do not, such as us-east | us-west,eu-central. A hyphen where all do."
                version:
                  type: string
                  description: Tag of the image that the agents run, such as 1.4.0, or 1.4.0 -> 1.5.0 while it changes.
                api:
                  type: string
                  description: What every agent speaks by now, HTTP or HTTPS.
                convergedAgents:
                  type: string
                  description: Agents that hold the newest write, of all, such as 9/9.
                sources:
                  type: array
                  description: ConfigMaps and Secrets that the spec refers to, in the versions that the conditions speak of.
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    description: A ConfigMap or Secret.
                    required: [kind, name, resourceVersion]
                    properties:
                      kind:
                        type: string
                        description: ConfigMap or Secret.
                      name:
                        type: string
                        description: Its name.
                      resourceVersion:
                        type: string
                        description: Its metadata.resourceVersion.
                settingsVersion:
                  type: integer
                  format: int64
                  description: Version of the parameters that the agents have.
                configs:
                  type: object
                  description: SwarmConfigs of the swarm, and what stays of the keys of each when it is deleted.
                  additionalProperties:
                    type: string
                    description: Nothing, Edited (keys that somebody else has changed since) or All.
                keyring:
                  type: object
                  description: Keys that the agents hold. Only their names, never the keys.
                  properties:
                    primary:
                      type: string
                      description: Key that they encrypt with.
                    ids:
                      type: array
                      description: Keys that they understand.
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Name of a key.
                    generation:
                      type: integer
                      format: int64
                      description: Rotation that is finished.
                    step:
                      type: string
                      description: Step of the rotation that is under way.
                conditions:
                  type: array
                  description: What holds and what does not, each with the reason.
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    description: A condition.
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type:
                        type: string
                        description: What it is about.
                        maxLength: 316
                      status:
                        type: string
                        description: Whether it holds.
                        enum: ["True", "False", Unknown]
                      reason:
                        type: string
                        description: Why, in one word, for programs.
                        minLength: 1
                        maxLength: 1024
                      message:
                        type: string
                        description: Why, in words, for people.
                        maxLength: 32768
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: Since when the status is so.
                      observedGeneration:
                        type: integer
                        format: int64
                        minimum: 0
                        description: Generation of the spec that it is about.
