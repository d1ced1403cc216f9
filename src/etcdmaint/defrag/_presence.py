"""Follows the members that come and go during a rescue, and says which it goes on without.

A probe on /health restarts the members of a full etcd in turn, so a moment at which all answer may never come.
A member that has not answered in this rescue is never left out here: only a person can accept that (D28).
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace

from etcdmaint.clock import Clock
from etcdmaint.defrag._duration.turn_limit import Turn
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.reachability import Unreachable, why_unreachable
from etcdmaint.etcd.types import MemberStatus, format_id
from etcdmaint.health.observation import Observation

CUT_OFF = "cannot be reached from here, but it runs, and its full file arms NOSPACE again"
CUT_OFF_REMEDY = "Make it reachable, run `etcdctl defrag` on its host, or stop it"

# A member that accepts connections may be blocked by a defragmentation, and is waited for.
_NOT_RUNNING = frozenset(
    {
        Unreachable.REFUSED,
        Unreachable.CLOSED,
        Unreachable.NO_ROUTE,
        Unreachable.CONNECT_TIMEOUT,
        Unreachable.NAME_NOT_RESOLVED,
        Unreachable.POD_NOT_RUNNING,
    }
)


def is_running(seen: Observation, member_id: int) -> bool | None:
    """Whether a voter has a connection to this member. None if no voter's metrics tell."""
    told = (seen.metrics.get(member.id) for member in seen.voters)
    peers = [each.peers for each in told if each and each.peers is not None]
    return any(member_id in each for each in peers) if peers else None


class Presence:
    """The members of one rescue. `patience` is the seconds for which it waits for one that has gone.

    `seen` has the last status of each member that has answered. `restarts` has the last turn of each that
    restarted in it, which a full etcd cannot store. `changed_at` is when a member last went or came back.
    `disarmed_without` has the silent members without which NOSPACE was disarmed, and when. `cut_off` has those
    that have armed it again: they run, and only this client does not reach them. `behind_backup` has those
    that have never answered because a backup holds up their defragmentation, which can last for ever.
    `grace` is the seconds for which the others' turns wait too, if that is less than `patience`.
    """

    def __init__(self, clock: Clock, patience: float, *, grace: float = math.inf) -> None:
        self.seen: dict[int, MemberStatus] = {}
        self.restarts: dict[int, Turn] = {}
        self.disarmed_without: dict[int, float] = {}
        self.cut_off: set[int] = set()
        self.behind_backup: set[int] = set()
        self.changed_at = -math.inf
        self.largest_file = 0
        self._patience = patience
        self._grace = min(grace, patience)
        self._clock = clock
        self._silent_since: dict[int, float] = {}
        self._first_missed = math.inf

    def is_harmed_by_turn(self, member_id: int) -> bool:
        """Whether a defragmentation takes this member down: it outlasts a time limit, or has failed twice."""
        restart = self.restarts.get(member_id)
        return restart is not None and (restart.repeated or not restart.doubtful)

    @property
    def has_unseen_member(self) -> bool:
        """Whether a member has not answered yet."""
        return bool(self._silent_since.keys() - self.seen.keys())

    def note(self, statuses: Mapping[int, MemberStatus | EtcdError]) -> None:
        """Take in the answer of every member of the list."""
        now, before = self._clock.monotonic(), self._silent_since
        removed = self.seen.keys() - statuses.keys()
        self.seen = {
            member_id: status
            for member_id, answer in statuses.items()
            if (status := self.seen.get(member_id) if isinstance(answer, EtcdError) else answer)
        }
        self.largest_file = max([self.largest_file, *(s.db_size for s in self.seen.values())])
        self._silent_since = {
            member_id: before.get(member_id, now if member_id in self.seen else -math.inf)
            for member_id, answer in statuses.items()
            if isinstance(answer, EtcdError)
        }
        self.cut_off &= self._silent_since.keys()
        for member_id in self.disarmed_without.keys() - self._silent_since.keys():
            del self.disarmed_without[member_id]
        if removed or self.seen.keys() & (before.keys() ^ self._silent_since.keys()):
            self.changed_at, self._first_missed = now, min(now, self._first_missed)

    def note_backups(self, observation: Observation) -> None:
        """Take in the metrics of the members whose answers were just noted."""
        self.behind_backup = {
            member_id
            for member_id, page in observation.metrics.items()
            if page and page.snapshot_streams and member_id not in self.seen
        }

    def note_writes(self) -> None:
        """Take in that etcd accepts writes. Once that has lasted, the next alarm is a new outage."""
        lasted = self._clock.monotonic() - self._patience
        self.disarmed_without = {i: at for i, at in self.disarmed_without.items() if at > lasted}
        self.cut_off &= self.disarmed_without.keys()
        if not self._silent_since:
            # The next outage waits anew. A member that is still silent has had its time.
            self._first_missed = math.inf

    def note_turn(self, turn: Turn) -> None:
        """Take in a turn that is over."""
        earlier = self.restarts.pop(turn.member_id, None)
        if turn.restarted:
            self.restarts[turn.member_id] = replace(turn, repeated=earlier is not None)
            self.changed_at = self._clock.monotonic()

    def left_out(self, statuses: Mapping[int, MemberStatus | EtcdError]) -> set[str]:
        """Name the silent members without which the others may have their turns."""
        if self._clock.monotonic() - self._first_missed < self._grace:
            return set()
        return {
            format_id(member_id)
            for member_id, answer in statuses.items()
            if member_id in self.seen
            and isinstance(answer, EtcdError)
            and why_unreachable(answer) in _NOT_RUNNING
        }

    def expected(self, member_id: int) -> MemberStatus | None:
        """Return the last status of a silent member that may soon be back, else None."""
        since = self._silent_since.get(member_id, -math.inf)
        return (
            self.seen.get(member_id) if self._clock.monotonic() - since < self._patience else None
        )
