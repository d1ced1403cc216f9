"""Going through an etcd: everything once, whatever happens on the way."""

from collections.abc import Iterable
from contextlib import aclosing

import pytest

from etcdmaint.errors import (
    ConnectionLost,
    KmsUnavailable,
    PermissionDenied,
    RevisionCompacted,
    TokenExpired,
    WrongMember,
)
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.scan import (
    ALL_KEYS,
    LATENCY_SECONDS,
    MAX_FAILURES,
    QUICK_SECONDS,
    LockObserver,
    Scanner,
    ScanProgress,
    merge_ranges,
)
from tests.unit.storage.memory import Alone, MemoryEtcd


class Sometimes:
    """Clients that hold the lock, one for each look at it."""

    def __init__(self, *holders: str) -> None:
        self.holders = list(holders)

    async def holder(self) -> str:
        return self.holders.pop(0) if self.holders else ""


async def scanned(
    etcd: MemoryEtcd,
    progress: ScanProgress | None = None,
    *,
    rate: float | None = None,
    lock: LockObserver | None = None,
    exact: bool = False,
) -> tuple[list[bytes], ScanProgress]:
    progress = progress or ScanProgress()
    scanner = Scanner(etcd, clock=etcd.clock, lock=lock or Alone(), bytes_per_second=rate)
    keys: list[bytes] = []
    async with aclosing(scanner.chunks(progress, exact=exact)) as chunks:
        async for chunk in chunks:
            keys += [each.key for each in chunk.entries]
    return keys, progress


@pytest.fixture
def etcd() -> MemoryEtcd:
    memory = MemoryEtcd()
    for number in range(7):
        memory.put(b"/registry/pods/default/%d" % number, b"x" * 100)
    return memory


ALL = [b"/registry/pods/default/%d" % number for number in range(7)]


async def test_everything_is_read_once_at_one_revision(etcd: MemoryEtcd) -> None:
    etcd.before = lambda _: etcd.put(b"/registry/pods/default/0a", b"written meanwhile")
    keys, progress = await scanned(etcd)
    assert keys == ALL
    assert progress.consistent
    assert progress.revisions == [8]
    assert (progress.keys, progress.expected_keys) == (7, 7)


async def test_a_revision_that_is_compacted_away_is_replaced_and_that_is_told(
    etcd: MemoryEtcd,
) -> None:
    """On after the last key, at the newest revision, and no claim of equal counts."""

    def compact(chunk: int) -> None:
        if chunk == 2:
            etcd.put(ALL[0], None)
            etcd.put(b"/registry/pods/default/9", b"new")
            etcd.compacted = etcd.revision

    etcd.before = compact
    keys, progress = await scanned(etcd)
    assert keys == [*ALL, b"/registry/pods/default/9"]
    assert progress.finished
    assert not progress.consistent
    assert progress.revisions == [8, 10]


async def test_an_exact_walk_ends_when_its_revision_is_gone(etcd: MemoryEtcd) -> None:
    def compact(chunk: int) -> None:
        if chunk == 2:
            etcd.put(b"k", b"v")
            etcd.compacted = etcd.revision

    etcd.before = compact
    with pytest.raises(RevisionCompacted):
        await scanned(etcd, exact=True)


async def test_a_member_that_fails_is_replaced_by_another_and_nothing_is_read_twice(
    etcd: MemoryEtcd,
) -> None:
    faults = {
        1: ConnectionLost("gone"),
        2: TokenExpired("a scan outlives a token"),
        3: WrongMember("another one is at this address now"),
    }

    def fail(chunk: int) -> None:
        etcd.fault = faults.pop(chunk, None)

    etcd.before = fail
    keys, progress = await scanned(etcd)
    assert keys == ALL
    assert progress.consistent
    assert etcd.readers == 4


async def test_when_no_member_answers_for_too_long_it_gives_up_where_it_can_go_on(
    etcd: MemoryEtcd,
) -> None:
    def fail(chunk: int) -> None:
        if chunk >= 2:
            etcd.fault = ConnectionLost("gone")

    etcd.before = fail
    progress = ScanProgress()
    with pytest.raises(ConnectionLost):
        await scanned(etcd, progress)
    assert etcd.clock.slept.count(1.0) == MAX_FAILURES
    assert progress.position == ALL[1] + b"\0"
    assert not progress.finished
    etcd.before = lambda _: None
    keys, _ = await scanned(etcd, progress)
    assert keys == ALL[2:]
    assert progress.consistent


async def test_a_walk_that_cannot_begin_says_so_at_once(etcd: MemoryEtcd) -> None:
    etcd.fault = ConnectionLost("gone")
    with pytest.raises(ConnectionLost):
        await scanned(etcd)
    assert etcd.clock.slept == []


async def test_what_another_moment_would_not_help_is_raised_at_once(etcd: MemoryEtcd) -> None:
    etcd.fault = PermissionDenied("no")
    with pytest.raises(PermissionDenied):
        await scanned(etcd)
    assert etcd.clock.slept == []


async def test_it_waits_while_another_client_works_on_the_cluster(etcd: MemoryEtcd) -> None:
    lock = Sometimes("the operator", "the operator")
    keys, progress = await scanned(etcd, lock=lock)
    assert keys == ALL
    assert etcd.clock.slept[:2] == [5.0, 5.0]
    assert progress.waiting_for == ""


async def test_it_waits_for_the_lock_in_the_middle_too(etcd: MemoryEtcd) -> None:
    lock = Sometimes()

    def take_the_lock(chunk: int) -> None:
        if chunk == 2:
            etcd.clock.time += 6.0
            lock.holders = ["a sweep"] * 10

    etcd.before = take_the_lock
    keys, _ = await scanned(etcd, lock=lock)
    assert keys == ALL
    # Far longer than patience with members that fail, which this is not.
    assert etcd.clock.slept == [5.0] * 10


async def test_it_keeps_to_its_rate(etcd: MemoryEtcd) -> None:
    begun = etcd.clock.time
    _, progress = await scanned(etcd, rate=100.0)
    # The last chunk, of one key, holds up nobody any more.
    paid = progress.bytes - len(ALL[-1]) - 100
    assert etcd.clock.time - begun == pytest.approx(paid / 100, rel=0.01)


async def test_it_pauses_while_etcd_answers_late(etcd: MemoryEtcd) -> None:
    """Twice as late as before the scan: it goes on at its rate when etcd is quick again."""
    late = iter([0.5] * 4)

    def get_slow(chunk: int) -> None:
        etcd.latency = 0.5 if chunk == 2 else 0.001

    sleep = etcd.clock.sleep

    async def recover(seconds: float) -> None:
        if seconds == LATENCY_SECONDS:
            etcd.latency = next(late, 0.001)
        await sleep(seconds)

    etcd.before = get_slow
    etcd.clock.sleep = recover  # time passes, and etcd recovers
    keys, progress = await scanned(etcd, rate=100.0)
    assert keys == ALL
    assert etcd.clock.slept.count(LATENCY_SECONDS) == 5
    assert progress.waiting_for == ""


async def test_an_etcd_that_stays_slow_is_read_to_the_end(etcd: MemoryEtcd) -> None:
    """How it was before is not measured again at each compaction: slowness must not become usual."""

    def compact(chunk: int) -> None:
        etcd.latency = 0.5
        if chunk in (2, 4):
            etcd.put(b"k", b"v")
            etcd.compacted = etcd.revision

    etcd.before = compact
    _, progress = await scanned(etcd, ScanProgress(((b"/", b"0"),)), rate=100.0)
    assert progress.finished
    assert len(progress.revisions) == 3
    assert etcd.clock.slept.count(LATENCY_SECONDS) == 20


async def test_a_quick_etcd_is_not_late_because_it_was_quicker(etcd: MemoryEtcd) -> None:
    etcd.latency = 0.0001
    etcd.before = lambda _: setattr(etcd, "latency", QUICK_SECONDS)
    await scanned(etcd, rate=100.0)
    assert LATENCY_SECONDS not in etcd.clock.slept


async def test_one_late_answer_among_quick_ones_causes_no_pause(etcd: MemoryEtcd) -> None:
    last = etcd.clock.time

    async def late_after_a_rest(key, **flags):
        nonlocal last
        last = etcd.clock.time = etcd.clock.time + (0.02 if etcd.clock.time > last else 0.001)

    etcd.range = late_after_a_rest
    await scanned(etcd, rate=100.0)
    assert LATENCY_SECONDS not in etcd.clock.slept


async def test_only_what_was_asked_for_is_read(etcd: MemoryEtcd) -> None:
    etcd.put(b"/registry/secrets/default/s", b"x")
    etcd.put(b"zzz", b"x")
    spans = ((b"/registry/pods/default/5", b"/registry/pods0"), (b"z", b"\0"))
    keys, _ = await scanned(etcd, ScanProgress(spans))
    assert keys == [*ALL[5:], b"zzz"]


def test_spans_are_sorted_and_do_not_overlap() -> None:
    assert merge_ranges([(b"b", b"c"), (b"a", b"b"), (b"b", b"bb")]) == ((b"a", b"c"),)
    assert merge_ranges([(b"d", b"e"), (b"a", b"b")]) == ((b"a", b"b"), (b"d", b"e"))
    assert merge_ranges([(b"b", b"c"), (b"a", b"\0")]) == ((b"a", b"\0"),)
    assert merge_ranges([(b"b", b"c"), (b"b", b"\0")]) == ((b"b", b"\0"),)
    assert merge_ranges([ALL_KEYS, ALL_KEYS]) == (ALL_KEYS,)


async def test_what_fails_at_an_entry_ends_the_scan_there(etcd: MemoryEtcd) -> None:
    """A KMS plugin that does not answer is no fault of etcd, so nothing is tried again."""
    taken: list[bytes] = []

    def take(entries: Iterable[KeyValue]) -> None:
        for each in entries:
            if each.key == ALL[3]:
                raise KmsUnavailable("away")
            taken.append(each.key)

    progress = ScanProgress()
    with pytest.raises(KmsUnavailable):
        await Scanner(etcd, clock=etcd.clock, lock=Alone(), bytes_per_second=None).feed(
            progress, take
        )
    assert taken == ALL[:3]
    assert progress.keys == 2
