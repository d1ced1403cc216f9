"""Detects a compaction that a member is working on, and times a run's wait for its end.

A defragmentation copies the revisions that a compaction has not reached yet, and so leaves the file large.
/metrics shows a compaction at no cost, but only once it has cleared etcd's index in memory. Without /metrics,
the run sends a compaction that the member refuses. That delays all writes behind any long read, so it is sent
only until the member has once been found idle.
`defrag/checks/member.py` calls this.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

from etcdmaint.defrag.cluster.view import ClusterView
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import PermissionDenied, RevisionCompacted, RPCTimeout
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.observation import ClusterStatus


class CompactionWaits:
    """Times one run's waits for compactions. Together they last at most `Timing.settle_limit`."""

    def __init__(self, deps: RunDependencies, view: ClusterView) -> None:
        self._deps = deps
        self._view = view
        self._compacting: dict[int, MemberMetrics | None] = {}
        """The members that compact, with their metrics when that was first seen."""
        self._exempt: set[int] = set()
        """The members whose further compactions are not waited for."""
        self._waited = 0.0
        self._waiting_since: float | None = None
        self.just_ended = False
        """Whether `wait_seconds_left` has just seen the end of a compaction that was waited for."""

    async def wait_seconds_left(self, observation: ClusterStatus, member_id: int) -> float | None:
        """Return how many more seconds the run may wait for the member's compaction, or None if it has none."""
        self.just_ended = False
        if self._deps.is_rescue:
            return None  # A rescue waits for its own compaction.
        now = self._deps.clock.monotonic()
        metrics = observation.metrics.get(member_id)
        if metrics is None or metrics.compactions_begun is None:
            busy = await self._probe_compaction(member_id)
        else:
            busy = self._metrics_show_compaction(member_id, metrics)
        if self._waiting_since is not None:
            self._waited += now - self._waiting_since
        self._waiting_since = now if busy else None
        if busy:
            self._compacting.setdefault(member_id, metrics)
            return self._deps.timing.settle_limit - self._waited
        if member_id in self._compacting:
            del self._compacting[member_id]
            self.just_ended = True
        return None

    def stop_waiting(self) -> None:
        """Stop counting time, because the run does something else although a member may still compact."""
        self._waiting_since = None

    def forget(self) -> None:
        """Forget what was seen of each member, after a wait for something else. The time waited stays."""
        self.stop_waiting()
        self._compacting.clear()
        self._exempt.clear()

    def _metrics_show_compaction(self, member_id: int, metrics: MemberMetrics) -> bool:
        """Return whether the member compacts, unless another compaction has followed the awaited one."""
        first_metrics = self._compacting.get(member_id)
        # On a busy etcd one compaction follows the other, and waiting for a gap would never end.
        if (
            first_metrics
            and first_metrics.compactions != metrics.compactions
            and first_metrics.compacted_revision != metrics.compacted_revision
        ):
            self._exempt.add(member_id)
        return metrics.is_compacting and member_id not in self._exempt

    async def _probe_compaction(self, member_id: int) -> bool:
        """Return whether the member is compacting, by a request to compact that it always refuses.

        The member answers only once its earlier compactions have ended, so a timeout means yes.
        """
        if member_id in self._exempt or self._deps.request.dry_run:
            return False
        clock = self._deps.clock
        timing = self._deps.timing
        began = clock.monotonic()
        try:
            member = self._view.cluster.client(member_id)
            await member.compact(-1, physical=True, timeout=timing.rpc_timeout)
        except RPCTimeout:
            return True
        except (RevisionCompacted, PermissionDenied):
            # A slow refusal has waited for a compaction.
            self.just_ended = clock.monotonic() - began > timing.commit_interval
        self._exempt.add(member_id)
        return False
