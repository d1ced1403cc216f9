"""--statefulset on real members. The API server and its kubelets are a fake, since a kubelet needs root."""

import json
import select
import socket
from collections import Counter

import pytest

from etcdmaint.cli.protection import crash_loop
from etcdmaint.errors import ConnectionLost
from etcdmaint.protection.rescue.rescue import Rescue
from tests.controlplane.tls import ClusterTls
from tests.etcd.commandline import PatientCommandLine
from tests.etcd.full_members import fill_with_history
from tests.unit.kube.hosting import BACKING_OFF, FLAG, RUNNING, Hosting, from_secret, variables

LISTENS = "--listen-client-urls=http://0.0.0.0:2379"
HEALTH = {"httpGet": {"path": "/health"}}


@pytest.fixture
def etcdmaint(capsys, monkeypatch):
    return PatientCommandLine(capsys, monkeypatch)


@pytest.fixture
def hosting(tmp_path, monkeypatch):
    with Hosting(tmp_path) as started:
        monkeypatch.setenv("KUBECONFIG", str(started.kubeconfig))
        yield started


def host(hosting, cluster, *args, **pod):
    hosting.statefulset(*args, replicas=len(cluster.members), **pod)
    hosting.ports |= {each.name: each.gateway.port for each in cluster.members}
    return cluster


@pytest.fixture
def secured(hosting, etcd_cluster_factory, tmp_path):
    """All members advertise one local port, which nothing may dial."""
    tls = ClusterTls(tmp_path / "pki", server_names=["etcd.apps.svc.cluster.local", "127.0.0.1"])
    hosting.secret("pki", {each.name: each.read_bytes() for each in tls.ca_file.parent.iterdir()})
    with socket.create_server(("127.0.0.1", 0)) as trap:
        url = f"https://127.0.0.1:{trap.getsockname()[1]}"
        yield host(
            hosting,
            etcd_cluster_factory(version="3.5", tls=tls, advertise=lambda *_: [url]),
            LISTENS.replace("http", "https"),
            *tls.server_arguments(),
            mounts={str(tmp_path / "pki"): from_secret("pki")},
            livenessProbe=HEALTH,
            sidecars=[{"name": "backup", "args": ["--defragmentation-schedule=@daily"]}],
        )
        assert not select.select([trap], [], [], 0)[0]


def test_members_are_defragmented_through_tunnels_alone(secured, etcdmaint):
    said = etcdmaint("defrag", "--all", FLAG)
    assert said.code == 0, said
    assert [each.defrag_count() for each in secured.members] == [1, 1, 1]
    assert "/metrics" not in said.everything
    assert "--max-turn" not in said.everything
    status = etcdmaint("status", FLAG).out
    assert ("never been compacted" in status, "compact_rev_key" in status) == (True, False)


def test_a_stopped_member_is_told_from_a_broken_tunnel_and_a_bad_certificate(
    secured, hosting, etcdmaint, diagnose
):
    stopped, hidden = secured.followers()
    stopped.kill()
    hosting.state(stopped.name, BACKING_OFF)
    refusal = etcdmaint("defrag", "--all", FLAG)
    assert refusal.code == 3
    hosting.cut_off.add(hidden.name)
    diagnosis = diagnose(FLAG)
    for said in (refusal.err, diagnosis.screen):
        assert f"etcd is stopped: Pod {stopped.name} is in CrashLoopBackOff" in said
        assert not any(flag in said for flag in ("--cacert", "--endpoints", "--etcd-address-map"))
    assert f"Pod {hidden.name} is Running, and forwarding fails: error dialing" in diagnosis.screen
    assert f"etcdmaint status {FLAG}\n" in diagnosis.screen
    assert f"`etcdmaint diagnose {FLAG}`" in etcdmaint("status", FLAG).err


def test_connect_refers_to_the_secret_and_adds_only_defragmentation(secured, hosting, etcdmaint):
    hosting.claims({"csi": {"driver": "pd.csi.storage.gke.io"}})
    job = {"spec": {"template": {"spec": {"containers": [{"args": ["etcdctl defrag"]}]}}}}
    hosting.add("cronjobs", "nightly", spec={"jobTemplate": job})
    hosting.add("cronjobs", "suspended", spec={"jobTemplate": job, "suspend": True})
    said = etcdmaint("connect", FLAG, "--policy", "-ojson")
    connection, policy = json.loads(said.out)["items"]
    assert connection["metadata"] == policy["metadata"] == {"name": "etcd", "namespace": "apps"}
    assert connection["spec"] == {
        "endpoints": [f"https://etcd-{index}.peers.apps.svc:2379" for index in range(3)],
        "tls": {
            "caSecretRef": {"name": "pki", "key": "ca.crt"},
            "clientCertSecretRef": {
                "name": "pki",
                "certificateKey": "server.crt",
                "privateKeyKey": "server.key",
            },
            "serverName": "etcd.apps.svc.cluster.local",
        },
        "maxTurn": "21s",
    }
    assert policy["spec"]["clusterRef"] == {"kind": "EtcdConnection", "name": "etcd"}
    for words in ("container backup", "CronJob nightly", "{kube-system,apps}", "every Secret"):
        assert words in said.err
    assert "suspended" not in said.err
    assert "set spec.volumeSize" in said.err  # these claims name no provisioner
    assert "no memory limit" in said.err
    assert "none is copied" in etcdmaint("connect", FLAG, f"--cacert={secured.tls.ca_file}").err


def test_a_command_skips_only_the_member_whose_claim_is_too_small(secured, hosting, etcdmaint):
    hosting.claims({"csi": {"driver": "pd.csi.storage.gke.io"}}, ("8Gi", "48Ki", "8Gi"))
    before = [each.defrag_count() for each in secured.members]
    assert "the volume has 48Ki" in etcdmaint("defrag", "--all", FLAG).out
    after = [each.defrag_count() for each in secured.members]
    assert [new - old for old, new in zip(before, after, strict=True)] == [1, 0, 1]


def test_only_the_operator_needs_consent_to_a_password_without_tls(
    hosting, etcd_cluster_factory, etcdmaint
):
    env, mounts = variables(ETCD_ROOT_PASSWORD_FILE="/auth/pw"), {"/auth": from_secret("auth")}
    cluster = host(hosting, etcd_cluster_factory(size=1), LISTENS, env=env, mounts=mounts)
    hosting.secret("auth", {"pw": b"sesame"})
    assert "auth" not in etcdmaint("connect", FLAG, "-ojson").out
    cluster.enable_auth("sesame")
    assert etcdmaint("storage", "scan", FLAG).code == 0
    assert etcdmaint("connect", FLAG, "-ojson").code == 2
    said = etcdmaint("connect", FLAG, "-ojson", "--allow-plaintext-password")
    assert json.loads(said.out)["items"][0]["spec"]["auth"] == {
        "credentialsSecretRef": {"name": "auth", "passwordKey": "pw"},
        "allowPlaintextPassword": True,
    }
    hosting.secret("auth", {"pw": b"outdated"})
    assert "The password is from Secret auth (pw)" in etcdmaint("status", FLAG).err


@pytest.fixture
def full(hosting, etcd_cluster_factory):
    cluster = host(hosting, etcd_cluster_factory(quota_backend_bytes=8 << 20), livenessProbe=HEALTH)
    fill_with_history(cluster, b"fill/history")
    return cluster


def test_a_rescue_waits_for_pods_that_all_back_off_at_its_start_and_in_its_middle(
    full, hosting, etcdmaint, diagnose
):
    tunnels, stops = Counter(), []

    def stop():
        stops.append(tunnels.total())
        tunnels.clear()
        for member in full.members:
            member.kill()
            hosting.state(member.name, BACKING_OFF)

    def kubelet(pod):
        tunnels[pod] += 1
        if not full.members[0].server.running:
            if tunnels[pod] > 2 * len(stops) ** 2:
                for member in full.members:
                    member.server.start()
                    hosting.state(member.name, RUNNING)
        elif len(stops) == 1 and "finished scheduled compaction" in full.members[0].log_text():
            stop()

    stop()
    assert f"etcdmaint rescue {FLAG}\n" in diagnose(FLAG, code=1).screen
    hosting.before_tunnel = kubelet
    said = etcdmaint("rescue", "--yes", FLAG)
    assert (said.code, len(stops)) == (0, 2), said
    assert "for a majority to start: Pod etcd-0 is in CrashLoopBackOff" in said.err
    assert said.err.index("patch statefulset") < said.err.index("waiting up to")
    full.leader().gateway.put(b"after", b"x")
    assert all(each.status().db_size < 4 << 20 for each in full.members)


@pytest.mark.parametrize(("state", "code"), [({"running": {}}, 0), (RUNNING, 1)])
def test_a_rescue_begins_again_after_pods_that_are_back_at_once(
    hosting, etcd_cluster_factory, etcdmaint, monkeypatch, state, code
):
    host(hosting, etcd_cluster_factory(size=1), livenessProbe=HEALTH)
    preview = Rescue.preview

    async def cut_off(_):
        monkeypatch.setattr(Rescue, "preview", preview)
        hosting.state("etcd-0", state)
        raise ConnectionLost("the connection broke")

    monkeypatch.setattr(Rescue, "preview", cut_off)
    assert etcdmaint("rescue", "--yes", FLAG).code == code


def test_a_rescue_that_meets_no_majority_says_how_to_relax_the_probe(
    hosting, etcdmaint, monkeypatch
):
    monkeypatch.setattr(crash_loop, "BACK_OFF", 0.0)
    hosting.statefulset(livenessProbe=HEALTH, replicas=1)
    hosting.state("etcd-0", BACKING_OFF)
    said = etcdmaint("rescue", "--yes", FLAG)
    assert said.code == 3
    assert "kubectl --namespace=apps patch statefulset etcd" in said.err
    hosting.state("etcd-0", {"waiting": {"reason": "ImagePullBackOff"}})
    said = etcdmaint("rescue", "--yes", FLAG)
    assert "ImagePullBackOff" in said.err
    assert "kubectl" not in said.err


def test_a_guest_clusters_events_are_purged_without_its_kubeconfig(secured, etcdmaint):
    gateway, key = secured.leader().gateway, b"/registry/events/default/e"
    gateway.put(key, b'{"apiVersion": "v1", "metadata": {}}')
    said = etcdmaint("storage", "purge", "events", "--in-etcd", "--yes", FLAG)
    assert (said.code, gateway.get_value(key)) == (0, None), said
