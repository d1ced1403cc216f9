"""Has the cluster of an object compacted for as long as the object asks for it, and says how that goes.

EtcdConnections ask by their spec, EtcdClusters by an annotation. The election itself is in compaction/.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import Final

from etcdmaint.api.conditions import Condition
from etcdmaint.api.connection import AwaitedCompaction
from etcdmaint.api.fields import MIN_KUBERNETES_COMPACTION_INTERVAL, format_time
from etcdmaint.api.metadata import is_paused
from etcdmaint.api.names import PAUSED_ANNOTATION
from etcdmaint.api.vocabulary import Severity
from etcdmaint.compaction.compactor import Compactor, Compactors, Participant
from etcdmaint.compaction.progress import Progress, longest_gap
from etcdmaint.errors import EtcdError, EtcdmaintError, NoDiskSpace, PermissionDenied, SpaceExceeded
from etcdmaint.etcd.cluster import ask_any
from etcdmaint.etcd.types import format_id
from etcdmaint.handlers.clusters._compaction_interval import wanted_interval
from etcdmaint.handlers.clusters._compaction_wait import CompactionWait
from etcdmaint.handlers.clusters.etcd_monitor import PROBE_TIMEOUT, EtcdMonitor
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.health.consistency import MembersDiffer
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability import metrics
from etcdmaint.observability.observers import forget_rounds
from etcdmaint.protection._rescue.copies import RoundDiskCheck
from etcdmaint.quantities import format_duration

STALLED: Final = "CompactionStalled"
TOO_SHORT: Final = "IntervalTooShort"
_STARTING: Final = "Starting"


class CompactionRequest:
    """What one object asks for, and the compactor that works because of it.

    `told`: the reason of the object's condition Compacting, as an earlier process left it.
    `is_wanted`: as in `Participant`. `posts_events` is for the replica that leads, which also asks etcd
    whether the other compactors do what they announce.
    """

    def __init__(
        self,
        deps: Dependencies,
        compactors: Compactors,
        ref: ObjectRef,
        etcd: EtcdMonitor,
        told: str,
        is_wanted: Callable[[], Awaitable[bool]] | None = None,
        *,
        posts_events: bool = True,
    ) -> None:
        self.compactor: Compactor | None = None
        self.is_withheld = False
        self._deps = deps
        self._compactors = compactors
        self._ref = ref
        self._etcd = etcd
        self._is_wanted = is_wanted
        self._posts_events = posts_events
        self._participant: Participant | None = None
        self._check = RoundDiskCheck(deps.clock, PROBE_TIMEOUT)
        self._asked_at: float | None = None
        self._followed: Progress | None = None
        self._wait: CompactionWait | None = None
        self._told = told if told in (STALLED, TOO_SHORT) else ""

    @property
    def stalled(self) -> bool | None:
        """Whether nothing was compacted for more than two intervals; None where the object asks for nothing."""
        return None if self._asked_at is None else self._told == STALLED

    @property
    def awaited(self) -> AwaitedCompaction | None:
        """The wait for a compaction that the next leading replica has to continue."""
        return self._wait.awaited if self._wait else None

    async def reconcile(self, obj: Json, interval: float) -> Condition | None:
        """Have the cluster compacted every `interval` seconds, 0 for never.

        The condition Compacting to be, None where the object asks for nothing. Raises EtcdError.
        """
        metadata = obj["metadata"]
        if interval <= 0 or metadata.get("deletionTimestamp"):
            self.stop()
            return None
        if is_paused(metadata.get("annotations")):
            self._withhold()
            return Condition(
                False, "Paused", f"The annotation {PAUSED_ANNOTATION} stops compaction."
            )
        if self._asked_at is None:
            self._asked_at = self._deps.clock.monotonic()
        short = interval < MIN_KUBERNETES_COMPACTION_INTERVAL
        if short and await _stores_kubernetes(self._etcd):
            self._withhold()
            condition = _too_short(interval)
        else:
            self.is_withheld = False
            self._join(interval)
            if self._posts_events:
                await self._confirm()
                await self._continue_wait(obj, interval)
            condition = self._condition(interval)
        if self._posts_events:
            self._tell(condition)
        return condition

    def is_current(self, obj: Json) -> bool:
        """Whether the object still asks for the interval that is in use. `reconcile` can lag behind an edit."""
        joined = self._participant
        return joined is not None and joined.interval == wanted_interval(self._ref.resource, obj)

    def release(self) -> None:
        """Stop, and remove the object's count of rounds unless this process still holds rounds for it."""
        self.stop()
        if not any(each.owner == self._ref.key for each in self._compactors):
            forget_rounds(*self._ref.key)

    def stop(self) -> None:
        """The object asks no more, or is gone."""
        if self._participant is not None:
            self._compactors.leave(self._participant)
        if self._followed is not None:
            self._followed.outcome.unfollow()
        self.compactor = self._participant = self._asked_at = self._followed = None
        self._wait = None
        self.is_withheld = False

    def _withhold(self) -> None:
        """Stop, although the object still asks for compaction."""
        self.stop()
        self.is_withheld = True

    def _join(self, interval: float) -> None:
        etcd = self._etcd
        if etcd.client is not None and etcd.target is not None:
            login = etcd.target.access.login
            if self._participant is None:
                self._participant = Participant(
                    etcd.client, interval, owner=self._ref.key, is_wanted=self._is_wanted
                )
            self._participant.cluster = etcd.client
            self._participant.interval = interval
            self._participant.user = login.user if login else ""
            self._participant.require_room = partial(
                self._check.require_room, etcd.client, etcd.target
            )
            self.compactor = self._compactors.join(self._participant)

    async def _confirm(self) -> None:
        """Hold the announcements of other compactors against what etcd shows."""
        etcd = self._etcd
        compactor = self.compactor
        if compactor is None or etcd.client is None:
            return
        progress = compactor.progress
        if self._followed is not None and self._followed is not progress:
            etcd.witness.forget()  # restored, or another cluster
        self._followed = progress
        head = max(progress.key_revision, compactor.state.revision)
        await progress.outcome.confirm(etcd.witness, etcd.client, progress.interval, head)

    async def _continue_wait(self, obj: Json, interval: float) -> None:
        if self._wait is None:
            self._wait = CompactionWait(obj, interval)
        if self.compactor is None or self._etcd.client is None:
            return
        # The compactor reads the same key, and reports why that fails.
        with suppress(EtcdError):
            if await self._wait.update(self.compactor.progress, self._etcd.client):
                self._tell(Condition(True, "Compacting", "etcd was compacted."))

    def _condition(self, interval: float) -> Condition:
        etcd = self._etcd
        if self.compactor is not None:
            closed = etcd.error if etcd.client is None else None
            if self.compactor.progress.stalled and closed is not None:
                return _stalled(interval, closed, "")
            return self._condition_across_restarts(self.compactor)
        assert etcd.error is not None
        assert self._asked_at is not None
        if self._deps.clock.monotonic() - self._asked_at > longest_gap(interval):
            return _stalled(interval, etcd.error, "")
        return Condition(False, etcd.error.reason, str(etcd.error))

    def _condition_across_restarts(self, compactor: Compactor) -> Condition:
        progress = compactor.progress
        condition = condition_of(progress, compactor.in_use.user)
        wait = self._wait
        if condition.reason != _STARTING or wait is None or wait.awaited is None:
            return condition
        since = format_time(wait.awaited.since)
        if not wait.is_overdue:
            # A message that changes has the status written at once, and the record with it.
            return Condition(None, _STARTING, f"{condition.message} They count from {since}.")
        if progress.error is not None:
            return _stalled(progress.interval, progress.error, compactor.in_use.user)
        return _outrun_by_restarts(progress.interval, since)

    def _tell(self, condition: Condition) -> None:
        """One event when compaction stops, and one when it works again."""
        if condition.reason in (STALLED, TOO_SHORT) and condition.reason != self._told:
            self._told = condition.reason
            self._deps.events.post(self._ref, Severity.WARNING, condition.reason, condition.message)
        elif condition.status and self._told:
            self._told = ""
            self._deps.events.post(
                self._ref, Severity.NORMAL, "CompactionResumed", condition.message
            )


def show_compactors(compactors: Iterable[Compactor]) -> None:
    """Show compacted clusters on /metrics, by etcd's ID and the object that asks for compaction."""
    for compactor in compactors:
        labels, progress = (format_id(compactor.cluster_id), *compactor.owner), compactor.progress
        metrics.COMPACTION_CLOCK.show(progress.key_version or None, *labels)
        outcome = progress.outcome
        # A standby does not know what became of another's round, and its own last one may be long ago.
        if outcome.is_followed or not outcome.pending:
            metrics.COMPACTION_REVISION.show(outcome.revision or None, *labels)
            metrics.COMPACTION_LAST_SUCCESS.show(outcome.at, *labels)


async def _stores_kubernetes(etcd: EtcdMonitor) -> bool:
    """Whether an API server stores its objects in the cluster: it always has this Namespace."""
    if etcd.client is None or etcd.target is None:
        return False  # nobody can be asked
    key = f"{etcd.target.kubernetes_prefix}/namespaces/kube-system".encode()
    try:
        _, found = await ask_any(etcd.client, lambda member: member.range(key))
    except PermissionDenied:
        return False  # only root may compact, and root may read everything
    return bool(found.kvs)


def condition_of(progress: Progress, user: str) -> Condition:
    """The condition Compacting; `user` is the one of etcd's that compacts, "" for none."""
    every = format_duration(progress.interval)
    if progress.outcome.is_broken and progress.error is None:
        return _only_announced(progress.interval)
    if progress.stalled:
        return _stalled(progress.interval, progress.error, user)
    if isinstance(progress.error, PermissionDenied | MembersDiffer | NoDiskSpace):
        return Condition(False, progress.error.reason, _explain(progress.error, user))
    if progress.nospace:
        return Condition(
            True,
            SpaceExceeded.reason,
            "The NOSPACE alarm is armed, and etcd refuses the election. This operator compacts without "
            "it, to the revision of one interval ago.",
        )
    if (error := progress.outcome.error) is not None:
        why = f"etcd does not tell whether the winner of the election compacts: {error}"
        return Condition(None, error.reason, why)
    if not progress.outcome.is_current:
        return Condition(
            None, _STARTING, f"The first compaction takes up to two intervals of {every}."
        )
    takes_part = f"This operator takes part in compaction every {every}."
    if progress.won_last is None:
        return Condition(True, "Compacting", f"{takes_part} No compactor has written the key yet.")
    if progress.won_last:
        return Condition(True, "WonLast", f"{takes_part} It won the last interval.")
    return Condition(
        True, "OtherWonLast", f"{takes_part} Another compactor or replica won the last interval."
    )


def _stalled(interval: float, error: EtcdmaintError | None, user: str) -> Condition:
    why = f": {error.reason}: {_explain(error, user)}" if error is not None else ""
    every = format_duration(interval)
    return Condition(False, STALLED, f"Nothing was compacted for two intervals of {every}{why}")


def _outrun_by_restarts(interval: float, since: str) -> Condition:
    return Condition(
        False,
        STALLED,
        f"No compaction was seen since {since}. The operator has restarted meanwhile, and each restart "
        f"begins the interval of {format_duration(interval)} again. Stop the restarts, or set a shorter "
        "interval in spec.compaction.",
    )


def _only_announced(interval: float) -> Condition:
    return Condition(
        False,
        STALLED,
        f"Nothing was compacted for two intervals of {format_duration(interval)}: OnlyAnnounced: Another "
        "client wins the election, but etcd does not show its compactions. Its etcd user may lack the role "
        "root, or a mirror may copy the key compact_rev_key.",
    )


def _explain(error: EtcdmaintError, user: str) -> str:
    if not isinstance(error, PermissionDenied):
        return str(error)
    who = f"The etcd user {user}" if user else "This client"
    return (
        f"{who} lacks a right: it needs the role root, or else read and write on the key compact_rev_key "
        f"and the right to compact: {error}"
    )


def _too_short(interval: float) -> Condition:
    return Condition(
        False,
        TOO_SHORT,
        f"Not compacted every {format_duration(interval)}: Kubernetes objects are stored here, and API "
        "servers promise their watchers 5m of history. Set an interval of at least 5m.",
    )
