"""May the cluster be touched now? Judged from what etcd itself says, not from Kubernetes objects.

Under NOSPACE every Pod of an etcd is NotReady, so a gate on readiness would refuse exactly the clusters
that need help (D10). `observe` looks, `judge` decides; the decision is pure.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.errors import (
    AuthenticationRequired,
    ClusterNotHealthy,
    EtcdError,
    LearnerRefused,
    PermissionDenied,
)
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import Alarm, AlarmKind, DesiredMember, Member, MemberStatus, format_id
from etcdmaint.health._defragmenting import DEFRAGMENTING, find_defragmenting, with_backup
from etcdmaint.quantities import format_count, format_part

START_LAG = 1000
"""Raft entries that a voter may be behind when a member's turn begins (D14)."""

SETTLED_LAG = 100
"""… and between two turns."""

_ALARM = re.compile(r"(?:memberID:(\d+))?\s*alarm:(\w+)")


@dataclass(frozen=True, slots=True, kw_only=True)
class Observation:
    """What the members said at about one instant.

    `leader_committed` was sampled before the statuses, so that comparing with it errs on the safe side: it
    is the highest that any member knew to be committed, which is the leader's where there is one.
    `busy` has, for each member whose /metrics cannot be read, the error of a backend read, if it failed.
    `down` are members that do not answer and that a person accepts as down: they are not in `members`.
    """

    members: tuple[Member, ...]
    statuses: Mapping[int, MemberStatus | EtcdError]
    metrics: Mapping[int, MemberMetrics | None] = field(default_factory=dict)
    busy: Mapping[int, EtcdError] = field(default_factory=dict)
    leader_committed: int = 0
    names: Mapping[int, str] = field(default_factory=dict)
    down: tuple[Member, ...] = ()

    @property
    def voters(self) -> tuple[Member, ...]:
        """All but the learners."""
        return tuple(member for member in self.members if not member.is_learner)

    def status(self, member_id: int) -> MemberStatus | None:
        """What the member said, None when it did not answer."""
        status = self.statuses.get(member_id)
        return status if isinstance(status, MemberStatus) else None

    def voices(self) -> Iterator[tuple[str, MemberStatus]]:
        """The voters that have answered, each with its name."""
        for member in self.voters:
            if (status := self.status(member.id)) is not None:
                yield self.name(member.id), status

    @property
    def leader(self) -> int:
        """The member that the voters call leader; 0 when they do not agree."""
        views = {status.leader for _, status in self.voices()}
        return views.pop() if len(views) == 1 else 0

    @property
    def alarms(self) -> frozenset[Alarm]:
        """Every armed alarm that any member names (D15). Member ID 0: etcd does not say whose."""
        found = set()
        for member in self.members:
            status = self.status(member.id)
            for text in status.errors if status else ():
                for match in _ALARM.finditer(text):
                    if match[2] in AlarmKind.__members__:
                        found.add(Alarm(int(match[1] or 0), AlarmKind[match[2]]))
        return frozenset(found)

    @property
    def is_full(self) -> bool:
        """Whether any member names an armed NOSPACE alarm."""
        return any(alarm.kind is AlarmKind.NOSPACE for alarm in self.alarms)

    def name(self, member_id: int) -> str:
        """What people call the member."""
        if member_id in self.names:
            return self.names[member_id]
        named = {member.id: member.name for member in (*self.members, *self.down)}
        name = named.get(member_id)
        if not name:
            return format_id(member_id)
        # A record has one row for each name, and etcd lets two members have the same.
        twice = list(named.values()).count(name) > 1
        return f"{name}-{format_id(member_id)}" if twice else name


async def observe(
    cluster: ClusterClient,
    *,
    timeout: float,
    metrics_timeout: float | None = None,
    names: Mapping[int, str] | None = None,
    accept_down: Collection[str] = (),
    also_down: Callable[[Mapping[int, MemberStatus | EtcdError]], Collection[str]] | None = None,
    late_pages: Mapping[int, float] | None = None,
) -> Observation:
    """Read the member list, every member's Status and, with `metrics_timeout`, its activity.

    Costs two Status RPCs a member, and one scrape of /metrics. Raises EtcdError when no member gives a
    member list; a member that does not answer is part of the observation, unless `accept_down` names it,
    or `also_down` does when it is given the answers. `late_pages` has a longer `metrics_timeout` for some
    members. It does not apply once a member tells of an error, such as NOSPACE.
    """
    await cluster.refresh()
    names = dict(names or {})
    first = await cluster.statuses(timeout)
    silent = {member_id for member_id, found in first.items() if isinstance(found, EtcdError)}
    accept_down = {*accept_down, *(also_down(first) if also_down else ())}
    down = tuple(m for m in cluster.members if m.id in silent and m.is_among(accept_down))
    members = tuple(member for member in cluster.members if member not in down)
    incomplete = any(member.id in silent for member in members)
    metrics: dict[int, MemberMetrics | None] = {}
    if incomplete or metrics_timeout is not None:
        metrics.update(await find_defragmenting(cluster, first, metrics_timeout))
    if incomplete:
        return Observation(members=members, statuses=first, metrics=metrics, names=names, down=down)
    # Sampled in the first round: what a member has applied by the second one can only be compared in its
    # favour if it really has it. Not "the leader's": in an election nobody might be it.
    committed = [s.raft_index for s in first.values() if isinstance(s, MemberStatus)]
    has_errors = any(s.errors for s in first.values() if isinstance(s, MemberStatus))
    longer = {} if has_errors else late_pages or {}
    busy: dict[int, EtcdError] = {}

    async def read_activity(member_id: int, seconds: float) -> None:
        metrics[member_id], error = await activity(cluster, member_id, timeout, seconds)
        if error is not None:
            busy[member_id] = error

    # These come first, so that the other answers do not grow old behind them.
    if slow := [member.id for member in members if member.id in longer]:
        await asyncio.gather(*(read_activity(each, longer[each]) for each in slow))
    statuses = await cluster.statuses(timeout)
    if metrics_timeout is not None:
        others = (member.id for member in members if member.id not in longer)
        await asyncio.gather(*(read_activity(each, metrics_timeout) for each in others))
    return Observation(
        members=members,
        statuses=statuses,
        metrics=metrics,
        busy=busy,
        leader_committed=max(committed, default=0),
        names=names,
        down=down,
    )


async def activity(
    cluster: ClusterClient, member_id: int, timeout: float, metrics_timeout: float
) -> tuple[MemberMetrics | None, EtcdError | None]:
    """The member's metrics; where they do not tell, the error of a read of its backend (D16)."""
    metrics = await cluster.metrics(member_id, timeout=metrics_timeout)
    if metrics is not None and metrics.defrag_inflight is not None:
        return metrics, None
    return metrics, await _read_backend(cluster, member_id, timeout)


async def _read_backend(cluster: ClusterClient, member_id: int, timeout: float) -> EtcdError | None:
    """Read one key from the member's own backend, which blocks while it defragments.

    None when it answered; a refusal for lack of rights is an answer.
    """
    try:
        await cluster.client(member_id).range(LOCK_KEY, serializable=True, timeout=timeout)
    except (PermissionDenied, AuthenticationRequired, LearnerRefused):
        return None
    except EtcdError as error:
        return error
    return None


Objections = Iterator[tuple[str, str]]
"""Reasons with a sentence each; only the first one counts, so each check may rely on those before it."""


def judge(
    observation: Observation,
    *,
    desired: Collection[DesiredMember] | None = None,
    lag: int = START_LAG,
) -> None:
    """Raise ClusterNotHealthy with the first thing that stands against touching a member (D10 to D16)."""
    for check in (
        _presence(observation),
        _agreement(observation, desired),
        leadership_objections(observation),
        _corruption(observation),
        _activities(observation),
        _lag(observation, lag),
    ):
        for reason, why in check:
            raise ClusterNotHealthy(reason, why)


def _defragmentation(seen: Observation, member_id: int) -> Objections:
    if (metrics := seen.metrics.get(member_id)) and metrics.defrag_inflight:
        told = f"member {seen.name(member_id)} is being defragmented"
        yield DEFRAGMENTING, with_backup(told, metrics)


def _presence(seen: Observation) -> Objections:
    # It comes first, because no run can go on without such a member.
    for member in (*seen.members, *seen.down):
        if seen.status(member.id) is None:
            yield from _defragmentation(seen, member.id)
    for member in seen.members:
        name, status = seen.name(member.id), seen.statuses.get(member.id)
        if not member.started:
            yield "MemberNotStarted", f"member {name} was added but has never started"
        elif isinstance(status, EtcdError):
            told = str(status)
            yield status.reason, told if name in told else f"member {name}: {told}"
        elif status is None:
            yield "MemberUnreachable", f"member {name} was not asked"


def _agreement(seen: Observation, desired: Collection[DesiredMember] | None) -> Objections:
    if desired is None:
        return
    if len(desired) != len(seen.members):
        members = format_count(len(desired), "member is", "members are")
        told = f"{members} desired, etcd lists {len(seen.members)}"
        yield "MembersDisagree", told
    for wanted in desired:
        if not any(wanted.means(member.id, member.name) for member in seen.members):
            yield "MembersDisagree", f"member {wanted.name} is desired, but etcd does not list it"


def leadership_objections(seen: Observation) -> Objections:
    """What shows that the voters have no quorum, or no single leader."""
    answering = len(seen.voters)
    voters = answering + sum(not member.is_learner for member in seen.down)
    if 2 * answering <= voters:
        answer = format_part(answering, voters, "voter", "answers", "answer")
        yield "NoQuorum", f"{answer}, which is no majority"
    leaders: dict[int, str] = {}
    terms: dict[int, str] = {}
    for name, status in seen.voices():
        if status.leader == 0:
            yield "NoLeader", f"member {name} sees no leader"
        leaders.setdefault(status.leader, name)
        terms.setdefault(status.raft_term, name)
    if len(leaders) != 1:
        told = ", ".join(f"{name} says {seen.name(leader)}" for leader, name in leaders.items())
        yield "LeaderDisagreement", f"the members name different leaders: {told}"
    if len(terms) != 1:
        told = ", ".join(f"{name} is in {term}" for term, name in terms.items())
        yield "TermDisagreement", f"the members are in different raft terms: {told}"
    if seen.leader in {member.id for member in seen.down}:
        yield "LeaderUnknown", f"the leader {seen.name(seen.leader)} is down"
    elif seen.leader not in {member.id for member in seen.voters}:
        told = f"the leader {format_id(seen.leader)} is no voter in the member list"
        yield "LeaderUnknown", told


def _corruption(seen: Observation) -> Objections:
    for alarm in seen.alarms:
        if alarm.kind is AlarmKind.CORRUPT:
            whose = seen.name(alarm.member_id) if alarm.member_id else "the cluster"
            yield "CorruptAlarm", f"the CORRUPT alarm is armed for {whose}"


def _activities(seen: Observation) -> Objections:
    for member in (*seen.members, *seen.down):
        name, status = seen.name(member.id), seen.status(member.id)
        metrics = seen.metrics.get(member.id)
        if status is not None and status.downgrade_enabled:
            yield "DowngradeEnabled", "a downgrade of the cluster is under way"
        if fault := seen.busy.get(member.id):
            yield "MemberBusy", f"member {name} does not answer a read of its backend: {fault}"
        if metrics is None:
            continue
        yield from _defragmentation(seen, member.id)
        if metrics.snapshot_streams:
            yield "SnapshotInProgress", f"member {name} is streaming a snapshot"
        if metrics.raft_snapshots_in_flight:
            told = f"member {name} is sending or receiving a raft snapshot"
            yield "RaftSnapshotInProgress", told


def _lag(seen: Observation, allowed: int) -> Objections:
    for name, status in seen.voices():
        behind = seen.leader_committed - status.raft_applied_index
        if behind > allowed:
            told = f"member {name} is {behind} raft entries behind, {allowed} are allowed"
            yield "RaftLag", told
