"""Methods of earlier releases that the product does not call. `moved` gives them to their classes."""

from etcdmaint.defrag._checks.checklist import DUE, GATE, HEALTH
from etcdmaint.defrag._checks.context import Candidate, CheckContext, run_checks
from etcdmaint.defrag._cluster import view
from etcdmaint.defrag._locking import run_lock
from etcdmaint.defrag._member import turns
from etcdmaint.defrag.record import MemberRow
from etcdmaint.health.observation import Observation


class ClusterView(view.ClusterView):
    async def gate(self) -> Observation:
        """What the members say; raises unless the cluster may be touched now."""
        lock = RunLock(self._deps, self._record, self, break_lock=False)
        return await CheckContext(lock).require(HEALTH)


class RunLock(run_lock.RunLock):
    async def gate(self) -> Observation:
        """What the members say; raises unless the cluster may be touched now, and by us."""
        return await CheckContext(self).require(GATE)


class Turns(turns.Turns):
    async def decide(self, observation: Observation, row: MemberRow) -> tuple[MemberRow, float]:
        """The member's row, Skipped where it is not to be touched, and its turn's expected seconds."""
        it = Candidate(self._lock, self)
        it.seen, it.row = observation, row
        await run_checks(DUE, it)
        return it.row, it.expected
