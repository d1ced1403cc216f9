"""Shows how a defragmentation run has ended: its members, what to do next, and the exit code.

It also says what helps if a member's certificate does not name its address.

A *run* is one pass over the members, and its *rule* has the thresholds above which a member is defragmented. Of
its endings, DEFERRED means that the cluster was not ready, HELD that another client has the lock or is
defragmenting, UNSAFE that this release of etcd may lose data, and ALARM_LEFT that NOSPACE is still armed.
"""

from __future__ import annotations

import sys
from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import Any

from etcdmaint.api.vocabulary import MemberOutcome, MemberRole, RunPhase
from etcdmaint.cli.console import CommandResult, print_line, print_note, print_table, to_json_data
from etcdmaint.cli.defrag.refusals import BREAK_LOCK, next_step
from etcdmaint.cli.defrag.run import format_blocked_time
from etcdmaint.cli.exits import ExitCode, advice_for
from etcdmaint.cli.source_flag_advice import another_user_advice, is_source_flag
from etcdmaint.defrag.notes import NoteReason
from etcdmaint.defrag.record import (
    WOULD_DEFRAGMENT,
    MemberRow,
    RunOutcome,
    RunResult,
    reclaim_clause,
    would_reclaim,
)
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.errors import LockHeld, PermissionDenied
from etcdmaint.etcd.reachability import SERVER_NAME_ADVICE
from etcdmaint.health.consistency import DIFFERENCE_REASONS
from etcdmaint.health.defragmenting import DEFRAGMENTING
from etcdmaint.quantities import format_part_of_whole, format_size


def adapt_certificate_advice(message: str, step: str) -> tuple[str, str]:
    """Adapt a message and its next step to the command's flags, if a certificate lacks the address.

    Both are returned unchanged for any other fault.
    """
    if SERVER_NAME_ADVICE not in message:
        return message, step
    if is_source_flag("--connection"):
        step = "set the EtcdConnection's spec.tls.serverName to a name that the certificate has"
    elif is_source_flag("--statefulset"):
        step = "issue a certificate for the member's advertised name"
    else:
        step = "list every member in --endpoints by a name that its certificate has"
    return message.replace(SERVER_NAME_ADVICE, ""), step


CODES = {
    RunOutcome.DONE: ExitCode.DONE,
    RunOutcome.FAILED: ExitCode.FAILED,
    RunOutcome.DEFERRED: ExitCode.NOT_NOW,
    RunOutcome.UNSAFE: ExitCode.FAILED,
    RunOutcome.HELD: ExitCode.NOT_NOW,
    RunOutcome.ALARM_LEFT: ExitCode.ALARM_LEFT,
    RunOutcome.STOPPED: ExitCode.INTERRUPTED,
}
REASONS = {RunOutcome.ALARM_LEFT: "AlarmArmed", RunOutcome.STOPPED: "Stopped"}
"""Reasons that the record of the run does not have."""

UNREACHABLE = frozenset({"MemberUnreachable", "RPCTimeout", "ConnectionLost"})
"""Reasons of a run that was refused since a member does not answer."""

_ADVICE = {
    RunOutcome.DEFERRED: "--wait DURATION waits for the cluster",
    RunOutcome.UNSAFE: "upgrade etcd first; or save a snapshot, and accept the risk of losing data with "
    "--allow-unsafe-version VERSION",
    RunOutcome.HELD: f"--wait DURATION waits for the lock; {BREAK_LOCK}",
    RunOutcome.ALARM_LEFT: (
        "`etcdmaint rescue` also drops history, and `etcdmaint diagnose` says what fills etcd"
    ),
    RunOutcome.STOPPED: "the members that were not defragmented are as they were",
}
_AFTER_WAITING = {
    RunOutcome.DEFERRED: "the time of --wait is over",
    RunOutcome.HELD: f"the time of --wait is over; {BREAK_LOCK}",
}
_LASTING = frozenset(
    {
        "CorruptAlarm",
        "DowngradeEnabled",
        "MemberNotStarted",
        "NoQuorum",
        "Paused",
        "ProtectionHolds",
        "TLSFailed",
    }
)
"""Reasons that waiting does not remove."""
_COLUMNS = ("MEMBER", "ROLE", "OUTCOME", "BEFORE", "AFTER", "RECLAIMED", "TOOK", "WHY")
_DRY_COLUMNS = ("MEMBER", "ROLE", "OUTCOME", "DB SIZE", "IN USE", "WOULD RECLAIM", "WHY")


@dataclass(frozen=True, slots=True)
class DefragResult(CommandResult):
    """How a run ended."""

    run: RunResult

    def document(self) -> dict[str, Any]:
        """Return the fields of an EtcdDefrag's status, and the exit code."""
        state = self.run.state
        ending = self.run.ending
        document = {
            "exitCode": CODES[ending],
            "ending": ending.value,
            **to_json_data(state),
            "reason": REASONS.get(ending, state.reason),
            "notes": list(state.note_texts),
            "defragmented": state.defragmented,
            "reclaimedBytes": state.reclaimed_bytes,
            "blockedSeconds": state.blocked_seconds,
        }
        document["members"] = sorted(document.pop("rows"), key=lambda row: row["name"])
        for row in document["members"]:
            del row["keysExpireAt"]  # only the run of a policy skips the leader
        return document

    def print_for_people(self, *, wide: bool) -> None:
        """Print a table of the members, and what was reclaimed."""
        on_terminal = sys.stdout.isatty()
        if on_terminal and self.run.state.rows and not self.run.state.dry_run:
            print_line()
        # `print_run_advice` prints the notes about an alarm that is still armed, so do not print them twice.
        advised = on_terminal and self.run.ending is RunOutcome.ALARM_LEFT
        self.tell_except([self.run.state.alarm_notes] if advised else [], wide=wide)

    def tell_except(self, known: Collection[str], *, wide: bool, table: bool = True) -> None:
        """Print as `print_for_people` does, but without the `known` notes, which the user has read already."""
        state = self.run.state
        if state.rows and table:
            members = sorted(state.rows, key=lambda row: row.name)
            columns = _DRY_COLUMNS if state.dry_run else _COLUMNS
            if sys.stdout.isatty() and not wide and _none_is_due(members):
                # Leave out each member's message: `print_run_advice` compares the sizes with the rule,
                # once for all.
                members = [replace(row, message="") for row in members]
            print_table(
                (*columns, "ID", "QUOTA") if wide else columns,
                [_cells(row, wide=wide, dry_run=state.dry_run) for row in members],
                numbers=frozenset(columns[3:-1]),
                reason="WHY",
            )
            print_line()
        if state.phase is RunPhase.COMPLETE:
            # The message ends with the notes. Cut them off, to print only those that are new.
            summary = state.message.removesuffix("".join(f". {note}" for note in state.note_texts))
            notes = [n for n in state.note_texts if n not in known and n not in summary]
            summary += reclaim_clause(state)
            # In a pipe this is one line, so that a script finds the total in the last line.
            for line in (
                (summary, *notes) if sys.stdout.isatty() else [". ".join((summary, *notes))]
            ):
                print_line(line)
        elif state.rows:
            print_line(
                f"{format_part_of_whole(state.defragmented, len(state.rows), 'member')} defragmented, "
                f"{format_size(state.reclaimed_bytes)} reclaimed"
            )


def _cells(row: MemberRow, *, wide: bool, dry_run: bool) -> list[str]:
    return [
        row.name,
        str(row.role or ""),
        *(_dry_run_cells(row) if dry_run else _outcome_cells(row, wide=wide)),
        *([f"{row.member_id:016x}", format_size(row.quota_bytes or 0)] if wide else []),
    ]


def _outcome_cells(row: MemberRow, *, wide: bool) -> list[str]:
    why = _why(row)
    if (
        row.outcome is MemberOutcome.DEFRAGMENTED
        and not (row.reason or wide)
        and sys.stdout.isatty()
    ):
        why = ""  # the figures say enough
    reclaimed = None if row.reclaimed_bytes is None else max(0, row.reclaimed_bytes)
    sizes = _sizes(row.db_size_before, row.db_size_after, reclaimed)
    return [
        row.outcome.value,
        *sizes,
        "" if row.outcome is MemberOutcome.SKIPPED else format_blocked_time(row),
        why,
    ]


def _dry_run_cells(row: MemberRow) -> list[str]:
    sizes = _sizes(row.db_size_before, row.db_size_in_use_before, would_reclaim(row))
    if row.reason == WOULD_DEFRAGMENT:
        return [WOULD_DEFRAGMENT, *sizes, row.message]
    return ["WouldSkip", *sizes, _why(row)]


def _sizes(*sizes: int | None) -> list[str]:
    return ["" if size is None else format_size(size) for size in sizes]


def _why(row: MemberRow) -> str:
    return ": ".join(filter(None, (row.reason, row.message)))


def print_run_advice(result: RunResult, rule: DefragRule, *, full: bool, waited: bool) -> None:
    """Say on standard error why the run did not succeed and what to do, or why no member was defragmented.

    `full`: NOSPACE was armed when the run began. `waited`: it had --wait.
    """
    # In a full etcd, `--all` gives back no more than the rule found.
    full = full or result.ending is RunOutcome.ALARM_LEFT
    for text in ("" if full else _not_due(result, rule), _describe_trouble(result, waited=waited)):
        if text:
            print_note(text)


def _describe_trouble(result: RunResult, *, waited: bool) -> str:
    """Return why the run did not succeed, and the next step.

    For a run that is done, return the advice for the *obstacles* that a dry run has found, or "". Those are
    what would stop the real run.

    Otherwise the advice is that for the run's ending or, if there is none, that for its reason. A few special
    reasons then add to this advice, or replace it.
    """
    state = result.state
    ending = result.ending
    if ending is RunOutcome.DONE:
        return "; ".join(filter(None, map(_before_real_run, state.obstacles)))
    text = state.message or state.reason or ending.value
    if ending is RunOutcome.STOPPED:
        text = "stopped as asked"
    elif ending is RunOutcome.ALARM_LEFT:
        text = state.alarm_notes or text
    # A run that has lost its lock ends as HELD too, but at once.
    wait_ran_out = waited and (ending is RunOutcome.DEFERRED or state.reason == LockHeld.reason)
    by_ending = _ADVICE | _AFTER_WAITING if wait_ran_out else _ADVICE
    advice = by_ending.get(ending) or advice_for(state.reason) or next_step(state.reason)
    if ending is RunOutcome.DEFERRED and state.reason in {*UNREACHABLE, DEFRAGMENTING}:
        advice = f"{advice}; {next_step(state.reason)}"
    elif state.reason in DIFFERENCE_REASONS or (
        state.reason in _LASTING and ending is RunOutcome.DEFERRED
    ):
        # The members' data or clusters differ, or the fault lasts. So do not advise --wait.
        advice = next_step(state.reason)
    elif state.reason == PermissionDenied.reason:
        advice = f"or {another_user_advice()}"  # The message begins with the role.
    # This changes both only if a member's certificate lacks its address.
    text, advice = adapt_certificate_advice(text, advice)
    return f"{text.rstrip('.')}; {advice}" if advice else text


def _before_real_run(reason: str) -> str:
    """Say what removes an obstacle that a dry run has found."""
    if reason == LockHeld.reason:
        return _ADVICE[RunOutcome.HELD]
    return advice_for(reason) or next_step(reason)


def _none_is_due(rows: Collection[MemberRow]) -> bool:
    # Whether the rule has selected no voter. Learners do not count, because they are never defragmented.
    return all(row.reason == "BelowThreshold" for row in rows if row.role != MemberRole.LEARNER)


def _not_due(result: RunResult, rule: DefragRule) -> str:
    """If every voter was below the rule's thresholds, return a sentence that says why; else ""."""
    rows = result.state.rows
    if not rows or not _none_is_due(rows):
        return ""
    if result.state.note_texts_for(NoteReason.COMPACTING):
        return (
            "how much there is to give back is known only after the compaction; a run without --dry-run "
            "waits for it, for a limited time"
        )
    free = max((row.db_size_before or 0) - (row.db_size_in_use_before or 0) for row in rows)
    wanted = f"over {format_size(rule.free_space_above)}"
    if rule.quota_usage_above is not None:
        share = f"{float(rule.quota_usage_above):.0%} of the quota"
        wanted += f", or {format_size(rule.min_reclaim)} above {share}"
    if rule.fragmentation_above is not None:
        share = f"{float(rule.fragmentation_above):.0%} of a file"
        wanted += f", or {share} and at least {format_size(rule.min_reclaim)}"
    return (
        f"a member has at most {format_size(max(0, free))} to give back, the rule wants {wanted}; "
        "--all defragments it anyway"
    )
