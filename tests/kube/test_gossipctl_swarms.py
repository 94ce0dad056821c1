"""gossipctl on Kubernetes: what it does to objects of a real API server. No agents run."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from gossipctl.failures import NotConverged
from gossipctl.kubernetes import kubeconfig
from gossipctl.kubernetes.api import Api
from gossipctl.kubernetes.partitions import until_enforced
from support import ROOT
from support.cli.gossipctl_process import GOSSIPCTL, SECONDS, CommandLine
from support.kube import gossipctl as commands
from support.kube.cluster import Cluster
from support.ports import free_port
from support.waiting import wait_until

pytestmark = pytest.mark.kube
REGIONS = ["us-east", "us-west", "eu-central"]
INIT = ("--backend", "kubernetes", "swarm", "init", "--regions")


@pytest.fixture
def gossipctl(cluster: Cluster, namespace: str, tmp_path: Path) -> CommandLine:
    """As the administrator, in a namespace without swarms."""
    return commands.as_admin(cluster, namespace, tmp_path)


@pytest.fixture
def swarm(gossipctl: CommandLine) -> CommandLine:
    """The same with a swarm of three regions without agents."""
    gossipctl(*INIT, ",".join(REGIONS))
    return gossipctl


class Objects:
    """Our objects in the namespace of the test."""

    def __init__(self, cluster: Cluster, namespace: str) -> None:
        self._cluster = cluster
        self._path = f"/apis/gossipswarm.io/v1alpha1/namespaces/{namespace}"

    def spec(self, name: str = "gossip", plural: str = "gossipswarms") -> Any:
        return self._cluster.request("GET", f"{self._path}/{plural}/{name}")["spec"]

    def replicas(self) -> list[int]:
        """By region."""
        return [region["replicas"] for region in self.spec()["regions"]]

    def partitions(self) -> list[Any]:
        return list(self._cluster.request("GET", f"{self._path}/swarmpartitions")["items"])

    def report(self, partition: str, status: str, message: str) -> None:
        """What the operator would say of a partition."""
        now = "2026-01-01T00:00:00Z"
        condition = {
            "type": "Enforced",
            "status": status,
            "reason": "Probed",
            "message": message,
            "lastTransitionTime": now,
        }
        found = {"conditions": [condition], "mechanism": "NetworkPolicy", "expiresAt": now}
        self._cluster.request(
            "PATCH",
            f"{self._path}/swarmpartitions/{partition}/status",
            {"status": found},
            "application/merge-patch+json",
        )


@pytest.fixture
def objects(cluster: Cluster, namespace: str) -> Objects:
    return Objects(cluster, namespace)


# --- swarms ---------------------------------------------------------------------------------------


def test_life_of_a_swarm(gossipctl, objects):
    made = gossipctl(*INIT, ",".join(REGIONS), "--max-agents", "150")
    assert (made.json["swarm_id"], made.json["status"]) == ("gossip", "initializing")
    assert objects.spec()["maxAgents"] == 150
    assert objects.replicas() == [0, 0, 0]
    again = gossipctl(*INIT, ",".join(REGIONS), "--max-agents", "150")
    assert again.json == made.json
    assert "there already" in again.stderr
    assert "with regions us-east,us-west,eu-central" in gossipctl(*INIT, "mars", code=2).stderr

    assert gossipctl("swarm", "list").lines == [f"gossip\tinitializing\t0\t{','.join(REGIONS)}\t*"]
    status = gossipctl("swarm", "status", "--verbose").json
    assert status["regions"] == REGIONS
    assert status["agent_counts"]["us-east"] == {"declared": 0, "active": 0}

    assert "--yes" in gossipctl("swarm", "delete", code=2).stderr
    assert "no swarm was named" in gossipctl("swarm", "delete", "--yes", code=2).stderr
    assert gossipctl("swarm", "delete", "gossip", "--yes").stdout == "swarm/gossip deleted\n"
    assert "there is no swarm in namespace" in gossipctl("swarm", "status", code=2).stderr
    assert "nothing to delete" in gossipctl("swarm", "delete", "--yes", "--if-exists").stderr


def test_manifests_are_applied_as_by_kubectl(gossipctl, objects):
    file = ROOT / "examples" / "quickstart.yaml"
    apply = ("--backend", "kubernetes", "swarm", "apply", "-f")
    assert gossipctl(*apply, str(file)).stdout == "swarm/quickstart created\n"
    assert gossipctl(*apply, str(file)).stdout == "swarm/quickstart unchanged\n"
    changed = file.read_text("utf-8").replace("replicasPerRegion: 3", "replicasPerRegion: 2")
    assert "changed: spec.replicasPerRegion" in gossipctl(*apply, "-", stdin=changed).stdout
    assert objects.spec("quickstart")["replicasPerRegion"] == 2
    wrong = changed.replace("replicasPerRegion: 2", "replicasPerRegion: 2\n  gossip: {fanout: 99}")
    refused = gossipctl(*apply, "-", stdin=wrong, code=2).stderr
    assert "spec.gossip.fanout: should be less" in refused


def test_manifests_reach_the_namespace_and_swarm_that_were_named(gossipctl, namespace, objects):
    manifest = """
        apiVersion: gossipswarm.io/v1alpha1
        kind: SwarmConfig
        metadata: {name: shop, namespace: default}
        spec: {swarmRef: {name: production}, prefix: shop, data: {ttl: 60}}
    """
    apply = ("--backend", "kubernetes", "--swarm", "staging", "swarm", "apply", "-f", "-")
    refused = gossipctl(*apply, "--namespace", namespace, stdin=manifest, code=2)
    assert f"SwarmConfig shop is for namespace default, not {namespace}" in refused.stderr
    gossipctl(*apply, stdin=manifest.replace("default", namespace))
    assert objects.spec("shop", "swarmconfigs")["swarmRef"] == {"name": "staging"}


def test_one_of_several_swarms_must_be_named(gossipctl):
    for name in ("one", "two"):
        gossipctl("--swarm", name, *INIT, "a")
    assert "name one with --swarm" in gossipctl("agent", "list", code=2).stderr
    assert "did you mean two?" in gossipctl("--swarm", "tow", "agent", "list", code=2).stderr
    assert gossipctl("--swarm", "two", "agent", "list").stdout == ""


def test_the_selected_swarm_is_the_default_except_for_delete(swarm, objects):
    here = {"GOSSIPSWARM_BACKEND": ""}  # a kubeconfig alone leads nowhere
    assert "no local swarm" in swarm("agent", "list", environment=here, code=2).stderr
    swarm("--backend", "kubernetes", "swarm", "use", "gossip", environment=here)
    swarm("gossip", "config", "--fanout", "5", environment=here)
    assert objects.spec()["gossip"] == {"fanout": 5}
    assert "gossip in namespace" in swarm("swarm", "list", environment=here).stdout
    deleted = swarm("swarm", "delete", "--yes", environment=here, code=2)
    assert "no local swarm" in deleted.stderr


def test_parameters_are_written_to_the_spec(swarm, objects):
    flags = ("--interval", "50", "--mode", "push", "--anti-entropy", "false", "--max-agents", "40")
    swarm("gossip", "config", *flags, "--conflict-resolution-prefixes", "counters=max")
    assert objects.spec()["gossip"] == {
        "interval": "50ms",
        "mode": "Push",
        "antiEntropy": "Disabled",
        "conflictPolicies": [{"prefix": "counters", "resolution": "Max"}],
    }
    assert objects.spec()["maxAgents"] == 40
    refused = swarm("gossip", "config", "--fanout", "99", code=2)
    assert "spec.gossip.fanout" in refused.stderr


# --- replicas -------------------------------------------------------------------------------------


def test_swarms_of_a_repository_are_changed_there(swarm, cluster, namespace, tmp_path):
    path = f"/apis/gossipswarm.io/v1alpha1/namespaces/{namespace}/gossipswarms/gossip"
    query = "?fieldManager=argocd-controller&force=true"
    found = cluster.request("GET", path)
    body = {name: found[name] for name in ("apiVersion", "kind", "spec")}
    body["metadata"] = {"name": "gossip"}
    cluster.request("PATCH", path + query, body, "application/apply-patch+yaml")
    before = cluster.request("GET", path)["spec"]
    for arguments, said in (
        (("gossip", "config", "--fanout", "5"), "fanout: 5"),
        (("agent", "spawn", "--region", "us-east", "--no-wait"), "replicas: 1"),
    ):
        refused = swarm(*arguments, code=1).stderr
        assert "Argo CD applies GossipSwarm gossip" in refused
        assert said in refused
    assert cluster.request("GET", path)["spec"] == before
    changed = {**body, "spec": {**before, "replicasPerRegion": 5}}
    file = tmp_path / "swarm.yaml"
    file.write_text(json.dumps(changed), "utf-8")
    assert "Argo CD applies GossipSwarm gossip" in swarm("swarm", "apply", "-f", str(file)).stderr


def test_concurrent_spawns_all_count(swarm, objects):
    spawn = (GOSSIPCTL, "agent", "spawn", "--region", "us-east", "--no-wait")
    running = [
        subprocess.Popen(spawn, env=swarm.environment, stdout=subprocess.PIPE, text=True)
        for _ in range(10)
    ]
    names = {process.communicate(timeout=SECONDS)[0].split()[0] for process in running}
    assert names == {f"agent/gossip-us-east-{number}" for number in range(10)}
    assert objects.replicas() == [10, 0, 0]


def test_agents_are_spawned_in_the_smallest_region(swarm, objects):
    swarm("gossip", "config", "--max-agents", "4")
    swarm("agent", "spawn", "--count", "2", "--region", "us-east", "--no-wait")
    swarm("agent", "spawn", "--no-wait")
    swarm("agent", "spawn", "--no-wait")
    assert objects.replicas() == [2, 1, 1]
    refused = swarm("agent", "spawn", "--no-wait", code=2)
    assert "would exceed the 4 agents that swarm gossip admits" in refused.stderr
    assert "did you mean us-east?" in swarm("agent", "spawn", "--region", "us-est", code=2).stderr


def test_agents_are_stopped_from_the_end_of_a_region(swarm, objects):
    swarm("agent", "spawn", "--count", "3", "--region", "us-east", "--no-wait")
    refused = swarm("agent", "stop", "gossip-us-east-0", code=2)
    assert "gives up gossip-us-east-2 first" in refused.stderr
    assert swarm("agent", "stop", "us-east-2").stdout == "agent/gossip-us-east-2 stopped\n"
    assert objects.replicas() == [2, 0, 0]
    assert swarm("swarm", "down").stdout == "swarm/gossip is down; its data stays\n"
    assert objects.replicas() == [0, 0, 0]
    assert swarm("swarm", "status").json["status"] == "down"
    assert "was down already" in swarm("swarm", "down").stdout
    swarm("agent", "spawn", "--no-wait")
    swarm("agent", "stop", "--all")
    assert objects.replicas() == [0, 0, 0]


# --- partitions -----------------------------------------------------------------------------------


def test_a_partition_is_an_object_until_it_is_healed(swarm, objects):
    cut = ("network", "partition", "--group1", "us-east", "--group2", "us-west,eu-central")
    process = subprocess.Popen(
        (GOSSIPCTL, *cut, "--duration", "60000", "-o", "json"),
        env=swarm.environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    [made] = wait_until(objects.partitions)
    assert made["spec"]["groups"] == [["us-east"], ["us-west", "eu-central"]]
    assert made["spec"]["duration"] == "60000ms"
    assert made["metadata"]["labels"]["gossipswarm.io/swarm"] == "gossip"
    name = made["metadata"]["name"]
    objects.report(name, "True", "")
    output, told = process.communicate(timeout=SECONDS)
    assert (process.returncode, json.loads(output)["id"]) == (0, name)
    assert "it is the operator that ends the cut in time" in told

    answer = swarm("network", "partition-status")
    assert f"partition {name} is over and still there: does the operator run?" in answer.stderr
    assert (answer.json["status"], len(answer.json["cuts"])) == ("partitioned", 1)
    assert answer.json["groups"] == [["us-east"], ["eu-central", "us-west"]]
    assert swarm("network", "heal-partition", "-o", "json").json["healed"] == [name]
    assert objects.partitions() == []
    assert "nothing to heal" in swarm("network", "heal-partition").stdout


def test_an_unenforced_partition_is_explained(cluster, namespace, objects, monkeypatch):
    body = {
        "apiVersion": "gossipswarm.io/v1alpha1",
        "kind": "SwarmPartition",
        "metadata": {"name": "drill"},
        "spec": {"swarmRef": {"name": "gossip"}, "groups": [["us-east"]]},
    }
    path = f"/apis/gossipswarm.io/v1alpha1/namespaces/{namespace}/swarmpartitions"
    made = cluster.request("POST", path, body)
    objects.report("drill", "Unknown", "no agents")
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    with pytest.raises(NotConverged, match="after 1 s: no agents"):
        until_enforced(Api(kubeconfig.load()), made, seconds=1.0)


@pytest.mark.parametrize(
    ("flags", "complaint"),
    [
        (("--group1", "us-est"), "did you mean us-east?"),
        (("--group1", ",".join(REGIONS)), "nothing would be cut off"),
        (("--one-way", "us-east:us-west"), "both directions or none"),
        (("--groups", "us-east|us-east,us-west"), "us-east is named twice"),
    ],
)
def test_invalid_partitions_are_refused(swarm, objects, flags, complaint):
    assert complaint in swarm("network", "partition", *flags, code=2).stderr
    assert objects.partitions() == []


# --- access ---------------------------------------------------------------------------------------


def test_missing_rights_are_named(cluster, namespace, swarm, tmp_path):
    resources = ("gossipswarms.gossipswarm.io", "swarmpartitions.gossipswarm.io", "pods")
    rights = {resource: ["get", "list"] for resource in resources}
    reader = commands.as_account(cluster, namespace, tmp_path, rights)
    assert reader("agent", "list").stdout == ""
    refused = reader("agent", "spawn", "--no-wait", code=1)
    assert "may not patch gossipswarms.gossipswarm.io in namespace" in refused.stderr
    assert f"kubectl auth can-i patch gossipswarms.gossipswarm.io -n {namespace}" in refused.stderr


def test_an_unreachable_api_server_ends_with_4(gossipctl, tmp_path):
    server = f"https://127.0.0.1:{free_port()}"
    found = {
        "clusters": [{"name": "c", "cluster": {"server": server}}],
        "contexts": [{"name": "c", "context": {"cluster": "c"}}],
        "current-context": "c",
    }
    file = tmp_path / "nowhere"
    file.write_text(json.dumps(found), "utf-8")
    done = gossipctl("agent", "list", code=4, environment={"KUBECONFIG": str(file)})
    assert "no answer from the API server" in done.stderr
    assert "of context c" in done.stderr


def test_regions_namespaces_and_contexts_are_completed(swarm, namespace):
    assert "us-west" in swarm("__complete", "agent", "spawn", "--region", "us-w").stdout
    assert namespace in swarm("__complete", "agent", "list", "--namespace", namespace[:6]).stdout
    assert "test" in swarm("__complete", "agent", "list", "--context", "").stdout


def test_no_heavy_modules_are_imported(swarm):
    """A call has to stay cheap: scripts make hundreds."""
    heavy = ("asyncio", "aiohttp", "msgspec", "rich", "http.client", "dataclasses", "inspect")
    script = (
        "import sys; from gossipctl.main import run; assert run(sys.argv[1:]) == 0;"
        f"print([name for name in {heavy} if name in sys.modules], file=sys.stderr)"
    )
    done = subprocess.run(
        [sys.executable, "-c", script, "agent", "spawn", "--no-wait"],
        env=swarm.environment,
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stderr.splitlines()[-1] == "[]"
