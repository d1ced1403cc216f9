"""etcd 3.5 whose /metrics cannot be had, and of whose host nothing is known."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.controlplane.processes import wait_until
from tests.etcd.full_members import fill_with_history
from tests.etcd.hosts import NODE, Host
from tests.etcd.installations import member

pytestmark = pytest.mark.etcd


@pytest.fixture
def etcd(tmp_path, monkeypatch):
    with Host(tmp_path, monkeypatch) as host:
        yield host.start(member() | {"listen-client-http-urls": "https://127.0.0.1:2382"})


@pytest.fixture
def run(etcd, etcdmaint):
    return lambda *words: etcdmaint(*words, f"--endpoints={NODE}", *etcd.tls.etcdctl_arguments())


def text(said):
    return " ".join(said.everything.split())


def test_the_size_of_the_full_file_stands_in_for_an_unknown_quota(etcd, run):
    assert "set spec.quotaBackendBytes" in run("connect", "--name=shop/etcd", "-o", "yaml").err
    fill_with_history(etcd)
    said = run("rescue", "--yes")
    assert said.code == 0, said.everything
    assert "The quota is not known" in text(said)
    etcd.members[0].gateway.put(b"writable", b"again")


def test_etcd_itself_refutes_that_where_its_quota_was_lowered(etcd, run):
    """The file is less than half of what it was, and still too large."""
    (only,) = etcd.members
    etcd.fill(bytes_live=2_000_000)
    fill_with_history(etcd)
    only.stop()
    only.server.arguments.append("--quota-backend-bytes=1000000")
    only.start()
    said = run("rescue", "--yes")
    assert said.code != 0
    assert "NOSPACE is still armed" in text(said)


def test_a_busy_member_is_left_alone_and_one_that_died_is_not_asked_again(etcd, run):
    """A client that reads a snapshot holds the defragmentation, and then the member is killed."""
    (only,) = etcd.members
    only.stop()
    only.server.arguments.append("--quota-backend-bytes=200000000")
    only.start()
    etcd.fill(bytes_live=30_000_000, value_size=1_000_000)

    def kill():
        wait_until(only.defragmenting, "a defragmentation", 60.0)
        only.kill()
        only.start()

    with ThreadPoolExecutor() as pool, etcd.hold_snapshot(only):
        killed = pool.submit(kill)
        said = run("defrag", "--all")
        killed.result()
    assert "no answer came, its file is no smaller" in text(said)
    assert json.loads(only.gateway.get_value(b"etcdmaint.io/turns"))["turns"][0]["presumed"]
    assert "it may have restarted" in text(run("defrag", "--all"))
    assert only.defrag_count() == 0

    with ThreadPoolExecutor() as pool, etcd.hold_snapshot(only):
        pool.submit(etcd.etcdctl, "defrag", "--command-timeout=60s")
        wait_until(only.defragmenting, "another client's defragmentation", 60.0)
        assert run("defrag", "--all", "--max-turn=1h", "--command-timeout=1s").code == 3
    assert only.defrag_count() == 1


def test_etcds_keys_tell_of_the_controllers_around_it(etcd, run, monkeypatch):
    """So a connection that states nothing gets the warning too."""
    monkeypatch.setattr("etcdmaint.defrag.duration.turn_limit.ASSUMED_BYTES_PER_SECOND", 100)
    door = etcd.members[0].gateway
    for key, stacked in (
        (f"/registry/masterleases/{NODE}1", False),
        (f"/registry/masterleases/{NODE}", True),
        ("/bootstrap/0123456789ab", True),
    ):
        door.put(key.encode(), b"")
        told = text(run("defrag", "--all", "--dry-run"))
        assert "lose their leader election" in told
        assert ("the API server beside" in told) == stacked
        door.delete(key.encode())

    for key in (
        "namespaces/openshift-etcd-operator",
        "cronjobs/a/etcd-defrag",
        "cronjobs/a/backup",
    ):
        door.put(f"/kubernetes.io/{key}".encode(), b'{"apiVersion":"v1","kind":"Namespace"}')
    connect = ("connect", "--name=kube-system/kube-etcd", "-o", "json")
    door.put(
        b"/kubernetes.io/namespaces/kube-system",
        b'{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"kube-system","uid":"1"}}',
    )
    said = run(*connect)
    assert (
        json.loads(said.out)["items"][-1]["spec"]["kubernetesStorage"]["prefix"] == "/kubernetes.io"
    )
    assert "OpenShift's etcd operator also defragments" in said.err
    assert "CronJob a/etcd-defrag" in said.err
    assert "backup" not in said.err
    door.put(b"/kubernetes.io/configmaps/openshift-etcd-operator/etcd-disable-defrag", b"")
    assert "OpenShift" not in run(*connect).err
