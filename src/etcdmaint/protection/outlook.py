"""Says in one sentence what quota protection would absorb on a cluster's hosts. Pure.

It asks `overloads`, by which protection itself decides, about ever larger writers. Without a reading of the
heap, only the rules that bear a writer for good can hold.

Each change of the sentence is a write to etcd. So its inputs move slowly, and its figures are powers of two.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import replace

from etcdmaint.defrag.copy_room import why_copy_does_not_fit
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.rule import UNKNOWN_QUOTA, MemberSizes
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import Target
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.hosts import with_other_volume
from etcdmaint.health.room.next_fill import (
    CACHE_SECONDS,
    FillingWrites,
    NextFill,
    Overload,
    overloads,
    smallest_quota,
)
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.unknown_sizes import unknown_sizes
from etcdmaint.quantities import format_size

# From 1Ki to 1Mi, which is the most that a ConfigMap can have.
_VALUES = tuple(1 << n for n in range(10, 21))
# From 1Mi to 16Mi a second. The benchmarks have measured that early compaction keeps up with that.
_RATES = tuple(1 << n for n in range(20, 25))


def describe_outlook(target: Target, observation: ClusterStatus) -> str:
    """Return the sentence, or "" if no member has answered, or none has a quota."""
    statuses = [status for _, status in observation.voter_statuses()]
    quotas = [member_sizes(target, observation, each.header.member_id).quota for each in statuses]
    if unknown := statuses and unknown_sizes(target, observation):
        return f"Quota protection would be limited, because {unknown}."
    if UNKNOWN_QUOTA in quotas:
        return f"Quota protection would need the members' quota: set {target.setting_names.quota}."
    if not (quota := smallest_quota(quotas)):
        return ""
    target = with_other_volume(target, observation)
    full = MemberSizes(quota, 0, quota)
    if any(why_copy_does_not_fit(target, each, None, full, urgent=True) for each in statuses):
        return (
            "Quota protection would not help, because a volume has no room for a file at its quota."
        )
    # The file bounds the live data. Unlike the bytes in use, it does not swing with each compaction.
    live = min(max(each.db_size for each in statuses), int(HEADROOM_LIMIT * quota))
    fill = NextFill.after_rescue(quota, live)
    observation = _with_only_keys(observation)

    def lacking(value: int, rate: int) -> list[Overload]:
        writer = FillingWrites(value, rate, recent_bytes=CACHE_SECONDS * rate)
        return overloads(target, observation, quota, fill, writer)

    if found := lacking(_VALUES[0], _RATES[0]):
        return f"Quota protection would absorb no lasting burst, because {found[0].member} {found[0].why}."
    value = _largest(_VALUES, lambda each: lacking(each, _RATES[0]))
    rate = _largest(_RATES, lambda each: lacking(value, each))
    return (
        "On these hosts, quota protection would absorb a client that keeps rewriting values of "
        f"{format_size(value)} at {format_size(rate)} a second."
    )


def _with_only_keys(observation: ClusterStatus) -> ClusterStatus:
    """Keep only the number of keys of each member's /metrics, rounded up to a power of two."""
    metrics = {
        member_id: MemberMetrics(keys=1 << each.keys.bit_length())
        for member_id, each in observation.metrics.items()
        if each and each.keys is not None
    }
    return replace(observation, metrics=metrics)


def _largest(sizes: Sequence[int], lacking: Callable[[int], list[Overload]]) -> int:
    """Return the largest of the ascending sizes for which nothing is lacking. The first is known to be one."""
    return sizes[bisect_left(sizes, True, lo=1, key=lambda each: bool(lacking(each))) - 1]
