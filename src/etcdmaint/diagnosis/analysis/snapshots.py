"""Builds the finding that a snapshot pins a member's pages, as a slow backup does (etcd-io/etcd#18509). Pure.

No page is used again while a snapshot is read. So every write takes new pages, a compaction takes more, and a
defragmentation blocks the member until the snapshot ends. `planning/space.py` reports that, and the modules
that advise a compaction ask `members_with_snapshot` first.

`facts.growth_of` gives the bytes that a member's `file` and its pages `in_use` have gained during the
diagnosis, and the seconds until it is full at that rate.
Its `is_sending_snapshot` is None if /metrics cannot show one.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdmaint.diagnosis.analysis.time_left import USUAL_HISTORY_SECONDS
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, Finding, FindingLevel, StepPurpose
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.model.growth import NOISE_BYTES
from etcdmaint.diagnosis.model.pace import FORECAST_HORIZON_SECONDS, HOUR, rough_deadline
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.observation import SETTLED_LAG_ENTRIES
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE


def leanest_member(facts: DiagnosisFacts, member: MemberReport) -> MemberReport | None:
    """Return the member that stores the same data in the fewest pages, if that is markedly less than `member`.

    etcd counts freed pages as in use until a later commit, and for as long as a snapshot is read. So the other
    member must need under 75 %. If a snapshot is known to be read from `member`, under 95 % suffices.
    """
    # Members whose data differ cannot be compared. Nor can one that lags behind the leader (below).
    if facts.differences or AlarmKind.CORRUPT in facts.alarms:
        return None
    share = 0.95 if facts.growth_of(member).is_sending_snapshot else 0.75
    leaner_members = (
        each
        for each in facts.members_with_sizes
        if each.lag is not None
        and each.lag <= SETTLED_LAG_ENTRIES
        and 0 < (each.db_size_in_use or 0) < share * (member.db_size_in_use or 0)
    )
    return min(leaner_members, key=lambda each: each.db_size_in_use or 0, default=None)


def members_with_snapshot(facts: DiagnosisFacts) -> list[MemberReport]:
    """Return the members from which a snapshot is read, or which grow like that if /metrics cannot show it."""

    def has_snapshot(member: MemberReport) -> bool:
        growth = facts.growth_of(member)
        if growth.is_sending_snapshot is None and (leaner := leanest_member(facts, member)):
            other = facts.growth_of(leaner)
            return growth.file > 2 * other.file and growth.in_use > other.in_use + NOISE_BYTES
        return bool(growth.is_sending_snapshot)

    return list(filter(has_snapshot, facts.members_with_sizes))


def snapshot_findings(facts: DiagnosisFacts, *, excluded: MemberReport | None) -> Iterator[Finding]:
    """Report each snapshot that would fill its member within an hour, or harms one that is nearly full."""
    for member in members_with_snapshot(facts):
        full_in = facts.growth_of(member).seconds_until_full
        # While free pages take the writes, a large file is no reason to stop a backup.
        harms = facts.growth_of(member).file or AlarmKind.NOSPACE in facts.alarms
        urgent = (member.usage > NEARLY_FULL_SHARE and harms) or full_in < USUAL_HISTORY_SECONDS
        if member is not excluded and (urgent or full_in < HOUR):
            summary = (
                f"{describe_snapshot(facts, member)}. It has {member.size_of_quota}."
                f"{describe_growth(facts, member)}"
            )
            yield Finding(
                FindingLevel.AT_RISK if urgent else FindingLevel.BUSY,
                summary,
                steps=steps_to_end_snapshot(facts, member),
            )


def describe_snapshot(facts: DiagnosisFacts, member: MemberReport) -> str:
    """Name the snapshot, as surely as it is known."""
    if facts.growth_of(member).is_sending_snapshot:
        return f"a snapshot is being read from {member.name}, which frees no page until that ends"
    return (
        f"{member.name} grows faster than another member, as it does while a snapshot is read from it. "
        "No metric confirms that"
    )


def describe_growth(facts: DiagnosisFacts, member: MemberReport) -> str:
    """Return a blank and sentences on how the member has grown, and where that leads; "" if it has not."""
    growth = facts.growth_of(member)
    if AlarmKind.NOSPACE in facts.alarms or not (growth.file or growth.in_use):
        return ""
    if growth.seconds_until_full >= FORECAST_HORIZON_SECONDS:
        return f" Its {growth}."
    return f" Its {growth}. If that goes on, etcd is full in about {rough_deadline(growth.seconds_until_full)}."


def steps_to_end_snapshot(facts: DiagnosisFacts, member: MemberReport) -> tuple[AdviceStep, ...]:
    """Return the step that ends the snapshot. Unless NOSPACE is armed, another `diagnose` follows it."""
    full = AlarmKind.NOSPACE in facts.alarms
    when = "at once" if full or member.defragmenting else "in time"
    stop = AdviceStep(
        f"Unless it ends {when}, stop the backup that reads from {member.name}, "
        "and repeat it later to a local disk. On that host, `ss -tn` shows the connections. If another member "
        "reads the snapshot to catch up, let it finish. Do not compact or defragment meanwhile.",
        role=StepPurpose.PREPARATION,
        effect=StepEffect.ENDS_SNAPSHOT,
    )
    again = AdviceStep(
        "Run `diagnose` again after the snapshot. It says whether the file should shrink.",
        role=StepPurpose.FOLLOW_UP,
        effect=StepEffect.MEASURES,
    )
    return (stop,) if full else (stop, again)
