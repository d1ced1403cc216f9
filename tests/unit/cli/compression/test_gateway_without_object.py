"""The `gateway` commands on a policy in etcd that no object asks for. The servers are fakes."""

import pytest

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.compression.gateway_policy import GatewayPolicy, GatewayRecord, records_prefix
from etcdmaint.kube.client import NotFound
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, MARKER, POD, POLICY, compress
from tests.unit.cli.fake_operator import FakeOperator, deflate, report
from tests.unit.compression.policies import gateway_policy

DISABLE = "gateway", "disable", "configmaps"
NO_ROOM = report(
    "NoRoom", "they do not fit", gateways={"verified": ["configmaps"], "compressed": ["configmaps"]}
)


class Cluster(FakeOperator):
    has_crd = True
    connection = None

    async def list(self, resource, namespace="", **options):
        if resource == COMPRESSIONS and not self.has_crd:
            raise NotFound("no such kind")
        return await super().list(resource, namespace, **options)

    async def get(self, resource, namespace, name):
        if resource != ETCD_CONNECTIONS:
            return await super().get(resource, namespace, name)
        if self.connection is None:
            raise NotFound(name)
        return {"spec": self.connection}


@pytest.fixture
def cluster(etcdmaint, monkeypatch):
    cluster = Cluster(etcdmaint, monkeypatch)
    compress(cluster.etcd, "configmaps", "pods")
    cluster.etcd.write(MARKER, b"")
    for key in (KEY, POD):
        cluster.etcd.write(key, FRAME)
    return cluster


@pytest.mark.parametrize("has_crd", [True, False])
@pytest.mark.parametrize("is_paused", [True, False])
def test_disable_ends_one_resource_and_removes_the_policy_with_the_last(
    cluster, has_crd, is_paused
):
    cluster.has_crd = has_crd
    if is_paused:
        cluster.etcd.write(POLICY, gateway_policy("pods", paused=("configmaps",)).render())
    assert "Keep the API servers' flags" in cluster.run(*DISABLE).out
    assert GatewayPolicy.parse(cluster.etcd.value(POLICY)).compressed_or_paused == ("pods",)
    assert "remove the gateways" in cluster.run("gateway", "disable", "pods").out
    assert [cluster.etcd.value(key) for key in (KEY, POD, POLICY)] == [BARE, BARE, None]
    assert cluster.writes == []


def test_disable_leaves_the_policy_if_etcd_has_no_room(cluster):
    before = cluster.etcd.value(POLICY)
    cluster.etcd.fill(0.895)
    assert "would then use" in cluster.run(*DISABLE).err
    assert cluster.etcd.value(POLICY) == before


@pytest.mark.parametrize(
    ("in_use", "gateway_runs", "stops"),
    [(0.895, True, False), (0.5, True, True), (0.895, False, True)],
)
def test_a_rewrite_stops_running_gateways_only_if_etcd_has_room(
    cluster, in_use, gateway_runs, stops
):
    if gateway_runs:
        cluster.etcd.write(records_prefix("/registry") + b"a", GatewayRecord("a", "1").render())
    cluster.etcd.fill(in_use)
    said = cluster.run("storage", "rewrite", "--to=bare", "--yes")
    assert ("would then use" in said.err, cluster.etcd.value(POLICY) is None) == (not stops, stops)


def test_disable_names_the_way_on_if_no_operator_answers(cluster):
    cluster.configure(deflate("configmaps"), gateway={"compress": ["configmaps"]})
    unseen = {"status": {"observedGeneration": 0}}
    advice = "If it is uninstalled, delete the StorageCompressionConfiguration"
    for polls, times in ((2, 0), (60, 1)):
        cluster.reports = [*[unseen] * polls, report("Converged")]
        assert cluster.run(*DISABLE).err.count(advice) == times


def test_a_refused_edit_goes_back_to_the_policy_in_etcd(cluster):
    cluster.reports = [report("InvalidSpec", "it is wrong")]
    said = cluster.run("gateway", "enable", "configmaps", "--min-size=2Ki")
    assert (said.code, said.err) == (1, "etcdmaint: it is wrong\n")
    assert cluster.spec["gateway"]["compress"] == ["configmaps", "pods"]
    assert deflate("configmaps", minSize=1024) in cluster.spec["resources"]


def test_disable_goes_by_its_own_check_of_room(cluster):
    cluster.configure(deflate("configmaps"), gateway={"compress": ["configmaps"]})
    cluster.reports = [NO_ROOM]
    assert (cluster.run(*DISABLE).code, cluster.etcd.value(KEY)) == (0, BARE)


def test_verifying_is_refused_for_a_resource_that_has_no_room(cluster):
    cluster.configure(deflate("configmaps"), gateway={"compress": ["configmaps"]})
    cluster.reports = [NO_ROOM]
    said = cluster.run("gateway", "enable", "configmaps", "--verify")
    assert (said.code, "they do not fit" in said.err) == (1, True)
    assert cluster.spec["gateway"]["compress"] == ["configmaps"]


def test_a_new_object_goes_on_with_the_other_resources(cluster):
    cluster.reports = [report("Converged")]
    assert cluster.run("gateway", "enable", "jobs", "--verify").code == 0
    assert cluster.spec["gateway"]["compress"] == ["configmaps", "pods"]
    assert deflate("pods", minSize=1024) in cluster.spec["resources"]


def test_disable_keeps_the_other_resources_if_the_object_has_lost_spec_gateway(cluster):
    cluster.configure()
    cluster.reports = [report("Converged")]
    assert cluster.run(*DISABLE).code == 0
    assert cluster.spec["gateway"]["compress"] == ["pods"]


@pytest.mark.parametrize("has_crd", [True, False])
@pytest.mark.parametrize(
    ("connection", "told"),
    [
        ({"kubernetesStorage": {}}, "While the operator runs, it pauses compression"),
        ({}, "has no spec.kubernetesStorage"),
        (None, "kube-system/kube-etcd does not exist"),
    ],
)
def test_status_says_what_is_compressed_and_who_watches_it(cluster, has_crd, connection, told):
    cluster.has_crd = has_crd
    cluster.connection = connection
    said = cluster.run("gateway", "status")
    assert "stays in etcd, and compresses configmaps, pods" in said.out
    assert "`etcdmaint gateway disable configmaps pods`" in said.out
    assert (said.code, told in said.out) == (1, True)


def test_status_names_the_cause_of_a_pause(cluster):
    cluster.etcd.write(POLICY, gateway_policy(paused=("configmaps",)).render())
    assert "An API server has bypassed the gateways" in cluster.run("gateway", "status").out


def configure_another_connection(cluster):
    reference = {"kind": "EtcdConnection", "name": "main"}
    other = cluster.configure(name="other", clusterRef=reference, gateway={"compress": ["pods"]})
    other["status"] = {"observedGeneration": 1, "gateways": {"compressed": ["pods"]}}


@pytest.mark.parametrize("has_own", [False, True])
def test_status_names_the_object_of_another_connection_and_advises_no_restart(cluster, has_own):
    configure_another_connection(cluster)
    if has_own:
        cluster.configure()
    said = cluster.run("gateway", "status")
    assert "kube-system/other: name etcd by --connection=kube-system/main" in said.out
    assert "1 of configmaps, 1 of pods" in said.out
    assert (said.code, "restart" in said.out, "No resource" in said.out) == (1, False, False)


@pytest.mark.parametrize("verb", ["enable", "disable"])
def test_nothing_is_changed_beside_the_object_of_another_connection(cluster, verb):
    configure_another_connection(cluster)
    said = cluster.run("gateway", verb, "configmaps")
    assert "--connection=kube-system/main" in said.err
    assert (said.code, cluster.writes, cluster.etcd.value(KEY)) == (1, [], FRAME)


def test_status_says_which_object_it_has_looked_for(etcdmaint, monkeypatch):
    said = Cluster(etcdmaint, monkeypatch).run("gateway", "status")
    assert "refers to the EtcdConnection kube-system/kube-etcd" in said.out


def test_disable_writes_nothing_back_while_a_second_object_controls_the_gateways(cluster):
    configure_another_connection(cluster)
    cluster.configure()
    cluster.reports = [report("Converged")]
    said = cluster.run(*DISABLE)
    assert "still compresses configmaps, and this cluster follows" in said.err
    assert (said.code, cluster.etcd.value(KEY)) == (1, FRAME)
