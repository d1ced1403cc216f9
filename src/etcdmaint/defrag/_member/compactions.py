"""Finds the compaction that a member is working on, and follows it to its end.

A defragmentation copies the revisions that a compaction has not reached yet, and so leaves the file large.
/metrics shows a compaction at no cost. Without that page the member is asked, which holds up all writes
behind any long read, so it is asked only until it has once been found idle.
"""

from __future__ import annotations

from etcdmaint.defrag._cluster.view import ClusterView
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import PermissionDenied, RevisionCompacted, RPCTimeout
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.observation import Observation


class CompactionWaits:
    """The compactions that one run waits for. All its waits together last at most `Timing.settle_limit`."""

    def __init__(self, deps: RunDependencies, view: ClusterView) -> None:
        self._deps, self._view = deps, view
        self._found: dict[int, MemberMetrics | None] = {}
        """The members that compact, with their metrics when that was first seen."""
        self._passed: set[int] = set()
        """The members whose further compactions are not waited for."""
        self._waited = 0.0
        self._waiting_since: float | None = None
        self.just_ended = False
        """Whether `wait_left` has just seen the end of a compaction that was waited for."""

    async def wait_left(self, observation: Observation, member_id: int) -> float | None:
        """Return how much longer the member's compaction may be waited for; None if there is none."""
        self.just_ended = False
        if self._deps.is_rescue:
            return None  # A rescue waits for its own compaction.
        now, metrics = self._deps.clock.monotonic(), observation.metrics.get(member_id)
        if metrics is None or metrics.compactions_begun is None:
            busy = await self._ask(member_id)
        else:
            busy = self._shows_one(member_id, metrics)
        if self._waiting_since is not None:
            self._waited += now - self._waiting_since
        self._waiting_since = now if busy else None
        if busy:
            self._found.setdefault(member_id, metrics)
            return self._deps.timing.settle_limit - self._waited
        if member_id in self._found:
            del self._found[member_id]
            self.just_ended = True
        return None

    def stop_waiting(self) -> None:
        """Count no more time, because the run does something else although a member may still compact."""
        self._waiting_since = None

    def forget(self) -> None:
        """Begin anew after a wait for something else."""
        self.stop_waiting()
        self._found.clear()
        self._passed.clear()

    def _shows_one(self, member_id: int, now: MemberMetrics) -> bool:
        then = self._found.get(member_id)
        # On a busy etcd one compaction follows the other, and waiting for a gap would never end.
        if (
            then
            and then.compactions != now.compactions
            and then.compacted_revision != now.compacted_revision
        ):
            self._passed.add(member_id)
        return now.is_compacting and member_id not in self._passed

    async def _ask(self, member_id: int) -> bool:
        """Send a compaction that is always refused, which a member does once those before it have ended."""
        if member_id in self._passed or self._deps.request.dry_run:
            return False
        clock, timing = self._deps.clock, self._deps.timing
        began = clock.monotonic()
        try:
            member = self._view.cluster.client(member_id)
            await member.compact(-1, physical=True, timeout=timing.rpc_timeout)
        except RPCTimeout:
            return True
        except (RevisionCompacted, PermissionDenied):
            self.just_ended = clock.monotonic() - began > timing.commit_interval
        self._passed.add(member_id)
        return False
