"""Methods that `Growth` offered in an earlier release."""

from __future__ import annotations

import math

from etcdmaint.health.quota import HEADROOM_LIMIT
from etcdmaint.health.room import ValueSizes
from etcdmaint.protection._early_compaction import growth
from etcdmaint.protection._early_compaction.decision import CompactionInputs, step_size
from etcdmaint.protection._early_compaction.growth import GrowthSample, Retention

_PAUSE_SECONDS = 0.5
_INTERVALS = 3
_LEAST_SHARE = 0.01


class Growth(growth.Growth):
    """`moved.with_moved_methods` gives these methods to the base class."""

    def is_pressing(self, retention: Retention) -> bool:
        """Whether there is no time for a compaction that frees too little, and another one after it."""
        return self.is_near(retention) and self._used_after(2) > HEADROOM_LIMIT * self._quota

    def plan_ahead(self, retention: Retention, compacted: int) -> GrowthSample | None:
        """Return the newest sample that is not compacted, and older than the history to keep."""
        old = (each for each in reversed(self._samples) if self._at - each.at >= retention.keep)
        return next((each for each in old if each.revision > max(compacted, 1)), None)

    def has_time_for(self, retention: Retention, steps: float) -> bool:
        """Whether so many steps end within a few intervals, and before the writes have taken the room."""
        seconds = steps * (_PAUSE_SECONDS + self.compaction_seconds)
        return seconds <= _INTERVALS * retention.interval and seconds * self.rate <= self.copy_room

    def is_much_between(self, first: int, last: int) -> bool:
        """Whether enough was written between two revisions to be worth a compaction."""
        return self._written_at(last) - self._written_at(first) > _LEAST_SHARE * self._quota

    def step(
        self,
        retention: Retention,
        wanted: int,
        values: ValueSizes,
        per_revision: float,
        *,
        bulk: int = 0,
        snapshots_seen: bool = True,
        gains_little: bool = False,
        spare: float = math.inf,
    ) -> int:
        """As `step_size`. The copies also fit into `spare` bytes."""
        seen = CompactionInputs(
            retention,
            is_snapshot_ruled_out=snapshots_seen,
            values=values,
            per_revision=per_revision,
            gains_little=gains_little,
        )
        return step_size(self, seen, min(self.free, spare), wanted, bulk)
