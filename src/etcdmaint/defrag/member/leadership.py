"""Moves etcd's leadership away from a member before its defragmentation, and reads what that would cost.

The cost is in leases: a new leader gives each its whole TTL again, so expiring keys pile up. The checks call
`observe` and decide. `RunSteps` then calls `move`, and `confirm` after the next health check.
"""

from __future__ import annotations

import contextlib
import math
from dataclasses import dataclass, field, replace

from etcdmaint.api.vocabulary import EventSeverity, LeaderTransfer, MemberOutcome
from etcdmaint.clock import wait_for_event
from etcdmaint.defrag.cluster.inputs import TransferInputs
from etcdmaint.defrag.locking.run_lock import RunLock
from etcdmaint.defrag.members import choose_transferee
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.defrag.record import MemberRow
from etcdmaint.errors import ConnectionLost, EtcdError, MemberUnreachable
from etcdmaint.etcd.client import MemberClient
from etcdmaint.health.leadership.lease_sample import TRANSFER_KEY, LeaseSampler
from etcdmaint.health.leadership.leases import LeaseSample
from etcdmaint.health.observation import ClusterStatus

_SAMPLE_MAX_AGE = 60.0  # seconds
_MAX_ATTEMPTS = 3


@dataclass(slots=True)
class _Attempts:
    """How often this process has asked one member to hand over. `target` and `error` are of the last time."""

    count: int = 0
    target: int = 0
    error: str = ""
    reached: list[int] = field(default_factory=list)
    """The targets, without those of calls whose connection broke."""
    moved: bool = False
    given_up: bool = False


class LeaderTransfers:
    """Carries out the leadership transfers of one run.

    `outcomes` has a sentence for each member whose transfer has succeeded or was given up.

    `_attempts` has an entry once `move` has asked that member. `confirm` then marks it as `moved` or
    `given_up`, so that each result is reported once. `_leases` is the last sample of the leader's leases, or
    None if that has failed.
    """

    def __init__(self, lock: RunLock) -> None:
        self.outcomes: dict[int, str] = {}
        self._lock = lock
        self._deps = lock.deps
        self._record = lock.record_writer
        self._view = lock.cluster_view
        self._attempts: dict[int, _Attempts] = {}
        self._recorded_until = -math.inf
        self._sampler = LeaseSampler(lock.deps.clock, lock.deps.timing.rpc_timeout)
        self._leases: LeaseSample | None = None
        self._term = 0
        self._sampled_at = -math.inf

    async def observe(self, observation: ClusterStatus, expected_seconds: float) -> TransferInputs:
        """Return the inputs for deciding on a transfer, before the leader is blocked for
        `expected_seconds` seconds.
        """
        request = self._deps.request
        leader = observation.leader
        await self._read_leases(observation)
        leases = self._leases
        if leases and leader in self._attempts:
            # The recorded transfer is the one that is being tried, and must not count against itself.
            leases = replace(leases, seconds_since_transfer=None)
        return TransferInputs(
            leases=leases,
            seconds_until_file_full=self._view.write_load.seconds_until_file_full(
                self._view.target, leader
            ),
            may_stay=request.leader_may_stay or request.leader_transfer is LeaderTransfer.AUTO,
            blocked_seconds=expected_seconds,
            bytes_until_next_compaction=self._view.write_load.bytes_until_next_compaction(leader),
            watched_seconds=self._deps.clock.monotonic() - self._sampled_at,
        )

    async def _read_leases(self, observation: ClusterStatus) -> None:
        """Sample the leader's leases. For a minute within one Raft term, only check them for renewals."""
        now = self._deps.clock.monotonic()
        leader = self._view.cluster.client(observation.leader)
        term = max(status.raft_term for _, status in observation.voter_statuses())
        if term == self._term and now - self._sampled_at < _SAMPLE_MAX_AGE:
            if self._leases:
                with contextlib.suppress(EtcdError):
                    self._leases = await self._sampler.check_renewals(leader)
            return
        self._term = term
        self._sampled_at = now
        self._leases = None
        try:
            self._leases = await self._sampler.sample(
                leader, observation, self._view.target.kubernetes_prefix, self._lock.leases
            )
        except EtcdError as error:
            text = f"Room for expiring keys is not checked: {error}"
            self._record.note_once(RunNote(NoteReason.LEASES_UNREADABLE, text))

    async def move(self, observation: ClusterStatus, row: MemberRow) -> None:
        """Ask the leader to hand over, once. An EtcdError is only recorded, and `confirm` judges the result."""
        defragmented = {
            r.member_id for r in self._record.state.with_outcome(MemberOutcome.DEFRAGMENTED)
        }
        attempts = self._attempts.get(row.member_id, _Attempts())
        target = choose_transferee(
            observation,
            defragmented,
            failed=attempts.reached,
            earlier=self._view.first_healthy_observation,
        )
        assert target is not None
        failure: EtcdError | None = None
        try:
            leader = self._view.cluster.client(row.member_id)
            await self._record_transfer(leader)
            await self._lock.assert_ours(leader)
            await leader.move_leader(
                target,
                timeout=self._deps.timing.transfer_timeout,
                last_check=self._lock.assert_fresh,
            )
        except EtcdError as error:
            failure = error
        connection_broke = isinstance(failure, ConnectionLost | MemberUnreachable)
        self._attempts[row.member_id] = _Attempts(
            count=attempts.count + 1,
            target=target,
            error=str(failure or ""),
            reached=attempts.reached if connection_broke else [*attempts.reached, target],
        )
        if failure:
            # The transfer may still be under way, and one short fault must not use up all attempts.
            await wait_for_event(
                self._deps.clock, self._deps.timing.queue_interval, self._deps.stop
            )

    async def _record_transfer(self, leader: MemberClient) -> None:
        """Write a key that shows later runs that this transfer still delays the expiry of keys.

        The transfer restarts the key's lease with all others, so the key expires together with the delayed
        ones.
        """
        now = self._deps.clock.monotonic()
        timing = self._deps.timing
        # Write it if the transfer delays any keys, the run has the lock key (a full etcd allows none), and our
        # last such write is at least half of its TTL old.
        if (
            self._leases
            and self._leases.seconds_until_prolonged_expire
            and self._lock.has_lock_key
            and now > self._recorded_until
        ):
            with contextlib.suppress(EtcdError):
                lease, _ = await leader.lease_grant(
                    self._leases.seconds_until_prolonged_expire, timeout=timing.rpc_timeout
                )
                await self._lock.put(TRANSFER_KEY, b"", lease)
                self._recorded_until = now + self._leases.seconds_until_prolonged_expire / 2

    def confirm(self, observation: ClusterStatus) -> None:
        """Record the result of the transfers, by who leads now and not by the RPC's answer.

        If the member still leads after three attempts, it is defragmented in place.
        """
        for row in self._record.state.pending_rows:
            attempts = self._attempts.get(row.member_id)
            if attempts is None or attempts.given_up:
                continue
            if observation.leader != row.member_id:
                if not attempts.moved:
                    attempts.moved = True
                    self._report_moved(row, observation.name(observation.leader))
            elif attempts.count < _MAX_ATTEMPTS:
                self.outcomes.pop(row.member_id, None)
            else:
                attempts.given_up = True
                why = attempts.error or f"{row.name} is the leader again"
                self._report_failed(row, observation.name(attempts.target), why)

    def _report_moved(self, row: MemberRow, leader: str) -> None:
        self.outcomes[row.member_id] = f"leadership moved to {leader}"
        self._deps.instrumentation.leadership_transfer("moved")
        message = f"leadership moved from {row.name} to {leader}"
        self._record.event(EventSeverity.NORMAL, "LeadershipTransferred", message)

    def _report_failed(self, row: MemberRow, target: str, why: str) -> None:
        self.outcomes[row.member_id] = f"leadership could not be moved to {target}: {why}"
        self._deps.instrumentation.leadership_transfer("failed")
        message = (
            f"leadership could not be moved from {row.name} to {target}, so {row.name} is defragmented in "
            f"place: {why}"
        )
        self._record.event(EventSeverity.WARNING, "LeadershipTransferFailed", message)
