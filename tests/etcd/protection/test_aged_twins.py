"""The raft log is modelled as etcd holds it, and protection kills no old member that NOSPACE keeps alive."""

import asyncio
import contextlib
import time

import pytest

from etcdmaint.cli.protection import log_warning
from etcdmaint.defrag.locking.tickets import read_tickets, record_hold
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.processes import wait_until
from tests.etcd.aged_twins import HOT, AgedScene, is_alive, log_on_disk, raft_snapshots
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import connect
from tests.etcd.protecting import is_full, protect, wait_said
from tests.etcd.twins import MIB
from tests.life.virtual.wal import PURGE_SECONDS, Wal
from tests.sampling import soak

pytestmark = pytest.mark.etcd

HELD = "Not rescued: with further writes"


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.mark.parametrize("version", ["3.5", *soak("3.4", "3.6", "3.7")])
async def test_the_heap_of_an_old_member_bounds_the_log_of_a_burst(version, tmp_path, stack):
    """Before 3.6, etcd's own counter has each of these values twice."""
    scene = AgedScene(version, count=6000, size=100_000, quota=1024 * MIB, volume=0, gogc=100)
    (member,) = (cluster := scene.start(tmp_path, stack)).members
    with BulkWriter(member.gateway) as writer:
        for number in range(2000):
            writer.put([HOT], b"x" * scene.size)
            if number % 100 == 0:
                member.gateway.delete(HOT)
    async with await connect(cluster, timeout=60) as client:
        log = (await client.metrics(member.id)).raft_log
    burst = 2000 * scene.size
    assert log.bytes_since_start == pytest.approx(burst, rel=0.05)
    # Go sets the heap's goal only at a collection, when the live data can be half of what it is later.
    assert burst / 2 < log.max_bytes_since_snapshot <= log.bytes_since_start


@pytest.mark.soak
@pytest.mark.parametrize("version", ["3.5", "3.6", "3.7"])
def test_etcd_keeps_the_log_that_is_modelled(version, tmp_path, stack):
    """The log passes the files that etcd keeps anyway, and a snapshot then releases it."""
    scene = AgedScene(version, count=2000, age=2.01, size=200_000, quota=1024 * MIB, volume=0)
    (member,) = scene.start(tmp_path, stack).members
    model = Wal(scene.count)
    model.append(int(scene.age * scene.count), 300)
    with BulkWriter(member.gateway) as writer:
        for part in range(12):
            if part == 9:
                assert log_on_disk(member) == pytest.approx(model.on_disk, rel=0.02)
            for _ in range(200):
                writer.put([HOT], b"x" * scene.size)
            model.append(200, scene.size)
    before = model.on_disk
    model.purge()
    assert (model.on_disk < before, raft_snapshots(member)) == (True, model.snapshots)

    def is_purged():
        with contextlib.suppress(FileNotFoundError):
            return log_on_disk(member) == pytest.approx(model.on_disk, rel=0.02)

    wait_until(is_purged, "etcd removes as many files", 4 * PURGE_SECONDS)


def test_a_persons_rescue_ends_a_hold_also_if_protection_is_gone(tmp_path, stack, etcdmaint):
    scene = AgedScene(count=100, quota=16 * MIB, volume=256 * MIB)
    with protect(cluster := scene.start(tmp_path, stack)) as service:
        wait_said(service, "The rescue is on")
    scene.run_away(cluster, lambda refused: refused)

    async def is_held(*, holds):
        async with await connect(cluster, timeout=60) as client:
            member = client.client(cluster.members[0].id)
            if holds:
                await record_hold(member, await read_tickets(member, timeout=60), timeout=60)
            return (await read_tickets(member, timeout=60)).hold_is_recorded

    assert asyncio.run(is_held(holds=True))
    said = etcdmaint("defrag", "--all", "--wait=0s", endpoints(cluster))
    assert "Stop the client that fills etcd, and run" in " ".join(said.everything.split())
    assert (bool(said.code), cluster.members[0].defrag_count()) == (True, 0)
    said = etcdmaint("rescue", "--yes", endpoints(cluster))
    assert (said.code, is_full(cluster)) == (0, False)
    assert "Quota protection is suspended" in " ".join(said.err.split())
    assert not asyncio.run(is_held(holds=False))


def test_a_persons_rescue_warns_of_the_log_and_goes_on(tmp_path, stack, etcdmaint, monkeypatch):
    # A busy member is not one that is down.
    monkeypatch.setattr(log_warning, "_TIMEOUT_SECONDS", 60)
    scene = AgedScene(count=3000, quota=320 * MIB, volume=1024 * MIB)
    with protect(cluster := scene.start(tmp_path, stack)) as service:  # It only writes the tickets.
        wait_said(service, "The rescue is on")
    scene.run_away(cluster, lambda refused: refused)
    said = etcdmaint("rescue", "--yes", f"--volume-size={scene.volume}", endpoints(cluster))
    assert (said.code, is_full(cluster)) == (0, False)
    assert "warning: stop the client that fills etcd first." in " ".join(said.err.split())
    assert "a rescue does not shorten the raft log" in " ".join(said.err.split())


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", range(8))
def test_protection_kills_no_old_member_whose_twin_lives(seed, tmp_path, stack):
    print(scene := AgedScene.draw(seed))
    with contextlib.ExitStack() as unprotected:
        twin = scene.start(tmp_path / "twin", unprotected)
        without = scene.run_away(twin, lambda refused: refused)
        assert is_alive(twin), "the scene itself kills etcd"
    cluster = scene.start(tmp_path / "protected", stack)
    stated = [f"--volume-size={scene.volume}"] * scene.stated
    service = stack.enter_context(protect(cluster, "--keep=2s", *stated))
    wait_said(service, "The rescue is on")

    def is_over(_):
        time.sleep(0.2)  # A client backs off.
        return HELD in service.log_text()

    written = scene.run_away(cluster, is_over)
    print(written, without, service.log_text())
    assert is_alive(cluster)
    assert written > 1.5 * without, "the writer was held while the volume had room"
    assert is_full(cluster) or HELD not in service.log_text()
