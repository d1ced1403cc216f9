"""One round of the election: what is decided, what is sent, and what becomes of each answer."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.compaction.election import (
    COMPACT_REV_KEY,
    ElectionState,
    Round,
    RoundResult,
    announced_revision,
    decide,
    election_txn,
    run_round,
)
from etcdmaint.errors import (
    EtcdError,
    PermissionDenied,
    RevisionCompacted,
    RPCTimeout,
    SpaceExceeded,
)
from etcdmaint.etcd import messages
from etcdmaint.etcd.types import (
    Compare,
    Header,
    KeyValue,
    PutOp,
    RangeOp,
    RangeResult,
    TxnResult,
)

from .kv import InMemoryStore


async def rounds(store: InMemoryStore, state: ElectionState, count: int) -> list[Round]:
    held = []
    for _ in range(count):
        held.append(await run_round(store, state))
        state = held[-1].state
    return held


# What is sent


def test_the_request_is_one_txn_on_the_version_of_the_one_key() -> None:
    """If version, Then Put of the decimal revision, Else Get; no separate read."""
    condition, then, otherwise = election_txn(ElectionState(version=7, revision=4815162342))
    assert condition == [Compare.version(b"compact_rev_key", 7)]
    assert then == [PutOp(b"compact_rev_key", b"4815162342")]
    assert otherwise == [RangeOp(b"compact_rev_key")]


@pytest.mark.parametrize(
    ("state", "wire"),
    [
        (
            ElectionState(),
            # The operand of a comparison is there also where it is 0: it is of a oneof.
            (
                f"0a13 1a0f{COMPACT_REV_KEY.hex()} 2000 1216 1214 0a0f{COMPACT_REV_KEY.hex()} 120130 1a13 "
                f"0a11 0a0f{COMPACT_REV_KEY.hex()}"
            ),
        ),
        (
            ElectionState(3, 1200),
            (
                f"0a131a0f{COMPACT_REV_KEY.hex()}2003 12191217 0a0f{COMPACT_REV_KEY.hex()}120431323030 "
                f"1a130a11 0a0f{COMPACT_REV_KEY.hex()}"
            ),
        ),
    ],
)
def test_the_request_on_the_wire(state: ElectionState, wire: str) -> None:
    """Byte for byte; tests/cluster compares it with what a real kube-apiserver sends."""
    condition, then, otherwise = election_txn(state)
    message = messages.txn_request(tuple(condition), tuple(then), tuple(otherwise))
    assert message.SerializeToString().hex() == wire.replace(" ", "")


# What is decided


async def test_the_first_caller_creates_the_key_and_compacts_nothing() -> None:
    """Version 0 is no key; "0" is written, the revision remembered; one write."""
    store = InMemoryStore(revision=41)
    held = await run_round(store, ElectionState())
    assert held == Round(
        RoundResult.BOOTSTRAP, ElectionState(1, 42), wrote_key=True, key_revision=42
    )
    assert store.kv is not None
    assert (store.kv.value, store.version) == (b"0", 1)
    assert (store.revision, store.compactions) == (42, [])


async def test_the_winner_compacts_to_the_revision_of_its_tick_before() -> None:
    """The sequence of the upstream test: put-1, put+1, put2+1."""
    store = InMemoryStore(revision=9)
    first = await run_round(store, ElectionState())
    store.write()
    put = store.revision
    second = await run_round(store, first.state)
    assert (second.result, second.revision) == (RoundResult.WON, put - 1)
    assert second.state == ElectionState(2, put + 1)
    third = await run_round(store, second.state)
    assert third.revision == put + 1
    store.write()
    fourth = await run_round(store, third.state)
    assert fourth.revision == put + 2
    assert store.compactions == [(put - 1, False), (put + 1, False), (put + 2, False)]


async def test_compaction_is_logical() -> None:
    """Nobody waits for the space."""
    store = InMemoryStore()
    await rounds(store, ElectionState(), 3)
    assert [physical for _, physical in store.compactions] == [False, False]


async def test_a_round_of_an_idle_store_writes_one_revision() -> None:
    store = InMemoryStore(revision=5)
    await rounds(store, ElectionState(), 4)
    assert store.revision == 9


async def test_the_swap_comes_before_the_compaction() -> None:
    """When it fails, the key says already what was not done; the next round does more."""
    store = InMemoryStore(revision=5)
    state = (await run_round(store, ElectionState())).state
    store.refuse = lambda rpc: RPCTimeout("late") if rpc == "compact" else None
    failed = await run_round(store, state)
    assert (failed.result, failed.revision, failed.wrote_key) == (RoundResult.ERROR, 0, True)
    assert failed.state == ElectionState(2, 7)
    assert store.kv is not None
    assert store.kv.value == b"6"
    assert store.compacted == 0
    store.refuse = lambda _: None
    healed = await run_round(store, failed.state)
    assert (healed.result, healed.revision) == (RoundResult.WON, 7)


async def test_a_loser_adopts_what_the_same_answer_tells() -> None:
    """Version and revision of the winner, its own head; no compaction and no error."""
    store = InMemoryStore(revision=10)
    winner = (await run_round(store, ElectionState())).state
    await run_round(store, winner)
    store.write(5)
    compactions = list(store.compactions)
    lost = await run_round(store, ElectionState())
    assert lost == Round(RoundResult.LOST, ElectionState(2, store.revision), 11, key_revision=12)
    assert store.compactions == compactions


@pytest.mark.parametrize("value", [b"abc", b"", b"1 ", b"1_0", b"0x10", b"9" * 30, b"\xff"])
async def test_a_loser_takes_the_version_but_no_revision_from_rubbish(value: bytes) -> None:
    store = InMemoryStore(revision=10)
    store.put(value)
    lost = await run_round(store, ElectionState())
    assert (lost.result, lost.state, lost.revision) == (RoundResult.LOST, ElectionState(1, 11), 0)
    assert lost.error is None


async def test_a_key_that_was_deleted_is_version_0() -> None:
    """etcd answers an empty range; the next round creates the key anew."""
    store = InMemoryStore(revision=10)
    state = (await rounds(store, ElectionState(), 3))[-1].state
    store.delete()
    lost = await run_round(store, state)
    assert (lost.result, lost.state) == (RoundResult.LOST, ElectionState(0, store.revision))
    again = await run_round(store, lost.state)
    assert (again.result, again.revision) == (RoundResult.WON, lost.state.revision)
    assert store.version == 1


@pytest.mark.parametrize("answer", [(), (RangeResult(Header(1, 1, 9)),)])
def test_no_shape_of_an_empty_answer_trips_a_loser(answer: tuple[RangeResult, ...]) -> None:
    """Nothing is indexed that may not be there."""
    verdict = decide(ElectionState(3, 5), TxnResult(Header(1, 1, 9), False, answer))
    assert (verdict.result, verdict.state) == (RoundResult.LOST, ElectionState(0, 9))


async def test_a_txn_without_an_answer_changes_nothing() -> None:
    """And where it had been carried out, the next swap loses and learns."""
    store = InMemoryStore(revision=10)
    state = (await run_round(store, ElectionState())).state
    store.refuse = lambda rpc: RPCTimeout("late") if rpc == "txn" else None
    failed = await run_round(store, state)
    assert (failed.result, failed.state, failed.wrote_key) == (RoundResult.ERROR, state, False)
    store.refuse = lambda _: None
    store.put(b"11")  # our own, whose answer was lost
    lost = await run_round(store, failed.state)
    assert (lost.result, lost.state, lost.revision) == (RoundResult.LOST, ElectionState(2, 12), 11)


async def test_another_client_has_compacted_as_far_already() -> None:
    store = InMemoryStore(revision=10)
    state = (await run_round(store, ElectionState())).state
    store.compacted = store.revision
    held = await run_round(store, state)
    assert (held.result, held.revision) == (RoundResult.ALREADY_COMPACTED, state.revision)
    assert held.error is None


async def test_a_stale_contender_whose_version_coincides_compacts_to_its_own_older_revision() -> (
    None
):
    """The key was deleted and made anew meanwhile; the harm is bounded."""
    store = InMemoryStore(revision=10)
    stale = (await rounds(store, ElectionState(), 2))[-1].state
    store.delete()
    store.put(b"5")
    store.put(b"6")
    held = await run_round(store, stale)
    assert (held.result, held.revision) == (RoundResult.WON, stale.revision)
    assert stale.revision < store.revision - 3


async def test_a_younger_store_makes_it_begin_anew() -> None:
    """Restored from a snapshot: all that it remembers is void, so no future revision is asked."""
    store = InMemoryStore(revision=100)
    state = (await rounds(store, ElectionState(), 4))[-1].state
    store.revision, store.compacted, store.compactions = 60, 50, []
    store.kv = KeyValue(COMPACT_REV_KEY, b"50", 2, 10, 52)
    lost = await run_round(store, state)
    assert (lost.result, lost.state, lost.store_was_restored) == (
        RoundResult.LOST,
        ElectionState(),
        True,
    )
    held = await rounds(store, lost.state, 3)
    assert [one.result for one in held] == [RoundResult.LOST, RoundResult.WON, RoundResult.WON]
    assert min(revision for revision, _ in store.compactions) >= 60


async def test_a_younger_store_whose_version_coincides_is_not_compacted_either() -> None:
    """The swap goes through, and is all that happens."""
    store = InMemoryStore(revision=50)
    store.put(b"40")
    held = await run_round(store, ElectionState(version=1, revision=900))
    assert (held.result, held.state, held.store_was_restored) == (
        RoundResult.BOOTSTRAP,
        ElectionState(),
        True,
    )
    assert store.compactions == []


# NOSPACE


async def test_under_nospace_it_compacts_physically_to_what_it_saw_one_interval_ago() -> None:
    """The swap is refused, losing branch and all; the key follows once writes work again."""
    store = InMemoryStore(revision=10)
    state = (await rounds(store, ElectionState(), 2))[-1].state
    store.write(20)
    store.nospace = True
    raw = await run_round(store, state)
    assert (raw.result, raw.revision, raw.wrote_key) == (RoundResult.RAW, state.revision, False)
    assert store.compactions[-1] == (state.revision, True)
    assert raw.state == ElectionState(2, store.revision)
    again = await run_round(store, raw.state)
    assert (again.result, again.revision) == (RoundResult.RAW, raw.state.revision)
    idle = await run_round(store, again.state)
    assert idle.result is RoundResult.ALREADY_COMPACTED
    assert (raw.nospace, again.nospace, idle.nospace) == (True, True, True)
    store.nospace = False
    published = await run_round(store, idle.state)
    assert (published.wrote_key, published.nospace) == (True, False)
    assert store.kv is not None
    assert int(store.kv.value) == idle.state.revision


async def test_under_nospace_each_member_is_made_to_wait_for_its_own_compaction() -> None:
    """Each compaction walks all keys, so there is one; a member that is away holds up nobody."""
    store, second, away = (InMemoryStore(revision=50, nospace=True) for _ in range(3))
    asked = []
    away.refuse, second.refuse = lambda _: RPCTimeout("away"), asked.append
    held = await run_round(store, ElectionState(0, 40), others=[away, second])
    assert (held.result, held.revision) == (RoundResult.RAW, 40)
    assert store.compactions == [(40, True)]
    assert (asked, second.compactions) == (3 * ["compact"], [])


async def test_under_nospace_a_newcomer_first_looks() -> None:
    """Never younger than one interval."""
    store = InMemoryStore(revision=10, nospace=True)
    store.kv = KeyValue(COMPACT_REV_KEY, b"5", 4, 1, 7)
    first = await run_round(store, ElectionState())
    assert (first.result, first.state) == (RoundResult.ERROR, ElectionState(4, 10))
    assert isinstance(first.error, SpaceExceeded)
    assert store.compactions == []
    second = await run_round(store, first.state)
    assert second.result is RoundResult.RAW


async def test_a_younger_store_under_nospace_is_not_compacted() -> None:
    """A restored cluster may be over its quota at once."""
    store = InMemoryStore(revision=10, nospace=True)
    held = await run_round(store, ElectionState(3, 400))
    assert (held.state, held.store_was_restored, store.compactions) == (ElectionState(), True, [])


# Rights


async def test_who_may_not_compact_wins_no_second_time() -> None:
    """Else nobody would ever compact: it takes the interval and cannot use it."""
    store = InMemoryStore(revision=10)
    state = (await run_round(store, ElectionState())).state
    store.refuse = lambda rpc: PermissionDenied("no") if rpc == "compact" else None
    refused = await run_round(store, state)
    assert isinstance(refused.error, PermissionDenied)
    assert refused.state.may_not_compact
    version = store.version
    again = await run_round(store, refused.state)
    assert (again.result, again.state, store.version) == (RoundResult.ERROR, refused.state, version)
    store.refuse = lambda _: None
    allowed = await run_round(store, again.state)
    assert (allowed.result, allowed.state.may_not_compact) == (RoundResult.WON, False)
    assert store.version == version + 1


async def test_asking_for_the_right_to_compact_takes_no_history() -> None:
    store = InMemoryStore(revision=10)
    await run_round(store, ElectionState(0, 0, may_not_compact=True))
    assert store.compactions == [(1, False)]


# What the key says


@given(revision=st.integers(min_value=0, max_value=2**62))
def test_what_a_winner_writes_every_other_reads(revision: int) -> None:
    _, (put,), _ = election_txn(ElectionState(1, revision))
    assert isinstance(put, PutOp)
    kv = KeyValue(COMPACT_REV_KEY, put.value, 1, 1, 1)
    assert announced_revision(kv, revision) == revision


@given(value=st.binary(max_size=40), head=st.integers(min_value=1, max_value=2**62))
def test_a_value_is_a_revision_of_this_store_or_nothing(value: bytes, head: int) -> None:
    said = announced_revision(KeyValue(COMPACT_REV_KEY, value, 1, 1, 1), head)
    assert said is None or 0 <= said <= head


def test_a_revision_beyond_the_store_is_not_believed() -> None:
    """Nothing can have been compacted there; it would hold the view fast for ever."""
    assert (
        announced_revision(KeyValue(COMPACT_REV_KEY, b"9223372036854775807", 1, 1, 1), 100) is None
    )
    assert announced_revision(None, 100) == 0


async def test_a_round_raises_nothing() -> None:
    """Whatever the RPCs end with."""
    for rpc in ("txn", "range", "compact"):
        for nospace in (False, True):
            store = InMemoryStore(revision=10, nospace=nospace)
            store.refuse = lambda name, rpc=rpc: EtcdError("oh") if name == rpc else None
            held = await run_round(store, ElectionState(0, 5))
            assert held.result in (RoundResult.ERROR, RoundResult.RAW, RoundResult.WON)
            assert not isinstance(held.error, RevisionCompacted)
