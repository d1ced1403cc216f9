"""Lets a rescue end although live data leaves the file above 90 % of the quota.

A *flood* of new objects has then filled etcd. A *brake* would make the API server deny more of them, but none
can be created under NOSPACE. So the alarm is disarmed with less room than usual, and the flood is braked at
once. The room must be enough for ten minutes of all other writes, and for a compaction.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import Final

from etcdmaint.api.brake import BrakeScope
from etcdmaint.compression.resources import Keyspace
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.health.room.fit import ValueSizes, copied_by_compaction
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.brakes.flood import FloodOrigin, source_of, with_deleted_sizes
from etcdmaint.protection.brakes.flood_watch import changes_by_prefix
from etcdmaint.storage.footprint import ByteRange
from etcdmaint.storage.sampling.live_sample import sample_live
from etcdmaint.storage.usage import entry_file_bytes, file_bytes

_OTHER_WRITES_SECONDS: Final = 600
# Shares of the quota for those writes: the least, and what is assumed where they are not known.
_MIN_ROOM = 0.01
_ASSUMED_ROOM = 0.05
# The bytes of another write are a small difference of large numbers, so they are kept within these.
_SMALLEST_WRITE = 300
_LARGEST_WRITE = 10_000
_TIMEOUT_SECONDS: Final = 30.0


@dataclass(frozen=True, slots=True)
class BrakeOutcome:
    """What became of a late brake. `message` says it in sentences."""

    is_in_force: bool
    message: str


def not_braked(why: str) -> BrakeOutcome:
    """Return the outcome of a brake that is not in force."""
    return BrakeOutcome(is_in_force=False, message=f"The flood is not braked: {why}")


@dataclass(frozen=True, slots=True)
class LateBrake:
    """A brake to `set` right after NOSPACE is disarmed, which allows files of up to `max_quota_share`
    of the quota.

    `set` raises nothing.
    """

    max_quota_share: Fraction
    set: Callable[[], Awaitable[BrakeOutcome]]


@dataclass(frozen=True, slots=True)
class FloodSize:
    """How many `objects` a flood's resource and namespace have, and their mean `size` as stored.

    `leases` is the number of the cluster's Lease objects.
    """

    objects: int
    size: float
    leases: int
    live: ByteRange | None = None

    @property
    def bytes(self) -> int:
        """What the objects likely take in the file."""
        return self.live.likely if self.live else self.objects * file_bytes(round(self.size))


async def read_flood_size(
    cluster: ClusterClient, member_id: int, keyspace: Keyspace, scope: BrakeScope
) -> FloodSize:
    """Count the objects of a scope's resource and namespace, and the Leases. Raises EtcdmaintError."""
    member = cluster.client(member_id)
    prefix = keyspace.prefix(*scope.group_and_plural) + (
        f"{scope.namespace}/".encode() if scope.namespace else b""
    )
    leases = keyspace.prefix("coordination.k8s.io", "leases")
    sample = await sample_live(member, keyspace, prefix)
    lease_count = await member.range(
        leases, prefix_end(leases), count_only=True, timeout=_TIMEOUT_SECONDS
    )
    mean_size = sum(size * number for size, number in sample) / max(sample.count, 1)
    return FloodSize(sample.count, mean_size, lease_count.count, sample.size)


def disarm_limit(
    flood: FloodSize, metrics: MemberMetrics | None, quota: int, now: float
) -> Fraction:
    """Return the share of the quota up to which NOSPACE may be disarmed, if the flood is braked at once.

    The other writes are the member's average since it started, without the flood's. `now` is Unix time.
    """
    other_bytes = _ASSUMED_ROOM * quota
    if (
        metrics
        and metrics.process_start_unix_time
        and (puts := (metrics.puts or 0) - flood.objects) > 0
    ):
        size = ((metrics.put_bytes or 0) - flood.objects * flood.size) / puts
        bytes_per_put = file_bytes(round(min(max(size, _SMALLEST_WRITE), _LARGEST_WRITE)))
        uptime = max(now - metrics.process_start_unix_time, 1.0)
        average = puts * bytes_per_put * _OTHER_WRITES_SECONDS / uptime
        # The average of a young member is mostly the burst with which its clients start.
        other_bytes = max(_MIN_ROOM * quota, min(average, max(other_bytes, puts * bytes_per_put)))
    # Each Lease, and about as many other objects, have their last revision between the flood's values.
    flood_values = ValueSizes.from_size_counts([(file_bytes(round(flood.size)), flood.objects)])
    need = round(other_bytes) + copied_by_compaction(flood_values, 2 * flood.leases)
    # For example, a need of 3 % of the quota gives 97 %. It is rounded down to 0.1 %, and never below the usual
    # 90 %.
    return max(HEADROOM_LIMIT, Fraction(1000 * (quota - need) // quota, 1000))


def latest_source(entries: Sequence[KeyValue], keyspace: Keyspace) -> FloodOrigin | None:
    """Name the resource whose new objects are most of these writes, after its deletions are subtracted."""
    written = sum(entry_file_bytes(entry) for entry in entries if entry.version)
    for each in changes_by_prefix(entries, keyspace).values():
        changes = with_deleted_sizes(each.changes)
        if each.is_object and 2 * sum(change.size for change in changes) > written:
            return source_of(each.resource, changes)
    return None
