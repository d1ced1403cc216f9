"""Runs a defragmentation for a person at a terminal: shows its progress and answers Ctrl-C.

The record of the run is kept in memory: it ends with the process.
"""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Coroutine
from dataclasses import replace
from typing import Any, TypeVar

from etcdmaint.api.vocabulary import Severity
from etcdmaint.cli import signals
from etcdmaint.cli.console import ProgressLine
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.clock import SystemClock, wait_for_event
from etcdmaint.defrag._duration.turn_limit import Probes
from etcdmaint.defrag._locking.lock import process_holder
from etcdmaint.defrag.record import MemberRow, Outcome, RunState
from etcdmaint.defrag.rule import Rule
from etcdmaint.defrag.run import MemberTurn, RunDependencies, RunRequest, Timing
from etcdmaint.diagnosis._measuring.hashes import compare_hashes
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import Member
from etcdmaint.health.consistency import Comparison
from etcdmaint.host.static_pods import read_probes
from etcdmaint.quantities import format_duration, format_size, rough_duration
from etcdmaint.target import Fields, Target

T = TypeVar("T")

TOLD_OTHERWISE = frozenset({"MemberDefragmented", "MemberFailed", "Complete", "DefragFailed"})
"""Reasons of events that are not worth a line of their own."""


class TerminalRun:
    """Implements the Protocols of `defrag.run` and `defrag.rescue` for one command.

    `quiet`: shows no events.
    """

    def __init__(
        self, connection: ConnectionOptions, limits: dict[str, Any], *, quiet: bool = False
    ) -> None:
        # A person at a terminal is told of options, also where an EtcdConnection has fields.
        self._target = replace(connection.target, fields=Fields(), **limits)
        self._connection = connection
        self._quiet = quiet
        self._progress = ProgressLine(self._line)
        self._now = "checking the cluster"
        self._turn: MemberTurn | None = None
        self._began = 0.0
        self._left = False
        self._is_silent = self._is_compacting = False
        self.asked_to_stop = asyncio.Event()
        self.holder = process_holder()
        self.epoch = uuid.uuid4().hex
        self.clock = SystemClock()
        self.timing = Timing(
            dial_timeout=connection.dial_timeout, rpc_timeout=connection.command_timeout
        )

    def dependencies(self, request: RunRequest) -> RunDependencies:
        """Build the dependencies of a run."""
        return RunDependencies(
            request=request,
            environment=self,
            leadership=self,
            recorder=self,
            clock=self.clock,
            stop=self.asked_to_stop,
            timing=self.timing,
        )

    async def finish(self, work: Coroutine[Any, Any, T]) -> T | None:
        """Do the work and show its progress; None if a second Ctrl-C ended it."""
        async with self._progress.shown():
            return await signals.finish(work, self._stop, self._leave)

    def _stop(self) -> None:
        self.asked_to_stop.set()
        what = "Stopping before the next member"
        if self._turn is not None:
            what = f"Stopping as soon as {self._turn.row.name} is done: etcd cannot interrupt it"
        self.say(f"{what}. Press Ctrl-C again to leave at once.")

    def _leave(self) -> None:
        what = "No member is being defragmented by this run."
        if (turn := self._turn) is not None:
            what = (
                f"{turn.row.name} ({turn.endpoint}) may still be defragmenting. If it is down, start it "
                "again. Start no other maintenance until `etcdmaint status` shows it idle."
            )
        self.say(f"Interrupted. {what}")
        self._left = True
        self._progress.close()

    # What a run asks of its environment.

    async def look(self) -> Target:
        """How to reach the cluster."""
        return self._target

    async def probes(self, target: Target, cluster: ClusterClient, member: Member) -> Probes:
        """Read the liveness probes on this host if a member runs here: installers give all hosts the same.

        Else read them from the Kubernetes API, with --connection or --statefulset.
        """
        if self._connection.pods is not None:
            return await self._connection.pods.probes(member, cluster.members)
        if self._connection.place is not None:
            return self._connection.host_probes
        found = read_probes([url for each in cluster.members for url in each.client_urls])
        if found.found is not None or self._connection.object_name is None:
            return found
        from etcdmaint.kube.client import KubeError
        from etcdmaint.kube.targets.probes import read_member_probes

        timeout, namespace = self.timing.rpc_timeout, self._connection.object_name.namespace
        async with self._connection.kubernetes.api() as api:
            try:
                return await read_member_probes(
                    api, target, cluster, member, namespace=namespace, timeout=timeout
                )
            except KubeError:
                return Probes()

    def assert_held(self) -> None:
        """This process may act as long as it lives; the lock in etcd does the rest (D63)."""

    # What it says.

    async def record(self, state: RunState) -> None:
        """Show what the run waits for. The record is gone with the process, and so is the run."""
        if state.in_flight is None:
            self._turn = None
        self._is_compacting = state.reason == "Compacting"
        was_silent = self._is_silent
        self._is_silent = bool(self._turn and state.waiting and not state.member_at_work)
        if self._turn and self._is_silent and not was_silent:
            self.say(
                f"{self._turn.row.name} stopped answering in its defragmentation. If it is down, start it "
                "again. No other member is touched until it is back. Press Ctrl-C twice to leave."
            )
            # A rescue outlasts the restarts of Pods, and has advice of its own for them.
            if self._connection.pods is None:
                diagnose = f"etcdmaint diagnose {self._connection.flags}".strip()
                self.say(f"If it exits right after each start, leave, and run `{diagnose}`.")
        self._now = f"waiting: {state.message}" if state.waiting else "checking the cluster"

    def event(self, severity: Severity, reason: str, message: str) -> None:
        """Show an event, unless the progress or the result shows the same."""
        if reason == "DefragDeferred" and self._is_compacting:
            self._progress.tick()  # This wait is no fault, and the progress line names it.
        elif reason not in TOLD_OTHERWISE:
            self.say(f"warning: {message}" if severity is Severity.WARNING else message)

    def turn(self, turn: MemberTurn) -> None:
        """Say which member's turn begins, or how it went."""
        if turn.row.outcome is Outcome.PENDING:
            self._began, self._turn = self.clock.monotonic(), turn
            self.say(f"{_beginning(turn)}; {_next(turn)}")
        else:
            self._turn = None
            self.say(_ended(turn.row))

    def say(self, text: str) -> None:
        """One line that stays."""
        if not self._quiet:
            self._progress.say(text)

    async def count_down(self, seconds: float, what: str) -> None:
        """Wait so many seconds, or until Ctrl-C."""
        until = self.clock.monotonic() + seconds
        while (left := until - self.clock.monotonic()) > 0 and not self.asked_to_stop.is_set():
            self._now = f"{what} in {format_duration(round(left))}; Ctrl-C leaves it as it is"
            await wait_for_event(self.clock, min(1.0, left), self.asked_to_stop)

    def _line(self) -> str:
        """Return the progress line: elapsed and expected time, or how long the run waits for a late member."""
        turn = self._turn
        if self._left or turn is None:
            return "" if self._left else self._now
        elapsed, expected = self.clock.monotonic() - self._began, turn.expected_seconds
        member = f"{turn.row.name} ({turn.position} of {turn.total})"
        limit = ""
        if turn.patience_seconds is not None:
            limit = f"; waiting up to {format_duration(round(max(turn.patience_seconds - elapsed, 0)))} more"
        if self._is_silent:
            return f"{member}: stopped answering{limit}"
        if elapsed > max(2 * expected, 1):
            return (
                f"{member}: {rough_duration(elapsed)}, expected {rough_duration(expected)}{limit}"
            )
        return f"{member}: {rough_duration(elapsed)} of about {rough_duration(expected)}; {_next(turn)}"


def took(row: MemberRow) -> str:
    """How long a member's turn took; empty where it had none."""
    if not row.started_at or not row.finished_at:
        return ""
    return rough_duration((row.finished_at - row.started_at).total_seconds())


def _beginning(turn: MemberTurn) -> str:
    row = turn.row
    size = "" if row.db_size_before is None else f", {format_size(row.db_size_before)}"
    if row.db_size_in_use_before is not None:
        size += f" with {format_size(row.db_size_in_use_before)} in use"
    return (
        f"{row.name} ({turn.position} of {turn.total}, {row.role or 'member'}{size}): "
        f"defragmenting, about {rough_duration(turn.expected_seconds)}"
        f"{', while every client waits' if turn.only_member else ''}"
    )


def _next(turn: MemberTurn) -> str:
    left = turn.total - turn.position
    if not left:
        return "then the alarms are checked"
    return f"then {left} more member{'s' if left > 1 else ''}"


def _ended(row: MemberRow) -> str:
    if row.outcome is not Outcome.DEFRAGMENTED:
        return f"{row.name}: {row.outcome}, {row.reason}: {row.message}".rstrip(": ")
    seconds = f" in {took(row)}" if took(row) else ""
    if row.db_size_before is None or row.db_size_after is None:
        return f"{row.name}: defragmented{seconds}; its size is not known yet"
    return (
        f"{row.name}: {format_size(row.db_size_before)} → {format_size(row.db_size_after)}, "
        f"{format_size(max(0, row.reclaimed_bytes or 0))} reclaimed{seconds}"
    )


async def compare_hashes_at(
    connection: ConnectionOptions, max_turn: float | None = None
) -> Comparison:
    """Compare as `diagnosis._hashes` does. `max_turn` is how many seconds one member may take."""
    request = RunRequest(
        name="a comparison of checksums", uid=str(uuid.uuid4()), rule=Rule(), max_turn=max_turn
    )
    deps = TerminalRun(connection, {}, quiet=True).dependencies(request)
    return await compare_hashes(deps, connect=connection.connect)
