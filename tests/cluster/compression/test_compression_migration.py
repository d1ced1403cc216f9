"""Compression by a real kube-apiserver 1.38, in and out. `StaticPod` stands in for the kubelet."""

import itertools
import json
import signal
import uuid
from contextlib import ExitStack

import pytest
import yaml

from etcdmaint.compression.frame import is_framed
from tests.cluster.compressing import MIGRATIONS, OBJECT, compressing
from tests.cluster.databases import TEXT, Databases, version
from tests.cluster.objects import condition, create, runs
from tests.cluster.operators import until
from tests.cluster.storing import WIDGETS
from tests.controlplane.kubeapi import ApiError
from tests.etcd.gateways import GatewayProcess
from tests.kms_plugin import KmsPlugin
from tests.sampling import soak
from tests.unit.compression.encryption.files import document, entry, kms

pytestmark = [pytest.mark.cluster, pytest.mark.etcd, pytest.mark.timeout(900)]

NO_KEYS = "--manifest=/nonexistent"
DENIAL = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [configmaps]}]
  validations: [{expression: "object.metadata.name != 'o3'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
"""
ABSENT_WEBHOOK = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: absent}
webhooks:
- name: absent.example.com
  clientConfig: {service: {namespace: default, name: absent}}
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: default}}
  rules: [{apiGroups: [example.com], apiVersions: [v1], operations: [UPDATE], resources: [widgets]}]
  sideEffects: None
  admissionReviewVersions: [v1]
"""


def is_denied(it):
    try:
        it.request("PATCH", "/api/v1/namespaces/default/configmaps/o3?dryRun=All", {})
    except ApiError:
        return True
    return False


@pytest.mark.platform
def test_the_operator_migrates_through_kills_a_stuck_and_a_failed_migration(
    etcd_cluster_factory, tmp_path, etcdmaint
):
    etcd = etcd_cluster_factory(size=1)
    with compressing(tmp_path, etcd, etcdmaint, controllers=True) as it, it.writing():

        def kill():
            it.operator.kill()
            it.operator.start()

        def migrations():
            return [each["metadata"]["name"] for each in it.request("GET", MIGRATIONS)["items"]]

        it.fill("configmaps", range(12))
        # The larger saving comes first.
        it.fill("widgets", range(4))
        before = it.contents("configmaps"), it.contents("widgets")
        it.plane.apply(DENIAL)
        spec = {
            "clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"},
            "resources": [{"resources": ["configmaps", "*.example.com"], "algorithm": "Deflate"}],
            "migration": {"enabled": True},
        }
        create(it.plane, "kube-system", "StorageCompressionConfiguration", "kube-etcd", spec)
        obj = it.wait("Ready", "NotLoaded")
        assert [(s["hash"], s["current"]) for s in obj["status"]["apiServers"]] == [("", False)]
        assert "is not loaded" in it.etcdmaint("compression", "status", code=1)
        assert migrations() == []

        manifest = it.pod.manifest.read_bytes()
        assert "rules out a rollback" in it.etcdmaint("compression", "install", "--dry-run")
        assert it.pod.manifest.read_bytes() == manifest
        it.plane._controllers.kill()
        assert "kubeadm join" in it.etcdmaint("compression", "install", "--yes")
        assert "already" in it.etcdmaint("compression", "install", "--yes")

        status = it.wait("Migrated", "MigrationStuck")["status"]
        assert [server["hash"] for server in status["apiServers"]] == [status["hash"]]
        (first,) = migrations()
        for paused, reason, left in (("true", "Paused", []), (None, "MigrationStuck", [first])):
            it.request(
                "PATCH", OBJECT, {"metadata": {"annotations": {"etcdmaint.io/paused": paused}}}
            )
            it.wait("Migrated", reason)
            assert migrations() == left
        kill()
        until(lambda: is_denied(it), "the admission policy applies")
        it.plane._controllers.start()
        # The denied ConfigMap does not hold up the Widgets.
        status = it.wait("Migrated", "MigrationFailed")["status"]["migration"]
        assert (status["migrated"], status["pending"]) == (["widgets.example.com"], ["configmaps"])
        it.plane.kubectl("delete", "validatingadmissionpolicybinding", "frozen")
        until(lambda: not is_denied(it), "the admission policy is gone")
        it.request("DELETE", f"{MIGRATIONS}/{first}")

        it.wait("Migrated", "WaitingForCompaction")
        assert "Compacting   2/2" in it.plane.kubectl("get", "scconf", "-A").stdout
        assert runs(it.plane, "kube-system") == []
        kill()
        etcd.leader().gateway.compact(etcd.leader().status().revision)
        it.wait("Ready", "Ready")
        assert (etcd.leader().defrag_count(), migrations()) == (1, [])
        assert all(is_framed(v) for r in ("configmaps", "widgets") for _, v in it.stored(r))
        status = json.loads(it.etcdmaint("compression", "status", "-o", "json"))
        assert (status["converged"], status["migration"]["phase"]) == (True, "Complete")

        said = it.change("disable", "widgets.example.com")
        assert "no frame of widgets.example.com is left" in said
        assert "in batches" not in said
        assert not any(is_framed(value) for _, value in it.stored("widgets"))
        assert all(is_framed(value) for _, value in it.stored("configmaps"))
        assert (it.contents("configmaps"), it.contents("widgets")) == before


@pytest.mark.platform
def test_objects_that_would_change_or_are_denied_are_listed_and_the_others_are_migrated(
    etcd_cluster_factory, tmp_path, etcdmaint
):
    etcd = etcd_cluster_factory(size=1)
    with compressing(tmp_path, etcd, etcdmaint, controllers=True) as it, it.writing():
        databases = Databases(it.plane, "example.com", "default")
        gateway = it.plane.etcd.leader().gateway

        def compressed():
            keys = {name: databases.key(name) for name in ("orders", "legacy")}
            keys |= {
                name: b"/registry/configmaps/default/" + name.encode() for name in ("o2", "o3")
            }
            return {name for name, key in keys.items() if is_framed(gateway.get_value(key))}

        def define(**fields):
            old = version("v1beta1", storage=True, text=TEXT, bucket=TEXT, **fields)
            databases.define(old, version("v1", text=TEXT))

        define(retired=TEXT)
        orders = databases.create("orders", "v1beta1", text="word " * 400, bucket="b")
        databases.create("legacy", "v1beta1", text="word " * 400, retired="r")
        define()
        legacy = gateway.get_value(databases.key("legacy"))
        it.fill("configmaps", range(2, 5))
        it.fill("widgets", range(1))
        it.plane.apply(DENIAL)
        it.plane.apply(ABSENT_WEBHOOK)

        resources = ("configmaps", "databases.example.com", "widgets.example.com")
        said = it.change("enable", *resources, code=1)
        assert "widgets.example.com (WebhookFailed)" in said
        assert 'failed calling webhook "absent.example.com"' in said
        assert "databases.example.com (PreferredVersionNotStored)" in said
        assert "default/legacy: the write would lose spec.retired" in said
        assert "default/o3: " in said
        assert "ValidatingAdmissionPolicy 'frozen'" in said
        assert compressed() == {"orders", "o2"}
        assert databases.read("orders", "v1beta1")["spec"] == orders["spec"]
        assert gateway.get_value(databases.key("legacy")) == legacy
        status = it.wait("Ready", "ObjectsLeft")["status"]["migration"]
        assert status["phase"] == "Failed"
        configuration = "--from-literal=ClusterConfiguration=kind: ClusterConfiguration"
        it.plane.kubectl("create", "configmap", "-nkube-system", "kubeadm-config", configuration)
        said = it.etcdmaint("compression", "status", code=1)
        assert "were not rewritten" in said
        assert "kubeadm-config lacks --storage-compression-config" in said
        it.wait("SurvivesUpgrade", "NotInKubeadmConfig")
        events = ("get", "events", "-nkube-system", "--field-selector=type=Warning")
        until(lambda: "NotInKubeadmConfig" in it.plane.kubectl(*events).stdout, "an Event")

        # On the way back, a frame that is left keeps the downgrade from being verified.
        it.plane.kubectl("delete", "validatingadmissionpolicybinding", "frozen")
        databases.define(version("v1beta1", storage=True, text=TEXT), version("v1", text=TEXT))
        said = it.change("disable", code=15)
        assert "default/orders: the write would lose spec.bucket" in said
        assert compressed() == {"orders"}
        words = ("compression", "disable", "--yes", "--history=1s", "--accept-changes")
        assert "no frame is left" in it.etcdmaint(*words)
        assert it.wait("Ready", "Ready")["status"]["migration"]["phase"] == "Complete"


@pytest.mark.parametrize("pause", [2.0, *soak(0.25)])
@pytest.mark.parametrize("object_size", [250_000, *soak(40_000)])
@pytest.mark.platform
def test_an_etcd_that_is_70_percent_full_under_kms_v2_refuses_no_write(
    etcd_cluster_factory, tmp_path, etcdmaint, object_size, pause
):
    """Everything is encrypted, also the Namespace by which an etcd is recognised.

    Beside large objects, each write of the other client costs about one step of a compaction.
    """
    quota = 24 << 20
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=quota)
    member = etcd.leader()
    with (
        KmsPlugin(f"@{uuid.uuid4()}", ["one"]) as plugin,
        compressing(
            tmp_path,
            etcd,
            etcdmaint,
            keys=document(entry([kms(plugin.endpoint)], "*.*")),
            by_operator=True,
        ) as it,
        ExitStack() as stack,
    ):
        for number in itertools.count():
            # The history of the start-up and of this loop would only add steps.
            member.gateway.compact(member.status().revision)
            it.fill("configmaps", [number], size=object_size)
            if member.status().db_size_in_use >= 0.7 * quota:
                break
        etcd.etcdctl("defrag", "--command-timeout=60s")
        before, size = it.contents("configmaps"), it.size("configmaps")
        # Not earlier: this whole etcd is one commit of a compaction, which copies every page that has an old
        # revision. That would fill it without any migration.
        stack.enter_context(it.writing(pause))

        said = it.change("enable", "configmaps")
        assert "the operator cannot migrate configmaps (SizeUnknown)" in said
        assert "--storage-compression-config=FILE" in said
        assert member.status().db_size < 0.4 * quota
        assert all(value.startswith(b"k8s:enc:kms:v2:") for _, value in it.stored("configmaps"))

        spec = it.request("GET", OBJECT)["spec"]
        said = it.etcdmaint("compression", "disable", "--yes", NO_KEYS, code=1)
        assert "not known without the encryption keys" in said
        for number in range(7):
            member.gateway.put(b"other/%d" % number, bytes(1 << 20))
        # These writes leave free pages, and a nearly full file is refused for another reason.
        etcd.etcdctl("defrag", "--command-timeout=60s")
        said = it.etcdmaint("compression", "disable", "--yes", code=1)
        assert "no room to store configmaps uncompressed" in said
        assert it.request("GET", OBJECT)["spec"] == spec
        it.request("PATCH", OBJECT, {"spec": {"resources": []}})
        assert condition(it.wait("Fits", "SizeUnknown"), "Ready")["status"] == "False"
        assert "--accept-growth" in it.etcdmaint("compression", "install", "--yes", code=1)
        member.gateway.compact(member.gateway.delete(b"other/", b"other0"))
        it.etcdmaint("defrag", "--all")

        # Without keys, each value counts as large as it can be, so a portion has one or two.
        said = it.change("disable", NO_KEYS, "--accept-growth", code=15, history="100ms")
        assert "NOT VERIFIED" in said
        assert "no frame is left" in it.etcdmaint("compression", "disable", "--yes")
        assert (it.contents("configmaps"), it.size("configmaps")) == (before, size)
    assert "NOSPACE" not in member.log_text()


@pytest.mark.platform
def test_the_way_from_a_gateway_rewrites_no_value(etcd_cluster_factory, tmp_path, etcdmaint):
    etcd = etcd_cluster_factory(size=1)
    with (
        GatewayProcess(tmp_path, etcd) as gateway,
        compressing(tmp_path, etcd, etcdmaint, etcd_urls=gateway.urls) as it,
    ):
        it.etcdmaint("gateway", "enable", "widgets.example.com", "--yes", "--history=1s")
        it.fill("widgets", range(2))
        stored, contents = it.stored("widgets"), it.contents("widgets")
        assert all(is_framed(value) for _, value in stored)

        with it.running("compression", "enable", "widgets.example.com", "--yes") as enabling:
            it.wait("Migrated", "NotLoaded")
            # This gateway is no static Pod, so `install` does not know of it.
            it.etcdmaint("compression", "install", "--yes")
            it.wait("Converged", "BehindGateway")
            it.operator.wait_metric('reason="BehindGateway"')
            flags = [f"--listen={gateway.urls[0]}", f"--endpoints={etcd.client_urls[0]}"]
            pod = {"spec": {"containers": [{"args": ["gateway", "run", *flags]}]}}
            it.pod.manifest.with_name("gateway.yaml").write_text(yaml.safe_dump(pod))
            it.etcdmaint("compression", "install", "--yes")
        assert enabling.returncode == 0, enabling.said
        gateway.stop()
        assert "gateway" not in it.wait("Ready", "Ready")["spec"]
        it.request("PATCH", "/apis/example.com/v1/namespaces/default/widgets/o1", {})
        assert (it.stored("widgets"), it.contents("widgets")) == (stored, contents)
        said = it.etcdmaint("gateway", "enable", "configmaps", "--yes", code=1)
        assert "compress by themselves" in said
        # A manifest may keep spec.gateway.
        it.request("PATCH", OBJECT, {"spec": {"gateway": {"compress": ["widgets.example.com"]}}})
        said = it.etcdmaint("gateway", "disable", "widgets.example.com", "--yes", code=1)
        assert "use `etcdmaint compression disable widgets.example.com`" in said

        assert "does not serve it" in it.etcdmaint(
            "compression", "disable", "a.example.com", code=1
        )
        it.request("DELETE", OBJECT)
        assert "stop compressing all else" in it.etcdmaint("compression", "enable", "cm", code=1)


@pytest.mark.platform
def test_frames_out_of_reach_are_not_verified_and_install_undoes_a_failure(
    etcd_cluster_factory, tmp_path, etcdmaint
):
    """Two scenes on one control plane: the second needs no restart."""
    etcd, second = etcd_cluster_factory(size=1), etcd_cluster_factory(size=1)
    flags = [f"--etcd-servers-overrides=/configmaps#{second.client_urls[0]}"]
    with compressing(tmp_path, etcd, etcdmaint, extra_arguments=flags) as it:
        frames_that_are_not_served_or_in_a_second_etcd_are_not_verified(it)
        install_waits_for_the_lease_refuses_a_missing_server_and_undoes_a_failure(it)


def frames_that_are_not_served_or_in_a_second_etcd_are_not_verified(it):
    it.change("enable", "configmaps", "widgets.example.com")
    it.fill("configmaps", range(1))
    it.fill("widgets", range(1))
    it.plane.apply(WIDGETS.replace("served: true", "served: false"))
    assert "does not serve widgets.example.com" in it.change("disable", code=15)
    it.plane.apply(WIDGETS)
    it.plane.wait_established("widgets.example.com")
    said = it.etcdmaint("compression", "disable", "--yes", "--history=1s", code=15)
    assert "configmaps had frames, and are not stored in this etcd" in said


def install_waits_for_the_lease_refuses_a_missing_server_and_undoes_a_failure(it):
    leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
    lease = "etcdmaint-compression-install"
    it.pod.stop()  # as a kubelet that is down
    manifest, etc = it.pod.manifest.read_bytes(), it.pod.manifest.parents[1]
    earlier = set(etc.glob("etcdmaint-backup/*/*"))
    with it.running("compression", "enable", "configmaps", "--yes") as enabling:
        it.wait("Migrated", "NotLoaded")
        enabling.terminate()
    assert enabling.returncode == 130

    labels = {"apiserver.kubernetes.io/identity": "kube-apiserver"}
    it.request("POST", leases, {"metadata": {"name": "down", "labels": labels}})
    assert "1 of 2 API servers is up" in it.etcdmaint("compression", "install", "--yes", code=3)
    it.request("DELETE", f"{leases}/down")

    for number in (signal.SIGINT, signal.SIGTERM):
        with it.running("compression", "install") as asking:
            said = ""
            while "[y/N]" not in said and asking.poll() is None:
                said += asking.stdout.read(1)
            asking.send_signal(number)
            assert asking.wait(60) == 130, said
        assert not it.request("GET", f"{leases}/{lease}")["spec"]["holderIdentity"]

    held = {"holderIdentity": "host-2", "leaseDurationSeconds": 600}
    it.request("PATCH", f"{leases}/{lease}", {"spec": held})
    with it.running("compression", "install", "--yes", "--timeout=15s") as installing:
        assert any("host-2 holds the Lease" in line for line in installing.stdout)
        assert it.pod.manifest.read_bytes() == manifest
        it.request("DELETE", f"{leases}/{lease}")
    assert installing.returncode == 1
    assert "has not restarted with this file" in installing.said
    assert it.pod.manifest.read_bytes() == manifest
    backups = set(etc.glob("etcdmaint-backup/*/*")) - earlier
    assert [each for path in backups if b"kind: Pod" in (each := path.read_bytes())] == [manifest]
    assert not it.request("GET", f"{leases}/{lease}")["spec"]["holderIdentity"]


def test_below_1_38_enable_points_to_the_gateway(plane, etcdmaint):
    where = [f"--endpoints={plane.etcd.client_urls[0]}", f"--kubeconfig={plane.kubeconfig()}"]
    said = etcdmaint("compression", "enable", "configmaps", "--yes", NO_KEYS, *where)
    assert said.code == 1
    assert "runs 1.34" in said.err
    assert "etcdmaint gateway" in said.err
