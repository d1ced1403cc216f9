"""Records the incidents of quota protection as soon as the Kubernetes API accepts writes.

The replica that saw an incident writes it, with or without the Lease. It changes only `status.incidents`, by
compare-and-swap, and joins its account with that of other replicas. An EtcdCluster gets the Events alone.
"""

from __future__ import annotations

import asyncio
import logging
import math
from functools import partial, reduce

from etcdmaint.api.connection import ETCD_CONNECTIONS, EtcdConnectionStatus
from etcdmaint.api.protection import Incident
from etcdmaint.api.vocabulary import Severity
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import KubeError, read_exactly
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.protection.incidents import describe, news_in, with_incident

log = logging.getLogger(__name__)

# Seconds.
_TIMEOUT = 2.0
"""The protection waits meanwhile."""
_RETRY = 5.0
_UPDATE = 60.0
"""Between two writes of an incident that only goes on."""


class IncidentWriter:
    """Writes the incidents of one object."""

    def __init__(self, deps: Dependencies, ref: ObjectRef) -> None:
        self._deps = deps
        self._ref = ref
        self._written: tuple[Incident, ...] = ()
        self._tried: tuple[Incident, ...] = ()
        # The news in patches that timed out. If the status has them, their Events are still ours to post.
        self._unanswered: list[Incident] = []
        self._due = -math.inf

    async def write(self, incidents: tuple[Incident, ...]) -> None:
        """Write what is new; what cannot be written now is left for a later call."""
        now = self._deps.clock.monotonic()
        if incidents == self._written or (now < self._due and not news_in(incidents, self._tried)):
            return
        before, after, self._tried = self._written, incidents, incidents
        if self._ref.resource is ETCD_CONNECTIONS:
            try:
                async with asyncio.timeout(_TIMEOUT):
                    before, after = await self._write_status(incidents)
            except (KubeError, TimeoutError) as error:
                log.debug("cannot record an incident yet", extra={"error": str(error)})
                self._due = now + _RETRY
                return
            before, self._unanswered = tuple(news_in(before, self._unanswered)), []
        for each in news_in(news_in(after, before), self._written):
            self._deps.events.post(self._ref, Severity.WARNING, each.type, describe(each))
        self._written, self._due = incidents, now + _UPDATE

    async def _write_status(
        self, incidents: tuple[Incident, ...]
    ) -> tuple[tuple[Incident, ...], tuple[Incident, ...]]:
        obj = await read_exactly(self._deps.api, self._ref)
        before = EtcdConnectionStatus.of(obj).incidents
        after = reduce(partial(with_incident, now=self._deps.clock.now()), incidents, before)
        if after != before:
            status = {"incidents": [each.to_wire() for each in after]}
            version = obj["metadata"]["resourceVersion"]
            try:
                await self._deps.api.patch_status(self._ref, status, version)
            except asyncio.CancelledError:
                self._unanswered += news_in(news_in(after, before), self._unanswered)
                raise
        return before, after
