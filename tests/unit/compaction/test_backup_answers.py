"""What each caller does on each answer to "is a backup being read?". etcd is a fake, and so are its values."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.cli.compaction.compacting import compact_by_election
from etcdmaint.compaction.election import ElectionState
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.backups import (
    BackupState,
    ask_for_backups,
    backup_state,
    combined_backup_state,
)
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.requested_compaction.prediction import obstacle_to_compact
from etcdmaint.protection.requested_compaction.stepping import compact_until_now
from tests.unit.compaction.situations import INTERVAL, Situation, Stage
from tests.unit.defrag.interference import SceneCluster
from tests.unit.defrag.pretended import MIB, QUOTA, now, timeless

# One compaction fits, unless a backup keeps its copies from taking each other's place.
VALUES = ValueSizes.from_size_counts([(MIB // 16, 20_000)])
BACKUP_SECONDS = 80.0
COMMITS = {"txn", "probe", "compact", "election"}


class Backed(Stage):
    """The page of member 2 is as `release` shows it, or no member has one. With `is_read`, it has a backup."""

    def __init__(self, monkeypatch, release, is_read, **situation):
        self.is_read = is_read
        self.open_read_transactions = 1
        self.puts = 0
        self.beside_backup = []
        self.began = None
        self.share = self.copies = 0.0
        super().__init__(monkeypatch, Situation(VALUES, **situation))
        self.beside_backup.clear()
        self.world.tells = release != "no page"
        metrics = SceneCluster.metrics

        async def page_of(cluster, member_id, timeout):
            page = await metrics(cluster, member_id, timeout)
            page = page and replace(page, puts=self.puts, put_bytes=self.puts * 4 * MIB)
            if member_id != 2 or page is None:
                return page
            return {
                "counts": replace(page, snapshot_streams=int(self.is_read)),
                "misses": replace(
                    page,
                    undercounts_grpc_calls=True,
                    open_read_transactions=self.open_read_transactions,
                ),
                "hidden": None,
            }[release]

        monkeypatch.setattr(SceneCluster, "metrics", page_of)

    async def at(self, what, effect, *, sent=False):
        if what in COMMITS:
            self.open_read_transactions = 1 + self.is_read
        if what in ("compact", "defragment") and self.is_read:
            self.beside_backup.append(what)
        if what == "compact" and self.copies:
            self.share += self.copies
            self.world.resize(int(self.share * QUOTA), int(self.share * QUOTA))
        if what == "defragment" and self.began is None:
            self.began = now()
        return await super().at(what, effect, sent=sent)

    def write(self, share):
        self.use(share)
        self.puts += 1
        self.open_read_transactions = 1 + self.is_read

    def end_backup_soon(self):
        asyncio.get_running_loop().call_later(BACKUP_SECONDS, setattr, self, "is_read", False)

    def how(self):
        return ("beside it, " if self.beside_backup else "") + self.sent[0]


async def command(stage):
    await stage.grow()
    stage.end_backup_soon()
    await compact_by_election(stage.connection, 1.0)
    return stage.how()


async def purge(stage):
    await stage.grow()
    stage.end_backup_soon()
    await compact_until_now(stage.connection, 1.0)
    return stage.how()


async def advice(stage):
    await stage.grow()
    why = await obstacle_to_compact(
        stage.connection, await stage.connect(), ElectionState(0, stage.goal), 5.0, live=None
    )
    assert not COMMITS & set(stage.world.awaited)
    return "warns" if why else "silent"


async def early_compaction(stage, copies=0.02):
    """Each compaction leaves this share of the quota more in use, as copies do that are not freed."""
    stage.share = 0.77
    stage.copies = copies
    for _ in range(30):
        stage.share += 0.002
        stage.write(stage.share)
        await stage.step(AllowedActions(Retention(2, 1, known_regular_interval=300)))
        await stage.sleep(2)
        if len(stage.compactions) > 2:
            return "goes on"
    return {0: "waits", 1: "one step", 2: "two steps"}[len(stage.compactions)]


async def defragmentation(stage):
    stage.end_backup_soon()
    await stage.sweep(wait_limit_seconds=None).run(stage.state)
    return "beside it" if stage.beside_backup else "waits" if stage.began > 60 else "at once"


async def rescue(stage):
    stage.end_backup_soon()
    stage.use(1)
    await stage.step(AllowedActions(rescue=True))
    return "waits" if stage.began is None or stage.began > 60 else "at once"


# The release at member 2, and whether a backup reads from it.
SCENES = {
    "yes": ("counts", True),
    "no": ("counts", False),
    "no, after a commit": ("misses", False),
    "unknown, with an open read": ("misses", True),
    "unknown, without a page": ("no page", False),
    "unknown, at one member": ("hidden", False),
}
TABLE = {
    command: ("all", "all", "all", "beside it, steps", "steps", "all"),
    purge: ("all", "all", "all", "beside it, steps", "steps", "all"),
    advice: ("warns", "silent", "silent", "silent", "silent", "silent"),
    early_compaction: ("waits", "goes on", "goes on", "one step", "one step", "one step"),
    defragmentation: ("waits", "at once", "at once", "waits", "at once", "at once"),
    rescue: ("waits", "at once", "at once", "at once", "at once", "at once"),
}


@pytest.mark.parametrize("answer", SCENES)
@pytest.mark.parametrize("caller", TABLE)
def test_what_a_caller_does_on_an_answer(monkeypatch, caller, answer):
    stage = Backed(monkeypatch, *SCENES[answer], nospace=caller is rescue)
    assert timeless(caller(stage)) == dict(zip(SCENES, TABLE[caller], strict=True))[answer]


@pytest.mark.parametrize(
    ("page", "stale", "after_commit"),
    [
        (None, BackupState.UNKNOWN, BackupState.UNKNOWN),
        (
            MemberMetrics(snapshot_streams=0, open_read_transactions=3),
            BackupState.NO,
            BackupState.NO,
        ),
        (
            MemberMetrics(snapshot_streams=1, open_read_transactions=1),
            BackupState.YES,
            BackupState.YES,
        ),
        (
            MemberMetrics(raft_snapshots_in_flight=1, undercounts_grpc_calls=True),
            BackupState.YES,
            BackupState.YES,
        ),
        (
            MemberMetrics(undercounts_grpc_calls=True, open_read_transactions=1),
            BackupState.UNKNOWN,
            BackupState.NO,
        ),
        (
            MemberMetrics(undercounts_grpc_calls=True, open_read_transactions=2),
            BackupState.UNKNOWN,
            BackupState.UNKNOWN,
        ),
        (MemberMetrics(undercounts_grpc_calls=True), BackupState.UNKNOWN, BackupState.UNKNOWN),
    ],
)
def test_only_a_fresh_commit_lets_open_reads_rule_out_a_backup(page, stale, after_commit):
    assert (backup_state(page), backup_state(page, after_commit=True)) == (stale, after_commit)


def test_a_cluster_has_no_backup_only_if_no_member_may_have_one():
    assert combined_backup_state([BackupState.NO, BackupState.NO]) is BackupState.NO
    assert (
        combined_backup_state([BackupState.NO, BackupState.UNKNOWN])
        is combined_backup_state([])
        is BackupState.UNKNOWN
    )
    assert combined_backup_state([BackupState.UNKNOWN, BackupState.YES]) is BackupState.YES


def test_writes_do_not_hurry_compact_into_a_backup_that_it_waits_for(monkeypatch):
    stage = Backed(monkeypatch, *SCENES["yes"])

    async def main():
        await stage.grow()
        stage.end_backup_soon()
        asyncio.get_running_loop().call_later(BACKUP_SECONDS / 2, stage.write, 0.88)
        await compact_by_election(stage.connection, 1.0)

    timeless(main())
    assert (stage.beside_backup, stage.compacted) == ([], stage.goal)


@pytest.mark.parametrize("caller", [command, purge])
def test_steps_that_free_nothing_beside_an_open_read_wait_for_its_end(monkeypatch, caller):
    stage = Backed(monkeypatch, *SCENES["unknown, with an open read"])
    stage.share, stage.copies = 0.82, 0.015
    timeless(caller(stage))
    assert (stage.beside_backup, len(stage.compactions)) == (["compact"], 2)
    assert stage.compacted >= stage.goal


@pytest.mark.parametrize("caller", [command, purge])
def test_no_backup_is_assumed_away_because_no_step_fits_beside_it(monkeypatch, caller):
    stage = Backed(monkeypatch, *SCENES["unknown, with an open read"])
    stage.compacted, stage.bulk_at = 10, 11
    timeless(caller(stage))
    assert (stage.beside_backup, stage.compacted) == ([], stage.goal)


@pytest.mark.parametrize("answer", ["yes", "unknown, with an open read"])
@pytest.mark.parametrize("caller", [command, purge])
def test_a_page_that_is_lost_does_not_rule_out_its_backup(monkeypatch, caller, answer):
    stage = Backed(monkeypatch, *SCENES[answer])
    stage.share, stage.copies = 0.82, 0.015
    metrics = SceneCluster.metrics

    async def lost_for_a_while(cluster, member_id, timeout):
        is_lost = member_id == 2 and 30 < now() - 4 * INTERVAL < 40
        return None if is_lost else await metrics(cluster, member_id, timeout)

    monkeypatch.setattr(SceneCluster, "metrics", lost_for_a_while)
    timeless(caller(stage))
    assert (stage.beside_backup, len(stage.compactions)) == (["compact"], 2)


@pytest.mark.parametrize("release", ["no page", "hidden"])
def test_a_member_that_is_a_little_fuller_is_not_taken_for_a_backup(monkeypatch, release):
    stage = Backed(monkeypatch, release, False)
    resize = stage.world.resize

    def unevenly(size, in_use):
        resize(size, in_use)
        for member in stage.world.members.values():
            more = 0 if member.id == stage.world.leader else QUOTA // 40
            member.quota = QUOTA
            member.db_size = member.in_use = in_use + more

    monkeypatch.setattr(stage.world, "resize", unevenly)
    assert timeless(early_compaction(stage, copies=0)) == "goes on"


def test_what_small_early_steps_leave_in_use_adds_up(monkeypatch):
    stage = Backed(monkeypatch, *SCENES["unknown, with an open read"])
    assert timeless(early_compaction(stage, copies=0.007)) == "two steps"


@pytest.mark.parametrize(("is_read", "pause"), [(True, 2), (False, 2), (False, 6)])
def test_only_beside_an_open_read_is_growth_without_puts_no_burst(monkeypatch, is_read, pause):
    """The bytes in use grow eight times as fast as clients put. Deletions can do that too."""
    stage = Backed(monkeypatch, "misses", is_read)

    async def main():
        for step in range(8):
            stage.write(0.7 + 0.016 * step)
            await stage.step(AllowedActions(Retention(2, 1, known_regular_interval=300)))
            await stage.sleep(pause)
        return stage.protector._prevention.growth.bytes_per_second

    assert (timeless(main()) * pause < 6 * MIB) is is_read


def test_reads_that_never_end_hold_back_a_purge_for_five_minutes(monkeypatch):
    stage = Backed(monkeypatch, *SCENES["unknown, with an open read"])
    stage.compacted, stage.bulk_at, stage.end_backup_soon = 10, 11, lambda: None
    began = []
    stage.before("compact", lambda: began.append(now() - 4 * INTERVAL))
    timeless(purge(stage))
    assert (300 < began[0] < 320, stage.compacted) == (True, stage.goal)


def test_a_backup_that_begins_between_two_steps_is_found_before_the_next(monkeypatch):
    stage = Backed(monkeypatch, "misses", False)
    stage.values = ValueSizes.from_size_counts([(MIB // 8, 10_000)])
    stage.before("compact", lambda: setattr(stage, "is_read", True))
    timeless(command(stage))
    assert stage.compactions[1] - stage.compactions[0] <= stage.compactions[0]
    assert len(stage.compactions) > 2


@pytest.mark.parametrize(
    ("seconds", "open_reads", "commits", "answer"),
    [
        (0.01, [2, 2, 2, 2, 1], 4, BackupState.NO),
        (0.01, [2] * 20, 10, BackupState.UNKNOWN),
        (3, [2, 2, 1], 1, BackupState.UNKNOWN),
    ],
)
def test_commits_are_repeated_only_while_they_are_quick(seconds, open_reads, commits, answer):
    pages = [
        MemberMetrics(undercounts_grpc_calls=True, open_read_transactions=each)
        for each in open_reads
    ]
    committed = []

    async def commit(member_id):
        committed.append(member_id)
        await asyncio.sleep(seconds)

    cluster = Mock(metrics=AsyncMock(side_effect=pages))
    assert timeless(ask_for_backups(cluster, [7], commit)) == {7: answer}
    assert committed == [7] * commits


def warning_of(stage, capsys, values, caller=compact_by_election):
    """Return what a caller has said before its wait is over."""

    async def main():
        stage.values = values
        stage.world.revision = 100_000
        await stage.grow()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(caller(stage.connection, INTERVAL), 5)

    timeless(main())
    assert stage.compactions == []
    return " ".join(capsys.readouterr().err.split()).partition("warning: ")[2]


MANY = ValueSizes.from_size_counts([(MIB, 20), (2000, 600_000)])


@pytest.mark.parametrize(
    ("answer", "why"),
    [
        ("unknown, with an open read", "member m2 shows an open read"),
        ("unknown, without a page", "/metrics of member m1 cannot be read"),
    ],
)
@pytest.mark.parametrize("caller", [compact_by_election, compact_until_now])
def test_a_command_says_at_once_that_an_unknown_answer_makes_it_slow(
    monkeypatch, capsys, caller, answer, why
):
    stage = Backed(monkeypatch, *SCENES[answer])
    said = warning_of(stage, capsys, MANY, caller)
    assert said.startswith("this may take ")
    assert why in said
    assert f"etcdctl compact to revision {stage.goal} after the wait" in said


def test_one_step_is_offered_only_if_it_fits(monkeypatch, capsys):
    stage = Backed(monkeypatch, "no page", False)
    said = warning_of(stage, capsys, ValueSizes.from_size_counts([(MIB, 600), (1000, 600_000)]))
    assert ("more room" in said, "etcdctl" in said) == (True, False)


@pytest.mark.parametrize(
    ("answer", "values"),
    [
        ("no", MANY),
        ("no, after a commit", MANY),
        ("yes", MANY),
        ("unknown, without a page", VALUES),
    ],
)
def test_a_known_answer_or_quick_steps_get_no_such_warning(monkeypatch, capsys, answer, values):
    assert warning_of(Backed(monkeypatch, *SCENES[answer]), capsys, values) == ""
