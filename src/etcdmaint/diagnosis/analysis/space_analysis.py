"""Works out what fills a member's database file, and how long it has room. Does no I/O.

At its quota, etcd arms NOSPACE and refuses writes. The cure depends on what fills the file: old revisions
(history) need a compaction, free pages a defragmentation, and current values (live data) must be deleted.
`SpaceAnalysis` makes these judgements in one place, so that the summary, the cause and the advice that
`diagnose` prints cannot disagree. Its sections answer four questions, each building on those before: how full
the member is, what is in the file, what is to blame, and how urgent the present writes are.

Three shares of the quota recur. Above 80 % a file is nearly full, and the advice aims at 70 %. A rescue, which
compacts and defragments under NOSPACE, disarms the alarm only below 90 %.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

from etcdmaint.diagnosis.analysis import slow_backup, volume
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

# The contents of a file count as known if at most this share of it may be live data that was not counted.
_MAX_UNCOUNTED_SHARE_OF_FILE = Fraction(1, 4)
_MUCH_HISTORY_SHARE_OF_FILE = Fraction(1, 4)
_FULL_OF_LIVE_DATA_SHARE_OF_FILE = Fraction(19, 20)
# A cure suffices if it frees this share of the bytes by which the file exceeds the target of 70 %.
_ENOUGH_SHARE_OF_EXCESS = Fraction(2, 3)
# History and free pages of over this share of the quota take the blame from live data that fits.
_BLAMED_RECLAIMABLE_SHARE = Fraction(1, 5)
# With no more history than this share of the quota, a rescue leaves etcd about as full as it is.
_NEGLIGIBLE_HISTORY_SHARE = Fraction(1, 20)
# History is what fills etcd if etcd would last this many times as long without it.
_MUCH_LONGER_FACTOR = 1.5
# An etcd that uses less than this share of its size limit is nearly empty.
_NEARLY_EMPTY_SHARE = Fraction(1, 10)


def split_file_into_parts(facts: DiagnosisFacts, member: MemberReport) -> dict[str, int]:
    """Divide a member's file into parts that add up to its size. No part gets more than was measured."""
    in_use = member.db_size_in_use or 0
    old = facts.history_bytes
    if old is None:
        old = sum(each.bytes or 0 for each in facts.most_history_groups)
    # A running etcd reports only the number of its leases, whose pages are between half full and full. So half
    # of their estimate is certain. The other half counts only if no other part explains those bytes.
    certain = {
        name: size if facts.file else size // 2 for name, size in facts.non_key_bytes.items()
    }
    # `divide` serves the parts in this order, and calls the rest UNEXPLAINED.
    parts = divide(
        in_use, {LIVE: facts.live_bytes or 0, **certain, OLD: old, SLACK: facts.page_slack_bytes}
    )
    unexplained = parts.pop(UNEXPLAINED)
    possible = {name: size - certain[name] for name, size in facts.non_key_bytes.items()}
    if leaner := slow_backup.leanest_member(facts, member):
        possible[SURPLUS] = in_use - (leaner.db_size_in_use or 0)
    uncertain_parts = divide(unexplained, possible)
    parts[FREE] = member.reclaimable or 0
    return parts | {name: parts.get(name, 0) + size for name, size in uncertain_parts.items()}


def reported_flood(facts: DiagnosisFacts) -> ObjectGroup | None:
    """Return the source of a flood of new objects that the operator reports, with what those objects share."""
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

    # How full the member is, and which quota applies.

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
        """Whether etcdmaint's service that compacts early is on or has run here, and still has room."""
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

        This is the member's own, unless that is unknown or `has_smaller_quota`. Then it is the other members'.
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

    # What is in the file, and how much of it a compaction and a defragmentation give back.

    @cached_property
    def bytes_by_part(self) -> dict[str, int]:
        """The bytes of each part of the file, by the part's name."""
        return split_file_into_parts(self.facts, self.member)

    @cached_property
    def live_bytes_range(self) -> ByteRange:
        """The least, likely and most bytes of live data after a defragmentation. They differ for a sample."""
        live = self.facts.live_bytes or 0
        sizes = self.facts.live_bytes_range or (live, live, live)
        return ByteRange(*sizes).capped_at(self.member.db_size_in_use or 0)

    @property
    def non_key_bytes(self) -> int:
        """The bytes of leases, users and roles."""
        return sum(self.bytes_by_part[name] for name in self.facts.non_key_bytes)

    @property
    def contents_are_known(self) -> bool:
        """Whether live data was counted, and little of it can have been missed."""
        max_uncounted_bytes = min(
            self.bytes_by_part[UNEXPLAINED],
            self.live_bytes_range.most - self.live_bytes_range.likely,
        )
        missed_little = max_uncounted_bytes <= _MAX_UNCOUNTED_SHARE_OF_FILE * self.db_size
        return self.facts.live_bytes is not None and missed_little

    @property
    def unreclaimable_bytes(self) -> int:
        """The bytes that a compaction and a defragmentation leave. What was not counted may all be live."""
        if not self.contents_are_known:
            return self.db_size - self.bytes_by_part[FREE] - self.bytes_by_part.get(SURPLUS, 0)
        # The pages of leases may be half empty, and a defragmentation packs them.
        return self.bytes_by_part[LIVE] + self.non_key_bytes // 2

    def is_enough_to_free(self, gain: int) -> bool:
        """Return whether freeing `gain` bytes leaves at most 80 %, and goes two thirds of the way to 70 %.

        A file of 910 MB in a quota of 1,000 MB is 210 MB above the target, so 140 MB are enough.
        """
        quota = comparable_quota(self.member.quota) or math.inf
        stays_nearly_full = self.db_size - gain > NEARLY_FULL_SHARE * quota
        excess_bytes = self.db_size - TARGET_USAGE * quota
        return not stays_nearly_full and gain / _ENOUGH_SHARE_OF_EXCESS >= excess_bytes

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
        """Whether the unexplained bytes are probably history, because etcd was never compacted.

        The history of deleted keys is estimated from the latest revisions, and earlier ones may have been far
        larger. But no revision is larger than a request, so there must be enough revisions for those bytes.
        """
        facts = self.facts
        # This is 0 for an etcd that has been compacted.
        max_history_bytes = facts.revisions_if_never_compacted * REQUEST_LIMIT_BYTES
        are_enough_revisions = max_history_bytes > self.bytes_by_part[UNEXPLAINED]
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

    # What is to blame.

    @cached_property
    def blamed_part(self) -> str:
        """The name of the part that is reported as the cause, which is usually the largest.

        Live data is spared if it fits and much else can be given back. With 55 % of the quota in live data and
        30 % in history, history is blamed, because nothing needs to be deleted.
        """
        parts = self.bytes_by_part
        largest_part = max(parts, key=lambda name: parts[name])
        if largest_part != LIVE or not self._live_data_fits:
            return largest_part
        # While etcd is filling up, new data would take the free pages, so they do not count.
        is_filling_up = not self.nospace_armed and self.seconds_left != math.inf
        reclaimable = (OLD,) if is_filling_up else (OLD, FREE)
        reclaimable_bytes = sum(parts[name] for name in reclaimable)
        if reclaimable_bytes / _BLAMED_RECLAIMABLE_SHARE > self.effective_quota_bytes:
            return max(reclaimable, key=lambda name: parts[name])
        return LIVE

    @property
    def _live_data_fits(self) -> bool:
        """Whether there is a quota, and live data alone would certainly not make the file nearly full."""
        nearly_full_bytes = NEARLY_FULL_SHARE * self.effective_quota_bytes
        if nearly_full_bytes == math.inf:
            return False
        return 0 < self.live_bytes_range.most <= nearly_full_bytes and not self.excess_live_group

    @cached_property
    def excess_live_group(self) -> ObjectGroup | None:
        """The largest group of objects, if there is certainly too much live data; else None."""
        if self._has_too_much_live_data and self.facts.largest_groups:
            return self.facts.largest_groups[0]
        return None

    @property
    def _has_too_much_live_data(self) -> bool:
        """Whether even the lowest estimate of live data is more than etcd should hold."""
        live_bytes = self.live_bytes_range.least
        if self.nospace_armed:
            # If a rescue has history to drop, live data only has to let it disarm the alarm. The same holds
            # if etcdmaint keeps the alarm armed on purpose, because the members lack room for more raft log.
            # Otherwise etcd stays as full as it is, so live data must not make it nearly full.
            has_history = self.history_bytes / _NEGLIGIBLE_HISTORY_SHARE > self.quota
            if has_history or self.facts.protection_is_on_hold:
                return self.live_data_exceeds(live_bytes, HEADROOM_LIMIT)
            return self.live_data_exceeds(live_bytes, NEARLY_FULL_SHARE)
        # etcd still takes writes, so blame live data only if it grows, or if reclaiming space is not enough.
        lacks_room = self._largest_grows or not self.reclaiming_suffices
        return (
            self.is_nearly_full and lacks_room and self.live_data_exceeds(live_bytes, TARGET_USAGE)
        )

    @property
    def _largest_grows(self) -> bool:
        """Whether the largest group grows, by the operator's report or by keys that fill etcd in an hour."""
        if not self.facts.largest_groups:
            return False
        largest = self.facts.largest_groups[0]
        most_written = self.facts.most_written_groups
        is_most_written = bool(most_written) and most_written[0].resource == largest.resource
        is_filling_etcd = is_most_written and self.seconds_left_by_new_keys < HOUR
        return is_filling_etcd or largest in self.flooded_groups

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
        return self.live_bytes_range.least > _FULL_OF_LIVE_DATA_SHARE_OF_FILE * self.db_size

    def live_data_exceeds(self, live: int, share: Fraction = NEARLY_FULL_SHARE) -> bool:
        """Whether `live` bytes exceed a `share` of the quota, or a nearly full file holds little but live data.

        `live` is the estimate from `live_bytes_range` that the caller wants to judge by.
        """
        if self.quota <= 0:
            return False
        if live > share * self.quota:
            return True
        in_use_without_history = (self.member.db_size_in_use or 0) - (self.facts.history_bytes or 0)
        return (
            self.is_full_of_live_data and in_use_without_history >= NEARLY_FULL_SHARE * self.quota
        )

    # How urgent the present writes are.

    @cached_property
    def seconds_left(self) -> float:
        """The seconds until etcd may be full; infinity if that is not expected.

        etcd does not report how much history its compactor keeps. So this is the diagnosis's forecast, or the
        time if the most history is kept, whichever is sooner. The latter counts only within six hours, because
        a few seconds of watched writes prove nothing beyond that.
        """
        forecast = self.facts.seconds_until_full
        if forecast is None:
            forecast = math.inf
        if rates := self.facts.growth_rates:
            worst_case = rates.seconds_until_full(retention_seconds=rates.retention.most)
            if worst_case < FORECAST_HORIZON_SECONDS:
                return min(forecast, worst_case)
        return forecast

    @property
    def seconds_left_by_new_keys(self) -> float:
        """The seconds until new keys alone fill etcd. No compaction helps against them."""
        rates = self.facts.growth_rates
        return rates.seconds_until_full(retention_seconds=0) if rates else math.inf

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
            and self.seconds_left_by_new_keys > _MUCH_LONGER_FACTOR * self.seconds_left
        )

    @property
    def has_much_history(self) -> bool:
        """Whether old revisions take over a quarter of the file."""
        return self.history_bytes > _MUCH_HISTORY_SHARE_OF_FILE * self.db_size

    @property
    def growth_has_just_begun(self) -> bool:
        """Whether etcd is under a tenth full, has over an hour left, and the deadline is not the operator's.

        The risk then rests on only seconds of watched writes, which may be a client's harmless first sync. If
        the writes go on, this turns false while an hour is still left.
        """
        limit_bytes = self.member.size_limit_bytes or 0
        is_small = (self.member.db_size_in_use or 0) < _NEARLY_EMPTY_SHARE * limit_bytes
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
        rates = self.facts.growth_rates
        if rates is None or not rates.history_bytes_per_second or not rates.retention.is_regular:
            return False
        is_full = self.nospace_armed or self.member.usage >= 1
        # There is a description only if some member's file grows so fast that it is full within ten minutes.
        a_file_grows_fast = bool(self.facts.describe_file_growth(within=USUAL_HISTORY_SECONDS))
        is_filling_up = (
            self.seconds_left != math.inf
            or a_file_grows_fast
            or self.facts.only_operator_sees_flood
        )
        return self.has_much_history and not is_full and not is_filling_up
