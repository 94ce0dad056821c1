"""GossipSwarm manifests as read by the local backend."""

from __future__ import annotations

import pytest

from gossipctl.local.errors import LocalError
from gossipctl.local.manifest import parse
from support.cli.local_swarms import refusal


def manifest(**spec):
    return {
        "apiVersion": "gossipswarm.io/v1alpha1",
        "kind": "GossipSwarm",
        "metadata": {"name": "demo"},
        "spec": {"regions": [{"name": "us-east"}], **spec},
    }


def test_a_manifest_without_options_has_defaults():
    desired = parse(manifest())
    assert (desired.name, desired.regions) == ("demo", {"us-east": 3})
    assert (desired.settings, desired.max_agents, desired.encryption) == ({}, None, None)


def test_a_regions_replicas_override_the_common_number():
    regions = [{"name": "us-east", "replicas": 1}, {"name": "us-west"}]
    desired = parse(manifest(regions=regions, replicasPerRegion=50))
    assert desired.regions == {"us-east": 1, "us-west": 50}


def test_gossip_parameters_become_agent_settings():
    gossip = {
        "fanout": 4,
        "antiEntropyInterval": "10s",
        "convergenceThreshold": "0.95",
        "mode": "PushPull",
        "interval": "100ms",
        "antiEntropy": "Enabled",
        "conflictPolicies": [{"prefix": "counters", "resolution": "Max"}],
    }
    desired = parse(manifest(gossip=gossip, durability="Memory", maxAgents=7))
    assert desired.max_agents == 7
    assert desired.settings == {
        "durability": "memory",
        "fanout": 4,
        "anti_entropy_interval": 10_000,
        "convergence_threshold": 0.95,
        "mode": "push-pull",
        "interval": 100,
        "anti_entropy": True,
        "conflict_resolution_prefixes": {"counters": "max"},
    }


def test_fields_that_only_a_cluster_knows_are_ignored_and_reported():
    regions = [{"name": "us-east", "nodeSelector": {"zone": "a"}}]
    desired = parse(manifest(regions=regions, storage={"size": "1Gi"}, reconciliation="Paused"))
    assert desired.ignored == (
        "spec.storage",
        "spec.reconciliation",
        "spec.regions[0].nodeSelector",
    )


def test_encryption_is_on_unless_disabled():
    assert parse(manifest(encryption={"mode": "Disabled"})).encryption is False
    desired = parse(manifest(encryption={"secretName": "keys"}))
    assert (desired.encryption, desired.ignored) == (True, ("spec.encryption.secretName",))


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"replicasPerRegoin": 3}, "did you mean replicasPerRegion?"),
        ({"gossip": {"fanuot": 3}}, "did you mean fanout?"),
        ({"gossip": {"maxAgents": 3}}, "it is spec.maxAgents"),
        ({"paused": True}, "unknown field spec.paused"),
        ({"regions": [{"name": "a", "replica": 3}]}, "did you mean replicas?"),
        ({"regions": [{"name": "a", "replica": 3}]}, "unknown field spec.regions[0].replica"),
        ({"regions": []}, "spec.regions must be a list of at least one region"),
        ({"regions": [{"name": "a"}, {"name": "a"}]}, "region a is there twice"),
        (
            {"regions": [{"name": "a", "replicas": -1}]},
            "spec.regions[0].replicas must be an integer",
        ),
        ({"regions": [{"name": "a", "replicas": True}]}, "must be an integer from 0"),
        ({"regions": ["a"]}, "spec.regions[0] must be an object, not a string"),
        ({"regions": [{"name": "US East"}]}, "'US East' is no valid name for a region"),
        ({"regions": [{"name": "a", "replicas": 9}], "maxAgents": 5}, "9 replicas"),
        ({"gossip": []}, "spec.gossip must be an object, not a list"),
        ({"gossip": {"mode": "push-pull"}}, "spec.gossip.mode: expected Push, Pull or PushPull"),
        ({"gossip": {"antiEntropy": True}}, "antiEntropy: expected Enabled or Disabled"),
        ({"gossip": {"interval": 100}}, "interval: expected a duration with a unit"),
        ({"gossip": {"regionAffinity": 0.7}}, "regionAffinity: expected a decimal in quotes"),
        ({"gossip": {"fanout": "3"}}, "fanout: expected a whole number"),
        ({"gossip": {"conflictPolicies": {"a": "Max"}}}, "expected a list of prefixes"),
        ({"durability": "fsync"}, "spec.durability: expected Fsync or Memory, not 'fsync'"),
        ({"encryption": {"mode": "Perhaps"}}, "mode: expected Enabled or Disabled"),
        ({"encryption": "Disabled"}, "spec.encryption must be an object, not a string"),
    ],
)
def test_invalid_fields_are_explained(spec, message):
    error = refusal(parse, manifest(**spec))
    assert error.exit == 2
    assert message in f"{error.message}\n{error.hint}"


@pytest.mark.parametrize(
    ("document", "message"),
    [({"kind": "Deployment"}, "expected apiVersion"), (["a"], "must be an object")],
)
def test_other_documents_are_refused(document, message):
    with pytest.raises(LocalError, match=message) as refused:
        parse(document)
    assert refused.value.exit == 2


@pytest.mark.parametrize("kind", ["SwarmConfig", "SwarmPartition"])
def test_kinds_of_clusters_are_sent_there(kind):
    with pytest.raises(LocalError, match=f"a {kind} is for a cluster") as refused:
        parse({**manifest(), "kind": kind})
    assert "--context" in refused.value.hint
