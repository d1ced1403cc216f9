"""Works out how full a member is, with what, and for how long it has room. Pure.

`planning/space.py` builds a `SpaceAnalysis` of the fullest member. The summary, the cause and the steps of the
finding on space all read its answers, so they cannot disagree.

The file is divided into *parts*: live data, old revisions (*history*), free pages, leases, and so on. Three
shares of the quota matter. Above 80 % a file is *nearly full*, a remedy aims at 70 % (`TARGET_USAGE`), and
NOSPACE is disarmed only below 90 % (`HEADROOM_LIMIT`). A *rescue* compacts, defragments, and disarms that
alarm.

A size that comes from a sample is a range: `least`, `likely` and `most`. `facts.largest_groups` are the largest
*groups* of objects, and `facts.most_written_groups` those that write the most now. `facts.non_key_bytes` has
the bytes of leases, users and roles. `facts.growth_rates` has the growth rates: its
`seconds_until_full(seconds)` is the time until etcd is full if that much history is kept, and `retention` is
the range of what is kept now.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

from etcdmaint.diagnosis.analysis import snapshots, volume
from etcdmaint.diagnosis.analysis.quotas import (
    TARGET_USAGE,
    all_fit_shared_quota,
    comparable_quota,
    db_sizes_and_quotas,
    shared_quota,
)
from etcdmaint.diagnosis.analysis.time_left import BASIS_OPERATOR_FORECAST, USUAL_HISTORY_SECONDS
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.diagnosis.model.pace import FORECAST_HORIZON_SECONDS, HOUR
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room.quota import HEADROOM_LIMIT, NEARLY_FULL_SHARE, is_well_below_quota
from etcdmaint.storage.account import FREE, LIVE, OLD, UNEXPLAINED, divide
from etcdmaint.storage.footprint import ByteRange
from etcdmaint.storage.value_faults import REQUEST_LIMIT_BYTES

SLACK = "unused space in pages"
# The bytes in use that another member does not need for the same data.
SURPLUS = "surplus pages"
RECLAIMABLE = (OLD, FREE, SLACK, SURPLUS, UNEXPLAINED)
"""The parts that a compaction and a defragmentation are expected to give back."""


def split_file_into_parts(facts: DiagnosisFacts, member: MemberReport) -> dict[str, int]:
    """Divide a member's file into parts that add up to its size. No part gets more than was measured."""
    in_use = member.db_size_in_use or 0
    old = (
        sum(each.bytes or 0 for each in facts.most_history_groups)
        if facts.history_bytes is None
        else facts.history_bytes
    )
    # A running etcd reports only the number of its leases, whose pages are between half full and full. So half
    # of their estimate is certain. The other half counts only if no other part explains those bytes.
    certain = {
        name: size if facts.file else size // 2 for name, size in facts.non_key_bytes.items()
    }
    parts = divide(
        in_use, {LIVE: facts.live_bytes or 0, **certain, OLD: old, SLACK: facts.page_slack_bytes}
    )
    unexplained = parts.pop(UNEXPLAINED)
    possible = {name: size - certain[name] for name, size in facts.non_key_bytes.items()}
    if leaner := snapshots.leanest_member(facts, member):
        possible[SURPLUS] = in_use - (leaner.db_size_in_use or 0)
    uncertain_parts = divide(unexplained, possible)
    parts[FREE] = member.reclaimable or 0
    return parts | {name: parts.get(name, 0) + size for name, size in uncertain_parts.items()}


def reported_flood(facts: DiagnosisFacts) -> ObjectGroup | None:
    """Return the source of the flood that the operator reports, with what its stored objects share.

    A *flood* is a stream of new objects that fills etcd.
    """
    if (flood := facts.flood) is None:
        return None
    stored = next(
        (each for each in _flooded_groups(facts) if each.namespace == flood.namespace), flood
    )
    return replace(flood, subgroup=stored.subgroup, workflow_runs=stored.workflow_runs)


def _flooded_groups(facts: DiagnosisFacts) -> tuple[ObjectGroup, ...]:
    """Return those of the largest groups that match the reported flood. An empty namespace matches any."""
    flood = facts.flood
    return tuple(
        each
        for each in facts.largest_groups
        if flood
        and each.resource == flood.resource
        and len({each.namespace, flood.namespace} - {""}) < 2
        and flood.writer in ("", each.writer)
    )


@dataclass(frozen=True)
class SpaceAnalysis:
    """Answers each question on the space of one `member`. Sizes are in bytes, and times in seconds."""

    facts: DiagnosisFacts
    member: MemberReport

    @property
    def nospace_armed(self) -> bool:
        """Whether the alarm NOSPACE is armed."""
        return AlarmKind.NOSPACE in self.facts.alarms

    @property
    def db_size(self) -> int:
        """The size of the member's file."""
        return self.member.db_size or 0

    @property
    def is_nearly_full(self) -> bool:
        """Whether the file takes over 80 % of the member's quota."""
        return self.member.usage > NEARLY_FULL_SHARE

    @property
    def is_left_to_protection(self) -> bool:
        """Whether quota protection is on or has run here, and still has the room to compact early."""
        is_limited_by_volume = bool(volume.limiting_volumes(self.facts))
        return self.facts.has_quota_protection is not False and not (
            self.is_nearly_full or is_limited_by_volume
        )

    @property
    def all_have_room(self) -> bool:
        """Whether every member that answers is known to be well below its quota."""
        return all(
            is_well_below_quota(each.db_size, each.quota) for each in self.facts.members_with_sizes
        )

    @cached_property
    def quota(self) -> float:
        """The quota that the data has to fit in: 0 if it is not known, and infinite for none.

        That is the other members' quota if this member's is unknown, or if `has_smaller_quota`.
        """
        member_quota = comparable_quota(self.member.quota)
        shared = comparable_quota(shared_quota(db_sizes_and_quotas(self.facts)))
        return member_quota if member_quota and not self.has_smaller_quota else shared

    @property
    def effective_quota_bytes(self) -> float:
        """The `quota`. If that is unknown under NOSPACE, the size of the file, which has reached it."""
        return self.quota or (self.db_size if self.nospace_armed else 0)

    @cached_property
    def has_smaller_quota(self) -> bool:
        """Whether this member is limited by a smaller quota than the others', in which all would have room."""
        files = db_sizes_and_quotas(self.facts)
        # Its quota is not the limit if the file has room, and a volume is full first.
        is_limit = self.is_nearly_full or not volume.limiting_volumes(self.facts)
        is_smaller = 0 < comparable_quota(self.member.quota) < comparable_quota(shared_quota(files))
        return is_limit and is_smaller and all_fit_shared_quota(files)

    @cached_property
    def bytes_by_part(self) -> dict[str, int]:
        """The bytes of each part of the file, by the part's name."""
        return split_file_into_parts(self.facts, self.member)

    @cached_property
    def live_bytes_range(self) -> ByteRange:
        """The range of bytes that live data takes after a defragmentation, at most the size in use."""
        live = self.facts.live_bytes or 0
        sizes = self.facts.live_bytes_range or (live, live, live)
        return ByteRange(*sizes).capped_at(self.member.db_size_in_use or 0)

    @property
    def non_key_bytes(self) -> int:
        """The bytes of leases, users and roles."""
        return sum(self.bytes_by_part[name] for name in self.facts.non_key_bytes)

    @property
    def contents_are_known(self) -> bool:
        """Whether the contents are known: uncounted live data can be at most a quarter of the file."""
        unread = min(
            self.bytes_by_part[UNEXPLAINED],
            self.live_bytes_range.most - self.live_bytes_range.likely,
        )
        return self.facts.live_bytes is not None and 4 * unread <= self.db_size

    @property
    def unreclaimable_bytes(self) -> int:
        """The bytes that a compaction and a defragmentation leave. What was not counted may all be live."""
        if not self.contents_are_known:
            return self.db_size - self.bytes_by_part[FREE] - self.bytes_by_part.get(SURPLUS, 0)
        return (
            self.bytes_by_part[LIVE] + self.non_key_bytes // 2
        )  # The pages of leases may be half empty.

    def is_enough_to_free(self, gain: int) -> bool:
        """Return whether freeing `gain` bytes ends the finding, and goes two thirds of the way to 70 %.

        A file of 910 MB in a quota of 1,000 MB is 210 MB above the target, so 140 MB are enough.
        """
        quota = comparable_quota(self.member.quota) or math.inf
        return (
            self.db_size - gain <= NEARLY_FULL_SHARE * quota
            and 1.5 * gain >= self.db_size - TARGET_USAGE * quota
        )

    @property
    def reclaiming_suffices(self) -> bool:
        """Whether a nearly full file needs no more than a compaction and a defragmentation."""
        return not self.is_nearly_full or self.is_enough_to_free(
            self.db_size - self.unreclaimable_bytes
        )

    @property
    def rescue_suffices(self) -> bool:
        """Whether a rescue certainly leaves the headroom that it needs to disarm NOSPACE."""
        return (
            self.live_bytes_range.most + self.non_key_bytes
            < HEADROOM_LIMIT * self.effective_quota_bytes
        )

    @property
    def is_compacting(self) -> bool:
        """Whether a compaction runs, which may account for the bytes that the counts have left unexplained."""
        return self.member.name in self.facts.compacting and self.facts.history_bytes is not None

    @property
    def has_uncounted_history(self) -> bool:
        """Whether what is not explained is probably history, because nothing was ever dropped.

        Deleted keys are estimated from the latest revisions, and earlier ones may have been far larger.
        """
        facts = self.facts
        # `revisions_if_never_compacted` is the number of revisions then. Even at the largest size of a
        # request, too few could not explain these bytes.
        are_enough_revisions = (
            facts.revisions_if_never_compacted * REQUEST_LIMIT_BYTES
            > self.bytes_by_part[UNEXPLAINED]
        )
        may_have_history = bool(facts.history_bytes) or facts.history_omits_deleted_keys
        return (
            self.contents_are_known and may_have_history and are_enough_revisions and not facts.file
        )

    @property
    def history_bytes(self) -> int:
        """The bytes that old revisions probably take."""
        return self.bytes_by_part[OLD] + (
            self.bytes_by_part[UNEXPLAINED] if self.has_uncounted_history else 0
        )

    @cached_property
    def blamed_part(self) -> str:
        """The part that is the cause: the largest, unless that is live data for which etcd has room."""
        largest_part = max(self.bytes_by_part, key=self.bytes_by_part.__getitem__)
        # Live data that grows would take the free pages.
        reclaimable = (OLD, FREE) if self.nospace_armed or self.seconds_left == math.inf else (OLD,)
        fits = (
            0
            < self.live_bytes_range.most
            <= NEARLY_FULL_SHARE * self.effective_quota_bytes
            < math.inf
            and not self.excess_live_group
        )
        # Live data that fits is not the cause if what can be given back takes over a fifth of the quota.
        if (
            largest_part == LIVE
            and fits
            and 5 * sum(self.bytes_by_part[name] for name in reclaimable)
            > self.effective_quota_bytes
        ):
            return max(reclaimable, key=self.bytes_by_part.__getitem__)
        return largest_part

    @cached_property
    def excess_live_group(self) -> ObjectGroup | None:
        """The largest group of objects, if there is certainly too much live data; else None."""
        if self.nospace_armed:
            # A rescue that finds no history to drop leaves etcd as full as it is.
            # It helps if history takes a twentieth of the quota, or if quota protection is on hold
            # (`protection_is_on_hold`):
            # that leaves NOSPACE armed because of the raft log. Live data may then take 90 % of the quota,
            # and otherwise 80 %.
            rescue_helps = self.facts.protection_is_on_hold or 20 * self.history_bytes > self.quota
            too_much = self.live_data_exceeds(
                self.live_bytes_range.least, HEADROOM_LIMIT if rescue_helps else NEARLY_FULL_SHARE
            )
        else:
            lacks_room = self._largest_grows or not self.reclaiming_suffices
            too_much = (
                self.is_nearly_full
                and lacks_room
                and self.live_data_exceeds(self.live_bytes_range.least, TARGET_USAGE)
            )
        return self.facts.largest_groups[0] if too_much and self.facts.largest_groups else None

    @property
    def _largest_grows(self) -> bool:
        """Whether the largest group grows, by the operator's report or by keys that fill etcd in an hour."""
        top_writer = (
            self.facts.most_written_groups[:1] if self.seconds_left_by_new_keys < HOUR else ()
        )
        largest = self.facts.largest_groups[:1]
        is_written = any(
            each.resource == other.resource for each in largest for other in top_writer
        )
        return is_written or any(each in self.flooded_groups for each in largest)

    @property
    def flooded_groups(self) -> tuple[ObjectGroup, ...]:
        """Those of the largest groups to which the operator's flood adds."""
        return _flooded_groups(self.facts)

    @property
    def reported_flood_groups(self) -> tuple[ObjectGroup, ...]:
        """The `reported_flood` as a tuple, which is empty if there is none."""
        flood = reported_flood(self.facts)
        return (flood,) if flood else ()

    @property
    def is_full_of_live_data(self) -> bool:
        """Whether live data certainly fills the file to within a twentieth."""
        return 20 * self.live_bytes_range.least > 19 * self.db_size

    def live_data_exceeds(self, live: int, share: Fraction = NEARLY_FULL_SHARE) -> bool:
        """Whether so much `live_bytes_range` data takes more than a `share` of the quota, or packs a
        nearly full file.
        """
        in_use = (self.member.db_size_in_use or 0) - (self.facts.history_bytes or 0)
        return 0 < share * self.quota < live or (
            self.is_full_of_live_data and 0 < NEARLY_FULL_SHARE * self.quota <= in_use
        )

    @cached_property
    def seconds_left(self) -> float:
        """The seconds until etcd is full; infinity if that is not expected.

        This is `facts.seconds_until_full`, or the time at the longest possible retention if that is sooner and
        below six hours. So it can be finite where the facts have no deadline.
        """
        pace = self.facts.growth_rates
        possible = pace.seconds_until_full(pace.retention.most) if pace else math.inf
        certain = (
            math.inf if self.facts.seconds_until_full is None else self.facts.seconds_until_full
        )
        return min(certain, possible if possible < FORECAST_HORIZON_SECONDS else math.inf)

    @property
    def seconds_left_by_new_keys(self) -> float:
        """The seconds until new keys alone fill etcd. No compaction helps against them."""
        return (
            self.facts.growth_rates.seconds_until_full(0) if self.facts.growth_rates else math.inf
        )

    @cached_property
    def history_is_filling_etcd(self) -> bool:
        """Whether etcd would last much longer without the history of the present writes."""
        if self.seconds_left == math.inf:
            return False
        if self.facts.growth_rates is None:
            return self.facts.writes_are_mostly_updates or bool(
                self.facts.revisions_if_never_compacted
            )
        return (
            self.facts.growth_rates.history_bytes_per_second > 0
            and self.seconds_left_by_new_keys > 1.5 * self.seconds_left
        )

    @property
    def has_much_history(self) -> bool:
        """Whether old revisions take over a quarter of the file."""
        return 4 * self.history_bytes > self.db_size

    @property
    def growth_has_just_begun(self) -> bool:
        """Whether etcd is under a tenth full, has over an hour left, and the deadline is not the operator's.

        Only seconds of writes then suggest a risk, and a first sync looks the same. If the writes go on, this
        turns false while an hour is still left.
        """
        is_small = 10 * (self.member.db_size_in_use or 0) < (self.member.size_limit_bytes or 0)
        return (
            is_small
            and self.seconds_left > HOUR
            and self.facts.forecast_basis != BASIS_OPERATOR_FORECAST
        )

    @property
    def writers_must_stop(self) -> bool:
        """Whether the present writers have to be stopped, however large the file is."""
        is_soon = (
            self.seconds_left < HOUR or self.seconds_left_by_new_keys < FORECAST_HORIZON_SECONDS
        )
        return is_soon and self.facts.saw_writes and not self.nospace_armed

    @property
    def writer_can_wait(self) -> bool:
        """Whether a nearly full file is more urgent than its writers, and can shrink."""
        can_shrink = self.is_nearly_full and self.reclaiming_suffices and not self.excess_live_group
        return can_shrink and self.seconds_left >= HOUR

    @property
    def history_has_leveled_off(self) -> bool:
        """Whether there is much history, but a regular compaction keeps it from growing."""
        pace = self.facts.growth_rates
        steady = (
            pace
            and pace.retention.is_regular
            and pace.history_bytes_per_second
            and self.seconds_left == math.inf
        )
        # `describe_file_growth` is not empty if a file grows so fast that it is full within these ten minutes.
        grows = (
            self.nospace_armed
            or self.member.usage >= 1
            or self.facts.describe_file_growth(USUAL_HISTORY_SECONDS)
        )
        return bool(
            steady and self.has_much_history and not (grows or self.facts.only_operator_sees_flood)
        )
