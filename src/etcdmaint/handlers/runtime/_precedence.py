"""Lets a rescue go before routine work while the process lacks CPU time.

All tasks share the event loop evenly. A rescue makes hundreds of calls in a row, so beside the work for a
fleet it takes minutes, in which its etcd refuses all writes. Work that has begun is never interrupted.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from typing import Final

from etcdmaint.api.objects import ClusterKey
from etcdmaint.clock import Clock

LONGEST_WAIT: Final = 60.0
"""Seconds after which a job runs in any case."""
# A process that has used its CPU quota stands still for up to 0.1 s. With spare CPU, a beat is 1 ms late.
_LATE_SECONDS: Final = 0.02
# So many of the latest beats must be late. One is also made late by a scrape or a garbage collection.
_LATE_BEATS: Final = 3
_BEATS: Final = 10


class Precedence:
    """Knows whether routine work has to wait, as of the latest heartbeat."""

    def __init__(self) -> None:
        self.is_rescuing: Callable[[], bool] = lambda: False
        """Whether any rescue of this process is at work."""
        self.is_urgent: Callable[[ClusterKey], bool] = lambda cluster: False
        """Whether no work for this cluster may wait."""
        self._lags = deque[float](maxlen=_BEATS)
        self._applies = False

    def record_heartbeat(self, lag: float) -> None:
        """Take the seconds by which a heartbeat was late."""
        self._lags.append(lag)
        late_beats = sum(each > _LATE_SECONDS for each in self._lags)
        self._applies = late_beats >= _LATE_BEATS and self.is_rescuing()

    def should_delay(self, cluster: ClusterKey) -> bool:
        """Whether routine work for this cluster has to wait now."""
        return self._applies and not self.is_urgent(cluster)


class RoutineJob:
    """One piece of routine work, such as a measurement or the start of a run."""

    def __init__(self, precedence: Precedence, clock: Clock) -> None:
        self._precedence = precedence
        self._clock = clock
        self._runs_at = math.inf

    def delay(self, cluster: ClusterKey) -> float:
        """Return the most seconds that the job still waits, or 0 if it may run now."""
        if not self._precedence.should_delay(cluster):
            return 0.0
        now = self._clock.monotonic()
        self._runs_at = min(self._runs_at, now + LONGEST_WAIT)
        return max(0.0, self._runs_at - now)
