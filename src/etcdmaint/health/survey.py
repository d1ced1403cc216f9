"""Surveys a cluster: asks everything that the checks read. It changes nothing and blocks no member.

`status`, `diagnose` and the operator all take this survey. Its `Observation` is what a defragmentation
judges before it touches a member.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace

from etcdmaint.errors import ClusterCorrupt, EtcdError, EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import Member, MemberStatus
from etcdmaint.health._compacted import CompactionEvidence
from etcdmaint.health._defragmenting import may_be_blocked
from etcdmaint.health._disk import Disk, Volumes, disk_of
from etcdmaint.health._member_room import quota_of
from etcdmaint.health.consistency import Comparison, compare_members
from etcdmaint.health.observation import Observation
from etcdmaint.health.timed_reads import TimedReads

METRICS_SECONDS = 2.0
"""A member's /metrics answer in milliseconds, if at all: a host that is gone is not waited for longer."""


@dataclass(frozen=True, slots=True)
class Scrape:
    """The /metrics of the members by their IDs, `at` a time in Unix seconds."""

    at: float = 0.0
    members: Mapping[int, MemberMetrics | None] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Survey:
    """What is known of a cluster at about one instant.

    `read_error`: why no linearizable read was answered. What is recent lies between the `earlier` scrape and
    the `latest`. `quota_bytes` is for members that do not report theirs. `compacted_revision` is None where
    only the metrics can tell it. `reads` are by member ID. `cache` compares etcd with an API server's cache.
    """

    cluster_id: int
    observation: Observation
    read_error: EtcdmaintError | None = None
    latest: Scrape = field(default_factory=Scrape)
    earlier: Scrape = field(default_factory=Scrape)
    data: Comparison = field(default=Comparison(unchecked="the members were not compared"))
    hashes: Comparison = field(default=Comparison(unchecked="only `diagnose --deep` compares them"))
    quota_bytes: int | None = None
    compacted_revision: int | None = None
    reads: Mapping[int, TimedReads] = field(default_factory=dict)
    cache: Comparison = field(default=Comparison(unchecked="no API server was asked"))
    disks: Mapping[int, Disk] = field(default_factory=dict)
    compacted: CompactionEvidence | None = None
    """What etcd has shown of its compaction over time; None for a single survey."""
    compaction_gap: float = 0.0
    """The seconds that may pass between two compactions at the interval that was asked for; 0 for none."""

    def with_disks(self, volumes: Volumes) -> Survey:
        """Add the disks that are stated, or can be measured."""
        found = {
            member_id: disk
            for member_id, _, status in self.answers()
            if (disk := disk_of(volumes, status, self.latest.members.get(member_id)))
        }
        return replace(self, disks=found)

    @property
    def has_quorum(self) -> bool:
        """Whether a read got through raft. etcd refuses one for CORRUPT only after that."""
        return self.read_error is None or isinstance(self.read_error, ClusterCorrupt)

    @property
    def silent(self) -> list[Member]:
        """The members that gave no status."""
        seen = self.observation
        return [member for member in seen.members if seen.status(member.id) is None]

    @property
    def measurable(self) -> list[Member]:
        """All members but learners that have never started. Those have no data, no vote and no process."""
        return [each for each in self.observation.members if each.started or not each.is_learner]

    @property
    def unmeasured(self) -> list[Member]:
        """The measurable members that gave no status."""
        return [each for each in self.measurable if self.observation.status(each.id) is None]

    def answers(self) -> Iterator[tuple[int, str, MemberStatus]]:
        """Yield the ID, the name and the status of each member that gave one, by name."""
        seen = self.observation
        for member in sorted(seen.members, key=str):
            if status := seen.status(member.id):
                yield member.id, seen.name(member.id), status

    def quota(self, member_id: int) -> int | None:
        """Return a member's quota in bytes: negative for none, None if it is not known (D21)."""
        status, metrics = self.observation.status(member_id), self.latest.members.get(member_id)
        return quota_of(status, metrics, self.quota_bytes) or None


async def scrape(
    cluster: ClusterClient,
    member_ids: Collection[int],
    *,
    now: float,
    timeout: float,
    longest: float = METRICS_SECONDS,
) -> Scrape:
    """Read the /metrics of these members at once, for at most `longest` seconds."""
    asked = (cluster.metrics(each, timeout=min(timeout, longest)) for each in member_ids)
    return Scrape(now, dict(zip(member_ids, await asyncio.gather(*asked), strict=True)))


async def take_survey(
    cluster: ClusterClient,
    read: Awaitable[EtcdError | None],
    *,
    now: float,
    timeout: float,
    quota_bytes: int | None = None,
    count_keys: bool = False,
    previous: Survey | None = None,
) -> Survey:
    """Ask all members at once; each question takes at most `timeout` seconds. Raises no EtcdError.

    `read` is the caller's linearizable read, and gives its error. `count_keys` has each member walk its index.
    With a `previous` survey, its scrapes and a comparison that passed are kept: one Status a member is left.
    """
    members = cluster.members
    wanted = [] if previous else [member.id for member in members]
    statuses, scraped, read_error = await asyncio.gather(
        cluster.statuses(timeout), scrape(cluster, wanted, now=now, timeout=timeout), read
    )
    if previous:
        # Only /metrics tells whether such a member is being defragmented.
        blocked = [each for each, status in statuses.items() if may_be_blocked(status)]
        scraped = await scrape(cluster, blocked, now=now, timeout=timeout)
    seen = Observation(members=members, statuses=statuses, metrics=scraped.members)
    found = Survey(
        cluster_id=cluster.cluster_id,
        observation=seen,
        read_error=read_error,
        latest=previous.latest if previous else scraped,
        earlier=previous.earlier if previous else Scrape(),
        quota_bytes=quota_bytes,
    )
    if read_error is not None:
        return replace(found, data=Comparison(unchecked="no linearizable read is answered"))
    if not (previous or seen.leader or found.silent):
        # The read has waited for the end of an election, which Status does not.
        found = replace(found, observation=replace(seen, statuses=await cluster.statuses(timeout)))
    leaderless = [member_id for member_id, _, status in found.answers() if not status.leader]
    skip = [*(member.id for member in found.silent), *leaderless]
    # Two leaders may be two clusters, which only their member lists show while nothing is written.
    split = len({status.leader for _, _, status in found.answers()} - {0}) > 1
    if previous and previous.data == Comparison() and not (skip or split):
        return replace(found, data=previous.data)
    data = await compare_members(
        cluster, timeout=timeout, skip=skip, thorough=count_keys or split, leaderless=leaderless
    )
    return replace(found, data=data)
