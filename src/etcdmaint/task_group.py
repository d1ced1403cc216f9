"""Defines the `TaskGroup` that etcdmaint uses in place of asyncio's.

If a task fails, asyncio's group cancels its caller, and withdraws that request when it ends. Before Python
3.13, it does not withdraw a request that it made after the last line of its block (CPython's
gh-116720). The caller then counts as cancelled for good. Up to Python 3.11.2, each later `asyncio.timeout`
of that caller raises CancelledError in place of TimeoutError.
"""

from __future__ import annotations

import asyncio
import sys
from typing import Any

if sys.version_info >= (3, 13):
    TaskGroup = asyncio.TaskGroup
else:

    class TaskGroup(asyncio.TaskGroup):
        """A group of tasks that does not leave its caller marked as cancelled."""

        # Python 3.11 and 3.12 have these two attributes in every release.
        _parent_task: asyncio.Task[Any]
        _parent_cancel_requested: bool

        async def __aexit__(self, *raised: Any) -> None:  # noqa: PYI036 - passed on as they are
            caller = self._parent_task
            withdrawn_by_asyncio = self._parent_cancel_requested
            try:
                await super().__aexit__(*raised)
            finally:
                if self._parent_cancel_requested and not withdrawn_by_asyncio:
                    caller.uncancel()
