"""`storage purge --in-etcd` beside a real kube-apiserver. No controller runs, so the tests set phases."""

import json
from contextlib import closing, contextmanager

import pytest

from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints
from tests.unit.compression.encryption.files import document, entry, keyed

pytestmark = pytest.mark.cluster

CORE, JOBS = "/api/v1/namespaces/default", "/apis/batch/v1/namespaces/default/jobs"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
SPEC = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "none"}]}


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    path = tmp_path_factory.mktemp("keys") / "keys.json"
    path.write_bytes(document(entry([keyed("aesgcm", "k")], "secrets")))
    return path


@pytest.fixture(scope="module")
def plane(tmp_path_factory, keys):
    folder = tmp_path_factory.mktemp("in-etcd")
    with (
        EtcdCluster(folder / "etcd", size=1) as etcd,
        ControlPlane(folder / "plane", etcd=etcd, encryption_config=keys) as started,
    ):
        yield started


@pytest.fixture
def purge(etcdmaint, plane):
    return lambda *words: etcdmaint(
        "storage", "purge", *words, "-ndefault", "--in-etcd", "--yes", endpoints(plane.etcd)
    )


@contextmanager
def nospace(plane):
    (member,) = plane.etcd.members
    alarm = {"memberID": str(member.id), "alarm": "NOSPACE"}
    member.gateway.post("/v3/maintenance/alarm", alarm | {"action": "ACTIVATE"})
    try:
        yield
    finally:
        member.gateway.post("/v3/maintenance/alarm", alarm | {"action": "DEACTIVATE"})


def create(plane, path, body, status):
    made = plane.api.request("POST", path, body)
    name = made["metadata"]["name"]
    return plane.api.request("PUT", f"{path}/{name}/status", made | {"status": status})


def create_pod(plane, name, phase, **metadata):
    body = {"metadata": {"name": name, **metadata}, "spec": SPEC | {"nodeName": "node"}}
    return create(plane, f"{CORE}/pods", body, {"phase": phase})


def cached(plane, path, prefix):
    items = plane.api.request("GET", f"{path}?resourceVersion=0")["items"]
    return {name for each in items if (name := each["metadata"]["name"]).startswith(prefix)}


def test_evicted_pods_go_under_nospace_and_a_watcher_hears_of_each(plane, purge):
    evicted = {f"web-{number}" for number in range(100)}
    for name in evicted:
        create_pod(plane, name, "Failed")
    create_pod(plane, "web-held", "Failed", finalizers=["example.com/hold"])
    version = create_pod(plane, "web-runs", "Running")["metadata"]["resourceVersion"]
    with nospace(plane):
        said = purge("pods", "--finished", "--name-prefix=web-")
    assert said.code == 0, said.everything
    assert "100 of 101 pods were deleted." in said.out
    heard = set()
    while heard != evicted:
        # It resumes after each event, which would lose the others of the same revision.
        connection, headers = plane.api.connection()
        path = f"{CORE}/pods?watch=1&timeoutSeconds=20&resourceVersion={version}"
        connection.request("GET", path, headers=headers)
        with closing(connection), connection.getresponse() as answer:
            change = json.loads(answer.readline())
        assert change["type"] == "DELETED"
        heard.add(change["object"]["metadata"]["name"])
        version = change["object"]["metadata"]["resourceVersion"]
    assert cached(plane, f"{CORE}/pods", "web-") == {"web-held", "web-runs"}


def test_jobs_go_after_their_pods(plane, purge):
    at = "2026-01-01T00:00:00Z"
    ended = [{"type": each, "status": "True"} for each in ("SuccessCriteriaMet", "Complete")]
    complete = {"succeeded": 1, "startTime": at, "completionTime": at, "conditions": ended}
    for name, status, phase in (
        ("run-done", complete, "Succeeded"),
        ("run-odd", complete, "Running"),
        ("run-active", {"active": 1, "startTime": at}, "Running"),
    ):
        body = {"metadata": {"name": name}, "spec": {"template": {"spec": SPEC}}}
        uid = create(plane, JOBS, body, status)["metadata"]["uid"]
        owner = {"apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": uid}
        create_pod(plane, f"{name}-pod", phase, ownerReferences=[owner | {"controller": True}])
    with nospace(plane):
        said = purge("jobs", "--finished")
        assert (said.code, "2 stay: they own Pods" in said.out) == (1, True), said.everything
        assert purge("pods", "--finished", "--name-prefix=run-").code == 0
        assert purge("jobs", "--finished").code == 0
    wait_until(lambda: cached(plane, JOBS, "") == {"run-odd", "run-active"}, "one Job is gone", 30)


def test_encrypted_secrets_need_their_key(plane, purge, keys):
    for name, finalizers in (("old", []), ("held", ["example.com/hold"])):
        body = {"metadata": {"name": name, "finalizers": finalizers}, "stringData": {"a": "hush"}}
        plane.api.request("POST", f"{CORE}/secrets", body)
    said = purge("secrets")
    assert (said.code, cached(plane, f"{CORE}/secrets", "")) == (13, {"old", "held"})
    said = purge("secrets", f"--encryption-config={keys}")
    assert (said.code, "hush" in said.everything) == (0, False), said.everything
    wait_until(lambda: cached(plane, f"{CORE}/secrets", "") == {"held"}, "one Secret is gone", 30)


def test_a_custom_resource_goes_and_the_hooks_that_match_are_named(plane, purge):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "reports", "kind": "Report"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    definition = {"metadata": {"name": "reports.example.com"}, "spec": spec}
    plane.api.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    plane.wait_established("reports.example.com")
    path = "/apis/example.com/v1/namespaces/default/reports"
    report = {"apiVersion": "example.com/v1", "kind": "Report", "metadata": {"name": "r"}}
    plane.api.request("POST", path, report)

    def rules(operation):
        rule = {"apiGroups": ["example.com"], "apiVersions": ["*"], "resources": ["reports"]}
        return [rule | {"operations": [operation]}]

    # No request of this test matches, so the missing Service is never called.
    hook = {"admissionReviewVersions": ["v1"], "sideEffects": "None"}
    hook |= {"clientConfig": {"service": {"namespace": "default", "name": "none"}}}
    elsewhere = {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}
    webhooks = [
        hook | {"name": "keep.example.com", "rules": rules("DELETE")},
        hook | {"name": "check.example.com", "rules": rules("UPDATE")},
        hook
        | {"name": "far.example.com", "rules": rules("DELETE"), "namespaceSelector": elsewhere},
    ]
    policy = {
        "matchConstraints": {"resourceRules": rules("DELETE")},
        "validations": [{"expression": "false"}],
    }
    binding = {"policyName": "never", "validationActions": ["Deny"]}
    for plural, body in (
        ("validatingwebhookconfigurations", {"webhooks": webhooks}),
        ("validatingadmissionpolicies", {"spec": policy}),
        ("validatingadmissionpolicybindings", {"spec": binding}),
    ):
        plane.api.request("POST", f"{ADMISSION}/{plural}", {"metadata": {"name": "never"}} | body)
    said = purge("reports.example.com")
    assert "including webhook keep.example.com, policy never.\n" in said.out
    assert said.code == 0, said.everything
    wait_until(lambda: not cached(plane, path, ""), "the report is gone", 30)
