"""The states in which a caller of a compaction may find a fake etcd."""

import asyncio
from contextlib import nullcontext
from dataclasses import dataclass, replace
from types import SimpleNamespace
from unittest.mock import Mock

from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.compaction.compactor import Compactor
from etcdmaint.compaction.election import ElectionState
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.requested_compaction import prediction, stepping
from etcdmaint.protection.requested_compaction.meter import CompactionMeter
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from tests.unit.defrag.pretended import MIB, QUOTA, PretendedClient, PretendedCluster
from tests.unit.protection.parts import ROOMY
from tests.unit.protection.protected import Protected

SMALL = ValueSizes.from_size_counts([(1000, 1000)])
LARGE = ValueSizes.from_size_counts([(MIB, 1400)])
HUGE = ValueSizes.from_size_counts([(200 * MIB, 7)])
INTERVAL = 300.0


@dataclass(frozen=True)
class Situation:
    """The file has 82 % of the quota, or all of it under NOSPACE."""

    values: ValueSizes = LARGE
    snapshot: bool = False
    nospace: bool = False
    volume: int | None = ROOMY["volume_size"]
    tells_quota: bool = True


STATES = {
    "room": Situation(SMALL),
    "tight quota": Situation(),
    "no step fits": Situation(HUGE),
    "snapshot": Situation(snapshot=True),
    "NOSPACE": Situation(nospace=True),
    "tight disk": Situation(nospace=True, volume=QUOTA + 1024 * MIB),
    "unknown disk": Situation(nospace=True, volume=None),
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
        monkeypatch.setattr(CompactionMeter, "read_neighbor_values", self._answer("values"))
        monkeypatch.setattr(stepping, "SystemClock", lambda: self)
        monkeypatch.setattr(prediction, "SystemClock", lambda: self)
        monkeypatch.setattr(
            "etcdmaint.protection.requested_compaction.meter.SystemClock", lambda: self
        )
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

        return SimpleNamespace(
            target=self.target,
            command_timeout=5.0,
            open=opened,
            flags="--profile=k3s",
            object_name=None,
            reporter=TERMINAL,
        )

    async def regular_round(self, compactors):
        (participant,) = compactors.join.call_args.args
        compactor = Compactor(participant, self, Mock())
        compactor.state = ElectionState(0, self.goal)
        await compactor._run_round()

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


UNCHECKED = "the room for this compaction is not checked"
FILLS = "may fill the quota"
