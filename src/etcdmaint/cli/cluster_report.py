"""Reports every member of a cluster, its lock and its history. Sizes are in bytes."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from etcdmaint.cli.connection import ConnectionOptions
from etcdmaint.cli.console import CommandResult, print_line, print_table
from etcdmaint.errors import AuthenticationRequired, EtcdError, PermissionDenied
from etcdmaint.quantities import format_bytes, rough_duration

if TYPE_CHECKING:
    from etcdmaint.api.connection import ForecastStatus
    from etcdmaint.compaction.manual import History
    from etcdmaint.defrag.lock import HeldLock
    from etcdmaint.etcd.types import AlarmKind, Member
    from etcdmaint.health.observation import Observation


REFUSALS = (PermissionDenied, AuthenticationRequired)
"""What etcd says only once it has read."""
METRICS_SECONDS = 2.0
"""A member's /metrics answer in milliseconds, if at all: a host that is gone is not waited for longer."""

_COLUMNS = (
    *("MEMBER", "ROLE", "DB SIZE", "IN USE", "RECLAIMABLE", "QUOTA", "LAG", "ALARMS", "DEFRAG"),
    *("ID", "ENDPOINT", "VERSION", "TERM"),
)
_NARROW = 9
_NUMBERS = frozenset({"DB SIZE", "IN USE", "RECLAIMABLE", "QUOTA", "LAG", "TERM"})


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberReport:
    """One member; `error` says why it has no figures. As etcd tells it, a `quota` of -1 is none."""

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
    return "?" if size is None else format_bytes(size)


@dataclass(frozen=True, slots=True)
class Holder:
    """Who holds the cluster's lock, for which run, since when, and which member is in flight (D60)."""

    holder: str
    run: str
    since: str
    member_id: int | None


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterReport(CommandResult):
    """The whole cluster. `lock` is None where no run holds it, and where `lock_error` says why that is not
    known; `read_error` says why no linearizable read is answered (H2). `alarms` are those of no member.
    `compaction` is a sentence on how far `history` is compacted, and what compact_rev_key says of it (C30)."""

    cluster_id: int
    members: tuple[MemberReport, ...]
    alarms: tuple[AlarmKind, ...]
    lock: Holder | None
    lock_error: str | None
    read_error: str | None
    history: History | None
    compacted_at: datetime | None
    compaction: str
    forecast: ForecastStatus | None = None

    def tell(self, *, wide: bool) -> None:
        """A line for each member, and a sentence for whatever is the cluster's."""
        width = len(_COLUMNS) if wide else _NARROW
        rows = [member.cells()[:width] for member in self.members]
        print_table(_COLUMNS[:width], rows, numbers=_NUMBERS)
        print_line()
        for kind in self.alarms:
            print_line(f"Alarm {kind} is armed for the cluster.")
        if self.read_error:
            print_line(f"No linearizable read is answered: {self.read_error}")
        print_line(self.compaction)
        if self.forecast is not None:
            print_line(f"In use: {self.forecast.in_use}. File: {self.forecast.file}.")
        print_line(self._lock_line())

    def _lock_line(self) -> str:
        from etcdmaint.defrag.lock import age, shown

        if self.lock_error:
            return f"Whether a run holds the lock of this cluster is not known: {self.lock_error}"
        if (lock := self.lock) is None:
            return "No run holds the lock of this cluster."
        names = {member.member_id: member.name for member in self.members}
        busy = ""
        if lock.member_id is not None:
            busy = f", defragmenting {names.get(lock.member_id, f'{lock.member_id:016x}')}"
        since = age(lock.since, datetime.now(UTC))
        run_name = f" for {lock.run}" if lock.run else ""
        return f"The lock of this cluster is held by {shown(lock.holder)}{run_name}{since}{busy}."


async def survey(connection: ConnectionOptions) -> ClusterReport:
    """Ask all members at once; each question takes at most --command-timeout."""
    from etcdmaint.compaction.manual import read_history
    from etcdmaint.defrag.lock import read_lock
    from etcdmaint.etcd.cluster import ask_any
    from etcdmaint.health.observation import Observation

    timeout = connection.command_timeout

    async def any_answer(question: Any) -> Any:
        try:
            async with asyncio.timeout(timeout):
                _, answer = await ask_any(cluster, lambda one: question(one, timeout=timeout))
        except TimeoutError:
            return EtcdError(f"no answer within {timeout:g} s")
        except EtcdError as error:
            return error
        return answer

    async with await connection.open() as cluster:
        async with asyncio.TaskGroup() as group:
            statuses = group.create_task(cluster.statuses(timeout))
            limit = min(timeout, METRICS_SECONDS)
            scrapes = {
                member.id: group.create_task(cluster.metrics(member.id, timeout=limit))
                for member in cluster.members
            }
            lock = group.create_task(any_answer(read_lock))
            history = group.create_task(any_answer(read_history))
            forecast = group.create_task(read_forecast(connection))
        endpoints = {}
        for member in cluster.members:
            with contextlib.suppress(EtcdError):
                endpoints[member.id] = cluster.endpoint(member.id).url
        return report_of(
            cluster.cluster_id,
            Observation(
                members=cluster.members,
                statuses=statuses.result(),
                metrics={member_id: scrape.result() for member_id, scrape in scrapes.items()},
            ),
            endpoints=endpoints,
            lock=lock.result(),
            history=history.result(),
            quota_bytes=connection.target.quota_bytes,
            forecast=forecast.result(),
        )


async def read_forecast(connection: ConnectionOptions) -> ForecastStatus | None:
    """Read the operator's forecast from the EtcdConnection; None if the command line names none."""
    if (ref := connection.object_name) is None:
        return None
    from etcdmaint.api.connection import ETCD_CONNECTIONS, EtcdConnectionStatus, ForecastStatus
    from etcdmaint.kube.client import KubeError

    found, unknown = ForecastStatus(), "not known: the operator has not measured this etcd"
    try:
        async with asyncio.timeout(connection.command_timeout), connection.kubernetes.api() as api:
            obj = await api.get(ETCD_CONNECTIONS, ref.namespace, ref.name)
            found = EtcdConnectionStatus.of(obj).forecast or found
    except (KubeError, TimeoutError) as error:
        unknown = f"not known: {error or 'no answer in time'}"
    words = {"in_use": found.in_use or unknown, "file": found.file or unknown}
    return found.model_copy(update=words)


def report_of(
    cluster_id: int,
    observation: Observation,
    *,
    endpoints: dict[int, str],
    lock: HeldLock | EtcdError | None,
    history: History | EtcdError,
    quota_bytes: int | None = None,
    forecast: ForecastStatus | None = None,
) -> ClusterReport:
    """Put the answers together; `quota_bytes` is for members that do not tell their quota."""
    lock_error = str(lock) if isinstance(lock, EtcdError) else None
    told = [each.last_compaction for each in observation.metrics.values() if each]
    seconds = max((each for each in told if each), default=None)
    compacted_at = datetime.fromtimestamp(seconds, UTC) if seconds else None
    holder = None
    if lock is not None and not isinstance(lock, EtcdError):
        value = lock.value
        holder = Holder(value.holder, value.run, value.since, value.member)
    return ClusterReport(
        cluster_id=cluster_id,
        members=tuple(
            _member(member, observation, endpoints.get(member.id), quota_bytes)
            for member in sorted(observation.members, key=lambda member: member.name)
        ),
        alarms=tuple(sorted({a.kind for a in observation.alarms if not a.member_id})),
        lock=holder,
        lock_error=lock_error,
        # A refusal for lack of rights is an answer too.
        read_error=None if isinstance(lock, REFUSALS) else lock_error,
        history=None if isinstance(history, EtcdError) else history,
        compacted_at=compacted_at,
        compaction=_compaction(history, compacted_at),
        forecast=forecast,
    )


def _member(
    member: Member, observation: Observation, endpoint: str | None, told: int | None
) -> MemberReport:
    found, answer = observation.status(member.id), observation.statuses.get(member.id)
    lead, name = observation.status(observation.leader), observation.name(member.id)
    metrics = observation.metrics.get(member.id)
    inflight = metrics.defrag_inflight if metrics else None
    # D21: what etcd does not tell itself, its metrics may, or its EtcdConnection.
    quotas = (found and found.db_size_quota, metrics and metrics.quota, told)
    role, error = None, None
    figures: dict[str, Any] = {}
    if found is not None:
        role = "leader" if found.leader == member.id else "follower"
        figures = {
            "version": found.version,
            "db_size": found.db_size,
            "db_size_in_use": found.db_size_in_use,
            "reclaimable": max(0, found.db_size - found.db_size_in_use),
            "raft_term": found.raft_term,
            "lag": max(0, lead.raft_index - found.raft_applied_index) if lead else None,
        }
    elif inflight:
        error = f"{name} does not answer because it is being defragmented ({endpoint})"
    else:
        error = f"{name} gives no status: {answer}"
    if member.is_learner or not member.started:
        role = "learner" if member.is_learner else "unstarted"
    return MemberReport(
        name=name,
        member_id=member.id,
        endpoint=endpoint,
        role=role,
        quota=next((int(quota) for quota in quotas if quota), None),
        alarms=tuple(sorted(a.kind for a in observation.alarms if a.member_id == member.id)),
        defragmenting=None if inflight is None else inflight > 0,
        error=error,
        **figures,
    )


def _compaction(history: History | EtcdError, compacted_at: datetime | None) -> str:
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
    """Say what is unusual about the two revisions; "" if the elected compactor has compacted."""
    if not history.key_version:
        return "No compactor takes part in its election: there is no key compact_rev_key."
    if history.key_revision is None:
        return "The key compact_rev_key holds no revision: a client that is no compactor wrote it."
    if history.compacted_revision > history.key_revision:
        return (
            "History was compacted without the election: by etcdctl compact, etcd's auto-compaction, or "
            f"etcdmaint while NOSPACE was armed. The key compact_rev_key says {history.key_revision}."
        )
    if history.compacted_revision < history.key_revision:
        return (
            "The compactor that won the last election has not compacted: the key compact_rev_key says "
            f"{history.key_revision}."
        )
    return ""
