"""Keeps methods of earlier releases working that the product itself no longer calls.

`etcdmaint.moved` attaches each method here to the class of the same name.
"""

from etcdmaint.defrag._checks.checklist import DUE, GATE, HEALTH
from etcdmaint.defrag._checks.context import Candidate, CheckContext, run_checks
from etcdmaint.defrag._cluster import view
from etcdmaint.defrag._locking import run_lock
from etcdmaint.defrag._member import turns
from etcdmaint.defrag.record import MemberRow
from etcdmaint.health.observation import Observation


class ClusterView(view.ClusterView):
    async def gate(self) -> Observation:
        """Run the health check, and return the members' answers. Raises what defers or ends the run."""
        lock = RunLock(self._deps, self._record, self, break_lock=False)
        return await CheckContext(lock).require(HEALTH)


class RunLock(run_lock.RunLock):
    async def gate(self) -> Observation:
        """Do as `ClusterView.gate`. Without a lock, also raise if another client has defragmented a member."""
        return await CheckContext(self).require(GATE)


class Turns(turns.Turns):
    async def decide(self, observation: Observation, row: MemberRow) -> tuple[MemberRow, float]:
        """Return the member's row, Skipped if it is not to be defragmented, and its turn's expected seconds."""
        candidate = Candidate(self._lock, self)
        candidate.seen = observation
        candidate.row = row
        await run_checks(DUE, candidate)
        return candidate.row, candidate.expected
