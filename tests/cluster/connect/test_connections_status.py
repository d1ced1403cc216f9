"""What the status of an EtcdConnection says, when it is written, and how it heals."""

import base64
import json
import re
import shutil
import time
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.conftest import OperatorFactory
from tests.cluster.objects import ask, condition, connect, events_of, path_of, phase_of, waits_for
from tests.cluster.operators import until
from tests.cluster.secrets import put_secret
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.gateway import GatewayError
from tests.controlplane.tls import ClusterTls
from tests.etcd.diverging import lose_writes

pytestmark = pytest.mark.cluster

QUICK = {"interval": 1.0, "retry": 0.5, "refresh_members": 2.0, "rpc_timeout": 5.0}


def connection(plane: ControlPlane, namespace: str, name: str = "etcd") -> dict[str, Any]:
    return plane.api.request("GET", path_of("etcdconnections", namespace, name))


def verdict(plane: ControlPlane, namespace: str, kind: str) -> tuple[str, str]:
    found = condition(connection(plane, namespace), kind)
    return str(found.get("status", "")), str(found.get("reason", ""))


def who_leads(plane: ControlPlane, namespace: str) -> list[str]:
    """The IDs of the members that are told to lead."""
    rows = connection(plane, namespace)["status"]["members"]
    return [row["memberID"] for row in rows if row.get("role") == "leader"]


def test_a_connection_shows_its_members_and_what_becomes_of_them(
    plane: ControlPlane,
    namespace: str,
    start_operator: OperatorFactory,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """Reachable and Healthy follow the members, by what etcd itself says."""
    etcd = etcd_cluster_factory()
    connect(plane, namespace, etcd)
    operator = start_operator(connection_intervals=QUICK)
    until(lambda: verdict(plane, namespace, "Healthy") == ("True", "Healthy"), "healthy")
    found = connection(plane, namespace)
    assert "finalizers" not in found["metadata"]
    assert found["metadata"].get("annotations", {}) == {}
    members = {row["memberID"]: row for row in found["status"]["members"]}
    assert set(members) == {f"{member.id:016x}" for member in etcd.members}
    until(lambda: who_leads(plane, namespace) == [f"{etcd.leader().id:016x}"], "the leader is told")
    assert all(row["dbSize"] >= row["dbSizeInUse"] > 0 for row in members.values())
    assert all(row["version"].startswith("3.7") for row in members.values())
    etcd.followers()[0].kill()
    until(lambda: verdict(plane, namespace, "Reachable")[0] == "False", "a member is missed")
    message = condition(connection(plane, namespace), "Reachable")["message"]
    down = next(member for member in etcd.members if not member.answers)
    assert down.name in message
    until(lambda: verdict(plane, namespace, "Healthy")[0] == "False", "it is not well")
    down.start()
    until(lambda: verdict(plane, namespace, "Healthy") == ("True", "Healthy"), "healed")
    operator.wait_metric("etcdmaint_member_db_size_bytes{")
    lose_writes(etcd, down)
    until(lambda: verdict(plane, namespace, "Ready") == ("False", "MembersDiffer"), "it differs")
    until(
        lambda: verdict(plane, namespace, "ChecksPassed") == ("False", "SameDataFailed"),
        "the check",
    )
    failed = r'etcdmaint_cluster_check\{check="SameData",.*result="failed",urgent="true"'
    until(lambda: re.search(failed, operator.metrics()), "its metric")
    assert operator.complaints() == []


def test_a_connection_costs_little_harms_no_other_and_goes_at_once(
    plane, namespace, proxy, start_operator, etcd_cluster_factory
):
    """One Status a member, by etcd's own count, and one write of the status while nothing changes."""
    etcd = etcd_cluster_factory(size=1)
    # So large that a page more or less, which etcd uses as it likes, is no news.
    etcd.fill(bytes_live=2_000_000)
    connect(plane, namespace, ["http://127.0.0.1:1"], name="refused")
    connect(plane, namespace, etcd)
    # A member that does not answer in time would be news. A period can end at any moment.
    intervals = {"interval": 0.2, "rpc_timeout": 30.0, "refresh_members": 1e9}
    operator = start_operator(kubeconfig=proxy.kubeconfig, connection_intervals=intervals)
    until(lambda: verdict(plane, namespace, "Healthy")[0] == "True", "healthy")
    member = etcd.members[0]

    def handled() -> dict[str, float]:
        prefix = "grpc_server_handled_total{"
        return {
            sample: count
            for sample, count in member.metrics().items()
            if sample.startswith(prefix) and count
        }

    def statuses(samples: dict[str, float]) -> float:
        return sum(count for sample, count in samples.items() if '"Status"' in sample)

    began, before = time.monotonic(), handled()
    until(lambda: statuses(handled()) >= statuses(before) + 10, "ten more")
    after = handled()
    took = time.monotonic() - began
    grown = {
        sample.split("grpc_method=")[1].split('"')[1]: count - before.get(sample, 0)
        for sample, count in after.items()
        if count > before.get(sample, 0)
    }
    # Besides, one voter of the cluster is asked for one key, at most once a second.
    assert grown.pop("Range", 0) <= took + 1
    assert set(grown) == {"Status"}
    assert len(proxy.status_writes("etcd")) == 1
    etcd.fill(bytes_live=2_000_000, prefix="more/")
    until(lambda: len(proxy.status_writes("etcd")) >= 2, "a size has moved")

    refused = until(
        lambda: condition(connection(plane, namespace, "refused"), "Reachable"), "the bad one"
    )
    assert (refused["status"], refused["reason"]) == ("False", "MemberUnreachable")
    assert "127.0.0.1:1" in refused["message"]

    operator.wait_metric("etcdmaint_member_db_size_bytes{")
    plane.api.request("DELETE", path_of("etcdconnections", namespace, "etcd"))
    until(lambda: "etcdmaint_member_db_size_bytes{" not in operator.metrics(), "gone")


@pytest.fixture
def tls(tmp_path: Path) -> ClusterTls:
    return ClusterTls(tmp_path / "pki")


TLS = {"caSecretRef": {"name": "etcd-ca"}, "clientCertSecretRef": {"name": "etcd-client"}}


def test_each_fault_of_the_credentials_is_named_and_heals(
    plane, namespace, tls, start_operator, etcd_cluster_factory
):
    """Which Secret, which key, an expired certificate, a wrong password; and none is shown."""
    etcd, plain = etcd_cluster_factory(size=1, tls=tls), etcd_cluster_factory(size=1)
    for each in (etcd, plain):
        each.enable_auth(root_password="right-one")
    old, new = (tls.authority.issue("client", expired=expired) for expired in (True, False))
    ca, certificate = tls.ca_file.read_bytes(), new.certificate
    put_secret(plane, namespace, "etcd-root", password="wrong-one")
    put_secret(plane, namespace, "plain-root", password="right-one")
    connect(plane, namespace, etcd, tls=TLS, auth={"credentialsSecretRef": {"name": "etcd-root"}})
    auth = {"credentialsSecretRef": {"name": "plain-root"}, "allowPlaintextPassword": True}
    connect(plane, namespace, plain, name="plain", auth=auth)
    operator = start_operator(connection_intervals={"retry": 0.5}, log_level="debug")

    def told() -> str:
        return str(condition(connection(plane, namespace), "Reachable").get("message", ""))

    until(lambda: "etcd-ca does not exist" in told(), "the Secret is missed")
    put_secret(plane, namespace, "etcd-ca", other="x")
    until(lambda: "key ca.crt: is missing" in told(), "the key is missed")
    put_secret(plane, namespace, "etcd-ca", ca_crt="rubbish of mine")
    until(lambda: "etcd-ca, key ca.crt: holds no" in told(), "rubbish is told")
    put_secret(plane, namespace, "etcd-ca", ca_crt=ca)
    until(lambda: "etcd-client does not exist" in told(), "the next is missed")
    put_secret(plane, namespace, "etcd-client", tls_crt=certificate, tls_key="rubbish of mine")
    until(lambda: "etcd-client, key tls.key: holds no" in told(), "rubbish is told")
    assert verdict(plane, namespace, "Reachable") == ("False", "CredentialsUnavailable")
    assert verdict(plane, namespace, "Healthy")[0] == "Unknown"
    assert "rubbish of mine" not in str(connection(plane, namespace))

    # All that etcd does with an expired certificate is to end the handshake.
    put_secret(plane, namespace, "etcd-client", tls_crt=old.certificate, tls_key=old.key)
    expired = ("True", "Expired")
    until(lambda: verdict(plane, namespace, "ClientCertificateExpiring") == expired, "told")
    assert verdict(plane, namespace, "Reachable") == ("False", "TLSFailed")
    found = connection(plane, namespace)
    assert found["status"]["clientCertificateExpires"]
    message = condition(found, "ClientCertificateExpiring")["message"]
    assert f"Secret {namespace}/etcd-client expired on" in message

    put_secret(plane, namespace, "etcd-client", tls_crt=new.certificate, tls_key=new.key)
    wrong = ("False", "AuthenticationFailed")
    until(lambda: verdict(plane, namespace, "Reachable") == wrong, "told apart")
    put_secret(plane, namespace, "etcd-root", password="right-one")
    until(lambda: verdict(plane, namespace, "Healthy")[0] == "True", "healed")
    # The tests' own are valid for a day.
    assert verdict(plane, namespace, "ClientCertificateExpiring") == ("True", "ExpiresSoon")
    operator.wait_metric("etcdmaint_client_certificate_expiration_timestamp_seconds{")
    until(
        lambda: condition(connection(plane, namespace, "plain"), "Healthy").get("status") == "True",
        "logged in without TLS",
    )
    seen = operator.log.read_text() + str(connection(plane, namespace)) + operator.metrics()
    for secret in ("rubbish of mine", "PRIVATE KEY", "wrong-one", "right-one"):
        assert secret not in seen
        assert base64.b64encode(secret.encode()).decode() not in seen
    debugging = {each["logger"] for each in operator.records() if each["level"] == "debug"}
    assert {name for name in debugging if not name.startswith("etcdmaint.")} == set()


def test_an_etcd_is_reached_where_it_was_last_seen_and_not_confused_with_its_twin(
    plane, namespace, tls, start_operator, etcd_cluster_factory
):
    """The endpoint in the spec goes away, and then an etcd with the same cluster ID has it."""
    put_secret(plane, namespace, "etcd-ca", ca_crt=tls.ca_file.read_bytes())
    pair = {"tls_crt": tls.client.certificate, "tls_key": tls.client.key}
    put_secret(plane, namespace, "etcd-client", **pair)
    etcd = etcd_cluster_factory(size=1, tls=tls)
    (old,) = etcd.members
    old_id = old.id
    connect(plane, namespace, etcd, tls=TLS, quotaProtection={"rescue": True})
    new = etcd.add_member()
    door = old.gateway

    def is_done(action, member_id):
        try:
            return door.post(f"/v3/cluster/member/{action}", {"ID": str(member_id)})
        except GatewayError:
            return False  # etcd refuses until the new member has caught up

    until(lambda: is_done("promote", new.id), "promoted")
    first = start_operator(connection_intervals=QUICK, pod="one")
    until(lambda: verdict(plane, namespace, "Healthy")[0] == "True", "healthy")
    first.stop()
    door = new.gateway
    until(lambda: is_done("remove", old_id), "removed")
    old.kill()

    start_operator(connection_intervals=QUICK, pod="one")
    ask(plane, namespace)
    until(lambda: phase_of(plane, namespace) == "Complete", "a new process finds it")
    until(lambda: verdict(plane, namespace, "EndpointsOutdated")[0] == "True", "told")
    until(lambda: verdict(plane, namespace, "Protected")[0] == "True", "protected")
    until(lambda: "EndpointsOutdated" in events_of(plane, namespace, "etcd"), "its Event")

    shutil.rmtree(old.data_dir)
    old.start()
    mixed = ("False", "MixedClusters")
    until(lambda: verdict(plane, namespace, "Ready") == mixed, "the twin is told apart")
    until(lambda: verdict(plane, namespace, "Protected") == mixed, "not protected")
    new.kill()
    ask(plane, namespace, name="later")
    until(lambda: waits_for(plane, namespace, "later") == "MixedClusters", "also if it is alone")
    assert old.status().revision == 1

    change = json.dumps({"spec": {"endpoints": [old.client_url, new.client_url]}})
    plane.kubectl("patch", "-n", namespace, "etcdconnection", "etcd", "--type=merge", "-p", change)
    until(
        lambda: phase_of(plane, namespace, "later") == "Complete", "new endpoints say who is meant"
    )
