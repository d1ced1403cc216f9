"""Works out how full etcd may be when NOSPACE is disarmed, if the flood that filled it is stopped at once.

NOSPACE is usually disarmed only if the files are within 90 % of the quota. After a flood of new objects, no
compaction or defragmentation gets them there, because the data is live. A brake would make the API server deny
more such objects, but a brake is itself an object, and cannot be created under NOSPACE. So the alarm is
disarmed with less room than usual, and the brake is set right afterwards. That room must be enough for ten
minutes of all other writes, and for a compaction.

A caller names the flood with `latest_source`, measures it with `read_flood_size`, and passes the resulting
`disarm_limit` in a `LateBrake` to the code that defragments and disarms.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import Final

from etcdmaint.api.custom_resources.brake import BrakeScope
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
_MIN_ROOM_SHARE = 0.01
_ASSUMED_ROOM_SHARE = 0.05
# The bytes of another write are a small difference of large numbers, so they are kept within these.
_MIN_PUT_BYTES = 300
_MAX_PUT_BYTES = 10_000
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
    """What the objects take in the file, as estimated from a sample of them."""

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

    For example, if other writes and a compaction need 3 % of the quota, that is 97 %. The result is rounded
    down to 0.1 %, and is never below the usual 90 %. `now` is Unix time.
    """
    other_bytes = _room_for_other_writes(flood, metrics, quota, now)
    # To delete an old revision, a compaction copies the values next to it in the file. Each Lease, and about as
    # many other objects, have a revision between the flood's values that their next update makes obsolete.
    obsolete_revisions = 2 * flood.leases
    flood_values = ValueSizes.from_size_counts([(file_bytes(round(flood.size)), flood.objects)])
    needed_bytes = round(other_bytes) + copied_by_compaction(flood_values, obsolete_revisions)
    return max(HEADROOM_LIMIT, Fraction(1000 * (quota - needed_bytes) // quota, 1000))


def _room_for_other_writes(
    flood: FloodSize, metrics: MemberMetrics | None, quota: int, now: float
) -> float:
    """Return the bytes that the other clients write in ten minutes, by the member's average since its start."""
    assumed_bytes = _ASSUMED_ROOM_SHARE * quota
    if not (metrics and metrics.process_start_unix_time):
        return assumed_bytes
    other_puts = (metrics.puts or 0) - flood.objects
    if other_puts <= 0:
        return assumed_bytes
    mean_put_bytes = ((metrics.put_bytes or 0) - flood.objects * flood.size) / other_puts
    plausible_put_bytes = min(max(mean_put_bytes, _MIN_PUT_BYTES), _MAX_PUT_BYTES)
    bytes_since_start = other_puts * file_bytes(round(plausible_put_bytes))
    uptime_seconds = max(now - metrics.process_start_unix_time, 1.0)
    expected_bytes = bytes_since_start * _OTHER_WRITES_SECONDS / uptime_seconds
    # The average of a young member is mostly the burst with which its clients start. So it is not
    # extrapolated beyond what they have written so far, or beyond the assumed room if that is more.
    ceiling_bytes = max(assumed_bytes, bytes_since_start)
    return max(_MIN_ROOM_SHARE * quota, min(expected_bytes, ceiling_bytes))


def latest_source(entries: Sequence[KeyValue], keyspace: Keyspace) -> FloodOrigin | None:
    """Name the resource whose new objects are most of these writes, after its deletions are subtracted."""
    written = sum(entry_file_bytes(entry) for entry in entries if entry.version)
    for each in changes_by_prefix(entries, keyspace).values():
        # etcd reports no size for a deletion, so each is given an estimated, negative one.
        changes = with_deleted_sizes(each.changes)
        net_bytes = sum(change.size for change in changes)
        if each.is_object and 2 * net_bytes > written:
            return source_of(each.resource, changes)
    return None
