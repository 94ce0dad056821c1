"""The objects of a swarm, against golden files: a change here changes the clusters of users."""

from __future__ import annotations

import base64
from typing import Any

import pytest
import yaml

from gossipswarm_agent.core.settings import DEFAULTS, merge
from gossipswarm_agent.runtime import configuration
from gossipswarm_operator import model
from gossipswarm_operator.builders import Common, Facts, build
from gossipswarm_operator.builders.services import pod_monitor
from gossipswarm_operator.keyring import Key, Ring
from support.operator.specs import SWARMS
from support.operator.world import CERTIFICATE, IMAGE, swarm_source

COMMON = Common(IMAGE)
KEY = Key(base64.b64encode(bytes(range(32))).decode())


def objects(spec: dict[str, Any], common: Common = COMMON) -> list[dict[str, Any]]:
    swarm = model.parse(swarm_source(**spec))
    declared = {
        f"demo-{region}-{n}": region
        for region in swarm.regions
        for n in range(swarm.replicas(region))
    }
    facts = Facts(
        common=common,
        replicas={region: swarm.replicas(region) for region in swarm.regions},
        declared=declared,
        settings=swarm.settings,
        ring=Ring((KEY,)) if swarm.encrypted else None,
        tokens={"read": "read-token", "write": "write-token"},
        certificate={} if swarm.spec.api.tls.secret_name else CERTIFICATE,
    )
    return build(swarm, facts)


def text(spec: dict[str, Any]) -> str:
    class Plain(yaml.SafeDumper):
        def ignore_aliases(self, data: Any) -> bool:
            return True

    return yaml.dump_all(objects(spec), Dumper=Plain, sort_keys=False, width=120)


@pytest.mark.parametrize("name", SWARMS)
def test_swarm_objects_match_the_golden_file(name, golden):
    golden(f"operator/{name}.yaml", text(SWARMS[name]))


def containers(name: str) -> list[tuple[dict[str, Any], dict[str, Any]]]:
    return [
        (body["spec"]["template"]["spec"], container)
        for body in objects(SWARMS[name])
        if body["kind"] == "StatefulSet"
        for container in body["spec"]["template"]["spec"]["containers"]
    ]


def test_monitors_use_the_token_of_their_swarm():
    body = pod_monitor(
        model.parse(swarm_source()), {"interval": "30s", "labels": {"release": "prometheus"}}
    )
    assert body["metadata"]["labels"]["release"] == "prometheus"
    (endpoint,) = body["spec"]["podMetricsEndpoints"]
    assert endpoint["authorization"]["credentials"] == {"name": "demo-tokens", "key": "read"}
    assert body["spec"]["selector"]["matchLabels"] == {
        "gossipswarm.io/swarm": "demo",
        "gossipswarm.io/role": "agent",
    }


@pytest.mark.parametrize("name", SWARMS)
def test_pods_meet_the_restricted_security_standard(name):
    for pod, container in containers(name):
        assert pod["securityContext"]["runAsNonRoot"] is True
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        assert container["securityContext"] == {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        }
        assert not {"hostNetwork", "hostPID", "hostIPC"} & pod.keys()
        kinds = {"configMap", "secret", "emptyDir", "persistentVolumeClaim", "projected"}
        assert all(volume.keys() - {"name"} <= kinds for volume in pod["volumes"])


@pytest.mark.parametrize("name", SWARMS)
def test_agents_accept_their_configuration(name):
    (config,) = (body for body in objects(SWARMS[name]) if body["kind"] == "ConfigMap")
    document = yaml.safe_load(config["data"]["agent.yaml"])
    merge(DEFAULTS, document["settings"])
    for _, container in containers(name):
        environment = {
            entry["name"]: entry.get("value", "10.0.0.1").replace("$(NODE_NAME)", "worker")
            for entry in container["env"]
        }
        told = configuration._from_environment(
            {
                name: value
                for name, value in environment.items()
                if name.startswith(configuration.PREFIX)
            }
        )
        options = configuration.build({**document, **told})
        assert options.labels == {"node": "worker"}
        configuration.parse_seeds(options.seeds)


def user_of(spec: dict[str, Any], common: Common = COMMON) -> list[int | None]:
    """User, group and owner of the files of agents."""
    body = next(each for each in objects(spec, common) if each["kind"] == "StatefulSet")
    context = body["spec"]["template"]["spec"]["securityContext"]
    return [context.get(field) for field in ("runAsUser", "runAsGroup", "fsGroup")]


def test_users_of_agents_can_be_chosen_or_left_to_the_cluster():
    assert user_of({}) == [10_001, 10_001, 10_001]
    chosen = {"podTemplate": {"securityContext": {"runAsUser": 7}}}
    assert user_of(chosen) == [7, 10_001, 10_001]
    openshift = Common(IMAGE, assigned_users=True)
    assert user_of({}, openshift) == [None, None, None]
    assert user_of(chosen, openshift) == [7, None, None]
