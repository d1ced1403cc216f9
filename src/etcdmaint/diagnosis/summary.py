"""Summarizes an etcd cluster for the reports of `status` and `diagnose`: its members, lock and history.

`read_summary` takes a *survey*, which is every member's status and /metrics, and `summarize` turns it into a
`ClusterSummary`. What no member reports is None, never a guess. Sizes are in bytes.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from fractions import Fraction
from typing import TYPE_CHECKING, Any, TypeVar

from etcdmaint.compaction.manual import History, read_history
from etcdmaint.defrag.locking.lock import HeldLock, read_lock
from etcdmaint.errors import AuthenticationRequired, EtcdError, PermissionDenied
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.etcd.types import AlarmKind, Member
from etcdmaint.health.check_result import Check
from etcdmaint.health.checks.availability import ArmedAlarm, armed_alarms
from etcdmaint.health.checks.checklist import run_checks
from etcdmaint.health.defragmenting import append_backup_hint
from etcdmaint.health.room.disk import Disk, Volumes
from etcdmaint.health.survey import Survey, take_survey
from etcdmaint.quantities import format_size, rough_duration
from etcdmaint.task_group import TaskGroup

if TYPE_CHECKING:
    from etcdmaint.api.connection import ForecastStatus

T = TypeVar("T")
REFUSALS = (PermissionDenied, AuthenticationRequired)
"""Errors that etcd returns only after a linearizable read has found a majority."""

NO_ELECTION = (
    "No compaction election is recorded: there is no key compact_rev_key. "
    "A compactor that has just started writes it after its first interval."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberReport:
    """One member's line of the summary. `error` says why it has no figures.

    - `quota`: -1 for none, as etcd reports it.
    - `lag`: how many of the leader's raft entries it has not applied yet.
    - `sends_backup`: whether a snapshot is being read from it. With `hides_backup`, its metrics may miss one.
    """

    name: str
    member_id: int
    endpoint: str | None
    role: str | None
    version: str | None = None
    db_size: int | None = None
    db_size_in_use: int | None = None
    reclaimable: int | None = None
    quota: int | None
    raft_term: int | None = None
    lag: int | None = None
    alarms: tuple[AlarmKind, ...]
    defragmenting: bool | None
    error: str | None
    unreachable: UnreachableReason | None = None
    raft_index: int | None = None
    raft_applied_index: int | None = None
    reclaimable_percent: float | None = None
    quota_source: str | None = None
    peer_urls: tuple[str, ...] = ()
    sends_backup: bool = field(default=False, metadata={"shown": False})
    hides_backup: bool = field(default=False, metadata={"shown": False})
    disk: Disk | None = field(default=None, repr=False, metadata={"shown": False})

    @property
    def size_limit_bytes(self) -> int | None:
        """The size of the file at which the quota or the volume ends, whichever is first; None if not known."""
        quota = self.quota if (self.quota or 0) > 0 else None
        return min(
            filter(
                None,
                (quota, self.disk.db_size_limit_before_quota(self.quota) if self.disk else None),
            ),
            default=None,
        )

    @property
    def may_be_down(self) -> bool:
        """Whether it fails to answer in a way that a stopped member does."""
        return bool(self.error) and (self.unreachable or UnreachableReason.UNKNOWN).may_be_down

    @property
    def usage(self) -> Fraction:
        """The file's share of the quota; 0 without a known quota."""
        quota = self.quota or 0
        return Fraction(self.db_size or 0, quota) if quota > 0 else Fraction(0)

    @property
    def size_of_quota(self) -> str:
        """The file's size and the quota in words, such as "1Gi of its quota of 2Gi"."""
        return _size(self.db_size) + (f" of its quota of {_size(self.quota)}" if self.usage else "")

    def cells(self) -> list[str]:
        """Return the member's line of the table."""
        free = _size(self.reclaimable)
        if self.reclaimable is not None:
            free += f" ({100 * self.reclaimable / (self.db_size or 1):.0f}%)"
        return [
            self.name,
            self.role or "?",
            _size(self.db_size),
            _size(self.db_size_in_use),
            free,
            "none" if (self.quota or 0) < 0 else _size(self.quota),
            _text(self.lag),
            ",".join(self.alarms) or ("?" if self.error else "-"),
            {True: "running", False: "-", None: "?"}[self.defragmenting],
            f"{self.member_id:016x}",
            *map(_text, (self.endpoint, self.version, self.raft_term)),
        ]


def _text(value: object) -> str:
    return "?" if value is None else str(value)


def _size(size: int | None) -> str:
    return "?" if size is None else format_size(size)


@dataclass(frozen=True, slots=True)
class LockHolderReport:
    """Who holds the cluster's lock, for which run, since when, and which member is in flight."""

    holder: str
    run: str
    since: str
    member_id: int | None


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSummary:
    """The whole cluster.

    - `alarms`: those that belong to no member.
    - `lock`: None if no run holds it, or if `lock_error` says why that is not known.
    - `read_error`: why no linearizable read is answered.
    - `compaction`: a sentence on how far `history` is compacted, and what compact_rev_key says of it.
    """

    cluster_id: int
    members: tuple[MemberReport, ...]
    alarms: tuple[AlarmKind, ...]
    lock: LockHolderReport | None
    lock_error: str | None
    read_error: str | None
    history: History | None
    compacted_at: datetime | None
    compaction: str
    forecast: ForecastStatus | None = None
    armed_alarms: tuple[ArmedAlarm, ...] = ()
    checks: tuple[Check, ...] = ()


async def read_summary(
    cluster: ClusterClient,
    *,
    timeout: float,
    quota_bytes: int | None,
    count_keys: bool = False,
    volumes: Volumes,
) -> tuple[Survey, ClusterSummary]:
    """Take a survey, and read the lock and the history meanwhile. The arguments are `take_survey`'s."""

    async def any_answer(question: Callable[..., Awaitable[T]]) -> T | EtcdError:
        try:
            async with asyncio.timeout(timeout):
                return (await ask_any_voter(cluster, lambda one: question(one, timeout=timeout)))[1]
        except TimeoutError:
            return EtcdError(f"no answer within {timeout:g} s")
        except EtcdError as error:
            return error

    # The read of the lock also serves as the survey's test of a majority.
    async def read() -> EtcdError | None:
        return read_error_of(await lock)

    async with TaskGroup() as group:
        lock = group.create_task(any_answer(read_lock))
        history_task = group.create_task(any_answer(read_history))
        survey = await take_survey(
            cluster,
            read(),
            now=time.time(),
            timeout=timeout,
            quota_bytes=quota_bytes,
            count_keys=count_keys,
        )
    if isinstance(history := history_task.result(), History):
        survey = replace(survey, compacted_revision=history.compacted_revision)
    survey = survey.with_disks(volumes)
    endpoints = {}
    for member in cluster.members:
        with contextlib.suppress(EtcdError):
            endpoints[member.id] = cluster.endpoint(member.id).url
    return survey, summarize(survey, endpoints, lock.result(), history)


def read_error_of(answer: object) -> EtcdError | None:
    """Return the error of a linearizable read. A refusal for lack of rights is an answer."""
    return answer if isinstance(answer, EtcdError) and not isinstance(answer, REFUSALS) else None


def summarize(
    survey: Survey,
    endpoints: dict[int, str],
    lock: HeldLock | EtcdError | None,
    history: History | EtcdError,
) -> ClusterSummary:
    """Return the summary of a survey, with the results of reading the lock and the history."""
    observation = survey.observation
    alarms = armed_alarms(survey.observation)
    lock_error = str(lock) if isinstance(lock, EtcdError) else None
    compaction_times = [
        each.last_compaction_unix_time for each in observation.metrics.values() if each
    ]
    seconds = max((each for each in compaction_times if each), default=None)
    compacted_at = datetime.fromtimestamp(seconds, UTC) if seconds else None
    holder = None
    if lock is not None and not isinstance(lock, EtcdError):
        value = lock.value
        holder = LockHolderReport(value.holder, value.run, value.since, value.member)
    return ClusterSummary(
        cluster_id=survey.cluster_id,
        members=tuple(
            _member(member, survey, endpoints.get(member.id))
            for member in sorted(observation.members, key=lambda member: member.name)
        ),
        alarms=tuple(sorted({each.alarm for each in alarms if each.member is None})),
        lock=holder,
        lock_error=lock_error,
        read_error=str(survey.read_error) if survey.read_error else None,
        history=None if isinstance(history, EtcdError) else history,
        compacted_at=compacted_at,
        compaction=_compaction(history, compacted_at),
        armed_alarms=alarms,
        checks=run_checks(survey),
    )


def _member(member: Member, survey: Survey, endpoint: str | None) -> MemberReport:
    """Return one member's report, from its status, its metrics and the leader's status."""
    observation = survey.observation
    status = observation.status(member.id)
    answer = observation.statuses.get(member.id)
    # A member that is cut off names no leader, and its lag is the one that matters.
    # So take the leader on which the voters that have answered (`voter_statuses`) agree.
    leader_ids = {voter_status.leader for _, voter_status in observation.voter_statuses()} - {0}
    leader_status = observation.status(leader_ids.pop()) if len(leader_ids) == 1 else None
    name = observation.name(member.id)
    metrics = observation.metrics.get(member.id)
    inflight = metrics.defrag_inflight if metrics else None
    quotas = {
        "status": status and status.db_size_quota,
        "metrics": metrics and metrics.quota,
        "spec": survey.quota_bytes,
    }
    role = None
    error = None
    figures: dict[str, Any] = {}
    if status is not None:
        role = "leader" if status.leader == member.id else "follower"
        figures = {
            "version": status.version,
            "db_size": status.db_size,
            "db_size_in_use": status.db_size_in_use,
            "reclaimable": (free := max(0, status.db_size - status.db_size_in_use)),
            "reclaimable_percent": round(100 * free / (status.db_size or 1), 1),
            "raft_index": status.raft_index,
            "raft_applied_index": status.raft_applied_index,
            "raft_term": status.raft_term,
            "lag": max(0, leader_status.raft_index - status.raft_applied_index)
            if leader_status
            else None,
        }
    # It gives no status, but its metrics show a running defragmentation.
    elif inflight:
        error = f"{name} does not answer because it is being defragmented ({endpoint})"
        error = append_backup_hint(error, metrics)
    else:
        error = f"{name} gives no status: {answer}"
    if member.is_learner or not member.started:
        role = "learner" if member.is_learner else "unstarted"
    return MemberReport(
        name=name,
        member_id=member.id,
        endpoint=endpoint,
        role=role,
        peer_urls=tuple(member.peer_urls),
        quota=survey.quota(member.id),
        disk=survey.disks.get(member.id),
        quota_source=next((source for source, quota in quotas.items() if quota), None),
        unreachable=why_unreachable(answer) if isinstance(answer, EtcdError) else None,
        alarms=tuple(sorted(a.kind for a in observation.alarms if a.member_id == member.id)),
        defragmenting=None if inflight is None else inflight > 0,
        error=error,
        sends_backup=bool(metrics and metrics.snapshot_streams),
        hides_backup=bool(metrics and metrics.undercounts_grpc_calls),
        **figures,
    )


def _compaction(history: History | EtcdError, compacted_at: datetime | None) -> str:
    """Say how far and when history was compacted, and what is unusual about that."""
    if isinstance(history, EtcdError):
        return f"How far history is compacted is not known: {history}"
    text = "History has never been compacted"
    if history.compacted_revision:
        text = f"History is compacted to revision {history.compacted_revision}"
        if compacted_at:
            ago = max(0.0, (datetime.now(UTC) - compacted_at).total_seconds())
            text += f", {rough_duration(ago)} ago"
    return f"{text}; etcd is at revision {history.revision}. {_by_whom(history)}".strip()


def _by_whom(history: History) -> str:
    """Say how the compacted revision differs from that in compact_rev_key; "" if they agree.

    kube-apiservers elect their compactor by writing the revision into that key, and the winner then compacts.
    """
    if not history.key_version:
        return NO_ELECTION
    if history.key_revision is None:
        return "The key compact_rev_key holds no revision: a client that is no compactor wrote it."
    if history.compacted_revision > history.key_revision:
        return (
            "History was compacted without the election: by etcdctl compact, etcd's auto-compaction, or "
            f"etcdmaint in steps or under NOSPACE. The key compact_rev_key says {history.key_revision}."
        )
    if history.compacted_revision < history.key_revision:
        return (
            "The compactor that won the last election has not compacted: the key compact_rev_key says "
            f"{history.key_revision}."
        )
    return ""
