"""Methods of `Growth` that an earlier release offered. The product does not use them.

`growth` imports this module, so its types cannot be named here.
"""

from __future__ import annotations

from typing import Any

_PAUSE_SECONDS, _INTERVALS, _LEAST_SHARE = 0.5, 3, 0.01


def plan_ahead(self: Any, retention: Any, compacted: int) -> Any:
    """Return the newest sample that is not compacted, and older than the history to keep."""
    old = (each for each in reversed(self._samples) if self._at - each.at >= retention.keep)
    return next((each for each in old if each.revision > max(compacted, 1)), None)


def has_time_for(self: Any, retention: Any, steps: float) -> bool:
    """Whether so many steps end within a few intervals, and before the writes have taken the room."""
    seconds = steps * (_PAUSE_SECONDS + self.compaction_seconds)
    return bool(
        seconds <= _INTERVALS * retention.interval and seconds * self.rate <= self.copy_room
    )


def is_much_between(self: Any, first: int, last: int) -> bool:
    """Whether enough was written between two revisions to be worth a compaction."""
    return bool(self._written_at(last) - self._written_at(first) > _LEAST_SHARE * self._quota)
