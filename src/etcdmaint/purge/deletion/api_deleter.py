"""Deletes many objects through the API server, at a limited rate, for `etcdmaint storage purge`.

Each object is given as its location and the etcd revision at which it was read. That revision is the deletion's
precondition, so an object that has changed since is not deleted.
"""

from __future__ import annotations

import asyncio
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from http import HTTPStatus
from itertools import count
from typing import Any

from etcdmaint.api.names import Resource
from etcdmaint.clock import Clock
from etcdmaint.compression.resources import Location
from etcdmaint.errors import KubeError
from etcdmaint.kube.client import (
    Conflict,
    Forbidden,
    KubeApi,
    NotFound,
    Unavailable,
    conversion_failure,
)
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.purge.result import PurgeCounts
from etcdmaint.purge.selection import is_written_on_deletion
from etcdmaint.task_group import TaskGroup

_WORKERS = 16
# Retry a busy API server each second, until it has given no other answer for this long.
_MAX_UNAVAILABLE_SECONDS = 30.0
# Give up on an object after this many attempts with HTTP 500: a webhook is down, or the value is damaged.
_ATTEMPTS = 3
# After an interruption, wait this long for the answers to deletions that were already sent.
_LAST_ANSWER_SECONDS = 5.0
_MAX_REASONS = 20
# After this many failures without any deletion, a refusal is assumed to apply to all objects.
_MAX_REFUSALS = 30
_METADATA = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
_NO_SPACE = "database space exceeded"


class ApiDeleter:
    """Deletes objects through the API server, some at once, and no more than `rate` a second.

    The outcomes are counted in `result`. An object that is still terminating counts as `waiting`, until the
    caller reports it gone with `count_as_removed`. `_due` is the time of the latest request that the rate has
    admitted: each worker moves it on by `_pause`, and sleeps until then.
    """

    def __init__(
        self, api: KubeApi, resource: Resource, clock: Clock, rate: int, result: PurgeCounts
    ) -> None:
        self._api = api
        self._resource = resource
        self._clock = clock
        self._pause = 1 / rate
        self._due = clock.monotonic()
        self._result = result
        self.tried = 0
        self.unanswered = 0
        """How many deletions were sent, and have got no answer."""
        self._finalizers_of_waiting: dict[Location, tuple[str, ...]] = {}
        self._answered = self._due
        """When the API server last gave an answer that was not Unavailable."""

    async def delete(self, objects: list[tuple[Location, int]]) -> None:
        """Delete the objects. Raises KubeError if the API server forbids it, or stays unavailable."""
        await self._for_each(objects, self._delete)

    async def delete_unless_written(self, objects: list[tuple[Location, int]]) -> set[Location]:
        """Delete the objects that the API server can remove without updating them first. Return the others.

        This reads each object's metadata first. Raises the errors of `delete`.
        """
        skipped = set[Location]()

        async def delete_or_keep(at: Location, revision: int) -> None:
            if await self._deletion_needs_write(at):
                skipped.add(at)
            else:
                await self._delete(at, revision)

        await self._for_each(objects, delete_or_keep)
        self.tried -= len(skipped)
        return skipped

    async def _deletion_needs_write(self, location: Location) -> bool:
        try:
            obj = await self._api.get_json(
                self._resource.path(location.namespace, location.name), _METADATA
            )
        except KubeError as error:
            # If the metadata cannot be read, assume that the deletion writes.
            return not isinstance(error, NotFound)
        return is_written_on_deletion(location, obj.get("metadata") or {})

    async def _for_each(
        self, objects: list[tuple[Location, int]], act: Callable[[Location, int], Awaitable[None]]
    ) -> None:
        """Call `act` for each object, in several workers that share the rate limit."""
        remaining = iter(objects)
        self._answered = self._clock.monotonic()

        busy = set[int]()
        interrupted = asyncio.Event()

        async def work(number: int) -> None:
            for at, revision in remaining:
                self._due = max(self._due + self._pause, self._clock.monotonic())
                await self._clock.sleep(self._due - self._clock.monotonic())
                if interrupted.is_set():
                    return
                busy.add(number)
                await act(at, revision)
                busy.remove(number)
                self.tried += 1
                if interrupted.is_set():
                    return

        async with TaskGroup() as group:
            workers = [group.create_task(work(number)) for number in range(_WORKERS)]
            try:
                await asyncio.wait(workers)
            finally:
                # The API server carries out what it has received, so the count needs those answers.
                interrupted.set()
                if busy:
                    await asyncio.wait([workers[n] for n in busy], timeout=_LAST_ANSWER_SECONDS)

    async def _delete(self, location: Location, revision: int) -> None:
        try:
            await self._delete_and_count(location, revision)
        except (asyncio.CancelledError, Unavailable):
            self.unanswered += 1
            raise

    async def _delete_and_count(self, location: Location, revision: int) -> None:
        """Delete one object, with retries while the API server is unavailable, and count the outcome."""
        ref = ObjectRef(self._resource, location.namespace, location.name)
        for attempt in count(1):
            try:
                answer = await self._api.delete(
                    ref, resource_version=str(revision), propagation="Background"
                )
            except NotFound:
                # Another client has deleted it, or this one, in an attempt whose answer was lost.
                self._result.deleted += 1
            except Conflict:
                self._result.changed += 1
            except Unavailable as error:
                has_failed = (
                    error.status == HTTPStatus.INTERNAL_SERVER_ERROR and attempt >= _ATTEMPTS
                )
                # A refusal by a full etcd is not retried.
                if not has_failed and _NO_SPACE not in str(error):
                    if self._clock.monotonic() - self._answered > _MAX_UNAVAILABLE_SECONDS:
                        raise
                    await self._clock.sleep(1.0)
                    continue
                self._count_failure(error, location)
                return
            except KubeError as error:
                self._count_failure(error, location)
                done = self._result.deleted + self._result.waiting
                denied = isinstance(error, Forbidden) and not done
                # Many refusals and not one deletion: the others would be refused too.
                if denied and self._result.failed.total() > _MAX_REFUSALS:
                    raise
            else:
                if _is_terminating(answer):
                    self._result.waiting += 1
                    self._count_finalizers(location, answer["metadata"].get("finalizers") or ())
                else:
                    self._result.deleted += 1
            self._answered = self._clock.monotonic()
            return

    def _count_finalizers(self, location: Location, names: Iterable[str]) -> None:
        counts = self._result.finalizers
        counted = []
        for name in names:
            if name in counts or len(counts) < _MAX_REASONS:
                counts[name] += 1
                counted.append(sys.intern(name))
        self._finalizers_of_waiting[location] = tuple(counted)

    def count_as_removed(self, location: Location) -> None:
        """Count an object as deleted, if it was waiting."""
        if (finalizers := self._finalizers_of_waiting.pop(location, None)) is not None:
            self._result.waiting -= 1
            self._result.deleted += 1
            self._result.finalizers -= Counter(finalizers)

    def _count_failure(self, error: KubeError, location: Location) -> None:
        """Count a failure by its reason. The object's name is removed, so that equal reasons add up."""
        reason = conversion_failure(error) or str(error).partition(": ")[2] or str(error)
        reason = reason.replace(f'"{location.name}"', '"…"')
        has_own_row = reason in self._result.failed or len(self._result.failed) < _MAX_REASONS
        self._result.failed[reason if has_own_row else "other reasons"] += 1


def _is_terminating(answer: dict[str, Any]) -> bool:
    """Whether an object is still there after its deletion. Of some resources the API returns it in any case."""
    meta = answer.get("metadata") or {}
    return "deletionTimestamp" in meta and bool(
        meta.get("finalizers") or meta.get("deletionGracePeriodSeconds")
    )
