"""Records the incidents of quota protection in the status and in Events, once the API server accepts writes.

An *incident* is an entry of `status.incidents`, such as an early compaction or a rescue. The replica that saw
it writes it, with or without the leader Lease. It changes only that field, by compare-and-swap, and merges its
entries with those of other replicas. An EtcdCluster gets only the Events. `protectors.py` calls the writer.
"""

from __future__ import annotations

import asyncio
import logging
import math
from functools import partial, reduce

from etcdmaint.api.connection import ETCD_CONNECTIONS, EtcdConnectionStatus
from etcdmaint.api.protection import Incident
from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.errors import KubeError
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.client import read_checking_uid
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.protection.incidents import (
    describe_incident,
    incidents_with_new_action,
    with_incident,
)

log = logging.getLogger(__name__)

_TIMEOUT = 2.0
"""The seconds that a write may take. Quota protection waits meanwhile."""
_RETRY_SECONDS = 5.0
_UPDATE_SECONDS = 60.0
"""The time between two writes of an incident that goes on without a new action."""


class IncidentWriter:
    """Writes the incidents of one object."""

    def __init__(self, deps: ControllerDependencies, ref: ObjectRef) -> None:
        self._deps = deps
        self._ref = ref
        self._written: tuple[Incident, ...] = ()
        self._tried: tuple[Incident, ...] = ()
        # The new incidents in patches that timed out. If the status has them, this writer still owes their
        # Events.
        self._unanswered: list[Incident] = []
        self._next_write_at = -math.inf

    async def write(self, incidents: tuple[Incident, ...]) -> None:
        """Write the incidents if they have changed, and post an Event for each new action.

        What cannot be written now is left for a later call. `incidents_with_new_action(a, b)` returns the
        incidents of `a` whose action is not in `b`.
        """
        now = self._deps.clock.monotonic()
        if incidents == self._written or (
            now < self._next_write_at and not incidents_with_new_action(incidents, self._tried)
        ):
            return
        # `before` and `after` are the incidents on either side of this write. An EtcdCluster has no status for
        # them, so there the writer's own memory stands in.
        before = self._written
        after = incidents
        self._tried = incidents
        if self._ref.resource is ETCD_CONNECTIONS:
            try:
                async with asyncio.timeout(_TIMEOUT):
                    before, after = await self._write_status(incidents)
            except (KubeError, TimeoutError) as error:
                log.debug("cannot record an incident yet", extra={"error": str(error)})
                self._next_write_at = now + _RETRY_SECONDS
                return
            # Our own unanswered patches do not count as reported.
            before = tuple(incidents_with_new_action(before, self._unanswered))
            self._unanswered = []
        # Skip what the status already had, and what this writer has reported before.
        for each in incidents_with_new_action(
            incidents_with_new_action(after, before), self._written
        ):
            self._deps.events.post(
                self._ref, EventSeverity.WARNING, each.type, describe_incident(each)
            )
        self._written = incidents
        self._next_write_at = now + _UPDATE_SECONDS

    async def _write_status(
        self, incidents: tuple[Incident, ...]
    ) -> tuple[tuple[Incident, ...], tuple[Incident, ...]]:
        """Merge the incidents into the status, and return its incidents from before and after."""
        obj = await read_checking_uid(self._deps.api, self._ref)
        before = EtcdConnectionStatus.from_object(obj).incidents
        after = reduce(partial(with_incident, now=self._deps.clock.now()), incidents, before)
        if after != before:
            status = {"incidents": [each.to_wire() for each in after]}
            version = obj["metadata"]["resourceVersion"]
            try:
                await self._deps.api.patch_status(self._ref, status, version)
            except asyncio.CancelledError:
                # The timeout has passed, but the API server may still apply the patch.
                self._unanswered += incidents_with_new_action(
                    incidents_with_new_action(after, before), self._unanswered
                )
                raise
        return before, after
