"""`etcdmaint status` and the connection flags against real etcd."""

import json
import re
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from tests.controlplane.certificates import CertificateAuthority
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.gateway import MemberStatus
from tests.controlplane.processes import wait_until
from tests.controlplane.stalling import hold_snapshot
from tests.controlplane.tls import ClusterTls
from tests.etcd.commandline import LOCK, PATIENCE, endpoints
from tests.unit.cli.commandline import CommandLine, one_sentence

pytestmark = pytest.mark.etcd

PASSWORD = "correct-horse-battery"
WRONG = "hunter2-and-more"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdCluster]:
    """Three members with something to reclaim; every test leaves them as they were."""
    with EtcdCluster(tmp_path_factory.mktemp("status")) as started:
        started.fill(bytes_live=3_000_000, bytes_deleted=3_000_000)
        yield started


def document(etcdmaint: CommandLine, *arguments: str, code: int = 0) -> dict[str, Any]:
    """The answer to `status -o json`."""
    said = etcdmaint("status", "-o", "json", *arguments)
    assert said.code == code, said.everything
    found = json.loads(said.out)
    assert isinstance(found, dict)
    return found


def unchanged[T](cluster: EtcdCluster, ask: Callable[[], T]) -> tuple[T, list[MemberStatus]] | None:
    """What was answered, and what the members were, if that is the same before and afterwards."""
    before = [member.status() for member in cluster.members]
    answer = ask()
    after = [member.status() for member in cluster.members]
    return (answer, after) if after == before else None


def test_every_member_is_told_as_etcd_itself_tells_it(
    cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    # etcd counts what is in use some time after the last write.
    told, statuses = wait_until(
        lambda: unchanged(
            cluster, lambda: document(etcdmaint, f"--endpoints={cluster.members[1].client_url}")
        ),
        "members that stay as they are meanwhile",
    )
    assert [member["name"] for member in told["members"]] == ["etcd-0", "etcd-1", "etcd-2"]
    for row, member, status in zip(told["members"], cluster.members, statuses, strict=True):
        assert int(row["memberID"], 16) == member.id
        assert row["endpoint"] == member.client_url
        assert row["version"] == status.version
        assert row["role"] == ("leader" if status.leader == member.id else "follower")
        assert row["dbSize"] == status.db_size
        assert row["dbSizeInUse"] == status.db_size_in_use
        assert row["reclaimable"] == status.db_size - status.db_size_in_use
        assert row["quota"] == 2 << 30
        assert row["raftTerm"] == status.raft_term
        assert row["lag"] == 0
        assert row["alarms"] == []
        assert row["defragmenting"] is False
        assert row["error"] is None
    assert told["lock"] is told["lockError"] is told["readError"] is None


def test_the_table_has_a_line_for_each_member(cluster: EtcdCluster, etcdmaint: CommandLine) -> None:
    said = etcdmaint("status", endpoints(cluster))
    assert (said.code, said.err) == (0, "")
    lines = said.out.splitlines()
    assert [line.split()[0] for line in lines[:4]] == ["MEMBER", "etcd-0", "etcd-1", "etcd-2"]
    assert re.search(r"can have \{volumeSize: \d+[MG]i, memorySize: \d+[MG]i\}", said.out)
    assert lines[-1] == "No run holds the lock of this cluster."


def test_asking_changes_nothing(cluster: EtcdCluster, etcdmaint: CommandLine) -> None:
    before = [member.status().revision for member in cluster.members]
    etcdmaint("status", endpoints(cluster))
    assert [member.status().revision for member in cluster.members] == before


@pytest.mark.parametrize("version", ["3.5", "3.6"])
def test_the_quota_of_older_releases_is_found_too(
    version: str, etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine
) -> None:
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=24 << 20)
    (row,) = document(etcdmaint, endpoints(cluster))["members"]
    assert row["quota"] == 24 << 20


def test_a_learner_is_told_as_one(
    etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine
) -> None:
    cluster = etcd_cluster_factory(size=1)
    learner = cluster.add_member(learner=True)
    told = document(etcdmaint, f"--endpoints={cluster.members[0].client_url}")
    roles = {row["name"]: row["role"] for row in told["members"]}
    assert roles == {"etcd-0": "leader", learner.name: "learner"}


@pytest.mark.parametrize("who", ["another than asked first", "the one asked first"])
def test_a_member_that_hangs_is_named_in_time(
    who: str, cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    """Its flags end the wait. Without them, it would outlast the test."""
    hanging = cluster.followers()[0]
    urls = [member.client_url for member in cluster.members]
    urls.sort(key=lambda url: (url == hanging.client_url) == (who != "the one asked first"))
    asked = ("status", f"--endpoints={','.join(urls)}", "-o", "json")
    timeouts = ("--dial-timeout=2s", "--command-timeout=2s")
    hanging.pause()
    try:
        said = etcdmaint(*asked, *timeouts, environment=dict.fromkeys(PATIENCE, "24h"))
    finally:
        hanging.resume()
        cluster.wait_healthy()
    assert said.code == 1
    rows = {row["name"]: row for row in json.loads(said.out)["members"]}
    assert rows.pop(hanging.name)["dbSize"] is None
    assert all(row["dbSize"] for row in rows.values())
    assert one_sentence(said).startswith(f"etcdmaint: {hanging.name} gives no status: ")


def test_when_only_the_hanging_member_is_given_the_sentence_names_it(
    cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    hanging = cluster.followers()[0]
    hanging.pause()
    try:
        said = etcdmaint("status", f"--endpoints={hanging.client_url}", "--dial-timeout=500ms")
    finally:
        hanging.resume()
        cluster.wait_healthy()
    assert said.code == 1
    assert hanging.client_url in one_sentence(said)


def test_a_member_in_a_defragmentation_is_told_so(
    cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    """Its Status blocks to the end; its member list and its /metrics do not."""
    busy = cluster.followers()[0]
    before = busy.defrag_count()
    with hold_snapshot(busy):
        body: Mapping[str, Any] = {}
        call = threading.Thread(
            target=busy.gateway.post, args=("/v3/maintenance/defragment", body, 60.0)
        )
        call.start()
        wait_until(busy.defragmenting, "a defragmentation", 30.0)
        said = etcdmaint("status", endpoints(cluster), "--command-timeout=2s")
    call.join()
    assert said.code == 1
    row = next(line for line in said.out.splitlines() if line.startswith(busy.name))
    assert row.split()[-1] == "running"
    assert f"{busy.name} does not answer because it is being defragmented" in one_sentence(said)
    assert busy.defrag_count() == before + 1


def test_who_holds_the_lock_is_told_although_a_member_hangs(
    cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    gateway = cluster.leader().gateway
    member = cluster.followers()[0]
    value = {"v": 1, "holder": "ops@elsewhere", "epoch": "e", "run": "r", "member": member.id_hex}
    gateway.put(LOCK, json.dumps(value).encode())
    try:
        said = etcdmaint("status", endpoints(cluster))
        assert f"held by ops@elsewhere for r, defragmenting {member.name}." in said.out
        member.pause()
        told = document(
            etcdmaint,
            endpoints(cluster),
            "--dial-timeout=2s",
            "--command-timeout=2s",
            code=1,
        )
    finally:
        member.resume()
        cluster.wait_healthy()
        cluster.etcdctl("del", LOCK.decode())
    assert told["lock"]["holder"] == "ops@elsewhere"
    assert int(told["lock"]["memberID"], 16) == member.id


def test_a_closed_port_and_another_server_are_told_apart(
    cluster: EtcdCluster, etcdmaint: CommandLine, tmp_path: Path
) -> None:
    nobody = etcdmaint("status", "--endpoints=127.0.0.1:1")
    assert nobody.code == 1
    assert "127.0.0.1:1" in one_sentence(nobody)
    assert "check --endpoints" in nobody.err
    peer = cluster.members[0].peer_url
    other = etcdmaint("status", f"--endpoints={peer}")
    assert other.code == 1
    assert peer in one_sentence(other)


def test_an_address_map_leads_to_members_that_advertise_names_of_elsewhere(
    etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine, tmp_path: Path
) -> None:
    cluster = etcd_cluster_factory(
        size=1, advertise=lambda name, url: [f"http://{name}.etcd.example:2379"]
    )
    (member,) = cluster.members
    start = f"--endpoints={member.client_url}"
    path = tmp_path / "map"
    path.write_text(f"etcd-0.etcd.example:2379 {member.client_url.removeprefix('http://')}\n")
    mapped = document(etcdmaint, "--endpoints=etcd-0.etcd.example", f"--etcd-address-map={path}")
    assert mapped["members"][0]["endpoint"] == "http://etcd-0.etcd.example:2379"
    assert document(etcdmaint, start)["members"][0]["dbSize"] > 0


# TLS and etcd's own auth.


@pytest.fixture(scope="module")
def tls(tmp_path_factory: pytest.TempPathFactory) -> ClusterTls:
    return ClusterTls(tmp_path_factory.mktemp("tls"))


@pytest.fixture(scope="module")
def secured(tls: ClusterTls, tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdCluster]:
    """One member with TLS that insists on client certificates."""
    with EtcdCluster(tmp_path_factory.mktemp("secured"), size=1, tls=tls) as started:
        yield started


def test_tls_works_with_etcdctls_own_flags(
    secured: EtcdCluster, tls: ClusterTls, etcdmaint: CommandLine
) -> None:
    told = document(etcdmaint, endpoints(secured), *tls.etcdctl_arguments())
    assert told["members"][0]["endpoint"].startswith("https://")
    assert told["members"][0]["defragmenting"] is False
    bare = secured.members[0].client_url.removeprefix("https://")
    assert document(etcdmaint, f"--endpoints={bare}", *tls.etcdctl_arguments())["members"]


@pytest.mark.parametrize("fault", ["another CA", "no client certificate", "plain", "http"])
def test_tls_that_does_not_fit_says_what_is_wrong(
    fault: str, secured: EtcdCluster, tls: ClusterTls, etcdmaint: CommandLine, tmp_path: Path
) -> None:
    url = secured.members[0].client_url
    good = tls.etcdctl_arguments()
    flags = {
        "another CA": [
            f"--endpoints={url}",
            f"--cacert={CertificateAuthority('other').write(tmp_path)}",
            *good[1:],
        ],
        "no client certificate": [f"--endpoints={url}", good[0]],
        "plain": [f"--endpoints={url.replace('https', 'http')}"],
        "http": [f"--endpoints={url.replace('https', 'http')}", *good],
    }[fault]
    said = etcdmaint("status", *flags)
    assert said.code == (2 if fault == "http" else 1)
    told = one_sentence(said)
    words = {
        "another CA": "--cacert",
        "no client certificate": "--cert",
        "plain": "TLS",
        "http": "is not encrypted",
    }[fault]
    assert words in told
    assert "PRIVATE KEY" not in said.everything


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdCluster]:
    """One member with etcd's auth on, over TLS without client certificates."""
    folder = tmp_path_factory.mktemp("guarded")
    tls = ClusterTls(folder / "tls", client_certificates=False)
    with EtcdCluster(folder / "etcd", size=1, tls=tls) as started:
        started.enable_auth(PASSWORD, {"reader": (PASSWORD, ["reader"])})
        yield started


def ca(cluster: EtcdCluster) -> str:
    """The flag for its CA."""
    assert cluster.tls is not None
    return f"--cacert={cluster.tls.ca_file}"


@pytest.mark.parametrize(
    ("flags", "environment", "words"),
    [
        ([f"--user=root:{PASSWORD}"], {}, None),
        (["--user=root", f"--password={PASSWORD}"], {}, None),
        ([], {"ETCDCTL_USER": f"root:{PASSWORD}"}, None),
        (["--user=root"], {"ETCDCTL_PASSWORD": PASSWORD}, None),
        ([f"--user=root:{WRONG}"], {}, "check --user and its password"),
        ([f"--user=nobody:{WRONG}"], {}, "check --user and its password"),
    ],
)
def test_the_user_is_given_as_to_etcdctl_and_never_shown(
    flags: list[str],
    environment: dict[str, str],
    words: str | None,
    guarded: EtcdCluster,
    etcdmaint: CommandLine,
) -> None:
    said = etcdmaint("status", endpoints(guarded), ca(guarded), *flags, environment=environment)
    assert PASSWORD not in said.everything
    assert WRONG not in said.everything
    if words is None:
        assert (said.code, said.err) == (0, "")
    else:
        assert said.code == 1
        assert words in one_sentence(said)


def test_a_cluster_with_auth_asks_for_a_user(guarded: EtcdCluster, etcdmaint: CommandLine) -> None:
    said = etcdmaint("status", endpoints(guarded), ca(guarded))
    assert said.code == 1
    assert "--user" in one_sentence(said)
