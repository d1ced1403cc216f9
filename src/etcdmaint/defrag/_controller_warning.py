"""Warns of a turn that outlasts the leader election of Kubernetes' controllers (D25). It skips no member.

An API server spreads its requests over all its endpoints, and does not avoid a member that is blocked. So
controllers exit with an external etcd too.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

from etcdmaint._prefixes import has_control_plane
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.controllers import is_stacked
from etcdmaint.defrag.record import MemberRow
from etcdmaint.defrag.run_lock import RunLock
from etcdmaint.defrag.turn_limit import Probes, deadline_of
from etcdmaint.errors import EtcdError, PermissionDenied
from etcdmaint.health.observation import Observation
from etcdmaint.quantities import rough_duration


class ControllerWarning:
    """The warning of one run."""

    def __init__(self, lock: RunLock) -> None:
        self._lock = lock
        self._timeout = lock.deps.timing.rpc_timeout
        self._kubernetes: bool | None = None

    async def warn(
        self, observation: Observation, row: MemberRow, probes: Probes, expected: float
    ) -> None:
        """Warn if controllers may exit in a turn of so many `expected` seconds. Raises EtcdError."""
        stated = self._lock.view.target.controllers
        if expected < (deadline := deadline_of(probes, stated)):
            return
        times = (
            f"for about {rough_duration(expected)}, and kube-controller-manager waits "
            f"{rough_duration(deadline)}"
        )
        if stated or probes.api_server or await self._is_stacked(observation, row):
            why = f"the API server beside {row.name} does not answer {times}. On k3s, etcd exits with it"
        elif await self._stores_kubernetes():
            why = f"API servers keep sending requests to {row.name}. It does not answer {times} by default"
        else:
            return
        what = "Controllers may lose their leader election and exit"
        self._lock.record.warn("ControllersMayRestart", what, why)

    async def _is_stacked(self, observation: Observation, row: MemberRow) -> bool:
        member = next(each for each in observation.members if each.id == row.member_id)
        prefix = self._lock.view.target.kubernetes_prefix
        try:
            return await is_stacked(self._lock.client(), member, prefix, timeout=self._timeout)
        except PermissionDenied:
            return False

    async def _stores_kubernetes(self) -> bool:
        if self._kubernetes is None:
            # A search that only serves a warning must not hold up the run, so it is tried once.
            self._kubernetes = False
            keyspace = Keyspace(self._lock.view.target.kubernetes_prefix.encode())
            with suppress(EtcdError, TimeoutError):
                async with asyncio.timeout(self._timeout):
                    self._kubernetes = await has_control_plane(self._lock.client(), keyspace)
        return self._kubernetes
