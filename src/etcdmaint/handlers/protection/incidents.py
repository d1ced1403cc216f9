"""Records in the status and in Events that etcd was full or nearly full, once the API server accepts writes.

Once the operator has acted, such an incident has an `action`: a sentence on what was done, such as an early
compaction. Every new action should get exactly one Event. But the API server often fails during an incident,
and several replicas may see the same one, with or without the leader Lease.

So each replica merges its incidents into `status.incidents` by compare-and-swap, and the replica whose patch
adds an action posts the Event. A write that fails is repeated at a later call. An EtcdCluster has no such
field, and gets only the Events.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Sequence

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS, EtcdConnectionStatus
from etcdmaint.api.custom_resources.protection import Incident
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

_TIMEOUT_SECONDS = 2.0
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
        """The incidents of the last write that succeeded. Their Events have been dealt with."""
        self._attempted: tuple[Incident, ...] = ()
        """The incidents of the last write, even if it failed."""
        self._maybe_added: list[Incident] = []
        """What our patches that timed out would have added. If the status has it, we still owe the Events."""
        self._next_write_at = -math.inf

    async def write(self, incidents: tuple[Incident, ...]) -> None:
        """Write the incidents if that is due, and post an Event for each new action."""
        now = self._deps.clock.monotonic()
        if not self._is_write_due(incidents, now):
            return
        self._attempted = incidents
        added: Sequence[Incident] = incidents
        if self._ref.resource is ETCD_CONNECTIONS:
            try:
                async with asyncio.timeout(_TIMEOUT_SECONDS):
                    added = await self._merge_into_status(incidents)
            except (KubeError, TimeoutError) as error:
                log.debug("cannot record an incident yet", extra={"error": str(error)})
                self._next_write_at = now + _RETRY_SECONDS
                return
            self._maybe_added = []
        unreported = incidents_with_new_action(added, known=self._written)
        for incident in unreported:
            self._deps.events.post(
                self._ref, EventSeverity.WARNING, incident.type, describe_incident(incident)
            )
        self._written = incidents
        self._next_write_at = now + _UPDATE_SECONDS

    def _is_write_due(self, incidents: tuple[Incident, ...], now: float) -> bool:
        """Return whether to write now. A new action is written at once, and other changes after a pause."""
        if incidents == self._written:
            return False
        has_new_action = bool(incidents_with_new_action(incidents, known=self._attempted))
        return has_new_action or now >= self._next_write_at

    async def _merge_into_status(self, incidents: tuple[Incident, ...]) -> list[Incident]:
        """Patch the status, and return the incidents whose action this patch, or one that timed out, added."""
        obj = await read_checking_uid(self._deps.api, self._ref)
        stored = EtcdConnectionStatus.from_object(obj).incidents
        now = self._deps.clock.now()
        merged = stored
        for incident in incidents:
            merged = with_incident(merged, incident, now)
        if merged != stored:
            status = {"incidents": [each.to_wire() for each in merged]}
            version = obj["metadata"]["resourceVersion"]
            try:
                await self._deps.api.patch_status(self._ref, status, version)
            except asyncio.CancelledError:
                # The timeout has passed, but the API server may still apply the patch.
                in_patch = incidents_with_new_action(merged, known=stored)
                self._maybe_added += incidents_with_new_action(in_patch, known=self._maybe_added)
                raise
        already_reported = incidents_with_new_action(stored, known=self._maybe_added)
        return incidents_with_new_action(merged, known=already_reported)
