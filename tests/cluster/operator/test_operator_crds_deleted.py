"""The operator runs on while a CRD is deleted, or installed after it."""

import pytest

from tests.cluster.objects import (
    ask,
    connect,
    create,
    defragmentations,
    install_crds,
    path_of,
    phase_of,
)
from tests.cluster.operator_proxy import ApiProxy
from tests.cluster.operators import OperatorProcess, grant_in, until
from tests.cluster.turns import STALLABLE, filled, first_turn_stalled, in_flight
from tests.controlplane.apiserver import ControlPlane

pytestmark = pytest.mark.cluster

NAMESPACE = "default"


def test_a_kind_is_watched_again_when_its_crd_returns(tmp_path):
    """kopf does not watch CRDs, so its watch always meets the 404."""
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


def test_a_late_crd_is_watched_without_a_warning_while_a_run_goes_on(
    tmp_path, etcd_cluster_factory
):
    etcd = filled(etcd_cluster_factory)
    with ControlPlane(tmp_path / "plane") as plane, ApiProxy(plane, tmp_path) as proxy:
        install_crds(plane)
        plane.kubectl("delete", "crd", "etcddefragpolicies.etcd-operator.cozystack.io")
        grant_in(plane, "operator", NAMESPACE)
        connect(plane, NAMESPACE, etcd)
        options = {"namespaces": [NAMESPACE], "timing": STALLABLE, "kubeconfig": proxy.kubeconfig}
        with OperatorProcess(tmp_path, plane, **options) as operator:
            operator.wait_metric('installed{kind="EtcdDefragPolicy"} 0')
            with first_turn_stalled(proxy, etcd) as held:
                ask(plane, NAMESPACE)
                member = in_flight(held)
                install_crds(plane)
                operator.wait_metric('installed{kind="EtcdDefragPolicy"} 1')
                assert member.defragmenting()
            until(lambda: phase_of(plane, NAMESPACE) == "Complete", "the run is complete")
            assert defragmentations(etcd) == [1, 1, 1]

            cluster = {"name": "etcd", "kind": "EtcdConnection"}
            spec = {"clusterRef": cluster, "schedule": {"cron": "0 3 1 1 *"}}
            create(plane, NAMESPACE, "EtcdDefragPolicy", "late", spec)
            policy = path_of("etcddefragpolicies", NAMESPACE, "late")
            until(lambda: plane.api.request("GET", policy).get("status"), "the watch tells of it")
            assert operator.metric("etcdmaint_watch_restarts_total") == 0
            of_watches = (
                "kopf",
                "asyncio",
                "etcdmaint.handlers.process",
                "etcdmaint.handlers.runtime",
                "etcdmaint.handlers.defrag.environment",
            )
            records = [each for each in operator.records() if each["logger"].startswith(of_watches)]
            assert [each for each in records if each["level"] != "info"] == []
