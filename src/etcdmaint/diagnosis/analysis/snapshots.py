"""Builds the finding that a snapshot pins a member's pages, as a slow backup does (etcd-io/etcd#18509). Pure.

No page is used again while a snapshot is read. So every write takes new pages, a compaction takes more, and a
defragmentation blocks the member until the snapshot ends. `planning/space.py` reports that, and the modules
that advise a compaction ask `members_with_snapshot` first.

`facts.growth_of` gives the bytes that a member's `file` and its pages `in_use` have gained during the
diagnosis, and the seconds until it is full at that rate. Its `snapshot` is None if /metrics cannot show one.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdmaint.diagnosis.analysis.time_left import HISTORY_SECONDS
from etcdmaint.diagnosis.facts import Facts, Finding, Role, State, Step
from etcdmaint.diagnosis.model.effects import Effect
from etcdmaint.diagnosis.model.growth import NOISE_BYTES
from etcdmaint.diagnosis.model.pace import FAR_SECONDS, HOUR, rough_deadline
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.observation import SETTLED_LAG_ENTRIES
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE


def leanest_member(facts: Facts, member: MemberReport) -> MemberReport | None:
    """Return the member that stores the same data in the fewest pages, if that is markedly less than `member`.

    etcd counts freed pages as in use until a later commit, and for as long as a snapshot is read. So the other
    member must need under 75 %. If a snapshot is known to be read from `member`, under 95 % suffices.
    """
    # Members whose data differ cannot be compared. Nor can one that lags behind the leader (below).
    if facts.differences or AlarmKind.CORRUPT in facts.alarms:
        return None
    share = 0.95 if facts.growth_of(member).snapshot else 0.75
    leaner_members = (
        each
        for each in facts.measured
        if each.lag is not None
        and each.lag <= SETTLED_LAG_ENTRIES
        and 0 < (each.db_size_in_use or 0) < share * (member.db_size_in_use or 0)
    )
    return min(leaner_members, key=lambda each: each.db_size_in_use or 0, default=None)


def members_with_snapshot(facts: Facts) -> list[MemberReport]:
    """Return the members from which a snapshot is read, or which grow like that if /metrics cannot show it."""

    def has_snapshot(member: MemberReport) -> bool:
        growth = facts.growth_of(member)
        if growth.snapshot is None and (leaner := leanest_member(facts, member)):
            other = facts.growth_of(leaner)
            return growth.file > 2 * other.file and growth.in_use > other.in_use + NOISE_BYTES
        return bool(growth.snapshot)

    return list(filter(has_snapshot, facts.measured))


def snapshot_findings(facts: Facts, *, excluded: MemberReport | None) -> Iterator[Finding]:
    """Report each snapshot that would fill its member within an hour, or harms one that is nearly full."""
    for member in members_with_snapshot(facts):
        full_in = facts.growth_of(member).full_in
        # While free pages take the writes, a large file is no reason to stop a backup.
        harms = facts.growth_of(member).file or AlarmKind.NOSPACE in facts.alarms
        urgent = (member.usage > NEARLY_FULL_SHARE and harms) or full_in < HISTORY_SECONDS
        if member is not excluded and (urgent or full_in < HOUR):
            summary = (
                f"{describe_snapshot(facts, member)}. It has {member.size_of_quota}."
                f"{describe_growth(facts, member)}"
            )
            yield Finding(
                State.AT_RISK if urgent else State.BUSY,
                summary,
                steps=steps_to_end_snapshot(facts, member),
            )


def describe_snapshot(facts: Facts, member: MemberReport) -> str:
    """Name the snapshot, as surely as it is known."""
    if facts.growth_of(member).snapshot:
        return f"a snapshot is being read from {member.name}, which frees no page until that ends"
    return (
        f"{member.name} grows faster than another member, as it does while a snapshot is read from it. "
        "No metric confirms that"
    )


def describe_growth(facts: Facts, member: MemberReport) -> str:
    """Return a blank and sentences on how the member has grown, and where that leads; "" if it has not."""
    growth = facts.growth_of(member)
    if AlarmKind.NOSPACE in facts.alarms or not (growth.file or growth.in_use):
        return ""
    if growth.full_in >= FAR_SECONDS:
        return f" Its {growth}."
    return (
        f" Its {growth}. If that goes on, etcd is full in about {rough_deadline(growth.full_in)}."
    )


def steps_to_end_snapshot(facts: Facts, member: MemberReport) -> tuple[Step, ...]:
    """Return the step that ends the snapshot. Unless NOSPACE is armed, another `diagnose` follows it."""
    full = AlarmKind.NOSPACE in facts.alarms
    when = "at once" if full or member.defragmenting else "in time"
    stop = Step(
        f"Unless it ends {when}, stop the backup that reads from {member.name}, "
        "and repeat it later to a local disk. On that host, `ss -tn` shows the connections. If another member "
        "reads the snapshot to catch up, let it finish. Do not compact or defragment meanwhile.",
        role=Role.PREPARATION,
        effect=Effect.ENDS_SNAPSHOT,
    )
    again = Step(
        "Run `diagnose` again after the snapshot. It says whether the file should shrink.",
        role=Role.FOLLOW_UP,
        effect=Effect.MEASURES,
    )
    return (stop,) if full else (stop, again)
