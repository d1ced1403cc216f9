"""Keeps the classes and functions working that earlier releases exported. The operator uses none of them.

They are built on `rollout/decision.py`, and `moved.py` serves them at their old import paths. For today's code,
begin with `controller.py`.

A *rollout* brings a compression policy to the API servers, the *fleet*. They have *converged* once all have
loaded it. A *migration* then rewrites the stored objects. `seen` is the observation that the rules decide by.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Any

from etcdmaint.api.compression import (
    ApiServerRow,
    ApiServerStatus,
    AuditStatus,
    CompressionCondition,
    GatewaysStatus,
    MigrationStatus,
    StorageCompressionStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.api.metadata import generation_of
from etcdmaint.errors import EtcdmaintError, LeadershipLost
from etcdmaint.handlers.compression.controller import TrackedConfiguration
from etcdmaint.handlers.compression.gateway import GatewayPublisher
from etcdmaint.handlers.compression.rollout import RolloutCache
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import Json, Unavailable
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.rollout.decision import Action, is_under_way, roll_out
from etcdmaint.rollout.fleet import server_rows
from etcdmaint.rollout.observation import NOT_ASKED, NOT_READ, EtcdIdentity, Observation
from etcdmaint.rollout.policy import PolicyFile
from etcdmaint.rollout.report import build_report, rollout_conditions
from etcdmaint.target import Target


def dormant(obj: Json) -> MigrationStatus | None:
    """Return the part of the migration status that outlasts a migration: which resources were compressed."""
    stored = StorageCompressionStatus.of(obj).migration
    return stored and MigrationStatus(compressed=stored.compressed)


class Rollout:
    """Checks the API servers and advances the migration for one spec, without a controller.

    `allowed` is whether StorageVersionMigrations may be created. Times are in seconds.
    """

    def __init__(
        self,
        deps: Dependencies,
        ref: ObjectRef,
        file: PolicyFile,
        *,
        allowed: bool,
        ask_every: float,
        stuck_after: float,
        timeout: float,
    ) -> None:
        self._deps = deps
        self._timeout = timeout
        self._cache = RolloutCache(deps, ask_every)
        self.observer = self._cache.observer
        self.converged = Condition(None, "Pending", "the API servers have not been asked yet")
        self.migration: MigrationStatus | None = None
        self.seen = self._blank = Observation(
            ref=ref,
            obj={"metadata": {}},
            file=file,
            now=deps.clock.now(),
            may_create_migrations=allowed,
            stuck_seconds=stuck_after,
        )

    @property
    def servers(self) -> tuple[ApiServerRow, ...]:
        """The API servers, for the status."""
        return server_rows(self.observer.fleet, self.seen.file.policy)

    @property
    def conditions(self) -> dict[CompressionCondition, Condition]:
        """The conditions of the rollout."""
        return rollout_conditions(self.seen, self.converged, self.migration)

    @property
    def under_way(self) -> bool:
        """Whether the migration is likely to go on within seconds."""
        return is_under_way(self.seen, self.converged, self.migration)

    def hold(self, obj: Json, why: Condition) -> None:
        """Set the condition Converged to `why`, and compute `migration` from the stored status under it."""
        self.converged = why
        self.seen = self._with_object(self.seen, obj, server=why)
        self.migration, _ = roll_out(self.seen, why)

    async def advance(
        self, obj: Json, target: Target, report: Callable[[], Awaitable[object]]
    ) -> None:
        """Check the API servers, call `report`, and carry out the migration's actions until none is left."""
        etcd = EtcdIdentity(target=target)
        seen = self._with_object(self._blank, obj, server=ApiServerStatus(), etcd=etcd)
        try:
            seen = await self._cache.observe(seen, ask=False)
            async with await self._deps.dial(target, timeout=self._timeout) as cluster:
                action: Action | None = Action.CHECK_CONVERGED
                while action:
                    status = self.migration or MigrationStatus()
                    seen = (await self._cache.act(action, seen, status, cluster)).after(action)
                    self.seen = seen
                    self.converged = seen.converged or self.converged
                    self.migration, action = roll_out(seen, self.converged)
                    if seen.done == {Action.CHECK_CONVERGED}:
                        await report()
        except (Unavailable, LeadershipLost):
            raise
        except EtcdmaintError as error:
            self.migration, _ = roll_out(replace(seen, migration_error=error), self.converged)

    def _with_object(self, seen: Observation, obj: Json, **facts: Any) -> Observation:
        """Return the observation with this object, its stored status, the API servers and the other `facts`."""
        stored = StorageCompressionStatus.of(obj)
        facts["generation"] = generation_of(obj)
        return replace(seen, obj=obj, stored=stored, fleet=self.observer.fleet, **facts)


@dataclass(slots=True, eq=False)
class ConfigurationState(TrackedConfiguration):
    """Holds one object, and the inputs of `status_of`. The controller does not fill these fields."""

    file: PolicyFile = NOT_READ
    file_generation: int = -1
    asked: bool = False
    server: ApiServerStatus | Condition = NOT_ASKED
    target: Target | None = None
    cluster_id: int | None = None
    unproven: str = ""
    fault: EtcdmaintError | None = None
    audit: AuditStatus | None = None
    audit_failure: EtcdmaintError | None = None
    audit_retry_at: float = 0.0
    auditing: asyncio.Task[None] | None = None
    publisher: GatewayPublisher | None = None
    converged: Condition | None = None
    gateways: GatewaysStatus | None = None
    rollout: Rollout | None = None

    @property
    def age(self) -> tuple[str, str]:
        """A sort key by which the older object comes first."""
        return str(self.obj["metadata"].get("creationTimestamp") or ""), self.ref.uid


def status_of(
    it: ConfigurationState, said: Condition, digest: str | None
) -> tuple[StorageCompressionStatus, dict[CompressionCondition, Condition]]:
    """Build the status and its conditions. `said` is Published, `digest` the hash of the published file."""
    rollout = it.rollout
    seen = Observation(
        ref=it.ref,
        obj=it.obj,
        generation=it.generation,
        file=it.file,
        now=datetime.now(UTC),
        etcd=EtcdIdentity(cluster_id=it.cluster_id, unproven=it.unproven, fault=it.fault),
        gateways=it.gateways,
        fleet=rollout.observer.fleet if rollout else None,
        fits=rollout.seen.fits if rollout else None,
        survives_upgrade=rollout.seen.survives_upgrade if rollout else None,
        audit=it.audit,
        audit_failure=it.audit_failure,
    )
    progress = (rollout.converged, rollout.migration) if rollout else (None, dormant(it.obj))
    report = build_report(seen, it.server, said, digest, it.converged, *progress)
    return report.status, report.conditions
