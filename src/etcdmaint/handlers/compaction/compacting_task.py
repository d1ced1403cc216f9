"""Has the common base of the two tasks that have an etcd compacted.

That of the leader is in `clusters/measuring.py`, and that of every replica in `contenders.py`.
"""

from etcdmaint.compaction.daemon import Compactors
from etcdmaint.handlers.compaction.compactors import CompactionRequest
from etcdmaint.handlers.monitor.etcd_monitor import EtcdMonitor
from etcdmaint.handlers.runtime.controller import AnyController, StoredObject
from etcdmaint.handlers.runtime.etcd_task import EtcdTask


class CompactingTask(EtcdTask):
    """Keeps a connection (`etcd`), and a place in the election of who compacts that etcd (`compaction`).

    `last_reported_reason` is that of the stored condition Compacting, so that its Event is not repeated.
    """

    may_be_throttled = True

    def __init__(
        self,
        controller: AnyController,
        stored: StoredObject,
        etcd: EtcdMonitor,
        compactors: Compactors,
        last_reported_reason: str = "",
    ) -> None:
        super().__init__(controller, stored)
        self.etcd = etcd
        self.compaction = CompactionRequest(
            self._deps,
            compactors,
            self.ref,
            etcd,
            last_reported_reason,
            is_wanted=self._may_compact,
            posts_events=self.needs_lease,
        )

    async def _may_compact(self) -> bool:
        """Return whether the object still asks for compaction at this interval, just before a round."""
        return await self._is_wanted() and self.compaction.uses_wanted_interval(self.obj)

    async def release(self) -> None:
        """Leave the election, and close the connection."""
        self.compaction.release()
        await self.etcd.close()
