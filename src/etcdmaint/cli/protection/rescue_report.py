"""Shows the plan of a rescue, how it ended, and what to do next.

A *rescue* makes a full etcd accept writes again: it drops history, defragments, and disarms the NOSPACE alarm.
It may take several *runs* (`runs`), passes of defragmentation over the members. A run has a row for each
member, and *notes*: sentences, each with a reason, by which `note_texts_for` finds them. A *brake* denies new
objects of one resource for a time. *Headroom* is the quota's last tenth.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import TYPE_CHECKING, Any

from etcdmaint.cli.console import (
    CommandResult,
    print_line,
    print_rows,
    print_table,
)
from etcdmaint.cli.defrag.outcome import adapt_certificate_advice
from etcdmaint.cli.defrag.refusals import BREAK_LOCK, next_step
from etcdmaint.cli.exits import ExitCode, advice_for
from etcdmaint.defrag.notes import STAYS_ARMED, NoteReason
from etcdmaint.diagnosis.analysis.quotas import (
    DbSizesAndQuotas,
    all_fit_shared_quota,
    raised_quota,
    shared_quota,
)
from etcdmaint.diagnosis.remedies.cures import where_flags_are
from etcdmaint.errors import NoDiskSpace
from etcdmaint.etcd import offline_commands
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.host.installers import INSTALLER_BY_PROFILE
from etcdmaint.quantities import format_count, format_duration, format_size

if TYPE_CHECKING:
    from etcdmaint.cli.defrag.outcome import DefragResult
    from etcdmaint.cli.storage.scan_report import ScannedResource
    from etcdmaint.defrag.record import RunOutcome, RunOver
    from etcdmaint.etcd.types import MemberStatus
    from etcdmaint.protection.rescue.rescue import RescueOutcome, RescuePreview

_NOT_DUE = ("NotSelected", "BelowThreshold", "Learner")


@dataclass(frozen=True, slots=True)
class RescueResult(CommandResult):
    """How a rescue ended.

    `compacted_revision` is 0 if no history was dropped. `known` has the warnings that the plan has already
    shown. `brake` says what became of the requested brake. `blames_live_data`: the advice is to raise the quota
    or to delete data.
    """

    exit_code: ExitCode
    reason: str
    message: str
    advice: str = ""
    compacted_revision: int = 0
    runs: tuple[DefragResult, ...] = ()
    largest_resources: tuple[ScannedResource, ...] = ()
    known: tuple[str, ...] = ()
    brake: str = ""
    blames_live_data: bool = field(default=False, compare=False, metadata={"shown": False})
    plan: tuple[str, ...] = ()
    """The steps that a dry run has found."""

    @property
    def _is_estimated(self) -> bool:
        """Whether the rows come from a sample, which counts no writes. A scan counts at least one a key."""
        return any(not row.writes for row in self.largest_resources)

    def document(self) -> dict[str, Any]:
        """Return the fields except `known`: each run's notes have those, and a dry run's `warnings`."""
        fields = CommandResult.document(self)
        del fields["known"]
        if self.largest_resources:
            fields["largestResourcesEstimated"] = self._is_estimated
        if self._is_estimated:
            fields["largestResources"] = [
                row | {"writes": None} for row in fields["largestResources"]
            ]
        if not self.brake:
            del fields["brake"]
        if self.plan:
            fields["warnings"] = list(self.known)
        else:
            del fields["plan"]
        return fields

    def print_for_people(self, *, wide: bool) -> None:
        """Print the result, each run, what fills the database, and what to do next."""
        from etcdmaint.cli.storage.scan_report import told_apart

        is_brief = sys.stdout.isatty() and not wide
        if self.runs and sys.stdout.isatty():
            print_line()
        if self.exit_code == ExitCode.DONE:
            print_line(f"{self.message}.")
        if self.brake:
            print_line(self.brake)
        if self.compacted_revision:
            print_line(f"History was dropped up to revision {self.compacted_revision}.")
        elif self.runs and self.exit_code == ExitCode.DONE:
            print_line("This rescue has kept the history.")
        for number, run_result in enumerate(self.runs, start=1):
            state = run_result.run.state
            none_was_due = all(row.reason in _NOT_DUE for row in state.rows)
            # Print each run that has defragmented a member. Also print the last, if it shows why it has not.
            if state.defragmented or (number == len(self.runs) and not none_was_due):
                # Skip the plan's warnings. Also skip why an earlier run kept the alarm: a later one may disarm
                # it.
                notes_to_skip = [
                    *self.known,
                    *(state.note_texts_for(*STAYS_ARMED) if number < len(self.runs) else ()),
                ]
                if is_brief:
                    # The rescue's own message says these.
                    notes_to_skip += [note for note in state.note_texts if note in self.message]
                    notes_to_skip += (
                        state.note_texts_for(NoteReason.ALARM_DISARMED)
                        if self.exit_code == ExitCode.DONE
                        else ()
                    )
                # The progress has shown each member that was defragmented. So a terminal gets the table only
                # if a row has a reason, such as why its member was skipped.
                if with_table := not is_brief or any(row.reason for row in state.rows):
                    print_line()
                run_result.print_without_notes(notes_to_skip, wide=wide, table=with_table)
        if self.largest_resources:
            print_line()
            # Redacted names can look the same, and then get a number.
            rows = told_apart(self.largest_resources)
            columns = ("resource", "values", "bytes")
            if self._is_estimated:
                print_line("What fills etcd now (estimated from a sample):")
                print_rows(rows, *columns)
            else:
                print_line("What fills etcd now, and how often it was written:")
                print_rows(rows, *columns, "writes")
            if self.exit_code == ExitCode.DONE and self.brake:
                print_line()
                print_line(
                    "Next: stop the writer, and delete what it has created before the brake ends."
                )
                print_line("`etcdmaint diagnose` prints the command.")
            elif self.exit_code == ExitCode.DONE:
                print_line()
                print_line("Next: run `etcdmaint diagnose` while the clients write.")
                print_line("It says who writes the most, and what keeps etcd from filling again.")
            elif sys.stdout.isatty():
                print_line()  # The cause and the next step follow on standard error.


def refusal_result(
    refusal: RunOver,
    statuses: Sequence[MemberStatus] = (),
    flags: str = "",
    *,
    without_alarm: bool = False,
) -> RescueResult:
    """Return the result of a rescue that was refused before it changed anything.

    The `statuses` are of the members that have answered. The `flags` lead another command to this etcd.
    """
    from etcdmaint.cli.defrag.outcome import CODES, UNREACHABLE
    from etcdmaint.defrag.record import RunOutcome
    from etcdmaint.health.versions import refused_releases

    step = _next_step(refusal.ending, refusal.reason, flags)
    if statuses and refusal.reason in {*UNREACHABLE, "MemberNotStarted"}:
        # A member without a leader may not know of an alarm.
        if not any(each.leader for each in statuses):
            remedy = next_step("NoQuorum")
            step = f"no member that answers has a leader: {remedy}. If members exit, run {_diagnose(flags)}"
        elif not (
            without_alarm or any("alarm:" in text for each in statuses for text in each.errors)
        ):
            step = f"no alarm is armed, so there is nothing to rescue. Run {_diagnose(flags)}"
    # This changes both only if a member's certificate lacks its address.
    why, step = adapt_certificate_advice(str(refusal), step)
    if refusal.ending is RunOutcome.UNSAFE:
        unsafe = refused_releases((each.version for each in statuses), "")
        step = _unsafe_advice(tuple(unsafe))
    advice = f"nothing was touched; {step}" if step else "nothing was touched"
    return RescueResult(CODES[refusal.ending], refusal.reason, f"not now: {why}", advice)


def refused_for_room(refusal: RunOver, findings: RescuePreview, flags: str) -> RescueResult:
    """Return the result of a rescue that a disk or the quota has no room for.

    `flags` are as for `refusal_result`.
    """
    advice = "nothing was touched"
    if refusal.reason == NoDiskSpace.reason:
        advice += "; run this again then; --volume-size overrides a stated or measured size"
    # The rescue assumes that live values are copied, as its defragmentation does. A small file needs none.
    if findings.members_with_nospace and any(
        row.db_size_before and row.db_size_before <= HEADROOM_LIMIT * (row.quota_bytes or 0)
        for row in findings.rows
    ):
        compact = f"etcdmaint compact --interval=1s {flags}".strip()
        defrag = f"etcdmaint defrag --quota-usage-above=90% --min-reclaim=1Mi {flags}".strip()
        advice += (
            ". If that member's file is below 90 % of its quota, you can instead run "
            f"`{compact}`, which measures the copies more closely, and then `{defrag}`"
        )
    return replace(refusal_result(refusal), advice=advice)


def rescue_result(
    rescued: RescueOutcome,
    largest: tuple[ScannedResource, ...],
    *,
    with_brake: bool = False,
    profile: str = "",
    flags: str = "",
) -> RescueResult:
    """Return the result of a rescue that has begun, with the advice for how it ended.

    `largest` has the resources that fill etcd most. `with_brake`: a brake was asked for. `profile` names the
    host profile, which shows how etcd was installed. `flags` are as for `refusal_result`.
    """
    from etcdmaint.cli.defrag.outcome import CODES, REASONS, DefragResult
    from etcdmaint.defrag.record import RunOutcome

    step = _next_step(rescued.ending, rescued.reason, flags) or "run this again to go on"
    advice = f"what was done stands; {step}"
    blames_live_data = False
    if rescued.ending is RunOutcome.DONE:
        advice = ""
    elif rescued.ending is RunOutcome.ALARM_LEFT:
        other_cause = _other_cause_advice(rescued)
        # A row is `known` if it is a Kubernetes resource. Without any rows, assume that etcd stores some.
        kubernetes = not largest or any(each.known for each in largest)
        advice = other_cause or _live_data_advice(
            rescued, profile, with_brake=with_brake, kubernetes=kubernetes
        )
        blames_live_data = not other_cause
    elif rescued.ending is RunOutcome.UNSAFE:
        advice = _unsafe_advice(rescued.unsafe_versions)
    code = CODES[rescued.ending]
    reason = REASONS.get(rescued.ending, rescued.reason)
    if rescued.ending is RunOutcome.DONE and rescued.brake_failed:
        code = ExitCode.FAILED
        reason = "NotBraked"
        advice = "stop the writer now, or etcd fills again"
    return RescueResult(
        code,
        reason,
        rescued.message,
        advice,
        rescued.compacted_revision,
        tuple(map(DefragResult, rescued.runs)),
        largest,
        brake=rescued.brake_outcome.message if rescued.brake_outcome else "",
        blames_live_data=blames_live_data,
    )


def after_silence(reason: str, flags: str) -> str:
    """Return the next step if etcd does not answer. A full one may exit with the application that embeds it."""
    return f"run {_diagnose(flags)} to find out why. If etcd runs, {advice_for(reason)}"


def _diagnose(flags: str) -> str:
    return f"`etcdmaint diagnose {flags}`" if flags else "`etcdmaint diagnose`"


def _next_step(ending: RunOutcome, reason: str, flags: str) -> str:
    """Return the advice for this ending and reason. It adds a rescue's cases to the general `next_step`."""
    from etcdmaint.cli.defrag.outcome import UNREACHABLE
    from etcdmaint.defrag.record import RunOutcome

    if ending is RunOutcome.FAILED and reason in UNREACHABLE:
        return after_silence(reason, flags)
    if ending is RunOutcome.FAILED and (advice := advice_for(reason)):
        return advice  # the login fails, for example
    return next_step(reason) or (BREAK_LOCK if ending is RunOutcome.HELD else advice_for(reason))


def _unsafe_advice(versions: tuple[str, ...]) -> str:
    flags = " ".join(
        f"--allow-unsafe-version {shlex.quote(each)}" for each in versions or ["VERSION"]
    )
    return f"upgrade etcd, or save a snapshot and run this again with {flags}"


def _full_files(rescued: RescueOutcome) -> list[tuple[int, int]]:
    """Return size and quota of the files that the last run has left without headroom."""
    rows = rescued.runs[-1].state.rows if rescued.runs else ()
    files = [
        (row.db_size_after, row.quota_bytes)
        for row in rows
        if row.db_size_after and row.quota_bytes
    ]
    return [(size, quota) for size, quota in files if size > HEADROOM_LIMIT * quota]


def _files(rescued: RescueOutcome) -> DbSizesAndQuotas:
    """Return size and quota of all files. A member that was skipped may have the largest quota."""
    rows = rescued.runs[-1].state.rows
    return [
        (row.db_size_after or row.db_size_before or 0, row.quota_bytes)
        for row in rows
        if row.quota_bytes
    ]


def _other_cause_advice(rescued: RescueOutcome) -> str:
    """Say what to do if something other than live data keeps NOSPACE armed; else "".

    The causes, in this order: a member is cut off; the last run has left no file without headroom, so a
    learner or what the rescue's message names is at fault; the members' quotas differ.
    """
    from etcdmaint.defrag.presence import CUT_OFF_REMEDY

    # A member that this command cannot reach arms NOSPACE again.
    if rescued.has_cut_off_member:
        return f"{CUT_OFF_REMEDY.lower()}, then run this again"
    full = _full_files(rescued)
    if rescued.runs and (last := rescued.runs[-1].state).rows and not full:
        if last.note_texts_for(NoteReason.LEARNER_FULL):
            return (
                f"etcd does not defragment a learner: stop it, run `{offline_commands.DEFRAGMENT}` as root on "
                "its host and start it, then run this again"
            )
        return "correct that and run this again; `etcdmaint diagnose` checks the cluster"
    if not full:
        return ""
    # All files would have room if every member had the largest plausible quota among them.
    if all_fit_shared_quota(files := _files(rescued)):
        flag = f"--quota-backend-bytes={shared_quota(files)}"
        return f"the quotas differ: give every member {flag}, then run this again"
    return ""


def _live_data_advice(
    rescued: RescueOutcome, profile: str, *, with_brake: bool, kubernetes: bool
) -> str:
    """Return the advice for live data that fills the quota: raise the quota, or delete data.

    `kubernetes`: the data may be Kubernetes objects, so that a brake can help.
    """
    full = _full_files(rescued)
    larger = ""
    if full:
        sizes, quotas = zip(*full, strict=True)
        larger = f" to {raised_quota(_files(rescued), min(quotas), max(sizes))}"
    advice = (
        f"live data fills the quota: raise --quota-backend-bytes{larger}, or delete what is not needed, "
        "then run this again. `etcdmaint diagnose` has the steps"
    )
    # A sentence on what may keep a changed flag from taking effect. The advice has no final period.
    if where := where_flags_are(INSTALLER_BY_PROFILE.get(profile)):
        advice += f". {where[:-1]}"
    if (unused_quota := min((quota - size for size, quota in full), default=0)) > 0:
        advice += ". `etcdctl alarm disarm --endpoints=URL` lets etcd use the last "
        advice += f"{format_size(unused_quota)} meanwhile"
        if kubernetes and not with_brake:
            advice += ". If one writer floods etcd, --brake keeps that room for the others"
    return advice


def _all_have_headroom(findings: RescuePreview) -> bool:
    """Return whether every file is known to be small enough for NOSPACE to be disarmed."""
    return bool(findings.rows) and all(
        row.db_size_before and row.db_size_before <= HEADROOM_LIMIT * (row.quota_bytes or 0)
        for row in findings.rows
    )


def plan_steps(
    findings: RescuePreview, keep: float, share: Fraction, brake_step: str, *, without_alarm: bool
) -> list[str]:
    """Return the steps of the rescue. The arguments are those of `show_plan`."""
    tell_others = "tell any other compactor how much history was dropped"
    if not (findings.members_with_nospace or without_alarm):
        return [tell_others]
    kept_revisions = findings.head_revision - findings.compacted_revision
    when = f", after {format_duration(keep)}" if keep else ""
    counted = f"{findings.live_keys} " if findings.live_keys else ""
    history = (
        f"drop history{when}: {format_count(kept_revisions, 'revision is', 'revisions are')} kept now, "
        f"and the newest one of each of the "
        f"{counted}live keys stays; older revisions can no longer be read, and a client that watches "
        "from one lists again"
        if kept_revisions
        else "drop no history, there is none"
    )
    steps = []
    if any(row.reason == "WouldDefragment" for row in findings.rows):
        steps.append("defragment the members marked above, whose copies fit their volumes")
    elif kept_revisions and not without_alarm and _all_have_headroom(findings):
        steps.append(
            "disarm NOSPACE and keep the history, because the files have room; the next steps are for an "
            "alarm that stays armed"
        )
    steps.append(history)
    if unsafe := findings.unsafe_versions:
        advice = _unsafe_advice(unsafe)
        steps.append(
            f"stop, because defragmenting etcd {', '.join(unsafe)} can lose data: {advice}"
        )
        return steps
    percent = f"{float(100 * share):g}"
    steps.append(
        f"defragment every member, and disarm NOSPACE once all are below {percent} % of their quota"
    )
    if brake_step:
        steps.append(brake_step)
    return [*steps, tell_others]


def show_plan(
    findings: RescuePreview,
    keep: float,
    share: Fraction,
    brake_step: str,
    *,
    without_alarm: bool,
) -> None:
    """Print the members' sizes, the steps of the rescue, and its warnings.

    `keep` is the wait before history is dropped, in seconds. NOSPACE is disarmed once every file is below this
    `share` of its quota.
    """
    # `members_with_nospace` names the members with NOSPACE. Without any, only a rescue's last step is left: to
    # announce the compaction to the other compactors.
    if not (findings.members_with_nospace or without_alarm):
        print_line("NOSPACE is not armed: this etcd takes writes.")
        print_line(
            f"History is dropped up to revision {findings.compacted_revision}, "
            f"but the API servers were not told."
        )
        print_line("An interrupted rescue leaves etcd like this, and so does `etcdctl compact`.")
        print_line("What will be done: tell the API servers. No data is changed.")
        return
    if findings.members_with_nospace:
        print_line(
            f"NOSPACE is armed for {', '.join(findings.members_with_nospace)}: etcd takes no writes."
        )
    else:
        print_line("NOSPACE is not armed. The compaction may arm it until the rescue has ended.")
    print_line()
    # These members are defragmented before history is dropped. The column FIRST marks them.
    before_compaction = [row for row in findings.rows if row.reason == "WouldDefragment"]
    columns: tuple[str, ...] = ("MEMBER", "ROLE", "DB SIZE", "IN USE", "QUOTA")
    columns += ("FIRST",) if before_compaction else ()
    print_table(
        columns,
        [
            (
                row.name,
                str(row.role or ""),
                "-" if row.db_size_before is None else format_size(row.db_size_before),
                "-" if (used := row.db_size_in_use_before) is None else format_size(used),
                "-" if row.quota_bytes is None else format_size(row.quota_bytes),
                f"defragment: {row.message}" if row in before_compaction else "-",
            )[: len(columns)]
            for row in sorted(findings.rows, key=lambda row: row.name)
        ],
        numbers=frozenset({"DB SIZE", "IN USE", "QUOTA"}),
        reason="FIRST" if before_compaction else "",
    )
    print_line()
    if findings.lock_holder:
        print_line(
            f"Another run, by {findings.lock_holder}, is taken over. Make sure that it has ended."
        )
        print_line()
    print_line("What will be done, one member at a time, each step only if still needed:")
    steps = plan_steps(findings, keep, share, brake_step, without_alarm=without_alarm)
    for number, step in enumerate(steps, start=1):
        print_line(f"{number}. {step}")
    warnings = list(findings.warnings)
    # A full etcd cannot store the lock. Keys that were written in advance, *tickets*, replace it, and here
    # there are too few.
    if not findings.has_enough_tickets:
        warnings.append(
            "While etcd is full, this command cannot keep others from defragmenting it. Make sure that no "
            "other person or tool does"
        )
    if warnings:
        print_line()
    for warning in warnings:
        print_line(f"Warning: {warning}.")
