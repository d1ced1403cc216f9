"""Estimates the write rate, and the growth of the members' files, from the health checks of one run.

`ClusterView` adds each passed check. The rules in `defrag/checks/quota.py` decide by the results.
"""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from itertools import pairwise

from etcdmaint.defrag.cluster.inputs import FileGrowth, QuotaCheckInputs
from etcdmaint.defrag.duration.turn_limit import DURATION_SAFETY_FACTOR
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.etcd.target import Target
from etcdmaint.health.observation import ClusterStatus

# Seconds over which the rate of writes is taken: at least, and at most.
_SHORTEST_SPAN = 0.25
_LONGEST_SPAN = 60.0


class WriteLoad:
    """Keeps the observations of about the last minute, each with its monotonic time."""

    def __init__(self, deps: RunDependencies) -> None:
        self._deps = deps
        self._observations = deque[tuple[float, ClusterStatus]]()

    def add_observation(self, observation: ClusterStatus) -> None:
        """Add an observation, and drop those that are not needed to cover the last minute."""
        now = self._deps.clock.monotonic()
        self._observations.append((now, observation))
        while len(self._observations) > 2 and now - self._observations[1][0] > _LONGEST_SPAN:
            self._observations.popleft()

    def quota_check_inputs(
        self, target: Target, member_id: int, expected_seconds: float
    ) -> QuotaCheckInputs:
        """Return a member's inputs by the latest observation. The caller sets `due` and `compaction_wait`.

        `expected_seconds` is the predicted seconds of its defragmentation.
        """
        observation = self._observations[-1][1]
        request = self._deps.request
        # The expected time can be far off, so it counts as no less than the shortest timeout.
        # `DURATION_SAFETY_FACTOR` is a safety factor: 100 s count as 150 s, and 10 s as the default
        # floor of 60 s.
        seconds = max(self._deps.timing.timeout_floor, DURATION_SAFETY_FACTOR * expected_seconds)
        # Add the mean duration of the member's compactions.
        if (metrics := observation.metrics.get(member_id)) and metrics.compactions:
            seconds += (metrics.compaction_seconds or 0.0) / metrics.compactions
        return QuotaCheckInputs(
            name=observation.name(member_id),
            sizes=member_sizes(target, observation, member_id),
            member_id=member_id,
            expected_defrag_seconds=expected_seconds,
            created_by_policy=request.created_by_policy,
            may_wait_for_fewer_writes=self._deps.may_wait_for_fewer_writes(),
            dry_run=request.dry_run,
            nospace_armed=observation.is_full,
            in_write_burst=self._deps.is_in_write_burst(),
            written_bytes_per_second=self._write_rate(),
            seconds_until_compacted=seconds,
            voter_file_growth=tuple(
                self.file_growth(target, each.id) for each in observation.voters
            ),
            setting_names=target.setting_names,
        )

    def file_growth(self, target: Target, member_id: int) -> FileGrowth:
        """Return how a member's file grows although it has free pages, which are too fragmented for the writes.

        It must have grown so at least twice. Otherwise the result is a file that does not grow.
        """
        sizes = member_sizes(target, self._observations[-1][1], member_id)
        fragmented = sizes.reclaimable
        growths = list[int]()
        for before, after in self._pairs():
            if (old := before.status(member_id)) and (new := after.status(member_id)):
                free = old.db_size - old.db_size_in_use
                # The file has grown, although the writes would have fitted into its free pages.
                if new.db_size > old.db_size and _bytes_written(before, after) < free:
                    growths.append(new.db_size - old.db_size)
                if growths:
                    fragmented = min(fragmented, free)
        if not sizes.quota or len(growths) < 2 or not (write_rate := self._write_rate()):
            return FileGrowth()
        # A value takes at most twice its size in pages. More than that is what a compaction has copied.
        rate = min(sum(growths) / self._span, 2 * write_rate)
        return FileGrowth(sizes.quota - sizes.db_size, fragmented, rate)

    def seconds_until_file_full(self, target: Target, member_id: int) -> float:
        """Return the seconds until a member's file is full. Pages freed since it grew count as usable."""
        file = self.file_growth(target, member_id)
        freed = (
            member_sizes(target, self._observations[-1][1], member_id).reclaimable
            - file.unusable_free_bytes
        )
        return replace(file, bytes_below_quota=file.bytes_below_quota + freed).seconds_until_quota

    def bytes_until_next_compaction(self, member_id: int) -> float:
        """Return the bytes that will be written until the member's next compaction, or 0 if that is unknown.

        The interval between compactions is taken as their mean since the member started.
        """
        metrics = self._observations[-1][1].metrics.get(member_id)
        count = metrics.compactions or 0 if metrics else 0
        if not (
            metrics
            and metrics.last_compaction_unix_time
            and metrics.process_start_unix_time
            and count > 1
        ):
            return 0.0
        interval = (metrics.last_compaction_unix_time - metrics.process_start_unix_time) / count
        passed = max(0.0, self._deps.clock.now().timestamp() - metrics.last_compaction_unix_time)
        return self._write_rate() * max(0.0, interval - passed)

    @property
    def _span(self) -> float:
        return self._observations[-1][0] - self._observations[0][0]

    def _pairs(self) -> pairwise[tuple[ClusterStatus, ClusterStatus]]:
        return pairwise(observation for _, observation in self._observations)

    def _write_rate(self) -> float:
        """Return the bytes written a second: by /metrics, else by how the bytes in use have risen."""
        if self._span < _SHORTEST_SPAN:
            return 0.0
        return sum(_bytes_written(*pair) for pair in self._pairs()) / self._span


def _bytes_written(before: ClusterStatus, after: ClusterStatus) -> int:
    """Return the bytes written between two observations, as the leader shows them.

    The leader is never the member that has just caught up, which would show its backlog as a burst.
    """
    member_id = after.leader
    old, new = (each.metrics.get(member_id) for each in (before, after))
    if old and new and old.put_bytes is not None and new.put_bytes is not None:
        return max(0, new.put_bytes - old.put_bytes)
    then = before.status(member_id)
    now = after.status(member_id)
    return max(0, now.db_size_in_use - then.db_size_in_use) if then and now else 0
