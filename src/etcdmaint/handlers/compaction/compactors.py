"""Has an object's etcd compacted for as long as the object asks for it, and computes the condition Compacting.

An EtcdConnection asks by its spec, and an EtcdCluster by an annotation. Their controllers call
`CompactionRequest.reconcile`, which joins the etcd's `Compactor` (`compaction/compactor.py`). That runs a
*round* in each interval: all compactors of the etcd hold an election through a key, and the winner compacts.

The winner *announces* its compaction in that key before it compacts, and may then fail. So `progress` has what
a compactor knows of the election, and `progress.announcements` what etcd is known to have done.
`etcd.compaction_observer` observes how far etcd is compacted.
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
from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.compaction.compactor import Compactor, Compactors, Participant
from etcdmaint.compaction.progress import Progress, longest_gap_seconds
from etcdmaint.errors import EtcdError, EtcdmaintError, NoDiskSpace, PermissionDenied, SpaceExceeded
from etcdmaint.etcd.cluster import ask_any_voter
from etcdmaint.etcd.types import format_id
from etcdmaint.handlers.compaction.interval import active_interval_seconds
from etcdmaint.handlers.compaction.restarts import CompactionWait
from etcdmaint.handlers.monitor.etcd_monitor import EtcdMonitor
from etcdmaint.handlers.monitor.surveyor import HEALTH_READ_TIMEOUT_SECONDS
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.health.consistency import MembersDiffer
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability import metrics
from etcdmaint.observability.observers import remove_round_series
from etcdmaint.protection.rescue.copies import RoundDiskCheck
from etcdmaint.quantities import format_duration

STALLED: Final = "CompactionStalled"
INTERVAL_TOO_SHORT: Final = "IntervalTooShort"
_STARTING: Final = "Starting"


class CompactionRequest:
    """Keeps one object in the compaction election, and reports how compaction goes.

    - `last_reported_reason`: the reason of the object's condition Compacting, as an earlier process
      has left it.
    - `is_wanted`: is asked before each round whether the object still asks for it.
    - `posts_events`: true in the leading replica. That also checks whether other compactors do what they
      announce.

    `is_withheld` is true while the object asks for compaction, but is paused or has too short an interval.
    Otherwise the request is off (`_asked_at` is None), waits for its first connection (`compactor` is None), or
    has joined. Once joined, it stays so while the connection is lost. The rounds run outside `reconcile`.
    """

    def __init__(
        self,
        deps: ControllerDependencies,
        compactors: Compactors,
        ref: ObjectRef,
        etcd: EtcdMonitor,
        last_reported_reason: str,
        is_wanted: Callable[[], Awaitable[bool]],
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
        self._round_check = RoundDiskCheck(deps.clock, HEALTH_READ_TIMEOUT_SECONDS)
        self._asked_at: float | None = None
        """Since when compaction has been asked for, or None if it is not, or is withheld."""
        self._followed: Progress | None = None
        """The compactor's progress that `_confirm` has last compared with etcd."""
        self._wait: CompactionWait | None = None
        self._told = (
            last_reported_reason if last_reported_reason in (STALLED, INTERVAL_TOO_SHORT) else ""
        )
        """The reason of the last Warning, until compaction works again."""

    @property
    def is_stalled(self) -> bool | None:
        """Whether nothing was compacted for more than two intervals. None if compaction is off or withheld."""
        return None if self._asked_at is None else self._told == STALLED

    @property
    def awaited(self) -> AwaitedCompaction | None:
        """The wait for a compaction that the next leading replica has to continue."""
        return self._wait.awaited if self._wait else None

    async def reconcile(self, obj: Json, interval: float) -> Condition | None:
        """Have the cluster compacted every `interval` seconds, or with 0 not at all.

        Return the condition Compacting, or None if the object asks for nothing. Raises EtcdError.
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
        is_short = interval < MIN_KUBERNETES_COMPACTION_INTERVAL
        if is_short and await _stores_kubernetes(self._etcd):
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
            self._post_event(condition)
        return condition

    def uses_wanted_interval(self, obj: Json) -> bool:
        """Return whether the object still asks for the interval in use. `reconcile` can lag behind an edit."""
        joined = self._participant
        return joined is not None and joined.interval == active_interval_seconds(
            self._ref.resource, obj
        )

    def release(self) -> None:
        """Stop, and remove the object's metrics of rounds, unless this process still runs rounds for it."""
        self.stop()
        if not any(each.owner == self._ref.key for each in self._compactors):
            remove_round_series(*self._ref.key)

    def stop(self) -> None:
        """Leave the election, and forget the request."""
        if self._participant is not None:
            self._compactors.leave(self._participant)
        if self._followed is not None:
            self._followed.announcements.unfollow()
        self.compactor = self._participant = self._asked_at = self._followed = None
        self._wait = None
        self.is_withheld = False

    def _withhold(self) -> None:
        """Stop, although the object still asks for compaction."""
        self.stop()
        self.is_withheld = True

    def _join(self, interval: float) -> None:
        """Join the etcd's compactor with the current connection and interval, if there is a connection."""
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
                self._round_check.require_room, etcd.client, etcd.target
            )
            self.compactor = self._compactors.join(self._participant)

    async def _confirm(self) -> None:
        """Check whether etcd shows the compactions that others have announced in the election's key."""
        etcd = self._etcd
        compactor = self.compactor
        if compactor is None or etcd.client is None:
            return
        progress = compactor.progress
        if self._followed is not None and self._followed is not progress:
            etcd.compaction_observer.forget()  # etcd was restored, or is another cluster
        self._followed = progress
        # The newest revision of etcd that the compactor knows of.
        head = max(progress.key_revision, compactor.state.revision)
        await progress.announcements.confirm(
            etcd.compaction_observer, etcd.client, progress.interval, head
        )

    async def _continue_wait(self, obj: Json, interval: float) -> None:
        """Update the wait for a compaction, which outlasts restarts. Report it if an overdue one has ended."""
        if self._wait is None:
            self._wait = CompactionWait(obj, interval)
        if self.compactor is None or self._etcd.client is None:
            return
        # The compactor reads the same key, and reports why that fails.
        with suppress(EtcdError):
            if await self._wait.update(self.compactor.progress, self._etcd.client):
                self._post_event(Condition(True, "Compacting", "etcd was compacted."))

    def _condition(self, interval: float) -> Condition:
        """Return the condition Compacting: from the compactor, or from the connection's error without one."""
        etcd = self._etcd
        if self.compactor is not None:
            connect_error = etcd.error if etcd.client is None else None
            if self.compactor.progress.stalled and connect_error is not None:
                return _stalled(interval, connect_error, "")
            return self._condition_across_restarts(self.compactor)
        assert etcd.error is not None
        assert self._asked_at is not None
        if self._deps.clock.monotonic() - self._asked_at > longest_gap_seconds(interval):
            return _stalled(interval, etcd.error, "")
        return Condition(False, etcd.error.reason, str(etcd.error))

    def _condition_across_restarts(self, compactor: Compactor) -> Condition:
        """Return the compactor's condition, but count the wait of earlier leaders while it is starting."""
        progress = compactor.progress
        condition = compacting_condition(progress, compactor.in_use.user)
        wait = self._wait
        # `wait.awaited` says since when a compaction is awaited. The status keeps that across restarts.
        if condition.reason != _STARTING or wait is None or wait.awaited is None:
            return condition
        since = format_time(wait.awaited.since)
        if not wait.is_overdue:
            # The changed message causes a status write at once, which also stores the wait.
            return Condition(None, _STARTING, f"{condition.message} They count from {since}.")
        if progress.error is not None:
            return _stalled(progress.interval, progress.error, compactor.in_use.user)
        return _stalled_by_restarts(progress.interval, since)

    def _post_event(self, condition: Condition) -> None:
        """Post one Event when compaction stops, and one when it works again."""
        if condition.reason in (STALLED, INTERVAL_TOO_SHORT) and condition.reason != self._told:
            self._told = condition.reason
            self._deps.events.post(
                self._ref, EventSeverity.WARNING, condition.reason, condition.message
            )
        elif condition.status and self._told:
            self._told = ""
            self._deps.events.post(
                self._ref, EventSeverity.NORMAL, "CompactionResumed", condition.message
            )


def show_compactors(compactors: Iterable[Compactor]) -> None:
    """Set the gauges of each compactor, labelled with etcd's ID and the object that asks for compaction."""
    for compactor in compactors:
        labels = (format_id(compactor.cluster_id), *compactor.owner)
        progress = compactor.progress
        metrics.COMPACTION_CLOCK.add_series(progress.key_version or None, *labels)
        outcome = progress.announcements
        # A standby does not check the rounds that others win, so its own figures may be long outdated. Export
        # them only if this replica checks (`is_followed`), or no announcement is `pending`.
        if outcome.is_followed or not outcome.pending:
            metrics.COMPACTION_REVISION.add_series(outcome.revision or None, *labels)
            metrics.COMPACTION_LAST_SUCCESS.add_series(outcome.at, *labels)


async def _stores_kubernetes(etcd: EtcdMonitor) -> bool:
    """Return whether an API server stores its objects here, by looking for the Namespace kube-system."""
    if etcd.client is None or etcd.target is None:
        return False  # not connected
    key = f"{etcd.target.kubernetes_prefix}/namespaces/kube-system".encode()
    try:
        _, result = await ask_any_voter(etcd.client, lambda member: member.range(key))
    except PermissionDenied:
        return False  # only root may compact, and root may read everything
    return bool(result.kvs)


def compacting_condition(progress: Progress, user: str) -> Condition:
    """Return the condition Compacting for a compactor's progress. `user` is its etcd user, or ""."""
    every = format_duration(progress.interval)
    # Others announce compactions, but etcd has shown none of them for two intervals.
    if progress.announcements.is_broken and progress.error is None:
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
    if (error := progress.announcements.error) is not None:
        why = f"etcd does not tell whether the winner of the election compacts: {error}"
        return Condition(None, error.reason, why)
    # No compaction has been confirmed since the start, or since the last stall.
    if not progress.announcements.is_current:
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


def _stalled_by_restarts(interval: float, since: str) -> Condition:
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
        INTERVAL_TOO_SHORT,
        f"Not compacted every {format_duration(interval)}: Kubernetes objects are stored here, and API "
        "servers promise their watchers 5m of history. Set an interval of at least 5m.",
    )
