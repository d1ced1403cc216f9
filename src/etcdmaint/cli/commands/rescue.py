"""`etcdmaint rescue`: makes an etcd that is full accept writes again, when no operator can."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

import click

from etcdmaint.cli.connection import ConnectionOptions, with_connection
from etcdmaint.cli.console import (
    JSON,
    YAML,
    CommandResult,
    confirm,
    print_line,
    print_note,
    print_rows,
    print_table,
    show,
)
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.options import KEYSPACE, WAIT, output_option
from etcdmaint.cli.run_options import RunOptions, with_run_options
from etcdmaint.cli.signals import run
from etcdmaint.errors import EtcdmaintError, InvalidInput
from etcdmaint.quantities import format_bytes, format_duration

if TYPE_CHECKING:
    from etcdmaint.cli.outcome import DefragResult
    from etcdmaint.cli.scan_report import ScannedResource
    from etcdmaint.defrag.record import RunOver
    from etcdmaint.protection.rescue import Findings, Rescue, Rescued

PATIENCE = 60.0
"""Seconds that the gate may defer a sweep in the middle of a rescue."""
COMPACTION_LIMIT = 1800.0
"""Seconds for each member's compaction: gigabytes take minutes, and a person who has had enough leaves."""
COUNTING_LIMIT = 300.0
"""Seconds for counting what fills etcd, which waits while another client holds the cluster's lock."""


@click.command("rescue")
@partial(with_connection, changes=True)
@with_run_options(quota_usage_above="80%")
@click.option(
    "--keep",
    type=WAIT,
    default="0s",
    help="How long to wait before history is dropped, for clients that still read it.",
)
@output_option()
def rescue(connection: ConnectionOptions, options: RunOptions, keep: float, style: str) -> int:
    """Make an etcd whose NOSPACE alarm is armed accept writes again.

    Members that have enough free space are defragmented first. If that does not suffice, history is
    dropped up to now, and every member is defragmented. Then the alarm is disarmed. Only old revisions are
    lost. The command shows its plan and asks before it changes anything. If it is interrupted, run it again.
    """
    from etcdmaint.cli.terminal import TerminalRun
    from etcdmaint.compaction.manual import ManualCompaction
    from etcdmaint.defrag.record import Ending, RunOver
    from etcdmaint.protection.rescue import Rescue

    if style in (JSON, YAML) and not options.yes:
        raise InvalidInput("--yes", f"is needed with -o {style}, which leaves no room for a plan")
    request = options.request("rescue", patience=PATIENCE)

    def rescue_by(terminal: TerminalRun) -> Rescue:
        return Rescue(
            terminal.dependencies(request),
            history=ManualCompaction(connection.command_timeout, COMPACTION_LIMIT),
            reporter=terminal,
            break_lock=options.break_lock,
            connect=connection.connect,
        )

    async def look() -> tuple[str, Findings]:
        risk = await options.risk(connection)
        quietly = TerminalRun(connection, options.limits, quiet=True)
        return risk, await rescue_by(quietly).look()

    async def heal() -> Rescued | None:
        terminal = TerminalRun(connection, options.limits)
        return await terminal.finish(rescue_by(terminal).carry_out(keep))

    with asyncio.Runner() as runner:
        try:
            risk, findings = run(look(), runner)
        except RunOver as refusal:
            return _finish(refused(refusal), style)
        if not (findings.full or findings.untold):
            healthy = "NOSPACE is not armed: this etcd takes writes, there is nothing to rescue"
            return _finish(RescueResult(ExitCode.DONE, "Healthy", healthy), style)
        if style not in (JSON, YAML):
            # A disk without room for a log needs the rescue all the same.
            with contextlib.suppress(OSError) if options.yes else contextlib.nullcontext():
                show_plan(findings, keep)
                if risk:
                    print_line()
                    print_line(risk)
        if not (options.yes or _agreed(findings)):
            return ExitCode.FAILED
        rescued = runner.run(heal())
        if rescued is None:
            return ExitCode.INTERRUPTED
        largest: tuple[ScannedResource, ...] = ()
        if rescued.ending in (Ending.DONE, Ending.ALARM_LEFT):
            # The rescue has ended: a Ctrl-C only ends the counting.
            with contextlib.suppress(KeyboardInterrupt):
                largest = run(largest_resources(connection), runner)
    return _finish(result_of(rescued, largest), style)


def _agreed(findings: Findings) -> bool:
    if not confirm("Go on?"):
        return False
    if not findings.full:
        return True
    print_note(
        "etcd takes no writes now, so this command cannot lock the cluster: make sure that no other "
        "person or tool defragments it"
    )
    return confirm("Is no other client defragmenting it?")


async def largest_resources(connection: ConnectionOptions) -> tuple[ScannedResource, ...]:
    """Count as `storage scan` does, and return the ten largest resources; none if etcd cannot be read."""
    from etcdmaint.cli.scan_report import resource_of
    from etcdmaint.cli.scanning import Scope, reading, watched
    from etcdmaint.storage.scan import ScanProgress
    from etcdmaint.storage.storage_statistics import StorageStatistics

    keyspace = KEYSPACE.read(connection.target.kubernetes_prefix)
    statistics, progress = StorageStatistics(keyspace), ScanProgress()
    try:
        async with (
            asyncio.timeout(COUNTING_LIMIT),
            reading(connection, Scope(keyspace)) as etcd,
            watched(progress, "counting what fills etcd: "),
        ):
            await etcd.feed(progress, statistics.add)
    except (EtcdmaintError, TimeoutError) as error:
        print_note(f"what fills etcd is not known: {error or 'counting it took too long'}")
        return ()
    return tuple(resource_of(row, redact=True) for row in statistics)[:10]


@dataclass(frozen=True, slots=True)
class RescueResult(CommandResult):
    """How a rescue ended; `compacted_revision` 0 where no history was dropped."""

    exit_code: ExitCode
    reason: str
    message: str
    advice: str = ""
    compacted_revision: int = 0
    runs: tuple[DefragResult, ...] = ()
    largest_resources: tuple[ScannedResource, ...] = ()

    def tell(self, *, wide: bool) -> None:
        """Each run, what fills the database, and what to do next."""
        for number, each in enumerate(self.runs, start=1):
            # One that found nothing to do is only worth a table when it was the last.
            if each.run.state.defragmented or number == len(self.runs):
                each.tell(wide=wide)
                print_line()
        if self.compacted_revision:
            print_line(f"History was dropped up to revision {self.compacted_revision}.")
        if self.exit_code == ExitCode.DONE:
            print_line(f"{self.message}.")
        if self.largest_resources:
            print_line()
            print_line("What fills etcd now, and how often it was written:")
            print_rows(self.largest_resources, "resource", "values", "bytes", "writes")
            if self.exit_code == ExitCode.DONE:
                print_line()
                print_line(
                    "Next: find the client that writes the most of these. Where history filled etcd, "
                    "check compaction (`etcdmaint status`); where live data did, delete some or raise "
                    "--quota-backend-bytes."
                )


def _finish(result: RescueResult, style: str) -> int:
    show(result, style)
    if result.exit_code != ExitCode.DONE:
        print_note(f"{result.message.rstrip('.')}; {result.advice}")
    return result.exit_code


def refused(refusal: RunOver) -> RescueResult:
    """Say why the rescue does not begin."""
    from etcdmaint.cli.outcome import ACCEPT_DOWN, BREAK_LOCK, CODES, UNREACHABLE
    from etcdmaint.defrag.record import Ending

    advice = "nothing was touched"
    if refusal.ending is Ending.HELD:
        advice = f"{advice}; {BREAK_LOCK}"
    elif refusal.reason in UNREACHABLE:
        advice = f"{advice}; {ACCEPT_DOWN}"
    # A sweep that was refused says so itself.
    why = str(refusal).removesuffix("nothing was touched").rstrip("; ")
    return RescueResult(CODES[refusal.ending], refusal.reason, f"not now: {why}", advice)


def result_of(rescued: Rescued, largest: tuple[ScannedResource, ...] = ()) -> RescueResult:
    """Say how the rescue ended, and what to do next."""
    from etcdmaint.cli.outcome import CODES, REASONS, DefragResult
    from etcdmaint.defrag.record import Ending

    advice = "what was done stands; run this again to go on"
    if rescued.ending is Ending.DONE:
        advice = ""
    elif rescued.ending is Ending.ALARM_LEFT:
        advice = (
            "live data fills the quota: raise --quota-backend-bytes, or delete what is not needed "
            "(Events and plain ConfigMaps can be deleted now; Pods, Namespaces and objects with a "
            "finalizer cannot), then run this again"
        )
    return RescueResult(
        CODES[rescued.ending],
        REASONS.get(rescued.ending, rescued.reason),
        rescued.message,
        advice,
        rescued.compacted,
        tuple(map(DefragResult, rescued.sweeps)),
        largest,
    )


def show_plan(findings: Findings, keep: float) -> None:
    """Show what was seen and what would be done; `keep` in seconds."""
    if not findings.full:
        print_line(
            "NOSPACE is not armed: this etcd takes writes. But its history is compacted up to revision "
            f"{findings.compacted}, and the key compact_rev_key, by which kube-apiservers know it, says less. "
            "A rescue that was interrupted leaves it like this, and so does `etcdctl compact`. "
            "What will be done: write the key."
        )
        return
    print_line(f"NOSPACE is armed for {', '.join(findings.full)}: etcd takes no writes.")
    print_line()
    print_table(
        ("MEMBER", "ROLE", "DB SIZE", "IN USE", "QUOTA", "FIRST"),
        [
            (
                row.name,
                str(row.role or ""),
                format_bytes(row.db_size_before or 0),
                format_bytes(row.db_size_in_use_before or 0),
                "-" if row.quota_bytes is None else format_bytes(row.quota_bytes),
                f"defragment: {row.message}" if row.reason == "WouldDefragment" else row.message,
            )
            for row in sorted(findings.rows, key=lambda row: row.name)
        ],
        numbers=frozenset({"DB SIZE", "IN USE", "QUOTA"}),
    )
    print_line()
    if findings.holder:
        print_line(f"The lock of {findings.holder} will be broken.")
        print_line()
    kept = findings.head - findings.compacted
    when = f", after {format_duration(keep)}" if keep else ""
    history = (
        f"drop history{when}: {kept} revisions are kept now, and the newest one of each of the "
        f"{findings.live_keys} live keys stays; a client that watches from an older revision lists again"
        if kept
        else "drop no history, there is none"
    )
    print_line("What will be done, one member at a time, each step only if still needed:")
    print_line("1. defragment the members above that have enough to give back")
    print_line(f"2. {history}")
    print_line(
        "3. defragment every member, and disarm NOSPACE once all are below 90 % of their quota"
    )
    print_line("4. tell the other compactors by compact_rev_key")
