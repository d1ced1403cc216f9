"""What each caller of a compaction sends and says in each state. etcd is a fake, and so are its values."""

import asyncio
from contextlib import nullcontext
from dataclasses import dataclass, replace
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.cli import _advice_checks
from etcdmaint.cli.runs import _stepping
from etcdmaint.cli.runs._disk_warning import disk_warning
from etcdmaint.cli.runs.compacting import compact_until_now, hold_round
from etcdmaint.compaction.compactor import Compactor
from etcdmaint.compaction.election import State
from etcdmaint.defrag.run import Timing
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.handlers.clusters.compaction import CompactionRequest
from etcdmaint.health.room import ValueSizes
from etcdmaint.protection._early_compaction.growth import Retention
from etcdmaint.protection.protector import Protection, rescue_dependencies
from etcdmaint.protection.service import ProtectionService
from etcdmaint.storage.value_sizes import ValueSizeSampler
from tests.unit.defrag.pretended import MIB, QUOTA, PretendedClient, PretendedCluster, timeless
from tests.unit.protection.protected import Protected

SMALL = ValueSizes.of([(1000, 1000)])
LARGE = ValueSizes.of([(MIB, 1400)])
HUGE = ValueSizes.of([(200 * MIB, 7)])
INTERVAL = 300.0


@dataclass(frozen=True)
class Situation:
    """The file has 82 % of the quota, or all of it under NOSPACE."""

    values: ValueSizes = LARGE
    snapshot: bool = False
    nospace: bool = False
    volume: int | None = None
    tells_quota: bool = True


STATES = {
    "room": Situation(SMALL),
    "tight quota": Situation(),
    "no step fits": Situation(HUGE),
    "snapshot": Situation(snapshot=True),
    "NOSPACE": Situation(nospace=True),
    "tight disk": Situation(nospace=True, volume=QUOTA + 1024 * MIB),
    "unknown quota": Situation(tells_quota=False),
}


class Stage(Protected):
    """Adds what the commands need. `said` has the events and results, and `goal` is all of the history."""

    def __init__(self, monkeypatch, situation):
        super().__init__(monkeypatch)
        self.situation, self.values, self.said, self.goal = situation, situation.values, [], 0
        self.target = replace(self.target, volume_size=situation.volume)
        self.shown["snapshot_streams"] = int(situation.snapshot)
        status, statuses = PretendedClient.status, PretendedCluster.statuses

        async def without_quota(client, *, timeout):
            return replace(await status(client, timeout=timeout), db_size_quota=0)

        if not situation.tells_quota:
            monkeypatch.setattr(PretendedClient, "status", without_quota)
        monkeypatch.setattr(PretendedCluster, "statuses", lambda c, timeout=5: statuses(c, timeout))
        monkeypatch.setattr(ValueSizeSampler, "read", self._answer("values"))
        monkeypatch.setattr(_stepping._Store, "read_beside", self._answer("values"))
        monkeypatch.setattr(_stepping, "SystemClock", lambda: self)
        if situation.nospace:
            self.fill()

    def event(self, severity, reason, message):
        self.said.append(message)

    async def grow(self, step=None):
        """Fill etcd over twenty minutes. A snapshot is read for another twenty."""
        for percent in [100] if self.situation.nospace else [70, 74, 78, 82]:
            await self.sleep(INTERVAL)
            self.use(percent / 100)
            self.goal = self.world.revision
            if step:
                await step()
        asyncio.get_running_loop().call_later(4 * INTERVAL, self.shown.clear)

    @property
    def connection(self):
        async def opened():
            return nullcontext(await self.connect())

        return SimpleNamespace(target=self.target, command_timeout=5.0, open=opened)

    async def regular_round(self, compactors):
        (participant,) = compactors.join.call_args.args
        compactor = Compactor(participant, self, Mock())
        compactor.state = State(0, self.goal)
        await compactor._hold_round()

    @property
    def sent(self):
        """Which compactions etcd got, and how often compact_rev_key was written."""
        key = self.world.keys.get(b"compact_rev_key")
        if len(self.compactions) > 1:
            how = "steps" if self.compacted == self.goal else "some steps"
        else:
            how = "nothing" if not self.compactions else "all"
            how = "a part" if 0 < self.compacted < self.goal else how
        return how, key.version if key else 0


async def command(stage):
    await stage.grow()
    result = await hold_round(stage.connection, INTERVAL)
    stage.said.append(f"{result.exit_code:d} {result.reason}")


async def advice(stage):
    await stage.grow()
    stage.said.append(await _advice_checks._compact(stage.connection, None))


async def operator_round(stage):
    await stage.grow()
    compactors, etcd = Mock(), Mock(client=await stage.connect(), target=stage.target)
    compactors.join.return_value = None
    request = CompactionRequest(Mock(clock=stage), compactors, Mock(key=()), etcd, "")
    await request.reconcile({"metadata": {}}, INTERVAL)
    await stage.regular_round(compactors)


async def protect_round(stage):
    deps = rescue_dependencies(stage, stage, stage, stage.world.stop_signal(), Timing())
    compactors = Mock()
    service = ProtectionService(
        deps,
        Protection(),
        find_cause=AsyncMock(return_value=None),
        compactors=compactors,
        interval=INTERVAL,
        connect=stage.connect,
    )
    await stage.grow(service._step)
    stage.said.clear()
    await stage.regular_round(compactors)


async def purge(stage):
    await stage.grow()
    try:
        await compact_until_now(stage.connection, INTERVAL)
    except ClusterNotHealthy as refusal:
        stage.said.append(refusal.reason)


async def early_compaction(stage):
    await stage.grow(lambda: stage.step(Protection(Retention(10, 5))))


async def automatic_rescue(stage):
    await stage.grow()
    stage.said.append(await stage.step(Protection(rescue=True)))


async def warning_of_rescue(stage):
    await stage.grow()
    stage.said.append(await disk_warning(await stage.connect(), stage.target, 5.0))


DISK = "A full disk stops the member"
COPIES = "the pages that it copies may not fit into the quota"
UNCHECKED = "the room for this compaction is not checked"
WAITS = "waiting until no snapshot of etcd is read"
HELD = "is not compacted early: a snapshot is being read"
NO_ROOM = "is not compacted early: the pages that a compaction copies would not fit"
EARLY = "compacted early to revision"
FILLS = "may fill the quota"
MESSAGES = (FILLS, DISK, COPIES, UNCHECKED, WAITS, HELD, NO_ROOM, EARLY, "warning:")

# For each caller and state: the compactions, the writes of compact_rev_key, and all that is said.
TABLE = {
    command: {
        "room": ("all", 1, "0 won"),
        "tight quota": ("steps", 1, "0 won", "steps, to stay within the quota"),
        "no step fits": ("all", 1, "0 won", "warning:", FILLS, "because no step has room"),
        "snapshot": ("all", 1, "0 won", "warning:", FILLS, "while a snapshot is read"),
        "NOSPACE": ("all", 0, "0 raw"),
        "tight disk": ("all", 0, "0 raw", "warning:", DISK),
        "unknown quota": ("all", 1, "0 won", "warning:", UNCHECKED),
    },
    advice: dict.fromkeys(STATES, ("nothing", 0))
    | {
        "no step fits": ("nothing", 0, FILLS, "because no step has room"),
        "snapshot": ("nothing", 0, FILLS, "while a snapshot is read"),
        "tight disk": ("nothing", 0, DISK),
    },
    operator_round: {
        "room": ("all", 1),
        "tight quota": ("all", 1),
        "no step fits": ("all", 1),
        "snapshot": ("all", 1),
        "NOSPACE": ("all", 0),
        "tight disk": ("nothing", 0, DISK),
        "unknown quota": ("all", 1),
    },
    protect_round: {
        "room": ("all", 1),
        "tight quota": ("nothing", 0, COPIES),
        "no step fits": ("nothing", 0, COPIES),
        "snapshot": ("nothing", 0, COPIES),
        "NOSPACE": ("all", 0),
        "tight disk": ("nothing", 0, DISK),
        "unknown quota": ("all", 1),
    },
    purge: {
        "room": ("all", 1),
        "tight quota": ("steps", 1),
        "no step fits": ("nothing", 0, "NoRoom"),
        "snapshot": ("steps", 1, WAITS),
        "NOSPACE": ("all", 0),
        "tight disk": ("all", 0, "warning:", DISK),
        "unknown quota": ("all", 1, "warning:", UNCHECKED),
    },
    early_compaction: {
        "room": ("a part", 1, EARLY),
        "tight quota": ("a part", 1, EARLY),
        "no step fits": ("nothing", 0, NO_ROOM),
        "snapshot": ("nothing", 0, HELD),
        "NOSPACE": ("nothing", 0),
        "tight disk": ("nothing", 0),
        "unknown quota": ("nothing", 0),
    },
    automatic_rescue: {
        "room": ("nothing", 0),
        "tight quota": ("nothing", 0),
        "no step fits": ("nothing", 0),
        "snapshot": ("nothing", 0),
        "NOSPACE": ("all", 1, "Rescued"),
        "tight disk": ("nothing", 0, "NoDiskSpace", DISK),
        "unknown quota": ("nothing", 0),
    },
    warning_of_rescue: dict.fromkeys(STATES, ("nothing", 0)) | {"tight disk": ("nothing", 0, DISK)},
}


@pytest.mark.parametrize("state", STATES)
@pytest.mark.parametrize("caller", TABLE)
def test_what_a_caller_sends_and_says(monkeypatch, capsys, caplog, caller, state):
    stage = Stage(monkeypatch, STATES[state])
    timeless(caller(stage))
    logged = [getattr(each, "error", "") for each in caplog.records]
    said = " ".join([*capsys.readouterr().err.split(), *logged, *stage.said])
    how, rounds, *messages = TABLE[caller][state]
    assert stage.sent == (how, rounds), said
    assert [each for each in messages if each not in said] == [], said
    assert [each for each in MESSAGES if each in said and each not in messages] == [], said
