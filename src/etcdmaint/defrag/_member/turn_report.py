"""Holds the measured time of a turn against the deadlines that its forecast has considered (D25)."""

from __future__ import annotations

import math
from contextlib import suppress

from etcdmaint.api.vocabulary import Severity
from etcdmaint.defrag._duration import turn_limit
from etcdmaint.defrag._duration.turn_limit import Probes
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._member.control_plane import GUIDE, ControlPlane
from etcdmaint.defrag._member.turns import Turns
from etcdmaint.defrag.record import MemberRow
from etcdmaint.errors import EtcdError, EtcdmaintError
from etcdmaint.quantities import rough_duration


class TurnReport:
    """Warns of each turn that has passed a deadline. The result names the longest for each deadline."""

    def __init__(self, lock: RunLock, turns: Turns) -> None:
        self._record = lock.record
        self._view = lock.view
        self._turns = turns
        self._control_plane = ControlPlane(lock)
        self._longest: dict[str, float] = {}

    async def tell(self, row: MemberRow, seconds: float, *, is_exact: bool) -> None:
        """Report that the member gave no answer for so many seconds, or for at least as many."""
        probes = await self._probes(row.member_id)
        bound = "" if is_exact else "at least "
        silence = f"{row.name} did not answer for {bound}{rough_duration(max(seconds, 0.01))}"
        if sum(not member.is_learner for member in self._view.cluster.members) == 1:
            # Without its answer, the member may only have been cut off from this process.
            what = "Every client had to wait" if is_exact else "Every client may have had to wait"
            self._record.note_once(what, silence)
        deadline = turn_limit.deadline_of(probes, self._view.target.controllers)
        if seconds >= deadline and await self._has_controllers(row.member_id, probes):
            is_known = self._view.target.controllers or probes.api_server
            waits = f"waits {rough_duration(deadline)}{'' if is_known else ' by default'}"
            what = "Controllers may have lost their leader election and exited"
            why = f"{silence}, and kube-controller-manager {waits}. See {GUIDE}"
            self._warn("ControllersMayRestart", what, why, seconds)
        if probes.api_server and seconds > turn_limit.LONG_FOR_API_SERVER:
            what = "Nodes that use one API server alone may have become NotReady"
            self._warn("LongTurn", what, silence, seconds)
        # A probe comes first, because a longer maxTurn does not stop the kubelet.
        for limit in (turn_limit.budget_of(probes, None, ""), self._turns.budget(probes)):
            if limit.seconds and seconds > limit.seconds and limit.source != turn_limit.CONTROLLERS:
                why = f"{silence}, and {limit.source} allows {rough_duration(limit.seconds)}"
                self._warn("LongTurn", "A defragmentation passed its time limit", why, seconds)
                break

    async def _probes(self, member_id: int) -> Probes:
        """Those of the forecast. After a long turn the API server may be away, so only a successor asks."""
        if member_id not in self._turns.last_probes:
            with suppress(EtcdmaintError):
                await self._turns.probes(member_id)
        return self._turns.last_probes.get(member_id, Probes())

    async def _has_controllers(self, member_id: int, probes: Probes) -> bool:
        """Whether controllers held their Leases in this etcd. Under NOSPACE they had lost them before."""
        if self._turns.full:
            return False
        if self._view.target.controllers or probes.api_server:
            return True
        with suppress(EtcdError):
            if await self._control_plane.is_beside(member_id):
                return True
        return await self._control_plane.is_stored()

    def _warn(self, reason: str, what: str, why: str, seconds: float) -> None:
        record = self._record
        record.event(Severity.WARNING, reason, f"{what}: {why}")
        # The note of an earlier process stays, because its time is not known here.
        if seconds > self._longest.get(what, math.inf):
            record.amend(notes=tuple(n for n in record.state.notes if not n.startswith(what)))
        if record.note_once(what, why, reason):
            self._longest[what] = seconds
