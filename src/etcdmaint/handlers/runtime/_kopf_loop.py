"""Keeps kopf running, and confines its failures to its own tasks.

`kopf.run_tasks` is not used: when one of kopf's tasks ends, it cancels every task of the process that began
after kopf, a rescue among them. A rescue can cause that itself, by compacting between two pages of a list.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection
from typing import Any

from etcdmaint.clock import Clock, wait_for_event
from etcdmaint.handlers.runtime.kopf_setup import EndlessBackoff
from etcdmaint.observability import metrics

log = logging.getLogger(__name__)

_Tasks = Collection[asyncio.Task[Any]]

# Seconds.
_STABLE_AFTER = 300.0
_EXIT = 5.0


async def keep_kopf_running(
    spawn: Callable[[], Awaitable[_Tasks]],
    stop: asyncio.Event,
    clock: Clock,
    on_restart: Callable[[], None],
) -> None:
    """Start kopf again whenever it ends, until `stop` is set. `spawn` returns its root tasks."""
    pauses = iter(EndlessBackoff())
    while not stop.is_set():
        began, roots = clock.monotonic(), await spawn()
        try:
            ended, _ = await asyncio.wait(roots, return_when=asyncio.FIRST_COMPLETED)
        finally:
            await _stop_kopf(roots)
        if stop.is_set():
            return
        metrics.WATCH_RESTARTS.inc()
        # kopf has logged the error, with its traceback.
        names = ", ".join(sorted(task.get_name() for task in ended))
        log.warning("the watches have failed, and start again", extra={"part": names})
        if clock.monotonic() - began > _STABLE_AFTER:
            pauses = iter(EndlessBackoff())
        if not await wait_for_event(clock, next(pauses), stop):
            on_restart()


async def _stop_kopf(roots: _Tasks) -> None:
    """End all tasks of kopf. When one watcher fails, kopf leaves the others running."""
    # A watcher ends its own helpers, and would wait for ever for those that were cancelled with it.
    watchers = (task for task in _tasks_of_kopf() if task.get_name().startswith("watcher for "))
    await _cancel({*roots, *watchers})
    await _cancel(_tasks_of_kopf())


def _tasks_of_kopf() -> _Tasks:
    """Find them by their code. A task that a handler has started has kopf's context, but is ours."""
    frames = {task: getattr(task.get_coro(), "cr_frame", None) for task in asyncio.all_tasks()}
    return [
        task
        for task, frame in frames.items()
        if frame and frame.f_globals.get("__name__", "").startswith("kopf.")
    ]


async def _cancel(tasks: _Tasks) -> None:
    for task in tasks:
        task.cancel()
    if tasks:
        await asyncio.wait([asyncio.gather(*tasks, return_exceptions=True)], timeout=_EXIT)
