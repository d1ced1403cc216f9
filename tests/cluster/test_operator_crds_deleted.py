"""The operator runs on while a CRD is deleted and installed again."""

import pytest

from tests.cluster.objects import ask, install_crds, phase_of
from tests.cluster.operators import OperatorProcess, grant_in, until
from tests.controlplane.apiserver import ControlPlane

pytestmark = pytest.mark.cluster

NAMESPACE = "default"


def test_a_kind_is_watched_again_when_its_crd_returns(tmp_path):
    """With Roles only, kopf does not watch CRDs, so its watch always meets the 404."""
    with ControlPlane(tmp_path / "plane") as plane:
        install_crds(plane)
        grant_in(plane, "operator", NAMESPACE)
        with OperatorProcess(tmp_path, plane, namespaces=[NAMESPACE]) as operator:

            def run_is_seen():
                until(lambda: 'installed{kind="EtcdDefrag"} 1' in operator.metrics(), "the kind")
                ask(plane, NAMESPACE, dryRun=True)
                until(lambda: phase_of(plane, NAMESPACE), "the watch tells of a new object")

            run_is_seen()
            plane.kubectl("delete", "crd", "etcddefrags.etcd-operator.cozystack.io")
            operator.server.wait_until(
                lambda: "the CRD of this kind" in operator.server.log_text(), "refused", 120
            )
            install_crds(plane)
            run_is_seen()
