"""What the chart makes of its values: permissions, pods, monitors and the first swarm."""

from __future__ import annotations

import json
import subprocess

import pytest
import yaml
from charts import generate

from support.chart import golden_objects, needs_helm, objects, of_kind, only, operator_environment

SECRET_VERBS = {"get", "create", "patch", "delete", "update"}
"""What may be done to Secrets: nothing that lists what is there."""


def test_copies_in_the_chart_are_current():
    stale = [path for path, text in generate.without_helm().items() if path.read_text() != text]
    assert not stale + generate.strays(), "run `make manifests`"


@needs_helm
@pytest.mark.slow
def test_rendered_files_are_current():
    for path, text in generate.rendered_files().items():
        assert path.exists(), f"{path}: run `make manifests`"
        assert path.read_text("utf-8") == text, f"{path}: run `make manifests`"


@needs_helm
def test_lint_finds_nothing():
    for path in generate.GOLDEN.glob("*.values.yaml"):
        command = [generate.helm_path(), "lint", "--strict", generate.CHART, "--values", path]
        done = subprocess.run(command, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        assert "[WARNING]" not in done.stdout


def test_plain_manifests_do_not_mention_helm():
    text = (generate.ROOT / "deploy" / "gossipswarm.yaml").read_text("utf-8")
    kinds = [each["kind"] for each in yaml.load_all(text, yaml.CSafeLoader)]
    assert kinds[0] == "Namespace"
    assert "Pod" not in kinds
    assert "MutatingWebhookConfiguration" in kinds
    assert "helm.sh" not in text


@needs_helm
def test_network_policy_ports_are_passed_to_the_operator():
    explicit = {"ports": "Explicit"}
    found = operator_environment(objects({"networkPolicies": explicit}))
    assert found["POLICY_PORTS"] == "explicit"
    assert found["POLICY_EXPLICIT_PORTS"] == "53/UDP,53/TCP,80/TCP,443/TCP"
    found = operator_environment(objects({"networkPolicies": {**explicit, "explicit": []}}))
    assert found["POLICY_EXPLICIT_PORTS"] == ""
    assert not [name for name in operator_environment(golden_objects()) if "POLICY" in name]


@needs_helm
@pytest.mark.parametrize("keep", [True, False])
def test_custom_resource_definitions_are_rendered_unchanged(keep):
    text = generate.render({"crds": {"keep": keep}}, "--show-only", "templates/crds.yaml")
    rendered = {each["metadata"]["name"]: each for each in yaml.load_all(text, yaml.CSafeLoader)}
    sources = [
        yaml.load(path.read_text("utf-8"), yaml.CSafeLoader)
        for path in (generate.ROOT / "crds").glob("*.yaml")
    ]
    assert rendered.keys() == {each["metadata"]["name"] for each in sources}
    for source in sources:
        found = rendered[source["metadata"]["name"]]
        assert found["spec"] == source["spec"]
        annotations = dict(found["metadata"].get("annotations", {}))
        assert annotations.pop("helm.sh/resource-policy", None) == ("keep" if keep else None)
        assert annotations == source["metadata"].get("annotations", {})


# --- permissions ----------------------------------------------------------------------------------


def _rules(role):
    for rule in role["rules"]:
        for resource in rule["resources"]:
            yield resource, set(rule["verbs"])


@needs_helm
def test_objects_are_made_and_secrets_read_only_where_swarms_live():
    """Whoever may make a StatefulSet can mount any Secret of its namespace."""
    found = objects({"swarmNamespaces": ["team-a"]})
    everywhere = dict(_rules(only(found, "ClusterRole", "gossipswarm-operator")))
    assert "secrets" not in everywhere
    assert not {"create", "delete"} & set().union(
        *(verbs for resource, verbs in everywhere.items() if resource != "events")
    )
    swarms = dict(_rules(only(found, "ClusterRole", "gossipswarm-operator-swarms")))
    assert swarms["secrets"] <= SECRET_VERBS
    assert "create" in swarms["statefulsets"]
    bound = [each for each in found if each.get("roleRef", {}).get("name", "").endswith("-swarms")]
    assert {(each["kind"], each["metadata"]["namespace"]) for each in bound} == {
        ("RoleBinding", "team-a"),
        ("RoleBinding", "gossipswarm-system"),
    }
    found = objects({"swarmNamespaces": ["*"]})
    assert only(found, "ClusterRoleBinding", "gossipswarm-operator-swarms")


def test_namespaced_install_has_no_permissions_elsewhere():
    found = golden_objects("namespaced")
    assert not of_kind(found, "ClusterRole")
    assert not of_kind(found, "ClusterRoleBinding")
    places = {each["metadata"]["namespace"] for each in of_kind(found, "RoleBinding")}
    assert places == {"team-a", "team-b", "gossipswarm-system"}
    own = [
        each
        for each in of_kind(found, "Role")
        if each["metadata"]["namespace"] == "gossipswarm-system"
    ]
    assert {resource for role in own for resource, _ in _rules(role)} <= {"leases", "events"}


@needs_helm
def test_each_release_has_a_lease_of_its_own():
    found = objects({}, release="blue")
    lease = operator_environment(found)["LEASE"]
    assert lease == "blue-gossipswarm-operator"
    assert only(found, "Role", f"{lease}-leader")["rules"][-1]["resourceNames"] == [lease]


def test_no_rule_is_a_wildcard():
    found = golden_objects()
    for role in of_kind(found, "ClusterRole") + of_kind(found, "Role"):
        if role["metadata"]["name"].endswith("-view"):
            continue  # whoever may view a namespace may view all our kinds in it, the coming ones too
        for rule in role["rules"]:
            listed = rule["verbs"] + rule["resources"] + rule["apiGroups"]
            assert "*" not in listed, role["metadata"]


# --- what runs ------------------------------------------------------------------------------------


def test_pods_are_locked_down():
    found = golden_objects("everything")
    pods = [each["spec"] for each in of_kind(found, "Pod")]
    pods += [
        each["spec"]["template"]["spec"] for each in found if each["kind"] in ("Deployment", "Job")
    ]
    assert len(pods) == 4
    for pod in pods:
        assert pod["securityContext"]["runAsNonRoot"] is True
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        for container in pod["containers"]:
            assert container["securityContext"] == {
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
                "capabilities": {"drop": ["ALL"]},
            }
            assert container["resources"]["requests"]
            assert container["resources"]["limits"]["memory"]


def test_single_replica_has_no_disruption_budget():
    """It would block every drain of its node."""
    assert of_kind(golden_objects(), "PodDisruptionBudget")
    assert not of_kind(golden_objects("namespaced"), "PodDisruptionBudget")


def test_first_swarm_is_created_by_a_job():
    """As an object of the release it would be deleted with it."""
    found = golden_objects("everything")
    assert not of_kind(found, "GossipSwarm")
    (container,) = only(found, "Job", "gossipswarm-swarm")["spec"]["template"]["spec"]["containers"]
    swarm = json.loads(container["env"][0]["value"])
    name = swarm["metadata"]["name"]
    assert swarm["metadata"]["namespace"] == "gossipswarm-system"
    regions = [region["name"] for region in swarm["spec"]["regions"]]
    assert regions == ["us-east", "us-west", "eu-central"]
    rules = only(found, "Role", "gossipswarm-swarm")["rules"]
    verbs = [(rule.get("resourceNames"), rule["verbs"]) for rule in rules]
    assert verbs == [(None, ["create"]), ([name], ["get", "patch"])]


def test_tests_and_monitors_use_the_tokens_of_the_swarm():
    found = golden_objects("namespaced")
    pod = only(found, "Pod", "gossipswarm-test-swarm")
    assert pod["metadata"]["namespace"] == "team-a"
    assert pod["spec"]["volumes"][0]["secret"]["secretName"] == "prod-tokens"
    # Monitors are made by the operator, beside each swarm.
    told = json.loads(operator_environment(found)["POD_MONITOR"])
    assert told == {"interval": "30s", "labels": {"release": "prometheus"}}
