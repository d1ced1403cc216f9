"""Has a run try again for a /metrics page that was readable, and has timed out.

Only that page shows a backup. An operator that is short of CPU misses the usual timeout at healthy members,
and must not drop the check for that.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.defrag.run import RunDependencies
from etcdmaint.etcd._readable_metrics import ReadableMetrics
from etcdmaint.health.observation import Observation

# With the usual timeout of 2 s, these tries take about a minute.
_TRIES: Final = 5
_LONGER: Final = 5


class MetricsRetries:
    """The tries of one run. `timeouts` has the longer one of each member whose page has been late."""

    def __init__(self, deps: RunDependencies) -> None:
        self.timeouts: dict[int, float] = {}
        self._deps = deps
        self._tries = 0

    def awaited(self, seen: Observation, readable: ReadableMetrics) -> list[int]:
        """Return the members whose pages are tried again. After the last try, those count as unreadable."""
        late = [m.id for m in seen.members if m.id in readable and seen.metrics.get(m.id) is None]
        # A wait would prolong an outage.
        if not late or seen.alarms or self._deps.is_rescue:
            self._tries = 0
            return []
        if self._tries < _TRIES:
            self._tries += 1
            self.timeouts |= dict.fromkeys(late, _LONGER * self._deps.timing.metrics_timeout)
            return late
        for member_id in late:
            del readable[member_id]
            self.timeouts.pop(member_id, None)
        self._tries = 0
        return []
