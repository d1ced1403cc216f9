"""Says when an object's periodic work is due. `EtcdMonitor` and its `Surveyor` use it."""

from __future__ import annotations

import zlib

from etcdmaint.clock import Clock


class ShiftedPeriods:
    """Divides time into periods that begin at a different moment for each object, to spread out costly work.

    The shift is a fixed fraction that follows from the object's UID. With a period of 300 s and a shift of
    0.1, the periods begin at 270 s, 570 s and so on.
    """

    def __init__(self, clock: Clock, uid: str) -> None:
        self._clock = clock
        self._shift = zlib.crc32(uid.encode()) / 2**32

    def is_due(self, last: float, period: float) -> bool:
        """Return whether a new period has begun since the monotonic time `last`. 0 is always due."""
        now = self._clock.monotonic()
        return not period or now - last > (now + self._shift * period) % period
