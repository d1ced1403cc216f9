"""docs/getting-started.md and its exercise: install, connect, defragment."""

import base64
from datetime import timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from etcdmaint.kube.targets.host_record import ANNOTATION, parse_record
from tests.controlplane.processes import wait_until
from tests.node.guide import make_something_to_reclaim
from tests.node.node import ROOT, Node, is_ready
from tests.node.steps import (
    MIB,
    NAMESPACE,
    WHERE,
    logs,
    replicas,
    restarts,
    rows,
)

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]

FIRST_MANIFEST = """\
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdDefrag
metadata:
  name: etcd-now
  namespace: team-a
spec:
  clusterRef:
    name: etcd
  rule:
    all: true
"""


def test_the_chart_works_with_default_values(installed: Node) -> None:
    """Both replicas are Ready and stay so, in a namespace with Pod Security `restricted`."""
    assert [is_ready(pod) for pod in replicas(installed)] == [True, True]
    assert restarts(installed) == [0, 0]
    pulled = installed.get("events", "--all-namespaces", "--field-selector=reason=Pulled")["items"]
    assert any('pulled image "localhost:5000/etcdmaint:' in event["message"] for event in pulled)


def test_connect_finds_the_etcd_of_a_control_plane_host(connected: Node) -> None:
    """No address and no file is named. What the guide's Job has made is found unchanged on the host."""
    status = connected.get("etcdconnection", WHERE, "kube-etcd")["status"]
    assert len(status["members"]) == 3
    assert status["clientCertificateExpires"]
    again = connected.run("etcdmaint", "connect", "--profile=kubeadm").stdout
    assert again.count("unchanged") == 3, again


def test_the_job_has_waited_for_the_report_of_the_operator(connected: Node) -> None:
    (job,) = connected.get("jobs", WHERE, "--selector=app.kubernetes.io/component=connect")["items"]
    said = connected.run("kubectl", "logs", WHERE, f"job/{job['metadata']['name']}").stdout
    assert "The operator reaches the etcd of EtcdConnection kube-system/kube-etcd" in said


def renew(pki):
    """Replace the client's certificate by one that is valid for a day longer."""
    old = x509.load_pem_x509_certificate((pki / "healthcheck-client.crt").read_bytes())
    validity = old.not_valid_before_utc, old.not_valid_after_utc + timedelta(days=1)
    builder = x509.CertificateBuilder(
        old.issuer, old.subject, old.public_key(), 2, *validity, list(old.extensions)
    )
    key = serialization.load_pem_private_key((pki / "ca.key").read_bytes(), None)
    new = builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    (pki / "new").write_bytes(new)
    (pki / "new").rename(pki / "healthcheck-client.crt")
    return new


def test_the_cron_job_copies_a_renewed_certificate_measures_and_changes_no_spec(connected):
    def specs():
        return [each["spec"] for each in connected.get("ec,edfp", WHERE)["items"]]

    def measured_at():
        annotations = connected.get("secret", WHERE, "kube-etcd-ca")["metadata"]["annotations"]
        members = parse_record(annotations[ANNOTATION])["kube-etcd"].values()
        return max(each.volume.at for each in members)

    before, earlier = specs(), measured_at()
    renewed = renew(connected.configuration / "pki/etcd")
    page = ROOT / "docs/how-to/connect.md"
    connected.follow("Renewed certificates", page.read_text())
    stored = connected.get("secret", WHERE, "kube-etcd-client")["data"]["tls.crt"]
    assert base64.b64decode(stored) == renewed
    assert len(before) == 2
    assert specs() == before
    assert measured_at() > earlier


def test_a_run_defragments_the_etcd_behind_the_api_server(connected: Node) -> None:
    """Each member's API server stands still in its turn, and the operator finishes all the same."""
    connected.follow("Defragment")
    status = connected.get("edf", WHERE, "first")["status"]
    assert set(rows(status).values()) == {("Defragmented", "")}
    assert status["reclaimedBytes"] > 3 * 50 * MIB
    assert restarts(connected) == [0, 0]


def test_the_log_of_a_healthy_operator_has_no_warning(connected: Node) -> None:
    """Nothing is said of kinds that are not installed, such as EtcdCluster."""
    # An API server that has just got a CRD asks for a second's patience.
    told = [
        line for line in logs(connected) if "storage is (re)initializing" not in line["message"]
    ]
    assert [line for line in told if line["level"] != "info"] == []


@pytest.fixture
def team_a(connected):
    """The namespace team-a has an EtcdConnection `etcd`, whose Secrets the operator may read."""

    def kubectl(*arguments):
        connected.run("kubectl", "--namespace=team-a", *arguments)

    def copy(obj, name, **fields):
        header = {"apiVersion": obj["apiVersion"], "kind": obj["kind"]}
        connected.apply({**header, "metadata": {"name": name, "namespace": "team-a"}, **fields})

    account = f"{NAMESPACE}:{replicas(connected)[0]['spec']['serviceAccountName']}"
    kubectl("create", "namespace", "team-a")
    kubectl("create", "role", "secrets", "--verb=get", "--resource=secrets")
    kubectl("create", "rolebinding", "secrets", "--role=secrets", f"--serviceaccount={account}")
    connection = connected.get("ec", WHERE, "kube-etcd")
    spec = {key: connection["spec"][key] for key in ("endpoints", "tls")}
    for name in {spec["tls"][key]["name"] for key in ("caSecretRef", "clientCertSecretRef")}:
        secret = connected.get("secret", WHERE, name)
        copy(secret, name, data=secret["data"])
    copy(connection, "etcd", spec=spec)
    yield connected
    kubectl("delete", "edf,ec", "--all")
    kubectl("delete", "namespace", "team-a", "--wait=false")


def test_the_first_manifest_of_the_etcddefrag_page_defragments_three_members(team_a):
    """It names no kind, and this cluster has no EtcdClusters."""
    run = ("edf", "--namespace=team-a", "etcd-now")

    def ended():
        phase = team_a.run("kubectl", "get", *run, "--output=jsonpath={.status.phase}", check=False)
        return phase.stdout in ("Complete", "Failed")

    team_a.run("kubectl", "apply", "--filename=-", stdin=FIRST_MANIFEST)
    wait_until(ended, "the end of etcd-now", 300.0, pause=1.0)
    status = team_a.get(*run)["status"]
    assert (status["phase"], status["clusterKind"]) == ("Complete", "EtcdConnection"), status
    assert [row["outcome"] for row in status["members"]] == ["Defragmented"] * 3


def test_the_example_cron_job_defragments_three_members(connected):
    connected.fill(live=0, deleted=70 * MIB)
    page = ROOT / "docs/how-to/replace-a-cronjob.md"
    try:
        said = connected.follow("Or keep the CronJob", page.read_text())
    finally:
        made = ("job/defrag-now", "cronjob/etcdmaint-defrag")
        connected.run("kubectl", "delete", WHERE, "--ignore-not-found", *made)
    assert "3 of 3 members defragmented" in said


def test_the_guide_makes_something_to_reclaim_where_no_page_is_free(connected):
    """In a trial, as on the page. Quota protection would take so fast a writer for an incident here."""
    release = ("etcdmaint", "deploy/chart/etcdmaint", f"--namespace={NAMESPACE}", "--reuse-values")
    trial = ("--set=connect.mode=observe", "--wait", "--wait-for-jobs")
    connected.run("helm", "upgrade", *release, *trial, timeout=400.0)
    try:
        connected.run("kubectl", "delete", WHERE, "--ignore-not-found", "edf/first")
        connected.etcdctl("defrag", "--command-timeout=60s")
        make_something_to_reclaim(
            lambda command: connected.run("sh", "-c", command, timeout=600.0).stdout
        )
        connected.follow("Defragment")
        status = connected.get("edf", WHERE, "first")["status"]
    finally:
        connected.follow("End the trial")
    assert status["defragmented"] == 3, status
    assert status["reclaimedBytes"] > 3 * 20 * MIB
    assert "filler" not in connected.run("kubectl", "get", "configmaps", "--output=name").stdout
