"""Gathers what `_decision` needs about a member of a run, and tells the warnings that come of it."""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.clock import wait_for_event
from etcdmaint.defrag._decision import EXPIRING_KEYS, Action, Decision, Moment, decide
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._member.compactions import Compactions
from etcdmaint.defrag._member.leadership import Leadership
from etcdmaint.defrag.members import why_leadership_stays
from etcdmaint.defrag.record import MemberRow, Outcome, Role
from etcdmaint.health.observation import Observation

# No compaction makes a member due that is skipped for one of these.
_NEVER_DUE = frozenset({"NotSelected", "Learner", "RestartCountTooHigh"})
# Seconds for which a person waits to see whether leases are kept alive, before a warning.
_WATCH_LEASES = 5.0


class Readiness:
    """Decides whether the members of one run may begin."""

    def __init__(self, lock: RunLock) -> None:
        self.leadership = Leadership(lock)
        self.compactions = Compactions(lock)
        self._deps = lock.deps
        self._record = lock.record
        self._view = lock.view

    async def of(self, observation: Observation, row: MemberRow, expected: float) -> Decision:
        """Decide about a member that the rule has judged, with the expected seconds of its turn."""
        if row.reason in _NEVER_DUE or not self._deps.request.defragment:
            return Decision(Action.BEGIN)
        moment = replace(
            self._view.load.moment(self._view.target, row.member_id, expected),
            due=row.outcome is Outcome.PENDING,
            compaction_wait=await self.compactions.wait_left(observation, row.member_id),
        )
        decision = decide(moment)
        if decision.action is not Action.WAIT:
            self.compactions.stop_waiting()
        if decision.action is Action.BEGIN and moment.due and row.role is Role.LEADER:
            decision = await self._of_leader(observation, moment)
        return decision

    async def warn_of_transfer(self, observation: Observation, expected: float) -> None:
        """Warn of the leader's transfer ahead of its turn."""
        moment = self._view.load.moment(self._view.target, observation.leader, expected)
        for warning in (await self._of_leader(observation, moment)).warnings:
            if warning[0] == EXPIRING_KEYS:
                self._record.warn(*warning)

    async def _of_leader(self, observation: Observation, moment: Moment) -> Decision:
        deps = self._deps
        stays = why_leadership_stays(deps.request.leader_transfer, observation, moment.expected)
        # The plan of a rescue is made before history is dropped, so the room is not known yet.
        if (
            stays
            or observation.leader in self.leadership.outcomes
            or (moment.full and moment.dry_run)
        ):
            return replace(decide(moment), message=stays)
        while True:
            transfer = await self.leadership.observe(observation, moment.expected)
            decision = decide(replace(moment, transfer=transfer))
            watch = min(_WATCH_LEASES, transfer.leases.renewal_within if transfer.leases else 0)
            hurried = moment.full or (moment.of_policy and not moment.dry_run)
            if (
                decision.reason != EXPIRING_KEYS
                or hurried
                or transfer.watched >= watch
                or await wait_for_event(deps.clock, deps.timing.queue_interval, deps.stop)
            ):
                return decision
