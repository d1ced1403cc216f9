"""Has a run wait where a backup is not ruled out (docs/decisions/0106).

A defragmentation blocks its member until every earlier read has ended, and a backup is one long read. An open
read may also be a large range request, so the wait is bounded.
"""

from __future__ import annotations

from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health._backups import BackupState, backup_of
from etcdmaint.health.observation import Observation


class BackupWaits:
    """The open reads that one run waits for. A wait counts for all members that have one meanwhile."""

    def __init__(self, lock: RunLock) -> None:
        self._lock, self._deps, self._view = lock, lock.deps, lock.view
        self._waited: dict[int, float] = {}
        self._waiting_since: float | None = None
        self._misses_calls: dict[int, bool] = {}
        self.fresh: MemberMetrics | None = None
        """The page that `wait_left` has last read after a commit; None if it got none."""

    def may_be_uncounted(self, seen: Observation, member_id: int) -> bool:
        """Whether the member's release can miss a backup, by the latest page that it has shown."""
        for observation in filter(None, (None if self._misses_calls else self._view.first, seen)):
            pages = observation.metrics.items()
            self._misses_calls |= {each: page.misses_calls for each, page in pages if page}
        return self._misses_calls.get(member_id, False)

    async def wait_left(self, seen: Observation, member_id: int) -> float | None:
        """Return how much longer the member may be waited for; None if a fresh page shows no open read."""
        timing, view = self._deps.timing, self._view
        # Only a commit updates the number, and a backup begins after its own.
        await self._lock.refresh_sizes(0.0)
        timeout = view.late_pages.timeouts.get(member_id, timing.metrics_timeout)
        self.fresh = await view.cluster.metrics(member_id, timeout=timeout)
        pages = {**seen.metrics, member_id: self.fresh}
        now = self._deps.clock.monotonic()
        passed = 0.0 if self._waiting_since is None else now - self._waiting_since
        self._waiting_since = now
        self._waited = {
            each: self._waited[each] + passed if each in self._waited else 0.0
            for each in pages
            if backup_of(pages[each], after_commit=True) is not BackupState.NO
        }
        if member_id not in self._waited or (status := seen.status(member_id)) is None:
            return None
        # A backup copies the whole file, and gets as long for that as a defragmentation would.
        limit = min(timing.member_timeout(status.db_size), timing.settle_limit)
        # The wait must not cost a member its turn before the deadline.
        rows = self._lock.record.state.waiting_members
        needed = timing.settle_limit + sum(view.timeouts.get(row.member_id, 0.0) for row in rows)
        return min(limit - self._waited[member_id], view.remaining - needed)

    def stop_waiting(self) -> None:
        """Count no more time, because the run does something else."""
        self._waiting_since = None
