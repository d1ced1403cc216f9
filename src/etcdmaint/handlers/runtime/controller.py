"""The loop that reconciles the objects of every kind: level-based, like controller-runtime.

kopf watches and hands over what it saw, a list corrects that from time to time, and one task for each
object calls `reconcile`, which returns when to look again. What goes wrong stays with its object, or with
its kind. No decision about etcd is made here.
"""

from __future__ import annotations

import asyncio
import logging
import math
import random
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Coroutine, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, ClassVar, Generic, TypeVar

import kopf

from etcdmaint.api.metadata import generation_of, is_paused
from etcdmaint.api.names import Resource
from etcdmaint.api.objects import ClusterKey
from etcdmaint.clock import wait_for_event
from etcdmaint.errors import EtcdmaintError
from etcdmaint.handlers.runtime._failing import NAMESPACE_FORBIDDEN, ControllerFailures
from etcdmaint.handlers.runtime._loop_throttle import LoopThrottle
from etcdmaint.handlers.runtime._object_cache import shared_copy
from etcdmaint.handlers.runtime._precedence import RoutineJob
from etcdmaint.handlers.runtime._summary import with_summary
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import (
    Conflict,
    Forbidden,
    Json,
    KubeError,
    NotFound,
    Unavailable,
    read_exactly,
)
from etcdmaint.kube.resources import ObjectRef

log = logging.getLogger(__name__)

_LONGEST_RETRY = 30.0
_TICK = 5.0
"""Seconds. An RPC for which the process has to wake up takes three times the CPU time of one among twenty."""
_PROMPTLY, _REST = 1.0, 10.0
"""Seconds. An API that has not answered within the first is not waited for during the second."""
_CRD_GOES_WITHIN = 30.0
"""Seconds after its last object."""
_INTENT = ("generation", "annotations", "deletionTimestamp")
"""What of the metadata tells that a person wants something else."""


@dataclass(slots=True)
class Failures:
    """How often in a row something has failed, and what the log says of it already."""

    count: int = 0
    told: str = ""

    def retry(self) -> float:
        """Count one; the seconds until the next attempt: 1, 2, 4 and so on, up to half a minute."""
        self.count += 1
        return min(_LONGEST_RETRY, 2.0 ** min(self.count - 1, 10))

    def tell(self, what: str, error: EtcdmaintError, **about: str) -> None:
        """Log a warning, once for each error.

        A probe reports an API server that is away. One that answers and refuses is logged here: a webhook may
        be why.
        """
        text = str(error)
        away = isinstance(error, Unavailable) and error.status is None
        news = text != self.told and not (away or isinstance(error, Conflict))
        log.log(logging.WARNING if news else logging.DEBUG, what, extra={**about, "error": text})
        if news:
            self.told = text


@dataclass(slots=True, eq=False)
class Tracked:
    """One object, as it was seen last; a kind adds what it keeps between two calls of `reconcile`."""

    ref: ObjectRef
    obj: Json
    """Other controllers hold it too: replace it, and never change it."""
    changed: asyncio.Event = field(default_factory=asyncio.Event)
    """Set to have it reconciled at once."""
    generation: int = 0
    """Of the spec that is being reconciled."""
    task: asyncio.Task[None] | None = None
    missing: bool = False
    """Whether the last list lacked it."""
    failures: Failures = field(default_factory=Failures)
    reported_sizes: tuple[str, ...] = field(default=(), kw_only=True)
    """The mistaken sizes in its spec for which a Warning was posted."""

    @property
    def deleting(self) -> bool:
        """Whether its deletion was asked for."""
        return bool(self.obj["metadata"].get("deletionTimestamp"))


T = TypeVar("T", bound=Tracked)


class Controller(ABC, Generic[T]):
    """All objects of one kind; a subclass says what is done for one."""

    resource: ClassVar[Resource]
    polls: ClassVar[bool] = False
    """Whether long pauses may end a little early, so that many objects are reconciled in one wake-up."""
    paced: ClassVar[bool] = False
    """Whether its work is routine, and may come later if the process lacks CPU time. Protection's may not."""

    def __init__(self, deps: Dependencies) -> None:
        self._deps = deps
        self._tracked: dict[str, T] = {}
        self._named: dict[ClusterKey, list[T]] = {}
        """Until a deletion is seen, an object and its successor have the same name."""
        self._group: asyncio.TaskGroup | None = None
        self._random = random.Random()  # noqa: S311  # to spread the load, not to keep a secret
        self._pacer = LoopThrottle()
        self._installed = True
        self._refusals = Failures()
        self._ask_at = -math.inf
        self.starting = False
        """Whether the first list is under way."""
        self._gap = asyncio.Event()
        self._emptied = False
        self.failing = ControllerFailures(self.resource.kind, deps)
        self.listeners: list[Callable[[T, bool], None]] = []
        """Called with each object that is new or has changed, and (False) with each that is gone."""

    @property
    def listed(self) -> bool:
        """Whether this process has read all objects of the kind."""
        return self._group is not None

    def knows(self, uid: str) -> bool:
        """Whether the object exists, as far as is known."""
        return uid in self._tracked

    def find(self, key: ClusterKey) -> T | None:
        """Return the object with this namespace, name and kind; of two, the one that was seen last."""
        named = self._named.get(key)
        return named[-1] if named else None

    @abstractmethod
    def track(self, ref: ObjectRef, obj: Json) -> T:
        """Return the state that is kept for a new object."""

    @abstractmethod
    async def reconcile(self, it: T) -> float | None:
        """Make true what the object asks for; the seconds until the next call, None until it changes."""

    def is_settled(self, it: T) -> bool:
        """Whether the object needs no task: nothing is held for it, or to be done before it changes."""
        return False

    def routine_for(self, it: T) -> ClusterKey | None:
        """Return the cluster for which the next attempt is routine work, or None if it waits for no rescue."""
        return None

    async def release(self, it: T) -> None:
        """Let go of what is held for an object that is gone, or when this process ends."""

    def show_metrics(self) -> None:
        """Fill the gauges of what exists of this kind; at each scrape, so it asks nobody and never waits."""

    def __iter__(self) -> Iterator[T]:
        return iter(tuple(self._tracked.values()))

    def watch(self, registry: kopf.OperatorRegistry) -> None:
        """Have kopf hand over what it sees."""
        watch_kind(registry, self.resource, lambda: (self,))

    def wake(self, uid: str) -> None:
        """Have the object reconciled at once, if it is known."""
        if (it := self._tracked.get(uid)) is not None:
            it.changed.set()

    def list_now(self) -> None:
        """The watch had a gap. Only a list shows what was deleted in it, or what a restore took back."""
        self._gap.set()

    def check_kind(self) -> None:
        """After the last object is deleted, find out whether its CRD is too. No watch says that."""
        if not self._tracked:
            self._emptied = True
            self.list_now()

    def on_update(self, obj: Json) -> T:
        """Keep this version of the object unless a newer one is known, and start a task for a new object."""
        # Who wrote which field takes more memory than the rest, and is read afresh where it counts.
        metadata = {key: value for key, value in obj["metadata"].items() if key != "managedFields"}
        obj = {**obj, "metadata": metadata}
        it = self._tracked.get(metadata["uid"])
        if it is not None and it.obj == obj:
            return it  # what a list has read anew is let go of as a whole
        obj = shared_copy(obj)
        if it is None:
            ref = ObjectRef(self.resource, metadata["namespace"], metadata["name"], metadata["uid"])
            it = self._tracked[ref.uid] = self.track(ref, obj)
            self._named.setdefault(ref.key, []).append(it)
            self.failing.installed = True
            self._start(it)
        elif not _is_older(obj, it.obj):
            before = _intent_of(it.obj)
            it.obj = obj
            if before != _intent_of(obj):
                it.changed.set()
                if it.task is None:
                    self._start(it)
        for listener in self.listeners:
            listener(it, True)
        return it

    def _on_read(self, obj: Json, known: Json | None) -> T:
        """Keep the result of a consistent read. Only after a restore is it older than what was `known`."""
        it = self._tracked.get(obj["metadata"]["uid"])
        if it is not None and it.obj is known and _is_older(obj, known):
            it.obj = {
                **known,
                "metadata": {**known["metadata"], "resourceVersion": "", "generation": 0},
            }
        return self.on_update(obj)

    def on_delete(self, uid: str) -> None:
        """The object is gone."""
        it = self._tracked.pop(uid, None)
        if it is not None:
            self._named[it.ref.key].remove(it)
            if not self._named[it.ref.key]:
                del self._named[it.ref.key]
            self.stop(it)
            for listener in self.listeners:
                listener(it, False)

    def stop(self, it: T) -> None:
        """End the work for an object that is gone; a kind that must not be cut off asks it to end."""
        if it.task is not None:
            it.task.cancel()

    def on_list(self, uids: Collection[str]) -> None:
        """These are all that existed a moment ago.

        That may be older than what was watched meanwhile, so only what is missing twice is gone.
        """
        for it in self:
            if it.missing and it.ref.uid not in uids:
                self.on_delete(it.ref.uid)
            it.missing = it.ref.uid not in uids

    async def run(self) -> None:
        """For ever. Nothing is reconciled before the first list: of two objects the older may count."""
        failures, self.starting = Failures(), True
        async with asyncio.TaskGroup() as group:
            try:
                while True:
                    self._gap.clear()
                    try:
                        self.on_list(await self._read_all())
                    except KubeError as error:
                        # Of this kind alone: each is listed by its own controller.
                        failures.tell("cannot list", error, kind=self.resource.kind)
                        self.failing.note_list(error.reason)
                        pause = failures.retry()
                    else:
                        missing = any(it.missing for it in self)
                        pause = min(self._deps.list_interval, _TICK if missing else math.inf)
                        if self._emptied and not self._gap.is_set():
                            pause, self._emptied = min(pause, _CRD_GOES_WITHIN), False
                        failures = Failures()
                        if self._group is None:
                            self._group = group
                            for it in self:
                                self._start(it)
                    self.starting = False
                    await wait_for_event(self._deps.clock, pause, self._gap)
            finally:
                # Before the group waits for its tasks: a watch can show a new object meanwhile.
                self._group = None

    async def refresh(self, it: T) -> bool:
        """Read the object as it is, where what a watch has told may be too old; False if it is gone."""
        known = it.obj
        try:
            self._on_read(await read_exactly(self._deps.api, it.ref), known)
        except NotFound:
            self.on_delete(it.ref.uid)
            return False
        it.generation = generation_of(it.obj)
        return True

    async def _is_wanted(self, uid: str, *, same_spec: bool = True) -> bool:
        """Whether the object exists, is not paused, and has the spec that is being reconciled.

        This is asked before a step that cannot be undone, because a watch can be behind without a sign. If
        the API does not answer promptly, what is known decides.
        """
        if (it := self._tracked.get(uid)) is None:
            return False
        if self._deps.clock.monotonic() >= self._ask_at:
            known = it.obj
            try:
                async with asyncio.timeout(_PROMPTLY):
                    self._on_read(await read_exactly(self._deps.api, it.ref), known)
            except NotFound:
                self.on_delete(uid)
            except (KubeError, TimeoutError):
                self._ask_at = self._deps.clock.monotonic() + _REST
        stopped = it.deleting or is_paused(it.obj["metadata"].get("annotations"))
        edited = same_spec and generation_of(it.obj) != it.generation
        return self.knows(uid) and not (stopped or edited)

    async def write_status(self, it: T, wanted: Callable[[Json], Json | None]) -> bool:
        """As `Dependencies.update_status`; whether the object still has the spec that is being reconciled.

        Once it has another one, nothing is written.
        """

        def of_this_spec(obj: Json) -> Json | None:
            status = wanted(obj) if generation_of(obj) == it.generation else None
            return status and with_summary(self.resource, obj, status, self._deps.clock.now())

        known = it.obj
        try:
            obj = await self._deps.update_status(it.ref, known, of_this_spec)
        except NotFound:
            self.on_delete(it.ref.uid)
            return False
        if obj is not it.obj:
            self._on_read(obj, known)
        return generation_of(obj) == it.generation

    def start_beside(self, work: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
        """Start a background task from `reconcile`; the subclass cancels it in `release`."""
        assert self._group is not None
        return self._group.create_task(work, name=name)

    def _start(self, it: T) -> None:
        if self._group is not None and not self.is_settled(it):
            it.task = self._group.create_task(self._keep_reconciling(it), name=str(it.ref))

    async def _keep_reconciling(self, it: T) -> None:
        # Many that were found at once drift apart.
        share = self._random.uniform(0.5, 1.0)
        try:
            while self._tracked.get(it.ref.uid) is it:
                it.changed.clear()
                intent = _intent_of(it.obj)
                pause = await self._attempt(it)
                if self.is_settled(it) and not it.changed.is_set():
                    return
                if pause is None:
                    await it.changed.wait()
                else:
                    await wait_for_event(self._deps.clock, self._aligned(pause * share), it.changed)
                share = 1.0
                # Not the first attempt, on which an object's conditions wait after a start.
                await self._wait_for_rescue(it, intent)
                if self.paced:
                    await self._pacer.wait()
        finally:
            it.task = None
            self.failing.note_attempt(it.ref.uid)
            await self.release(it)

    async def _wait_for_rescue(self, it: T, intent: list[object]) -> None:
        """Delay routine work. The first attempt after a person's change is not routine."""
        job = RoutineJob(self._deps.precedence, self._deps.clock)
        while (cluster := self.routine_for(it)) and (delay := job.delay(cluster)):
            if not self.knows(it.ref.uid) or _intent_of(it.obj) != intent:
                return
            # At random, so that the jobs do not all go on in the same moment.
            await self._deps.clock.sleep(min(delay, self._random.uniform(1.0, _TICK)))

    def _aligned(self, pause: float) -> float:
        if not self.polls or pause < 2 * _TICK:
            return pause
        return pause - (self._deps.clock.monotonic() + pause) % _TICK

    async def _attempt(self, it: T) -> float | None:
        about = {"kind": self.resource.kind, "object": str(it.ref)}
        it.generation = generation_of(it.obj)
        try:
            pause = await self.reconcile(it)
        except EtcdmaintError as error:
            it.failures.tell("cannot reconcile", error, **about)
            self.failing.note_attempt(it.ref.uid, error)
        except Exception as error:  # the outermost shell of one object: all of them go on
            self.failing.note_attempt(it.ref.uid, error)
            log.exception("a fault while reconciling an object", extra=about)
        else:
            it.failures = Failures()
            self.failing.note_attempt(it.ref.uid)
            return pause
        return it.failures.retry()

    async def _read_all(self) -> set[str]:
        """Take all objects in, and return their UIDs.

        One namespace that is gone, and our rights there with it, hides no other.
        """
        found: set[str] = set()
        refused: list[Forbidden] = []
        namespaces = self._deps.namespaces or ("",)
        known = {it.ref.uid: it.obj for it in self}
        for namespace in namespaces:
            try:
                async for obj in self._deps.api.iterate(self.resource, namespace):
                    found.add(self._on_read(obj, known.get(obj["metadata"]["uid"])).ref.uid)
            except NotFound:
                if self._installed:
                    log.info("a kind is not installed", extra={"kind": self.resource.kind})
                self._installed = self.failing.installed = False
                self.failing.note_list()
                return set()
            except Forbidden as error:
                refused.append(error)
        if len(refused) == len(namespaces):
            raise refused[0]
        if refused:
            self._refusals.tell("cannot list", refused[0], kind=self.resource.kind)
        else:
            self._refusals = Failures()
        self._installed = self.failing.installed = True
        self.failing.note_list(NAMESPACE_FORBIDDEN if refused else "")
        return found


def watch_kind(
    registry: kopf.OperatorRegistry,
    kind: Resource,
    controllers: Callable[[], Iterable[Controller[Any]]],
) -> None:
    """Have kopf hand what it sees to the present controllers. A daemon or timer would add a finalizer."""

    @kopf.on.event(kind.group, kind.version, kind.plural, id="watch", registry=registry)
    async def note(type: str | None, body: kopf.Body, uid: str, **_: object) -> None:  # noqa: A002  # kopf's own name
        for controller in (each for each in controllers() if each.resource == kind):
            if type == "DELETED":
                controller.on_delete(uid)
                controller.check_kind()
            else:
                controller.on_update({key: body[key] for key in body})


def _intent_of(obj: Json) -> list[object]:
    return [obj["metadata"].get(key) for key in _INTENT]


def _is_older(obj: Json, known: Json) -> bool:
    """API servers count their resourceVersions up."""
    version, newest = (str(o["metadata"].get("resourceVersion", "")) for o in (obj, known))
    return version.isdecimal() and newest.isdecimal() and int(version) < int(newest)
