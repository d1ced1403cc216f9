"""Tracks the members that come and go during the rescue of a full etcd, and says which it may leave out.

A liveness probe on /health restarts the members of a full etcd one after another, so a moment at which all
answer may never come. The rescue therefore goes on without a member that has answered earlier and is now down.
One that has never answered is not left out here: only a person can accept that.

A *rescue* compacts, defragments each member (its *turn*), and disarms NOSPACE.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace

from etcdmaint.clock import Clock
from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.etcd.types import MemberStatus, format_id
from etcdmaint.health.observation import ClusterStatus

CUT_OFF = "cannot be reached from here, but it runs, and its full file arms NOSPACE again"
CUT_OFF_REMEDY = "Make it reachable, run `etcdctl defrag` on its host, or stop it"

# Only these failures allow leaving a member out. One that accepts connections may be blocked by a
# defragmentation, and is waited for.
_NOT_RUNNING = frozenset(
    {
        UnreachableReason.REFUSED,
        UnreachableReason.CLOSED,
        UnreachableReason.NO_ROUTE,
        UnreachableReason.CONNECT_TIMEOUT,
        UnreachableReason.NAME_NOT_RESOLVED,
        UnreachableReason.POD_NOT_RUNNING,
    }
)


def is_connected_to_peers(observation: ClusterStatus, member_id: int) -> bool | None:
    """Return whether any voter has a peer connection to this member, or None if no metrics show that."""
    voter_metrics = (observation.metrics.get(member.id) for member in observation.voters)
    peer_sets = [
        each.active_peer_ids for each in voter_metrics if each and each.active_peer_ids is not None
    ]
    return any(member_id in each for each in peer_sets) if peer_sets else None


class MemberPresence:
    """What one rescue knows of its members. Times are monotonic seconds.

    `patience` is how long a member that stops answering is expected back. The others' defragmentations wait for
    `grace`, or for `patience` if that is less, from when the first member went or came back.
    """

    def __init__(self, clock: Clock, patience: float, *, grace: float = math.inf) -> None:
        self.last_statuses: dict[int, MemberStatus] = {}
        """The last status of each member that has ever answered."""
        self.restarts: dict[int, PastTurn] = {}
        """The members that restarted in their last defragmentation. A full etcd cannot store that."""
        self.disarmed_without: dict[int, float] = {}
        """The members that did not answer when NOSPACE was disarmed, and when that was."""
        self.cut_off: set[int] = set()
        """The members that have armed NOSPACE again. They run, and only this client cannot reach them."""
        self.blocked_by_backup: set[int] = set()
        """The members that have never answered, and stream a backup. That can block them for ever."""
        self.changed_at = -math.inf
        """When a member last went, came back or restarted."""
        self.largest_db_size = 0
        self.data_compared_at = -math.inf
        """When the data of all members last passed a thorough comparison, unless one has changed since."""
        self._patience = patience
        self._grace = min(grace, patience)
        self._clock = clock
        self._silent_since: dict[int, float] = {}
        """Since when each member has not answered. It is -inf for one that never has."""
        self._first_missed = math.inf
        """When a member first went or came back in this outage."""

    def is_harmed_by_turn(self, member_id: int) -> bool:
        """Return whether defragmenting restarts this member: a time limit explains it, or it happened twice."""
        restart = self.restarts.get(member_id)
        # A restart is `restart_is_unexplained` if no time limit was near, so that it may have had
        # another cause.
        return restart is not None and (
            restart.restart_is_repeated or not restart.restart_is_unexplained
        )

    @property
    def has_unseen_member(self) -> bool:
        """Whether a member has not answered yet."""
        return bool(self._silent_since.keys() - self.last_statuses.keys())

    def record_statuses(self, statuses: Mapping[int, MemberStatus | EtcdError]) -> None:
        """Record the status or the error of each member. `statuses` must cover the whole member list."""
        now = self._clock.monotonic()
        silent_before = self._silent_since
        removed = self.last_statuses.keys() - statuses.keys()
        self.last_statuses = {
            member_id: status
            for member_id, answer in statuses.items()
            if (
                status := self.last_statuses.get(member_id)
                if isinstance(answer, EtcdError)
                else answer
            )
        }
        self.largest_db_size = max(
            [self.largest_db_size, *(s.db_size for s in self.last_statuses.values())]
        )
        self._silent_since = {
            member_id: silent_before.get(
                member_id, now if member_id in self.last_statuses else -math.inf
            )
            for member_id, answer in statuses.items()
            if isinstance(answer, EtcdError)
        }
        self.cut_off &= self._silent_since.keys()
        for member_id in self.disarmed_without.keys() - self._silent_since.keys():
            del self.disarmed_without[member_id]
        # A change: a member that has answered at some time was removed, has gone, or has come back.
        if removed or self.last_statuses.keys() & (
            silent_before.keys() ^ self._silent_since.keys()
        ):
            self.changed_at = now
            self.data_compared_at = -math.inf
            self._first_missed = min(now, self._first_missed)

    def note_backups(self, observation: ClusterStatus) -> None:
        """Update `blocked_by_backup` from the members' metrics. Call `record_statuses` first."""
        self.blocked_by_backup = {
            member_id
            for member_id, metrics in observation.metrics.items()
            if metrics and metrics.snapshot_streams and member_id not in self.last_statuses
        }

    def note_writes(self) -> None:
        """Record that etcd accepts writes. After `patience` seconds of that, the next alarm is a new outage."""
        cutoff = self._clock.monotonic() - self._patience
        self.disarmed_without = {i: at for i, at in self.disarmed_without.items() if at > cutoff}
        self.cut_off &= self.disarmed_without.keys()
        if not self._silent_since:
            # The next outage gets a new `grace`, unless a member is still gone: that one has had its time.
            self._first_missed = math.inf

    def note_turn(self, turn: PastTurn) -> None:
        """Record a finished defragmentation. One without a restart clears the member's earlier restart."""
        earlier = self.restarts.pop(turn.member_id, None)
        if turn.restarted:
            self.restarts[turn.member_id] = replace(turn, restart_is_repeated=earlier is not None)
            self.changed_at = self._clock.monotonic()
            self.data_compared_at = -math.inf

    def members_to_leave_out(self, statuses: Mapping[int, MemberStatus | EtcdError]) -> set[str]:
        """Return the hexadecimal IDs of the down members without which the others may be defragmented."""
        if self._clock.monotonic() - self._first_missed < self._grace:
            return set()
        return {
            format_id(member_id)
            for member_id, answer in statuses.items()
            if member_id in self.last_statuses
            and isinstance(answer, EtcdError)
            and why_unreachable(answer) in _NOT_RUNNING
        }

    def status_if_expected_back(self, member_id: int) -> MemberStatus | None:
        """Return the last status of a member that has stopped answering and may soon be back, else None."""
        since = self._silent_since.get(member_id, -math.inf)
        return (
            self.last_statuses.get(member_id)
            if self._clock.monotonic() - since < self._patience
            else None
        )
