"""Notices a regular compactor that nobody has told us of, such as kube-apiserver, and how often it compacts.

Each early compaction costs that compactor a round. We make up for it only if we know of the compactor, and etcd
could otherwise fill where it would not have without us.

A regular round writes into compact_rev_key the revision at which the round before it wrote that key. So one
such write shows both the compactor and its interval. An early compaction writes the revision of a sample.
"""

from dataclasses import replace

from etcdmaint.clock import Clock
from etcdmaint.compaction.election import COMPACT_REV_KEY, announced_revision
from etcdmaint.compaction.key_readers import may_store_kubernetes
from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue
from etcdmaint.protection.early_compaction.growth import (
    DEFAULT_REGULAR_INTERVAL_SECONDS,
    Retention,
)
from etcdmaint.protection.early_compaction.timeline import Timeline, latest_of
from etcdmaint.storage.kube_system import read_created_at


class OtherCompactor:
    """What compact_rev_key has shown of one cluster's regular compactor."""

    def __init__(self, clock: Clock, timeline: Timeline, timeout: float) -> None:
        self.own_key_version = 0
        """The key's version after our last early compaction, which can look like a regular one by chance."""
        self._clock = clock
        self._timeline = timeline
        self._timeout = timeout
        self._examined_revision = 0
        self._measured_interval = 0.0
        self._stores_kubernetes: bool | None = None

    async def added_to(
        self,
        retention: Retention,
        member: MemberClient,
        prefix: str,
        key: KeyValue | None,
        head: int,
    ) -> Retention:
        """Return `retention` with the noticed interval, unless one is stated. Raises EtcdError.

        `prefix` is the API server's --etcd-prefix, and `key` is compact_rev_key at the revision `head`.
        """
        if retention.known_regular_interval or key is None:
            return retention
        if key.version != self.own_key_version and key.mod_revision != self._examined_revision:
            measured = await self._interval_before(member, prefix, key, head)
            self._measured_interval = measured or self._measured_interval
            self._examined_revision = key.mod_revision
        # An outage between two rounds lengthens the measured interval, so the shorter one counts.
        intervals = (self._measured_interval, await self._default_interval(member))
        interval = min(filter(None, intervals), default=0.0)
        return replace(retention, known_regular_interval=interval, is_interval_noticed=True)

    async def _interval_before(
        self, member: MemberClient, prefix: str, key: KeyValue, head: int
    ) -> float:
        """Return the seconds that surely led up to this write of the key, if it is a regular round; else 0."""
        samples = self._timeline.samples
        before_write = latest_of(*(each for each in samples if each.revision < key.mod_revision))
        announced = announced_revision(key, head)
        if before_write is None or announced is None:
            return 0.0
        if announced == 0 and key.version == 1:
            # The first round of a new cluster comes one interval after its API server has started.
            created_at = await read_created_at(prefix, member, self._timeout)
            if created_at is None:
                return 0.0
            started_at = self._clock.monotonic() - (self._clock.now().timestamp() - created_at)
            return max(0.0, before_write.at - started_at)
        if not samples[0].revision <= announced <= before_write.revision:
            return 0.0
        try:
            then = await member.range(COMPACT_REV_KEY, revision=announced, timeout=self._timeout)
        except RevisionCompacted:
            return 0.0
        if not (then.kvs and then.kvs[0].mod_revision == announced):
            return 0.0
        return before_write.at - next(each.at for each in samples if each.revision >= announced)

    async def _default_interval(self, member: MemberClient) -> float:
        """Return the API server's default where one may run, and else 0. A new process has seen no round."""
        if self._stores_kubernetes is None:
            self._stores_kubernetes = await may_store_kubernetes(member, self._timeout)
        return DEFAULT_REGULAR_INTERVAL_SECONDS if self._stores_kubernetes else 0.0
