"""Warns after a member's defragmentation if it has taken longer than something could wait.

The member answers nothing during its *turn*. That can pass four deadlines: the controllers' leader election,
the nodes' patience with their API server, a liveness probe, and `maxTurn`. `Defragmenter` calls
`report_at_once` before it saves the outcome, and `complete` afterwards.

`target.controllers` is what the user has stated of the Kubernetes controllers' leader election.
`probes.api_server` says that an API server runs on the member's node. Either shows that controllers depend on
this etcd (`is_known`).
"""

from __future__ import annotations

import math
from contextlib import suppress
from dataclasses import dataclass

from etcdmaint.api.vocabulary import EventSeverity, MemberOutcome
from etcdmaint.defrag.duration import turn_limit
from etcdmaint.defrag.locking.run_lock import RunLock
from etcdmaint.defrag.member.control_plane import GUIDE, ControlPlaneFinder
from etcdmaint.defrag.member.turns import TurnHistory
from etcdmaint.defrag.notes import EVENT_REASONS, NoteReason, RunNote
from etcdmaint.defrag.record import MemberRow
from etcdmaint.errors import EtcdmaintError
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.quantities import rough_duration


@dataclass(frozen=True, slots=True)
class FinishedTurn:
    """A finished turn. The member was seen working for `seconds`, which are 0 if that is not known.

    `is_answered` says that this process got a successful answer to its Defragment.
    """

    row: MemberRow
    seconds: float
    is_answered: bool

    @property
    def is_open_ended(self) -> bool:
        """Whether the member may have worked for longer."""
        has_worked = (
            self.row.outcome is MemberOutcome.DEFRAGMENTED or self.row.reason == "MemberRestarted"
        )
        return has_worked and not (self.is_answered and self.seconds)

    def __str__(self) -> str:
        if not self.seconds:
            return f"{self.row.name} was blocked for a time that was not measured"
        bound = "" if self.is_answered else "at least "
        return (
            f"{self.row.name} did not answer for {bound}{rough_duration(max(self.seconds, 0.01))}"
        )


class TurnReport:
    """Sends an event for each turn that passes a deadline. For each deadline, a note names the longest turn."""

    def __init__(self, lock: RunLock, turns: TurnHistory) -> None:
        self._record = lock.record_writer
        self._view = lock.cluster_view
        self._turns = turns
        self._control_plane = ControlPlaneFinder(lock)
        self._longest: dict[NoteReason, float] = {}
        self._warned: set[tuple[int, NoteReason]] = set()
        self._time_told_of: int | None = None
        """The ID of the last member for which a note says how long it was blocked."""

    def report_at_once(self, turn: FinishedTurn, *, has_controllers: bool = False) -> None:
        """Report what needs no request. Call it before the notes that predicted this turn are dropped.

        `has_controllers` says that etcd's keys show a Kubernetes control plane.
        """
        seconds = turn.seconds
        if not (seconds or turn.is_open_ended):
            return
        probes = self._probes(turn)
        stated = self._view.target.controllers
        if sum(not member.is_learner for member in self._view.cluster.members) == 1:
            # Without its answer, the member may only have been cut off from this process.
            if turn.is_answered:
                note = RunNote(NoteReason.CLIENTS_WAITED, f"Every client had to wait: {turn}")
            else:
                text = f"Every client may have had to wait: {turn}"
                note = RunNote(NoteReason.CLIENTS_MAY_HAVE_WAITED, text)
            if self._record.note_once(note):
                self._time_told_of = turn.row.member_id
        elif not seconds:
            self._record.note(RunNote(NoteReason.OTHER, str(turn)))
            self._time_told_of = turn.row.member_id
        deadline = turn_limit.controllers_renew_deadline(probes, stated)
        is_known = stated or probes.api_server
        was_forecast = bool(self._record.state.note_texts_for(NoteReason.CONTROLLERS_MAY_EXIT))
        # If a late turn was predicted, an incomplete measurement does not withdraw the warning.
        is_late = seconds >= deadline or (was_forecast and turn.is_open_ended)
        # Under NOSPACE, controllers had lost their Leases before.
        if (
            is_late
            and (is_known or was_forecast or has_controllers)
            and not self._turns.nospace_armed
        ):
            waits = f"waits {rough_duration(deadline)}{'' if is_known else ' by default'}"
            what = "Controllers may have lost their leader election and exited"
            self._warn(
                NoteReason.CONTROLLERS_MAY_HAVE_EXITED,
                what,
                turn,
                f"kube-controller-manager {waits}. See {GUIDE}",
            )
        if probes.api_server and seconds > turn_limit.NODE_NOT_READY_SECONDS:
            what = "Nodes that use one API server alone may have become NotReady"
            why = f"that can happen after {rough_duration(turn_limit.NODE_NOT_READY_SECONDS)}"
            self._warn(NoteReason.NODES_MAY_HAVE_BEEN_NOT_READY, what, turn, why)
        # A probe comes first, because a longer maxTurn does not stop the kubelet.
        for limit in (turn_limit.budget_of(probes, None, ""), self._turns.budget(probes)):
            if (
                limit.seconds
                and seconds > limit.seconds
                and limit.source != turn_limit.CONTROLLERS_BUDGET_SOURCE
            ):
                why = f"{limit.source} allows {rough_duration(limit.seconds)}"
                what = "A defragmentation passed its time limit"
                self._warn(NoteReason.TURN_PASSED_LIMIT, what, turn, why)
                break

    async def complete(self, turn: FinishedTurn) -> None:
        """Add the warnings that need requests to etcd or the API server. Both may be slow after a turn."""
        member_id = turn.row.member_id
        if turn.seconds and member_id not in self._turns.last_probes:
            with suppress(EtcdmaintError):
                await self._turns.probes(member_id)
        probes = self._probes(turn)
        is_known = self._view.target.controllers or probes.api_server
        has_controllers = False
        if not is_known and turn.seconds >= turn_limit.controllers_renew_deadline(probes, None):
            with suppress(EtcdmaintError):
                has_controllers = (
                    await self._control_plane.stores_control_plane()
                    or await self._control_plane.has_api_server_on_host(member_id)
                )
        self.report_at_once(turn, has_controllers=has_controllers)

    def _probes(self, turn: FinishedTurn) -> Probes:
        return self._turns.last_probes.get(turn.row.member_id, Probes())

    def _warn(self, reason: NoteReason, what: str, turn: FinishedTurn, why: str) -> None:
        """Send a warning once for each member and reason, and keep the longest such turn in the run's notes."""
        member_id = turn.row.member_id
        if (member_id, reason) in self._warned:
            return
        self._warned.add((member_id, reason))
        record = self._record
        with_time = f"{what}: {turn}, and {why}"
        record.event(EventSeverity.WARNING, EVENT_REASONS[reason], with_time)
        # The note of an earlier process stays, because its time is not known here.
        if turn.seconds > self._longest.get(reason, math.inf):
            record.drop_notes(reason)
        is_time_told = member_id == self._time_told_of
        if record.note_once(RunNote(reason, f"{what}: {why}" if is_time_told else with_time)):
            self._longest[reason] = turn.seconds
            self._time_told_of = member_id
