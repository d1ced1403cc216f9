"""Has the base of the tasks that work on one etcd, such as its quota protection and its measurement.

The tasks of an etcd share its object, an EtcdConnection or an EtcdCluster. Each has a reconcile loop and a
back-off of its own, so one that waits or fails holds up no other. `clusters/managed_etcd.py` lists them.
"""

from abc import ABC, abstractmethod
from typing import ClassVar

from etcdmaint.api.metadata import generation_of, is_paused
from etcdmaint.handlers.runtime.controller import AnyController, StoredObject, TaskState
from etcdmaint.kube.client import Json


class EtcdTask(TaskState, ABC):
    """One job for the etcd of one object. The loop in `controller.py` calls `reconcile` again and again."""

    needs_lease: ClassVar[bool] = False
    """Whether the task exists only while this replica holds the leader Lease."""
    may_be_throttled: ClassVar[bool] = False
    """Whether reconciles may begin late if the process lacks CPU time. Those of quota protection may not."""

    def __init__(self, controller: AnyController, stored: StoredObject) -> None:
        super().__init__()
        self.ref = stored.ref
        self._controller = controller
        self._stored = stored
        self._deps = controller.deps

    @property
    def obj(self) -> Json:
        """The last known version of the object."""
        return self._stored.obj

    @abstractmethod
    async def reconcile(self) -> float | None:
        """Do the job once. Return the seconds until the next call, or None to wait until the object changes."""

    @property
    def has_ended(self) -> bool:
        """Whether `reconcile` need not be called any more."""
        return False

    @property
    def is_delayable(self) -> bool:
        """Whether the next reconcile is routine work, which may wait for a rescue (see `precedence.py`)."""
        return False

    def stop(self) -> None:
        """Cancel the task, because the object is gone."""
        if self.task is not None:
            self.task.cancel()

    async def release(self) -> None:
        """Free what is kept open. This is called when the task ends."""

    def show_metrics(self) -> None:
        """Set the gauges of this job. Each scrape calls this, so it must send no request and not wait."""

    async def _is_wanted(self, *, same_spec: bool = True) -> bool:
        """Return whether the object still exists and is not paused, and with `same_spec` is not edited either.

        Callers ask this before a step that cannot be undone. It reads the object anew, because a watch can lag
        without a sign. If the API does not answer within a second, the stored version decides.
        """
        if not self._controller.is_tracked(self.ref.uid):
            return False
        await self._controller.refresh_if_quick(self._stored)
        paused = is_paused(self.obj["metadata"].get("annotations"))
        stopped = self._stored.is_being_deleted or paused
        edited = same_spec and generation_of(self.obj) != self.generation
        return self._controller.is_tracked(self.ref.uid) and not (stopped or edited)
