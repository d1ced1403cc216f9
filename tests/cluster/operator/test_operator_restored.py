"""The operator runs on while the etcd of its API server is restored without --bump-revision."""

import hashlib

import pytest

from tests.cluster.objects import ask, condition, connect, install_crds, path_of, phase_of
from tests.cluster.operators import OperatorProcess, grant_in, until
from tests.controlplane.apiserver import ControlPlane

pytestmark = pytest.mark.cluster

NAMESPACE = "default"


def test_after_a_restore_the_operator_sees_what_is_gone_and_what_is_new(
    tmp_path, etcd_cluster_factory
):
    etcd, snapshot = etcd_cluster_factory(size=1), tmp_path / "backup.db"
    with ControlPlane(tmp_path / "plane", etcd=etcd) as plane:
        install_crds(plane)
        grant_in(plane, "operator", NAMESPACE)
        connect(plane, NAMESPACE, etcd, quotaProtection={"rescue": True})
        etcd.etcdctl("snapshot", "save", str(snapshot))
        for _ in range(500):
            etcd.members[0].gateway.put(b"key", b"lost")
        connect(plane, NAMESPACE, etcd, name="lost", quotaProtection={"rescue": True})

        def protected():
            obj = plane.api.request("GET", path_of("etcdconnections", NAMESPACE, "etcd"))
            return condition(obj, "Protected").get("reason")

        with OperatorProcess(tmp_path, plane, namespaces=[NAMESPACE]) as operator:
            until(lambda: protected() == "Protected", "protected")
            until(lambda: 'name="lost"' in operator.metrics(), "the later object is known")
            uid = plane.api.request("GET", "/api/v1/namespaces/kube-system")["metadata"]["uid"]
            obj = plane.api.request("GET", path_of("etcdconnections", NAMESPACE, "etcd"))
            fingerprint = obj["status"]["fingerprint"]
            assert fingerprint["kubeSystemDigest"] == hashlib.sha256(uid.encode()).hexdigest()
            assert [each["name"] for each in fingerprint["peers"]] == [etcd.members[0].name]
            plane.server.kill()
            etcd.restore(snapshot)
            plane.restart()
            plane.kubectl("annotate", "etcdconnection", "etcd", "etcdmaint.io/paused=true")
            until(lambda: protected() == "Paused", "the pause is seen", 120)
            until(lambda: 'name="lost"' not in operator.metrics(), "the later object is gone")
            ask(plane, NAMESPACE, dryRun=True)
            until(lambda: phase_of(plane, NAMESPACE), "the watch tells of a new object")
