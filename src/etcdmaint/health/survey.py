"""Surveys a cluster: asks everything that the checks read. It changes nothing and blocks no member.

`status`, `diagnose` and the operator all take this survey. Its `ClusterStatus` is what a defragmentation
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
from etcdmaint.health.compacted import CompactionEvidence
from etcdmaint.health.consistency import Comparison, compare_members
from etcdmaint.health.defragmenting import may_be_blocked
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.disk import Disk, Volumes, disk_of
from etcdmaint.health.room.members import quota_of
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

    `read_error`: why no linearizable read was answered. What is recent lies between the
    `earlier_scrape` scrape and the `latest_scrape`. `quota_bytes` is for members that do not report theirs.
    `compacted_revision` is None where only the metrics can show it. `reads` are by member ID.
    `cache` compares etcd with an API server's cache.
    """

    cluster_id: int
    observation: ClusterStatus
    read_error: EtcdmaintError | None = None
    latest_scrape: Scrape = field(default_factory=Scrape)
    earlier_scrape: Scrape = field(default_factory=Scrape)
    data: Comparison = field(default=Comparison(unchecked="the members were not compared"))
    hash_comparison: Comparison = field(
        default=Comparison(unchecked="only `diagnose --deep` compares them")
    )
    quota_bytes: int | None = None
    compacted_revision: int | None = None
    reads: Mapping[int, TimedReads] = field(default_factory=dict)
    cache: Comparison = field(default=Comparison(unchecked="no API server was asked"))
    disks: Mapping[int, Disk] = field(default_factory=dict)
    compaction_evidence: CompactionEvidence | None = None
    """What etcd has shown of its compaction over time; None for a single survey."""
    compaction_gap_seconds: float = 0.0
    """The seconds that may pass between two compactions at the interval that was asked for; 0 for none."""

    def with_disks(self, volumes: Volumes) -> Survey:
        """Add the disks that are stated, or can be measured."""
        disks = {
            member_id: disk
            for member_id, _, status in self.answers()
            if (disk := disk_of(volumes, status, self.latest_scrape.members.get(member_id)))
        }
        return replace(self, disks=disks)

    @property
    def has_quorum(self) -> bool:
        """Whether a read got through raft. etcd refuses one for CORRUPT only after that."""
        return self.read_error is None or isinstance(self.read_error, ClusterCorrupt)

    @property
    def members_without_status(self) -> list[Member]:
        """The members that gave no status."""
        observation = self.observation
        return [member for member in observation.members if observation.status(member.id) is None]

    @property
    def measurable_members(self) -> list[Member]:
        """All members but learners that have never started. Those have no data, no vote and no process."""
        return [each for each in self.observation.members if each.started or not each.is_learner]

    @property
    def measurable_without_status(self) -> list[Member]:
        """The measurable members that gave no status."""
        return [
            each for each in self.measurable_members if self.observation.status(each.id) is None
        ]

    def answers(self) -> Iterator[tuple[int, str, MemberStatus]]:
        """Yield the ID, the name and the status of each member that gave one, ordered by name."""
        observation = self.observation
        for member in sorted(observation.members, key=str):
            if status := observation.status(member.id):
                yield member.id, observation.name(member.id), status

    def quota(self, member_id: int) -> int | None:
        """Return a member's quota in bytes: negative for none, None if it is not known."""
        status = self.observation.status(member_id)
        metrics = self.latest_scrape.members.get(member_id)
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
    requests = (cluster.metrics(each, timeout=min(timeout, longest)) for each in member_ids)
    return Scrape(now, dict(zip(member_ids, await asyncio.gather(*requests), strict=True)))


async def take_survey(
    cluster: ClusterClient,
    read: Awaitable[EtcdError | None],
    *,
    now: float,
    timeout: float,
    quota_bytes: int | None,
    count_keys: bool,
    previous: Survey | None = None,
) -> Survey:
    """Ask all members at once, and return the survey. Raises no EtcdError.

    Each request takes at most `timeout` seconds. `read` is the caller's linearizable read, and returns its
    error. `count_keys` also compares the number of keys, for which each member walks its index. The scrapes of
    a `previous` survey are reused, and so is its comparison if that passed: a healthy member is then asked only
    for its Status.
    """
    members = cluster.members
    wanted = [] if previous else [member.id for member in members]
    statuses, scraped, read_error = await asyncio.gather(
        cluster.statuses(timeout), scrape(cluster, wanted, now=now, timeout=timeout), read
    )
    if previous:
        # Only /metrics show whether such a member is being defragmented.
        blocked = [each for each, status in statuses.items() if may_be_blocked(status)]
        scraped = await scrape(cluster, blocked, now=now, timeout=timeout)
    observation = ClusterStatus(members=members, statuses=statuses, metrics=scraped.members)
    survey = Survey(
        cluster_id=cluster.cluster_id,
        observation=observation,
        read_error=read_error,
        latest_scrape=previous.latest_scrape if previous else scraped,
        earlier_scrape=previous.earlier_scrape if previous else Scrape(),
        quota_bytes=quota_bytes,
    )
    if read_error is not None:
        return replace(survey, data=Comparison(unchecked="no linearizable read is answered"))
    # All members have answered, but they agree on no leader.
    if not (previous or observation.leader or survey.members_without_status):
        # The read has waited for the end of an election, which Status does not.
        survey = replace(
            survey, observation=replace(observation, statuses=await cluster.statuses(timeout))
        )
    leaderless = [member_id for member_id, _, status in survey.answers() if not status.leader]
    skip = [*(member.id for member in survey.members_without_status), *leaderless]
    # Two leaders may be two clusters, which only their member lists show while nothing is written.
    split = len({status.leader for _, _, status in survey.answers()} - {0}) > 1
    # An empty `Comparison` is one that has passed.
    if previous and previous.data == Comparison() and not (skip or split):
        return replace(survey, data=previous.data)
    data = await compare_members(
        cluster, timeout=timeout, skip=skip, thorough=count_keys or split, leaderless=leaderless
    )
    return replace(survey, data=data)
