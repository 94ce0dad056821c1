"""The chart against a real API server: admission, permissions, and the life of a release."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from charts import generate

from support.chart import needs_helm, objects, of_kind, only
from support.kube import cluster as kube
from support.waiting import wait_until

pytestmark = [pytest.mark.kube, needs_helm]


def _apply(cluster: kube.Cluster, *documents: dict, dry: bool = False) -> None:
    arguments = ["apply", "--server-side", "--force-conflicts", "--filename=-"]
    text = yaml.safe_dump_all(documents)
    cluster.kubectl(*arguments, *(["--dry-run=server"] if dry else []), stdin=text)


@pytest.mark.parametrize(
    "path", sorted(generate.GOLDEN.glob("*.values.yaml")), ids=lambda path: path.name.split(".")[0]
)
def test_the_api_server_accepts_every_object(cluster, namespace, path: Path):
    values = yaml.safe_load(path.read_text("utf-8")) or {}
    values["watchNamespaces"] = [namespace] if values.get("watchNamespaces") else []
    values["priorityClassName"] = ""
    values["test"] = {"swarm": {"name": "prod"}}
    found = objects({**values, "swarmNamespaces": [namespace]}, namespace=namespace)
    # The definitions are the same each time: other tests install them.
    unknown = ("monitoring.coreos.com/", "apiextensions.k8s.io/")
    native = [each for each in found if not each["apiVersion"].startswith(unknown)]
    _apply(cluster, *native, dry=True)
    assert {"Deployment", "Role", "Pod"} <= {each["kind"] for each in native}


def test_pods_pass_the_restricted_standard(cluster, namespace):
    label = "pod-security.kubernetes.io/enforce=restricted"
    cluster.kubectl("label", "namespace", namespace, label)
    found = objects({"test": {"swarm": {"name": "prod"}}}, namespace=namespace)
    template = only(found, "Deployment")["spec"]["template"]
    pods = of_kind(found, "Pod")
    pods.append(
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "operator", "namespace": namespace},
            "spec": {**template["spec"], "serviceAccountName": "default"},
        }
    )
    assert len(pods) == 3
    _apply(cluster, *pods, dry=True)


def _may(
    cluster: kube.Cluster, account: str, verb: str, resource: str, namespace: str = ""
) -> bool:
    """Whether an account may do something to ``group/resource`` in a namespace, or in all."""
    group, _, kind = resource.rpartition("/")
    attributes = {"verb": verb, "group": group, "resource": kind, "namespace": namespace}
    if group == "coordination.k8s.io":
        attributes["name"] = account.rpartition(":")[2]
    place = account.split(":")[2]
    groups = ["system:serviceaccounts", f"system:serviceaccounts:{place}", "system:authenticated"]
    review = {
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SubjectAccessReview",
        "spec": {"user": account, "groups": groups, "resourceAttributes": attributes},
    }
    path = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
    return bool(cluster.request("POST", path, review)["status"]["allowed"])


def _install_roles(cluster: kube.Cluster, values: dict, namespace: str, release: str) -> str:
    kinds = ("Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding", "ServiceAccount")
    found = objects(values, namespace=namespace, release=release)
    _apply(cluster, *(each for each in found if each["kind"] in kinds))
    return f"system:serviceaccount:{namespace}:{release}-gossipswarm-operator"


def test_a_namespaced_operator_has_rights_in_its_namespaces_only(cluster, namespace):
    watched, other = cluster.namespace(), cluster.namespace()
    values = {"watchNamespaces": [watched]}
    account = _install_roles(cluster, values, namespace, f"r-{namespace}")
    for resource in ("apps/statefulsets", "gossipswarm.io/gossipswarms"):
        wait_until(lambda resource=resource: _may(cluster, account, "patch", resource, watched))
        assert not _may(cluster, account, "get", resource, other)
        assert not _may(cluster, account, "list", resource)
    wait_until(lambda: _may(cluster, account, "get", "secrets", watched))
    assert not _may(cluster, account, "list", "secrets", watched)
    assert not _may(cluster, account, "get", "secrets", namespace)
    assert not _may(cluster, account, "get", "secrets", other)
    wait_until(lambda: _may(cluster, account, "patch", "coordination.k8s.io/leases", namespace))
    assert not _may(cluster, account, "get", "coordination.k8s.io/leases", other)


def test_a_cluster_wide_operator_reads_secrets_only_beside_swarms(cluster, namespace):
    home, other = cluster.namespace(), cluster.namespace()
    values = {"swarmNamespaces": [home]}
    account = _install_roles(cluster, values, namespace, f"r-{namespace}")
    wait_until(lambda: _may(cluster, account, "list", "gossipswarm.io/gossipswarms"))
    wait_until(lambda: _may(cluster, account, "patch", "apps/statefulsets", home))
    assert not _may(cluster, account, "patch", "apps/statefulsets", other)
    wait_until(lambda: _may(cluster, account, "get", "secrets", home))
    wait_until(lambda: _may(cluster, account, "get", "secrets", namespace))
    assert not _may(cluster, account, "get", "secrets", other)
    for verb in ("list", "watch"):
        assert not _may(cluster, account, verb, "secrets", home)
    for resource in ("rbac.authorization.k8s.io/roles", "pods", "nodes", "namespaces"):
        assert not _may(cluster, account, "create", resource, other)


class Release:
    """A release. There is no node: no pod ever runs."""

    def __init__(
        self, cluster: kube.Cluster, name: str = "gossipswarm", namespace: str = "default"
    ) -> None:
        self.cluster = cluster
        self._name = name
        self._namespace = namespace

    def helm(self, verb: str, *arguments: str, values: dict | None = None) -> str:
        command = [generate.helm_path(), verb, self._name]
        if verb in ("install", "upgrade"):
            command += [str(generate.CHART), "--values", "-"]
        command += ["--kubeconfig", str(self.cluster.kubeconfig), "--namespace", self._namespace]
        done = subprocess.run(
            [*command, *arguments],
            input=json.dumps(values or {}),
            capture_output=True,
            text=True,
            env={**os.environ, "HOME": str(self.cluster.directory)},
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def names(self, kind: str) -> set[str]:
        shown = self.cluster.kubectl("get", kind, "-A", "-o", "jsonpath={.items[*].metadata.name}")
        return {name for name in shown.stdout.split() if "gossipswarm" in name}


def test_no_two_releases_serve_one_namespace(own_cluster):
    namespace, mine, yours = (own_cluster.namespace() for _ in range(3))
    first, second = (Release(own_cluster, name, namespace) for name in ("first", "second"))

    def serving(*namespaces: str) -> dict:
        return {"crds": {"enabled": False}, "watchNamespaces": namespaces}

    first.helm("install", values=serving(mine))
    with pytest.raises(AssertionError, match=f"{namespace}/first serves {mine} already"):
        second.helm("install", values=serving(yours, mine))
    second.helm("install", values=serving(yours))
    first.helm("upgrade", values=serving(mine, namespace))
    with pytest.raises(AssertionError, match=f"{namespace}/second serves {yours} already"):
        first.helm("upgrade", values=serving(mine, yours))
    second.helm("uninstall", "--no-hooks")
    first.helm("upgrade", values={**serving(), "swarmNamespaces": ["*"]})
    with pytest.raises(AssertionError, match=f"{namespace}/first serves every namespace already"):
        second.helm("install", values={"watchNamespaces": [yours]})
    first.helm("uninstall", "--no-hooks")


@pytest.mark.parametrize("watched", ["watchNamespaces", "swarmNamespaces"])
def test_a_missing_namespace_is_named_before_anything_is_made(own_cluster, watched):
    release = Release(own_cluster, "first", "not-there-yet")
    with pytest.raises(AssertionError, match="there is no namespace absent: make it first"):
        release.helm("install", "--create-namespace", values={watched: ["absent"]})
    assert not release.names("clusterrole")


def test_life_of_a_release(own_cluster):
    """On a cluster that knows nothing of GossipSwarm yet."""
    own_cluster.kubectl("delete", "crd", "--all", "--wait")
    release = Release(own_cluster)
    release.helm("install")
    assert len(release.names("crd")) == 3
    manifest = (generate.ROOT / "examples" / "quickstart.yaml").read_text("utf-8")
    release.cluster.kubectl("apply", "--filename=-", stdin=manifest)
    uid = ("get", "gswarm", "quickstart", "-o", "jsonpath={.metadata.uid}")
    made = release.cluster.kubectl(*uid).stdout

    release.helm("upgrade", values={"log": {"level": "debug"}, "replicas": 1})
    assert not release.names("pdb")
    release.helm("rollback", "1")
    assert release.names("pdb") == {"gossipswarm-operator"}

    release.helm("uninstall", "--no-hooks")
    kinds = "deploy service serviceaccount role rolebinding clusterrole clusterrolebinding pdb"
    assert not [kind for kind in kinds.split() if release.names(kind)]
    assert len(release.names("crd")) == 3
    assert release.cluster.kubectl(*uid).stdout == made

    release.helm("install")
    assert release.cluster.kubectl(*uid).stdout == made, "swarms survive the release"
    release.helm("upgrade", values={"crds": {"keep": False}})
    release.helm("uninstall", "--no-hooks", "--wait")
    assert not release.names("crd")


def _run_job(cluster: kube.Cluster, namespace: str, directory: Path, swarm: dict) -> str:
    """What the Job of a chart with this swarm prints, run here as its ServiceAccount."""
    found = objects({"swarm": {"create": True, **swarm}}, namespace=namespace)
    kinds = ("ServiceAccount", "Role", "RoleBinding")
    _apply(
        cluster,
        *(
            each
            for each in found
            if each["metadata"]["name"] == "gossipswarm-swarm" and each["kind"] in kinds
        ),
    )
    (user,) = yaml.safe_load(
        cluster.as_service_account(namespace, "gossipswarm-swarm").read_text()
    )["users"]
    (directory / "token").write_text(user["user"]["token"])
    (entry,) = yaml.safe_load(cluster.kubeconfig.read_text())["clusters"]
    shutil.copy(entry["cluster"]["certificate-authority"], directory / "ca.crt")
    host, _, port = cluster.server.removeprefix("https://").partition(":")
    (container,) = only(found, "Job", "gossipswarm-swarm")["spec"]["template"]["spec"]["containers"]
    environment = {each["name"]: each["value"] for each in container["env"]}
    done = subprocess.run(
        [sys.executable, *container["command"][1:], *container["args"]],
        env={
            "ACCOUNT": str(directory),
            "KUBERNETES_SERVICE_HOST": host,
            "KUBERNETES_SERVICE_PORT": port,
            **environment,
        },
        capture_output=True,
        text=True,
        timeout=300,
    )
    return done.stdout + done.stderr


def test_the_first_swarm_is_created_and_updated(cluster, namespace, tmp_path):
    east, west = {"name": "us-east"}, {"name": "us-west"}

    def run(spec: dict) -> str:
        return _run_job(cluster, namespace, tmp_path, {"name": "first", "spec": spec})

    def spec() -> dict:
        return cluster.request(
            "GET", f"/apis/gossipswarm.io/v1alpha1/namespaces/{namespace}/gossipswarms/first"
        )["spec"]

    assert run({"regions": [east], "gossip": {"fanout": 4}}) == "created first\n"
    patch = '{"spec": {"gossip": {"redundancy": 3}}}'
    cluster.kubectl("-n", namespace, "patch", "gswarm", "first", "--type=merge", f"--patch={patch}")
    assert run({"regions": [east, west]}) == "applied first\n"
    assert [region["name"] for region in spec()["regions"]] == ["us-east", "us-west"]
    assert spec()["gossip"] == {"redundancy": 3}

    assert "fanuot" in run({"regions": [east], "gossip": {"fanuot": 4}})
