"""The condition, the metrics, the check and the policy say what etcd shows. Fakes stand in for the servers."""

from contextlib import asynccontextmanager

import pytest

from etcdmaint.errors import PermissionDenied
from etcdmaint.handlers.compaction.gauges import show_compactors
from etcdmaint.health.check_result import CheckName
from etcdmaint.health.checks.compaction import judge_by_reads
from etcdmaint.health.compacted import CompactionEvidence
from etcdmaint.health.uncompacted import needs_compactor
from etcdmaint.observability import metrics
from tests.unit.handlers.etcds import working

EVERY = {"compaction": {"interval": "5m"}}
either = pytest.mark.parametrize("pages", [True, False], ids=["metrics", "blind"])


@asynccontextmanager
async def scene(pages, *, revision=10, compacted=0, api=None, **spec):
    async with working(api) as world:
        world.tells_history = True
        world.metrics_answer = pages
        world.etcd.revision = revision
        world.etcd.compacted = compacted
        world.seen_by_winner = revision
        if api is None:
            await world.connect(**spec)
        yield world


async def another_wins(world, rounds, *, compacts=True, announces=None):
    """Another client wins every 290 s, just before the operator. Returns each status of the condition."""
    said = []
    for _ in range(rounds):
        for _ in range(2):
            await world.clock.advance(145)
            said.append(world.condition()["status"])
        revision = announces() if announces else world.seen_by_winner
        world.etcd.write(3)
        world.etcd.tell(b"%d" % revision)
        world.seen_by_winner = world.etcd.revision
        if compacts:
            world.etcd.compacted = revision
    return said


def check(world):
    checks = world.policies.measured[-1].checks
    (found,) = [each for each in checks if each.name is CheckName.COMPACTION]
    return "urgent" if found.urgent else found.result.value


def last_success(world, monkeypatch):
    for gauge in ("LAST_SUCCESS", "REVISION", "CLOCK"):
        monkeypatch.setattr(getattr(metrics, f"COMPACTION_{gauge}"), "samples", [])
    show_compactors(world.compactors)
    return next((each.value for each in metrics.COMPACTION_LAST_SUCCESS.samples), None)


@either
async def test_a_winner_that_compacts_is_never_doubted_and_costs_few_refusals(pages, monkeypatch):
    async with scene(pages, **EVERY) as world:
        await another_wins(world, 3)
        assert set(await another_wins(world, 10)) == {"True"}
        assert (world.reasons, check(world), world.etcd.compactions) == ([], "passed", [])
        assert world.clock.now().timestamp() - last_success(world, monkeypatch) <= 600
        refused = world.etcd.refused_at
        assert len(refused) == len(set(refused)) <= (0 if pages else 7)


async def test_beside_a_winner_that_compacts_the_usual_scrapes_are_enough():
    async with scene(True) as alone:
        await alone.clock.advance(13 * 290)
    async with scene(True, **EVERY) as world:
        await another_wins(world, 13)
    assert world.dialled[0].metrics_asked <= alone.dialled[0].metrics_asked + 2
    assert world.etcd.old_reads == 0


@either
@pytest.mark.parametrize("worked", [0, 4, 5])
async def test_a_winner_that_does_not_compact_is_reported_after_two_intervals(
    pages, worked, monkeypatch
):
    """And the operator does not compact in its place."""
    async with scene(pages, **EVERY) as world:
        await another_wins(world, worked)
        stopped = world.clock.now().timestamp()
        said = await another_wins(world, 3, compacts=False)
        # Reads see every second compaction, so the two intervals may count from the last real one.
        assert "False" not in (said if pages else said[:4])
        assert worked or "True" not in said
        assert set((await another_wins(world, 4, compacts=False))[1:]) == {"False"}
        assert "OnlyAnnounced" in world.condition()["message"]
        it = world.measured
        assert (it.compaction.is_stalled, check(world)) == (True, "failed")
        assert (world.policies.compacted[-1], world.etcd.compactions) == (False, [])
        assert (last_success(world, monkeypatch) or 0) <= stopped
        await another_wins(world, 2)
        assert world.reasons == ["CompactionStalled", "CompactionResumed"]


@either
async def test_a_mirror_that_announces_what_was_compacted_long_ago_is_no_success(pages):
    async with scene(pages, revision=9000, compacted=8000, **EVERY) as world:
        source = iter(range(100, 200))
        said = await another_wins(world, 5, compacts=False, announces=lambda: next(source))
        assert "True" not in said
        assert world.reasons == ["CompactionStalled"]


async def test_a_member_that_lags_is_not_taken_for_a_winner_that_does_not_compact():
    async with scene(True, compacted=5, **EVERY) as world:
        world.dialled[0].lagging = 5
        assert "False" not in await another_wins(world, 10)
        assert world.condition()["reason"] == "OtherWonLast"


async def test_a_denied_read_means_unknown():
    async with scene(False, **EVERY) as world:
        await another_wins(world, 3)
        denied = []
        world.etcd.refuse = lambda rpc: (
            denied.append(rpc) or PermissionDenied("no") if rpc == "old read" else None
        )
        await another_wins(world, 6)
        assert (world.condition()["status"], world.reasons) == ("Unknown", [])
        assert len(denied) <= 7


@either
@pytest.mark.parametrize("compacts", [True, False])
async def test_a_new_operator_neither_invents_a_stall_nor_ends_one(pages, compacts):
    async with scene(pages, **EVERY) as first:
        await another_wins(first, 5, compacts=compacts)
    old = first.etcd
    async with scene(pages, revision=old.revision, compacted=old.compacted, api=first.api) as world:
        world.etcd.kv = old.kv
        await world.clock.advance(10)
        said = await another_wins(world, 5, compacts=compacts)
        assert ("False" if compacts else "True") not in said
        assert (said[-1], world.reasons) == (str(compacts), [])


@either
async def test_after_a_restore_the_old_revisions_count_for_nothing(pages):
    async with scene(pages, revision=5000, **EVERY) as world:
        await another_wins(world, 4)
        world.etcd.revision = 100
        world.etcd.compacted = 50
        world.seen_by_winner = 100
        await another_wins(world, 4)
        assert set(await another_wins(world, 3)) == {"True"}
        assert world.reasons == []
        await another_wins(world, 5, compacts=False)
        assert world.reasons == ["CompactionStalled"]


async def test_a_standby_shows_no_time_for_a_round_that_it_has_not_checked(monkeypatch):
    async with scene(True, **EVERY) as world:
        await world.clock.advance(310)
        (compactor,) = world.compactors
        compactor.progress.announcements.unfollow()
        assert last_success(world, monkeypatch)
        compactor.progress.record_key_read(9, 99, 98)
        assert last_success(world, monkeypatch) is None


@either
@pytest.mark.parametrize(
    ("revision", "compacted", "result", "advised"),
    [
        (10, 0, "passed", False),
        (10, 5, "passed", False),
        (50_000, 0, "failed", True),
        (50_000, 45_000, "passed", False),
        (50_000, 5, "not checked", False),
    ],
)
async def test_the_first_look_tells_the_check_and_the_policy(
    pages, revision, compacted, result, advised
):
    async with scene(pages, revision=revision, compacted=compacted) as world:
        await world.clock.advance(900)
        assert (check(world), world.policies.compacted[-1]) == (result, not advised)
        assert len(world.etcd.refused_at) == (0 if pages or not compacted else 1)


@pytest.mark.parametrize(
    ("compacted", "api_server", "advised"), [(0, False, True), (0, True, False), (5, False, False)]
)
def test_few_revisions_are_worth_the_advice_if_they_may_fill_etcd(compacted, api_server, advised):
    seen = CompactionEvidence(revision=compacted, oldest_readable_revision=1, since=0.0, head=900)
    checks = [CheckName.SPACE.failed("full"), CheckName.COMPACTION.passed("900 revisions are kept")]
    assert needs_compactor(seen, checks, api_server=api_server) is advised


async def test_without_metrics_a_denied_read_leaves_the_check_unmade_and_gives_no_advice():
    async with scene(False, revision=50_000) as world:
        world.etcd.refuse = lambda rpc: PermissionDenied("no") if rpc == "old read" else None
        await world.clock.advance(400)
        assert (check(world), world.policies.compacted[-1]) == ("not checked", True)


async def write(world, minutes, *, keeps=None):
    """5,000 revisions in ten minutes. Returns each result of the check."""
    results = set()
    for _ in range(minutes // 10):
        world.etcd.write(5000)
        if keeps:
            world.etcd.compacted = world.etcd.revision - keeps
        await world.clock.advance(600)
        results.add(check(world))
    return results


@either
async def test_an_etcd_that_compacts_itself_passes_until_it_stops(pages):
    """Without /metrics, that cannot be told from a long retention. These have no time, as on etcd 3.4."""
    async with scene(pages, revision=9000, compacted=4000) as world:
        await world.clock.advance(1)
        assert await write(world, 150, keeps=5000) - {"not checked"} == {"passed"}
        assert all(world.policies.compacted)
        assert len(world.etcd.refused_at) <= (0 if pages else 3)
        await write(world, 150)
        assert check(world) == ("urgent" if pages else "not checked")
        assert world.policies.compacted[-1] is not pages


@pytest.mark.parametrize(("pages", "result"), [(True, "passed"), (False, "not checked")])
async def test_an_idle_etcd_with_a_long_history_is_no_fault(pages, result):
    async with scene(pages, revision=50_000, compacted=5) as world:
        world.etcd.compacted = 30_000
        await world.clock.advance(9000)
        assert check(world) == result
        assert all(world.policies.compacted)


@pytest.mark.parametrize(("days", "result"), [(7, "not checked"), (16, "failed")])
def test_without_metrics_a_week_of_history_is_no_fault_and_more_is_not_urgent(days, result):
    seen = CompactionEvidence(
        revision=2,
        oldest_readable_revision=100,
        since=0.0,
        head=100,
        overdue_seconds=days * 86400.0,
    )
    found = judge_by_reads(seen, 1_000_000)
    assert (found.result.value, found.urgent) == (result, False)


async def test_an_interval_of_hours_is_no_fault_until_a_round_is_missing():
    async with scene(True, revision=9000, compacted=4000, compaction={"interval": "2h"}) as world:
        await world.clock.advance(1)
        assert await write(world, 230) <= {"passed", "not checked"}
        assert world.condition()["reason"] == "WonLast"
        world.etcd.refuse = lambda rpc: PermissionDenied("no") if rpc == "compact" else None
        await write(world, 150)
        assert check(world) == "urgent"


async def test_a_long_interval_does_not_excuse_an_api_server_that_stops_compacting():
    spec = {"compaction": {"interval": "24h"}, "kubernetesStorage": {"prefix": "/registry"}}
    async with scene(True, revision=9000, compacted=4000, **spec) as world:
        await world.clock.advance(1)
        await write(world, 80)
        assert check(world) == "urgent"
