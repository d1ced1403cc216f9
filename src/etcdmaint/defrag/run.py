"""What a run is asked for, and what it needs from outside.

A run is asked for by an EtcdDefrag object or by a person at a terminal, and the steps must not know by which:
each of the two ways in brings its own `Environment`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field
from fractions import Fraction
from typing import TYPE_CHECKING, Protocol

# A run's own words, which its object has as well: handed on to whoever speaks of runs.
from etcdmaint.api.vocabulary import LeaderTransfer as LeaderTransfer
from etcdmaint.api.vocabulary import Severity
from etcdmaint.clock import Clock
from etcdmaint.defrag._duration.turn_limit import Probes
from etcdmaint.defrag._presence import Presence
from etcdmaint.defrag.record import MemberRow, RunState
from etcdmaint.defrag.rule import Rule
from etcdmaint.etcd.types import DesiredMember as DesiredMember
from etcdmaint.etcd.types import Member
from etcdmaint.health.quota import HEADROOM_LIMIT
from etcdmaint.target import Fields as Fields
from etcdmaint.target import Target as Target

if TYPE_CHECKING:
    from etcdmaint.etcd.cluster import ClusterClient


@dataclass(frozen=True, slots=True, kw_only=True)
class RunRequest:
    """What is asked for.

    `name` is what people call the run (`team-a/etcd-now`), `uid` tells it from an earlier one of the same
    name. `age` is how many seconds ago it was asked for, when the sweep starts. `patience` is how many
    seconds the gate may defer it each time, None for as long as the deadline allows. `created` orders
    runs that wait for one cluster. `max_turn` is how many seconds a member's turn may take (D25).
    `accept_down` names the members that may be down (D28); only a person can accept that.
    `allow_unsafe_version` has releases, separated by commas. Without `defragment` the run only checks the
    cluster and disarms NOSPACE, which no defect of a release concerns. `urgent`: etcd is full and compacted,
    so a small copy needs only a small reserve on the disk. An `unattended` run leaves the last tickets
    to a person. NOSPACE is disarmed with files of at most `disarm_below` of their quota. A run that
    `waits_for_room` begins no member while the writes of its turn may fill etcd, and skips a leader whose
    transfer has no room; any other warns. With `leader_may_stay`, such a leader is treated as with `Auto`.
    """

    name: str
    uid: str
    rule: Rule
    leader_transfer: LeaderTransfer = LeaderTransfer.ALWAYS
    dry_run: bool = False
    allow_unsafe_version: str = ""
    created: str = ""
    cluster_ref: str = ""
    age: float = 0.0
    patience: float | None = None
    max_turn: float | None = None
    accept_down: frozenset[str] = frozenset()
    defragment: bool = True
    urgent: bool = False
    unattended: bool = False
    disarm_below: Fraction = HEADROOM_LIMIT
    waits_for_room: bool = False
    leader_may_stay: bool = False

    @property
    def of_policy(self) -> bool:
        """Whether an EtcdDefragPolicy made this run. No other `waits_for_room`."""
        return self.waits_for_room


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberTurn:
    """The turn of one member, told just before its Defragment is sent and again when it is over."""

    row: MemberRow
    position: int
    total: int
    expected_seconds: float
    timeout_seconds: float
    endpoint: str
    only_member: bool = False
    patience_seconds: float | None = None
    """How long from the turn's beginning the run waits for a member whose outcome is not known."""


class Environment(Protocol):
    """The world of one run: how its cluster is reached, and where its record is kept.

    Every method tries once. KubeError means that the Kubernetes API cannot answer now: the run tries again.
    """

    async def look(self) -> Target:
        """Read afresh how to reach the cluster.

        Raises ClusterNotFound, ClusterNotReady or CredentialsUnavailable, which defer the run, and RunGone.
        """

    async def probes(self, target: Target, cluster: ClusterClient, member: Member) -> Probes:
        """The liveness probes that fail while this member of the cluster defragments (D25).

        Asked only when a member's turn is to be decided. Raises EtcdError.
        """

    async def record(self, state: RunState) -> None:
        """Return only when the state is durable. Raises RunGone, and LeadershipLost."""


class LeadershipCheck(Protocol):
    """Whether this process may still act, and who it is in the cluster's lock (D37, D60 to D63)."""

    @property
    def holder(self) -> str:
        """Who holds the lock: the same for all replicas of one operator."""

    @property
    def epoch(self) -> str:
        """Tells this process from its predecessors."""

    def assert_held(self) -> None:
        """Raise LeadershipLost unless this process may act at this instant."""


class EventRecorder(Protocol):
    """Who is told what happens. Both return at once and never raise."""

    def event(self, severity: Severity, reason: str, message: str) -> None:
        """One sentence for each transition."""

    def turn(self, turn: MemberTurn) -> None:
        """A member's turn begins (its row is in flight) or has ended (its row has an outcome)."""


class Instrumentation:
    """Counts what happens; this one counts nothing, for the command line."""

    def run_finished(self, phase: str, reason: str) -> None:
        """A run reached its terminal phase."""

    def member_finished(self, outcome: str, reason: str, reclaimed_bytes: int) -> None:
        """A member's row got its outcome."""

    def defragment_seconds(self, seconds: float) -> None:
        """How long one successful Defragment RPC took."""

    def sweep_overhead_seconds(self, seconds: float) -> None:
        """How long a run took from Running to its end, less its Defragment RPCs."""

    def deferred(self, reason: str) -> None:
        """The gate deferred a run, for this reason, anew."""

    def leadership_transfer(self, result: str) -> None:
        """`moved`, `failed`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Timing:
    """Every duration that a run keeps to, in seconds, so that tests can shrink them."""

    deadline_floor: float = 3600.0
    waiting_budget: float = 900.0
    timeout_floor: float = 60.0
    settle_limit: float = 300.0
    settle_samples: int = 3
    quick_interval: float = 0.1
    queue_interval: float = 1.0
    """Between two looks at what a run waits for, at first."""
    gate_interval: float = 15.0
    """… and at last."""
    note_after: float = 2.0
    """How long a running sweep may wait before it says so: shorter waits are not worth a write."""
    tell_again: float = 60.0
    """How long what was written of a wait may be out of date, as long as its reason is the same."""
    gate_keeps: float = 5.0
    """How long after the gate a member may still be asked by what was seen there."""
    dial_timeout: float = 5.0
    rpc_timeout: float = 5.0
    metrics_timeout: float = 2.0
    transfer_timeout: float = 5.0
    answer_limit: float = 30.0
    idle_samples: int = 3
    idle_interval: float = 1.0
    missing_grace: float = 30.0
    commit_interval: float = 0.45
    """After three writes, until every member says what it has in use: an idle etcd never updates it. Longer
    where writing takes long."""
    lockless_pause: float = 3.0
    lock_margin: float = 60.0
    absence_limit: float = 60.0
    """How long a rescue waits for a member that has gone."""

    def member_timeout(self, size: int, expected: float = 0.0) -> float:
        """How long one Defragment may take, with so many bytes in use and expected seconds (D33)."""
        return max(self.timeout_floor, self.timeout_floor / 2 + size / 10_000_000, 3 * expected)

    def sweep_seconds(self, timeouts: Collection[float]) -> float:
        """The longest that a sweep of members with these timeouts may take."""
        return sum(timeouts) + len(timeouts) * self.settle_limit

    def deadline(self, timeouts: Collection[float]) -> float:
        """Seconds from creation to the end of a run, waiting included (D4)."""
        return max(self.deadline_floor, self.waiting_budget + self.sweep_seconds(timeouts))


@dataclass(frozen=True, slots=True, kw_only=True)
class RunDependencies:
    """What a run is asked for, and all that it stands on; the same from its beginning to its end.

    `stop` is set to have the run end after the member in flight: its object is deleted, or the process ends.
    `is_wanted` is asked right before an early compaction: whether the object still asks for it.
    `holds_burst` says whether early compaction is holding a burst of writes.
    `yields_to_rescue` says whether a run that has not begun is to leave the CPU to another etcd's rescue.
    While a run `waits_for_writes`, it has the wait of one that `waits_for_room`, but skips no leader.
    """

    request: RunRequest
    environment: Environment
    leadership: LeadershipCheck
    recorder: EventRecorder
    clock: Clock
    stop: asyncio.Event = field(default_factory=asyncio.Event)
    timing: Timing = field(default_factory=Timing)
    instrumentation: Instrumentation = field(default_factory=Instrumentation)
    count_reclaimed: Callable[[int, int], None] | None = None
    """Takes the ID of a member that was defragmented, and the bytes that it gave back."""
    is_wanted: Callable[[], Awaitable[bool]] | None = None
    holds_burst: Callable[[], bool] = bool
    presence: Presence | None = None
    yields_to_rescue: Callable[[], bool] = bool
    waits_for_writes: Callable[[], bool] = bool

    @property
    def is_rescue(self) -> bool:
        """Whether the run is part of a rescue. No other follows the `presence` of members."""
        return self.presence is not None
