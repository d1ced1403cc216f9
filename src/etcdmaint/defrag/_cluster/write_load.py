"""What a run has seen of the writes and of the members' files, at its health checks."""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from itertools import pairwise

from etcdmaint.defrag._cluster.inputs import FileGrowth, MemberInputs
from etcdmaint.defrag._duration.turn_limit import RESERVE
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.health.observation import Observation
from etcdmaint.target import Target

# Seconds over which the rate of writes is taken: at least, and at most.
_SHORTEST_SPAN, _LONGEST_SPAN = 0.25, 60.0


class WriteLoad:
    """The observations of the last minute."""

    def __init__(self, deps: RunDependencies) -> None:
        self._deps = deps
        self._seen = deque[tuple[float, Observation]]()

    def note(self, observation: Observation) -> None:
        """Take in what the members have just said."""
        now = self._deps.clock.monotonic()
        self._seen.append((now, observation))
        while len(self._seen) > 2 and now - self._seen[1][0] > _LONGEST_SPAN:
            self._seen.popleft()

    def inputs(self, target: Target, member_id: int, expected: float) -> MemberInputs:
        """Describe a member by the latest observation, without its compaction and its leases."""
        observation, request = self._seen[-1][1], self._deps.request
        # The expected time can be far off, so it counts as no less than the shortest timeout.
        seconds = max(self._deps.timing.timeout_floor, RESERVE * expected)
        if (metrics := observation.metrics.get(member_id)) and metrics.compactions:
            seconds += (metrics.compaction_seconds or 0.0) / metrics.compactions
        return MemberInputs(
            name=observation.name(member_id),
            sizes=member_sizes(target, observation, member_id),
            member_id=member_id,
            expected=expected,
            of_policy=request.of_policy,
            waits_for_writes=self._deps.waits_for_writes(),
            dry_run=request.dry_run,
            full=observation.is_full,
            burst=self._deps.holds_burst(),
            write_rate=self._rate(),
            uncompacted=seconds,
            files=tuple(self.file(target, each.id) for each in observation.voters),
            fields=target.fields,
        )

    def file(self, target: Target, member_id: int) -> FileGrowth:
        """Return how a member's file grows beside free pages that are too scattered for the writes."""
        sizes = member_sizes(target, self._seen[-1][1], member_id)
        fragmented, steps = sizes.reclaimable, list[int]()
        for before, after in self._pairs():
            if (old := before.status(member_id)) and (new := after.status(member_id)):
                free = old.db_size - old.db_size_in_use
                if new.db_size > old.db_size and _written(before, after) < free:
                    steps.append(new.db_size - old.db_size)
                if steps:
                    fragmented = min(fragmented, free)
        if not sizes.quota or len(steps) < 2 or not (write_rate := self._rate()):
            return FileGrowth()
        # A value takes at most twice its size in pages. More than that is what a compaction has copied.
        rate = min(sum(steps) / self._span, 2 * write_rate)
        return FileGrowth(sizes.quota - sizes.db_size, fragmented, rate)

    def file_full_in(self, target: Target, member_id: int) -> float:
        """Return the seconds until a member's file is full. Pages that were freed since it grew come first."""
        file = self.file(target, member_id)
        freed = member_sizes(target, self._seen[-1][1], member_id).reclaimable - file.fragmented
        return replace(file, spare=file.spare + freed).full_in

    def until_compacted(self, member_id: int) -> float:
        """Return the bytes written until the member's next compaction; 0 if it shows no interval."""
        page = self._seen[-1][1].metrics.get(member_id)
        count = page.compactions or 0 if page else 0
        if not (page and page.last_compaction and page.process_start and count > 1):
            return 0.0
        interval = (page.last_compaction - page.process_start) / count
        passed = max(0.0, self._deps.clock.now().timestamp() - page.last_compaction)
        return self._rate() * max(0.0, interval - passed)

    @property
    def _span(self) -> float:
        return self._seen[-1][0] - self._seen[0][0]

    def _pairs(self) -> pairwise[tuple[Observation, Observation]]:
        return pairwise(observation for _, observation in self._seen)

    def _rate(self) -> float:
        """Return the bytes written a second: by /metrics, else by how the bytes in use have risen."""
        if self._span < _SHORTEST_SPAN:
            return 0.0
        return sum(_written(*pair) for pair in self._pairs()) / self._span


def _written(before: Observation, after: Observation) -> int:
    """Return what the leader has taken in between. It is never the member that has just caught up."""
    member_id = after.leader
    old, new = (each.metrics.get(member_id) for each in (before, after))
    if old and new and old.put_bytes is not None and new.put_bytes is not None:
        return max(0, new.put_bytes - old.put_bytes)
    then, now = before.status(member_id), after.status(member_id)
    return max(0, now.db_size_in_use - then.db_size_in_use) if then and now else 0
