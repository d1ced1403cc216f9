"""Warns of a turn that outlasts the leader election of Kubernetes' controllers (D25). It skips no member.

An API server spreads its requests over all its endpoints, and does not avoid a member that is blocked. So
controllers exit with an external etcd too.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress

from etcdmaint._prefixes import has_control_plane
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag._duration.controllers import is_stacked
from etcdmaint.defrag._duration.turn_limit import TELLING_SIZE, Prediction, Probes, deadline_of
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag.record import MemberRow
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
        self, observation: Observation, row: MemberRow, probes: Probes, prediction: Prediction
    ) -> None:
        """Warn if controllers may exit in the predicted turn. Raises EtcdError."""
        stated, expected = self._lock.view.target.controllers, prediction.seconds
        if expected < (deadline := deadline_of(probes, stated)):
            if prediction.assumed and self._lock.deps.request.dry_run:
                await self._note_assumption(row, deadline, known=bool(stated or probes.api_server))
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

    async def _note_assumption(self, row: MemberRow, deadline: float, *, known: bool) -> None:
        """Say which rate the controllers need (D27). It is no warning, because most disks are faster."""
        size = row.db_size_in_use_before or 0
        # The rate of a smaller member is never recorded, so the note would stay for ever.
        if size < TELLING_SIZE or deadline == math.inf:
            return
        if known or await self._stores_kubernetes():
            self._lock.record.note_once(
                "The disk is not measured yet",
                f"below {size / deadline / 1e6:.0f} MB/s, {row.name} is blocked for more than "
                f"{rough_duration(deadline)}, and kube-controller-manager may exit",
            )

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
