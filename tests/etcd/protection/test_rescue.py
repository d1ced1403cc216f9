"""`etcdmaint rescue` on real etcd servers that are really full, as a person runs it."""

import asyncio
import io
import itertools
import re
import shutil
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from etcdmaint.compaction.manual import ManualCompaction
from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import voter_clients
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Access
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.gateway import GatewayError, text
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import all_rpcs, compacted_to, connect, read_key
from tests.etcd.full_members import fill_with_history, fill_with_values
from tests.etcd.protecting import fill
from tests.unit.cli.commandline import Said

pytestmark = pytest.mark.etcd

MIB = 1 << 20
QUOTA = 8 * MIB
PROGRAM = Path(sys.executable).with_name("etcdmaint")
SMALL_RULE = (
    *("--free-space-above", "2Mi"),
    *("--min-reclaim", "1Mi"),
    *("--quota-usage-above", "50%"),
)


def command(cluster: EtcdCluster, *arguments: str) -> list[str]:
    return [str(PROGRAM), "--endpoints", ",".join(cluster.client_urls), "rescue", *arguments]


@pytest.fixture
def rescue(etcdmaint, monkeypatch):
    """The command in this process. The tests that send signals start one of its own."""
    # A member that is down here stays down: test_rescue_restarts.py has one that comes back.
    monkeypatch.setattr("etcdmaint.cli.commands.rescue.PATIENCE", 1.0)

    def run(cluster: EtcdCluster, *arguments: str, answers: str = "") -> Said:
        monkeypatch.setattr(sys, "stdin", io.StringIO(answers))
        return etcdmaint(*command(cluster, *arguments)[1:])

    return run


def alarms(cluster: EtcdCluster) -> str:
    return cluster.etcdctl("alarm", "list").stdout


def revision_is_there(cluster: EtcdCluster, revision: int) -> bool:
    try:
        cluster.leader().gateway.post("/v3/kv/range", {"key": text(b"a"), "revision": revision})
    except GatewayError:
        return False
    return True


@pytest.mark.parametrize(
    ("version", "size"),
    [
        ("3.4", 3),
        ("3.5.15", 3),
        ("3.6.5", 3),
        ("3.7", 3),
        *(pytest.param(each, 1, marks=pytest.mark.soak) for each in ("3.5", "3.6")),
    ],
)
@pytest.mark.core
def test_an_etcd_full_of_history_is_healed_step_by_step(
    rescue, etcd_cluster_factory: EtcdClusterFactory, version: str, size: int
) -> None:
    """Asked once, after the warnings; and it says what filled the database."""
    cluster = etcd_cluster_factory(quota_backend_bytes=QUOTA, version=version, size=size)
    cluster.leader().gateway.put(b"compact_rev_key", b"1")
    fill_with_history(cluster)
    head = read_key(cluster.members[0]).head
    done = rescue(cluster, "--keep", "1s", answers="y\n")
    assert done.code == 0, done.err
    assert done.err.count("[y/N]") == 1
    plan, result = done.out.split("etcd takes writes again")
    assert "Make sure that no other person or tool does" in plan
    assert "liveness probes allow is not known" in plan
    assert "liveness probes" not in result
    assert "Room on the disk" not in done.out, "the members run on this host"
    assert "compact_rev_key" not in plan + done.err
    assert f"history up to revision {head} will be dropped in 1s" in done.err
    assert alarms(cluster) == ""
    assert [member.defrag_count() for member in cluster.members] == [1] * size
    assert all(member.status().db_size < 4 * MIB for member in cluster.members)
    assert all(compacted_to(member) == head for member in cluster.members)
    key = read_key(cluster.members[0])
    assert (key.version, key.value) == (2, b"%d" % head)
    assert "events" in done.out.split("What fills etcd now")[1]
    cluster.leader().gateway.put(b"again", b"writable")
    again = rescue(cluster, "--yes")
    assert (again.code, "nothing to rescue" in again.out) == (0, True)


@pytest.mark.parametrize(
    ("key", "version"), [(b"by-dev/meta/state", 0), (b"/tenants/a/events/default/k", 1)]
)
def test_the_compactors_key_is_created_only_for_kubernetes(
    rescue, etcdmaint, etcd_cluster_factory: EtcdClusterFactory, key: bytes, version: int
) -> None:
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    (member,) = cluster.members
    fill_with_history(cluster, key)
    done = rescue(cluster, "--yes", "--keep=0s")
    assert (done.code, read_key(member).version) == (0, version), done.err
    member.gateway.put(key, b"again")
    head = read_key(member).head
    said = etcdmaint("--endpoints", cluster.client_urls[0], "compact", "--interval=10ms")
    assert (said.out, compacted_to(member)) == (f"Compacted to revision {head}.\n", head)
    assert read_key(member).version == 2 * version


def test_where_defragmenting_is_enough_no_history_is_dropped(
    rescue,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """Free pages alone: the alarm is left over from before somebody compacted."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    (member,) = cluster.members
    old = read_key(member).head - 2
    member.gateway.compact(old)

    def told() -> bool:
        # Only a commit updates what etcd says of it; it takes no put now, but a role.
        cluster.etcdctl("role", "add", f"role-{next(numbers)}")
        status = member.status()
        return status.db_size - status.db_size_in_use > QUOTA // 2

    numbers = itertools.count()
    wait_until(told, "it says what is free", pause=0.2)
    done = rescue(cluster, "--yes", "--volume-size=1Gi", *SMALL_RULE)
    assert done.code == 0, done.err
    assert alarms(cluster) == ""
    assert "compacting" not in done.err
    assert revision_is_there(cluster, old)
    assert all(compacted_to(member) == old for member in cluster.members)


def test_nothing_is_touched_without_a_yes(rescue, etcd_cluster_factory: EtcdClusterFactory) -> None:
    """It shows what it sees and what it would do, and asks."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    for command in ("status", "defrag"):
        told = subprocess.run(
            [sys.executable, "-m", "etcdmaint", command, "--endpoints", cluster.client_urls[0]],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ).stdout
        assert re.match(r"etcdmaint: etcd is full.*rescue.*diagnose", told), told
        assert "--all" not in told
    for answers in ("n\n", ""):
        done = rescue(cluster, answers=answers)
        assert done.code == 1
        assert "nothing was changed" in done.err
        assert "interrupted" not in done.err
        assert "NOSPACE is armed for etcd-0" in done.out
        assert "drop history" in done.out
    assert "NOSPACE" in alarms(cluster)
    assert cluster.members[0].defrag_count() == 0
    assert compacted_to(cluster.members[0]) <= 0


def test_it_refuses_whatever_the_gate_refuses_but_nospace(
    rescue,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """CORRUPT, a member away, no quorum; in a sentence, and touches nothing."""
    cluster = etcd_cluster_factory(quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    corrupt = {"action": "ACTIVATE", "memberID": cluster.members[0].id, "alarm": "CORRUPT"}
    cluster.members[0].gateway.post("/v3/maintenance/alarm", corrupt)
    refused = rescue(cluster, "--yes")
    assert refused.code == 3
    assert "CORRUPT" in refused.err
    disarm = {**corrupt, "action": "DEACTIVATE"}
    cluster.members[0].gateway.post("/v3/maintenance/alarm", disarm)
    cluster.members[2].kill()
    away = rescue(cluster, "--yes", "--command-timeout", "2s")
    assert away.code == 3
    assert "etcd-2" in away.err
    cluster.members[1].kill()
    alone = rescue(cluster, "--yes", "--command-timeout", "2s")
    assert alone.code in (1, 3)
    assert cluster.members[0].defrag_count() == 0


def test_a_full_cluster_is_healed_without_the_member_that_is_down(
    rescue,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """By its name, and after the price was told; a name that is no member's is refused."""
    cluster = etcd_cluster_factory(quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    cluster.members[2].kill()
    cluster.wait_healthy()
    refused = rescue(cluster, "--yes")
    assert refused.code == 3
    assert "--accept-down MEMBER" in refused.err
    unknown = rescue(cluster, "--yes", "--accept-down", "etcd-9")
    assert (unknown.code, "its members are etcd-0" in unknown.err) == (2, True)
    done = rescue(cluster, "--accept-down", "etcd-2", answers="y\n")
    assert done.code == 0, done.err
    assert "etcd-2 is down. The others are defragmented one at a time" in done.out
    assert alarms(cluster) == ""
    assert [member.defrag_count() for member in cluster.members[:2]] == [1, 1]
    cluster.leader().gateway.put(b"again", b"writable")


def test_a_member_that_runs_out_of_reach_is_named_and_stopped(etcdmaint, etcd_cluster_factory):
    """It applies every write, and checks it against its own quota."""
    cluster = etcd_cluster_factory(quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    hidden, reached = cluster.members[2], ",".join(cluster.client_urls[:2])
    words = "rescue", "--yes", "--accept-down=etcd-2", f"--endpoints={reached}"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        hidden.stop()
        hidden.server.arguments += [
            f"--advertise-client-urls=http://127.0.0.1:{closed.getsockname()[1]}",
            f"--quota-backend-bytes={QUOTA // 2}",
        ]
        hidden.start()
        said = etcdmaint(*words)
        assert said.code == 4, said.err
        assert re.search(r"etcd-2 cannot be reached .* or stop it", " ".join(said.err.split()))
        hidden.stop()
        assert etcdmaint(*words).code == 0
    cluster.leader().gateway.put(b"again", b"writable")


def test_another_client_that_holds_the_cluster_is_respected(
    rescue,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """A lock that was taken before etcd was full; --break-lock overrides it, after the yes."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    lock = b'{"v":1,"holder":"team-a/etcdmaint 1f","epoch":"3","run":"team-a/now"}'
    cluster.members[0].gateway.put(b"etcdmaint.io/lock", lock)

    def lock_is_there() -> bool:
        return "team-a/now" in cluster.etcdctl("get", "etcdmaint.io/lock").stdout

    idle = rescue(cluster, "--yes", "--break-lock")
    assert "nothing to rescue" in idle.out
    assert lock_is_there()
    fill_with_history(cluster)
    held = rescue(cluster, "--yes")
    assert held.code == 3
    assert "team-a/etcdmaint" in held.err
    assert "--break-lock" in held.err
    assert "NOSPACE" in alarms(cluster)
    asked = rescue(cluster, "--break-lock", answers="n\n")
    assert (asked.code, "run, by team-a/etcdmaint" in asked.out) == (1, True)
    assert lock_is_there()
    broken = rescue(cluster, "--yes", "--break-lock")
    assert broken.code == 0, broken.err


def test_live_data_is_said_to_be_live(rescue, etcd_cluster_factory: EtcdClusterFactory) -> None:
    """Dropping history would not help, so it stays, and the command says what to do."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    fill_with_values(cluster, lambda batch, n: b"/registry/pods/default/k%d-%d" % (batch, n))
    done = rescue(cluster, "--yes")
    assert done.code == 4
    assert "a rescue would leave NOSPACE armed" in done.err
    assert (compacted_to(cluster.members[0]) <= 0, cluster.members[0].defrag_count()) == (True, 0)
    assert "raise --quota-backend-bytes" in done.err
    assert "pods" in done.out.split("What fills etcd now")[1]
    assert "NOSPACE" in alarms(cluster)


def test_a_client_that_watches_all_the_while_misses_nothing(
    rescue,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """So history is dropped at once unless --keep says otherwise.

    The client reads slowly, and is far behind when etcd is full. It must see etcd fill, without a restart.
    """
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    (member,) = cluster.members
    seen: list[int] = []

    async def watch() -> None:
        async with (
            MemberClient(Endpoint.parse(member.client_url), Access()) as client,
            client.watch(b"\0", b"\0") as changes,
        ):
            watching.set()
            async for batch in changes:
                seen.extend(event.kv.mod_revision for event in batch.events)
                if batch.events[-1].kv.key == b"/last":
                    return
                await asyncio.sleep(0.002)

    watching = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        watcher = pool.submit(asyncio.run, watch())
        try:
            assert watching.wait(30)
            fill(cluster, size=20_000)
            done = rescue(cluster, "--yes")
            assert done.code == 0, done.err
            member.gateway.put(b"/last", b"")
            watcher.result(60)
        finally:
            member.kill()  # After a failure, nothing else would end the watch.
    assert seen == list(range(seen[0], seen[-1] + 1))


def test_ctrl_c_while_it_counts_down_drops_nothing(
    rescue, etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """And the same command heals it later."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    log = tmp_path / "rescue.log"
    with log.open("w") as output:
        running = subprocess.Popen(
            command(cluster, "--yes", "--keep", "5m"), stdout=output, stderr=subprocess.STDOUT
        )
    try:
        wait_until(lambda: "will be dropped in 5m" in log.read_text(), "counts down", 100)
        running.terminate()
        assert running.wait(60) == 130
    finally:
        running.kill()
        running.wait()
    assert "before any history was dropped" in log.read_text()
    assert compacted_to(cluster.members[0]) <= 0
    assert rescue(cluster, "--yes").code == 0


@pytest.mark.parametrize("line", ["compacting to revision", "defragmenting every member"])
def test_it_can_be_run_again_wherever_it_was_killed(
    rescue, etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path, line: str
) -> None:
    """Nothing but etcd itself remembers where it stood."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    head = read_key(cluster.members[0]).head
    log = tmp_path / "rescue.log"
    with log.open("w") as output:
        running = subprocess.Popen(
            command(cluster, "--yes"), stdout=output, stderr=subprocess.STDOUT
        )
    try:
        wait_until(lambda: line in log.read_text(), line, 60, pause=0.001)
    finally:
        running.kill()
        running.wait()
    again = rescue(cluster, "--yes")
    assert again.code == 0, again.err
    assert alarms(cluster) == ""
    assert read_key(cluster.members[0]).value == b"%d" % head
    # As if it had been killed between disarming and publishing.
    cluster.members[0].gateway.put(b"compact_rev_key", b"1")
    last = rescue(cluster, answers="y\n")
    assert last.code == 0, last.err
    assert "the API servers were not told" in last.out
    assert read_key(cluster.members[0]).value == b"%d" % head


def test_a_volume_without_room_for_a_copy_of_the_history_is_not_filled(
    rescue, small_disk, tmp_path
):
    """A third of the file is free, so the rule calls for a defragmentation that cannot fit."""
    with EtcdCluster(
        tmp_path / "etcd",
        size=1,
        quota_backend_bytes=QUOTA,
        data_dirs={0: small_disk / "data"},
        extra_arguments=[f"--wal-dir={tmp_path / 'wal'}"],
    ) as cluster:
        (member,) = cluster.members
        fill_with_history(cluster)
        third = read_key(member).head // 3
        for revision in range(third, third + 3):
            member.gateway.compact(revision)
        (small_disk / "ballast").write_bytes(bytes(shutil.disk_usage(small_disk).free - 3 * MIB))
        done = rescue(cluster, "--yes", *SMALL_RULE)
        assert done.code == 0, done.err
        member.gateway.put(b"again", b"writable")


def test_a_password_goes_without_tls_only_after_consent(rescue, etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    cluster.enable_auth("made-up")
    fill_with_history(cluster)
    logins = all_rpcs(cluster, "Authenticate")
    refused = rescue(cluster, "--yes", "--user=root:made-up")
    assert (refused.code, all_rpcs(cluster, "Authenticate")) == (2, logins)
    assert "spec.auth.allowPlaintextPassword" in refused.err
    consent = re.search(r"--allow\S+", refused.err)[0]
    done = rescue(cluster, "--yes", "--user=root:made-up", consent)
    assert done.code == 0, done.err
    assert "made-up" not in refused.err + done.out + done.err
    cluster.leader().gateway.put(b"again", b"writable")


async def test_a_store_without_any_key_can_be_compacted(etcd_cluster_factory):
    """Leases alone can fill etcd, which then stays at revision 1."""
    async with await connect(etcd_cluster_factory()) as cluster:
        voters = list(voter_clients(cluster).values())
        await ManualCompaction(20, 20).compact(voters, 1)
        with pytest.raises(RevisionCompacted):
            await voters[0].compact(1)


def test_the_command_of_diagnose_works_beside_a_member_that_never_started(
    rescue, diagnose, etcd_cluster_factory
):
    """Such a member has no name, only an ID."""
    cluster = etcd_cluster_factory(
        quota_backend_bytes=QUOTA, size=2, extra_arguments=["--strict-reconfig-check=false"]
    )
    fill_with_history(cluster)
    cluster.etcdctl("member", "add", "late", "--peer-urls=http://127.0.0.1:0")
    diagnosis = diagnose(endpoints(cluster))
    advised = re.search(r"rescue (--accept-down=\w+)", " ".join(diagnosis.commands))
    assert advised, diagnosis.screen
    done = rescue(cluster, "--yes", advised[1])
    assert done.code == 0, done.err
    cluster.leader().gateway.put(b"again", b"writable")
