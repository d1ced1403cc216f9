"""Has every EtcdDefrag carried out, keeps a deleted one while a member is in flight, and retires finished ones.

Nothing cuts a run off: it is asked to stop, and ends after its member (D7). What to do to etcd is the sweep's
business.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial
from typing import Any

from etcdmaint.api.defrag import ETCD_DEFRAGS, EtcdDefrag, EtcdDefragStatus
from etcdmaint.api.metadata import waits_for_writes
from etcdmaint.api.objects import ClusterKey, part_of
from etcdmaint.api.vocabulary import Phase, Severity
from etcdmaint.defrag.record import RunGone
from etcdmaint.defrag.rule import Rule
from etcdmaint.defrag.run import RunDependencies, RunRequest
from etcdmaint.defrag.sweep import Sweep
from etcdmaint.errors import (
    ClusterNotFound,
    ClusterNotReady,
    CredentialsUnavailable,
    InvalidInput,
)
from etcdmaint.handlers._run_metrics import RunMetrics
from etcdmaint.handlers.policy_runs import controller_of
from etcdmaint.handlers.runtime._finished_run import corrected_status
from etcdmaint.handlers.runtime._precedence import RoutineJob
from etcdmaint.handlers.runtime._run_advice import how_to_change_spec
from etcdmaint.handlers.runtime._size_warnings import warn_of_sizes
from etcdmaint.handlers.runtime.controller import Controller, Tracked
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.handlers.runtime.environment import DefragEnvironment, write_record
from etcdmaint.handlers.runtime.other_controller import OTHER_CONTROLLER, status_writer
from etcdmaint.handlers.runtime.shared_object import SharedObject
from etcdmaint.handlers.runtime.status import member_at_stake, phase_of, read_state, rows_lack_ids
from etcdmaint.kube.client import Json, NotFound, Unavailable
from etcdmaint.kube.finalizer import has_finalizer, set_finalizer
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability._reclaimed import count_reclaimed

log = logging.getLogger(__name__)

_AGAIN = 5.0


@dataclass(slots=True)
class _Run:
    """A run that is carried out."""

    stop: asyncio.Event = field(default_factory=asyncio.Event)
    """Asks it to end after the member in flight: its object is deleted, or this process ends."""
    left: asyncio.Event = field(default_factory=asyncio.Event)


class DefragController(Controller[SharedObject]):
    """Knows all EtcdDefrags."""

    resource = ETCD_DEFRAGS

    def __init__(self, deps: Dependencies) -> None:
        super().__init__(deps)
        self.holds_burst: Callable[[ClusterKey], bool] = lambda cluster: False
        """Whether early compaction is holding a burst of writes to a cluster."""
        self.clusters: Sequence[Controller[Any]] = ()
        """The controllers that know which clusters exist."""
        self._draining = False
        self._correcting = asyncio.Lock()
        self._under_way: dict[str, _Run] = {}
        """By the UIDs of their objects."""
        self._metrics = RunMetrics(deps)

    def track(self, ref: ObjectRef, obj: Json) -> SharedObject:
        """All that a run must know is in its status."""
        return SharedObject(ref, obj)

    def on_update(self, obj: Json) -> SharedObject:
        """Look for another controller, and ask the run of an object that is deleted to stop."""
        it = super().on_update(obj)
        if status_writer(obj):
            deps, over = self._deps, phase_of(it.obj).terminal
            # A watch that begins anew shows every finished run, and old ones need no second warning.
            recent = not over or deps.api.age(it.obj) < deps.timing.deadline_floor
            if (recent and it.note_writer(obj, deps.events)) or (over and it.deferral):
                it.changed.set()
        if it.deleting and (run := self._under_way.get(it.ref.uid)):
            run.stop.set()
        return it

    def on_delete(self, uid: str) -> None:
        """The object is gone, but its result may still count in a metric."""
        if (it := self._tracked.get(uid)) is not None:
            self._metrics.on_delete(it)
        super().on_delete(uid)

    def stop(self, it: Tracked) -> None:
        """Also where the object is gone by force, a member may be in flight: the run ends by itself."""
        if run := self._under_way.get(it.ref.uid):
            run.stop.set()
        it.changed.set()

    def is_settled(self, it: Tracked) -> bool:
        """Whether the run is over, and its object stays until a person deletes it."""
        kept = phase_of(it.obj).terminal and not has_finalizer(it.obj) and _due(it.obj) is None
        return kept and corrected_status(it.obj, self._deps.clock.now()) is None

    async def drain(self, timeout: float) -> bool:
        """Ask every run to stop after its member in flight; whether all have within the seconds."""
        self._draining = True
        for run in self._under_way.values():
            run.stop.set()
        try:
            async with asyncio.timeout(timeout):
                while self._under_way:
                    await next(iter(self._under_way.values())).left.wait()
        except TimeoutError:
            return False
        return True

    async def reconcile(self, it: SharedObject) -> float | None:
        """Carry the run on to its end, then let the object go when its time has come."""
        if phase_of(it.obj).terminal and not has_finalizer(it.obj):
            it.deferral = None
            # Nothing of it changes any more: a thousand of these are not read anew at each start.
            return await self._retire(it)
        if not await self.refresh(it):
            return None
        if await self._defer(it):
            if has_finalizer(it.obj):
                self._deps.leadership.assert_held()
                await set_finalizer(self._deps.api, it.ref, present=False)
            return it.deferral.seconds if it.deferral else None
        if _is_unfinished(it):
            if self._draining:
                return None  # whoever leads next carries it on
            warn_of_sizes(it, self._deps.events, how_to_change_spec(it.obj))
            if not (it.deleting or has_finalizer(it.obj)):
                self._deps.leadership.assert_held()
                await set_finalizer(self._deps.api, it.ref, present=True)
            await self._carry_on(it)
            if not await self.refresh(it):
                return None
            if _is_unfinished(it):
                return _AGAIN
        if has_finalizer(it.obj):
            self._deps.leadership.assert_held()
            await set_finalizer(self._deps.api, it.ref, present=False)
            if not await self.refresh(it):
                return None
        return await self._retire(it)

    async def _defer(self, it: SharedObject) -> bool:
        """Whether the run is left to another controller, for now or for good. No status is written then."""
        deps, deferral = self._deps, None
        if _is_unfinished(it):
            with contextlib.suppress(Unavailable):  # the run asks again before it begins
                await deps.resolver.resolve(it.obj)
            deferral = await deps.authority.defer_run(it.obj, it.other_writer)
        if it.defer(deferral, deps.events):
            deps.instrumentation.deferred(OTHER_CONTROLLER)
            for listener in self.listeners:
                listener(it, self.knows(it.ref.uid))
        return deferral is not None

    async def _carry_on(self, it: Tracked) -> None:
        """Carry the run on until it is over, or has stopped because it was asked to."""
        run = self._under_way[it.ref.uid] = _Run()
        if it.deleting or self._draining or not self.knows(it.ref.uid):
            run.stop.set()
        about = {"object": str(it.ref)}
        try:
            defrag = EtcdDefrag.parse(it.obj)
            cluster = self._deps.resolver.reference(it.obj)
            failed = partial(self.failing.note_attempt, it.ref.uid)
            environment = DefragEnvironment(self._deps, it.ref, defrag, cluster, failed)
            ids = await self._member_ids(it, environment) if rows_lack_ids(it.obj) else {}
            sweep = self._sweep(it, defrag, environment, run.stop)
            state = (await sweep.run(read_state(it.obj, ids))).state
            ended = "a run has ended" if state.phase.terminal else "a run is left for later"
            log.info(ended, extra={**about, "phase": state.phase, "reason": state.reason})
        except InvalidInput as error:
            await self._refuse(it, error)
        except RunGone as gone:
            log.info("the run is gone", extra={**about, "why": str(gone)})
        finally:
            del self._under_way[it.ref.uid]
            run.left.set()

    def _sweep(
        self, it: Tracked, defrag: EtcdDefrag, environment: DefragEnvironment, stop: asyncio.Event
    ) -> Sweep:
        own, spec, cluster = self._deps, defrag.spec, environment.cluster_ref
        request = RunRequest(
            name=str(it.ref),
            uid=it.ref.uid,
            rule=Rule(**dict(spec.rule)),
            leader_transfer=spec.leader_transfer,
            max_turn=spec.max_turn,
            dry_run=defrag.dry_run,
            allow_unsafe_version=defrag.allow_unsafe_version,
            created=defrag.created.isoformat(),
            cluster_ref=f"{it.ref.namespace}/{cluster.kind}/{cluster.name}",
            age=own.api.age(it.obj),
            unattended=True,
            waits_for_room=bool(controller_of(it.obj)),
        )
        key = (it.ref.namespace, cluster.name, cluster.kind)
        start = RoutineJob(own.precedence, own.clock)
        deps = RunDependencies(
            request=request,
            environment=environment,
            leadership=own.leadership,
            recorder=environment,
            clock=own.clock,
            stop=stop,
            timing=own.timing,
            instrumentation=own.instrumentation,
            count_reclaimed=partial(count_reclaimed, key),
            holds_burst=partial(self.holds_burst, key),
            yields_to_rescue=lambda: start.delay(key) > 0,
            waits_for_writes=lambda: waits_for_writes(it.obj["metadata"].get("annotations")),
        )
        return Sweep(deps, queue=own.queue, observer=own.observer)

    async def _member_ids(self, it: Tracked, environment: DefragEnvironment) -> dict[str, int]:
        """The IDs of members by name, for rows that were written through the older CRD.

        Where the cluster cannot be looked up, none: its members are then gone to us. Raises what may pass.
        """
        try:
            names = (await environment.look()).member_names
        except ClusterNotFound:
            return {}
        except (ClusterNotReady, CredentialsUnavailable):
            if self._deps.api.age(it.obj) < self._deps.timing.deadline_floor:
                raise
            return {}
        return {name: member_id for member_id, name in names.items()}

    async def _refuse(self, it: Tracked, error: InvalidInput) -> None:
        """A spec that cannot be read ends the run at once, naming the field (D52)."""
        deps, reason = self._deps, error.reason
        state = replace(
            read_state(it.obj),
            phase=Phase.FAILED,
            reason=reason,
            message=str(error),
            completed_at=deps.clock.now(),
        )
        await write_record(deps, it.ref, state)
        deps.events.post(it.ref, Severity.WARNING, "DefragFailed", f"{reason}: {error}")
        deps.instrumentation.run_finished(Phase.FAILED, reason)

    def show_metrics(self) -> None:
        """How many there are in each phase, and of each cluster the last results and the longest turn."""
        self._metrics.show(self, self.clusters)

    async def _correct(self, it: Tracked) -> None:
        """One at a time, because an upgrade can find a thousand finished runs."""
        wanted = partial(corrected_status, now=self._deps.clock.now())
        if wanted(it.obj) is None:
            return
        async with self._correcting:
            with contextlib.suppress(NotFound):
                obj = await self._deps.update_status(it.ref, it.obj, wanted)
                if self.knows(it.ref.uid):
                    self.on_update(obj)

    async def _retire(self, it: Tracked) -> float | None:
        """Delete the object once its time to live is over; the seconds until then, None if it is kept (D5)."""
        due = None if it.deleting else _due(it.obj)
        left = None if due is None else (due - self._deps.api.server_now()).total_seconds()
        if left is None or left > 0:
            await self._correct(it)
            return left
        self._deps.leadership.assert_held()
        with contextlib.suppress(NotFound):
            version = it.obj["metadata"]["resourceVersion"]
            await self._deps.api.delete(it.ref, resource_version=version)
        log.info("deleted, its time to live is over", extra={"object": str(it.ref)})
        return None


def _is_unfinished(it: Tracked) -> bool:
    """Whether its run is to be carried on: of a deleted one, only as long as a member may be in flight."""
    return member_at_stake(it.obj) if it.deleting else not phase_of(it.obj).terminal


def _due(obj: Json) -> datetime | None:
    """When a finished EtcdDefrag is to be deleted (D5); None where it is kept."""
    ttl = part_of(obj, "spec").get("ttlSecondsAfterFinished")
    if not isinstance(ttl, int) or isinstance(ttl, bool) or ttl < 0:
        return None
    status = EtcdDefragStatus.of(obj)
    if status.completed_at is None or not (status.phase and status.phase.terminal):
        return None
    return status.completed_at + timedelta(seconds=ttl)
