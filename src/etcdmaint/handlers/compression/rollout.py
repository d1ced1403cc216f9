"""Reads the API servers and measures etcd for one spec, and keeps what is too costly for each reconcile."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final

from etcdmaint.api.compression import MigrationStatus
from etcdmaint.api.conditions import Condition
from etcdmaint.api.metadata import generation_of
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError, LeadershipLost
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.compression.migration import Migration
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import Unavailable, read_exactly
from etcdmaint.moved import moved_names
from etcdmaint.rollout.decision import Action
from etcdmaint.rollout.fleet import FleetObserver, converged
from etcdmaint.rollout.kubeadm import survives_upgrade
from etcdmaint.rollout.observation import Observation
from etcdmaint.rollout.plan import ResourcePlan
from etcdmaint.storage.value_sizes import ValueSizeSampler

# Measuring reads all that etcd stores.
_MEASURE_EVERY_SECONDS: Final = 1800.0

__getattr__ = moved_names(__name__)


class RolloutCache:
    """A restart may lose all of this. The API servers are asked again after `ask_every` seconds."""

    def __init__(self, deps: Dependencies, ask_every: float) -> None:
        self.observer = FleetObserver(deps.api, deps.clock, ask_every)
        self._deps = deps
        self._sampler = ValueSizeSampler(deps.clock)
        self._sizes: dict[str, ResourcePlan] = {}
        self._risks: dict[str, Condition] = {}
        self._fits: Condition | None = None
        self._expires_at = 0.0

    async def observe(self, seen: Observation, *, ask: bool) -> Observation:
        """Add the API servers, as they last answered unless told to `ask`. Raises KubeError."""
        # Unless they were just read, `survives_upgrade` reads the Pods.
        fleet = await self.observer.refresh() if ask else replace(self.observer.fleet, pods=())
        # Without an answer, it is not known whether any has a file.
        is_known = any(each.loaded for each in fleet.servers)
        upgrade = (
            await survives_upgrade(self._deps.api, fleet, seen.file.policy) if is_known else None
        )
        return replace(
            seen,
            fleet=fleet,
            survives_upgrade=upgrade,
            fits=self._fits,
            fits_expired=self._deps.clock.monotonic() >= self._expires_at,
        )

    async def act(
        self, action: Action, seen: Observation, status: MigrationStatus, cluster: ClusterClient
    ) -> Observation:
        """Carry out an action for the API servers or the migration. Its failure is observed too."""
        spec, target, policy = seen.spec, seen.target, seen.file.policy
        migration = Migration(
            deps=self._deps,
            obj=seen.obj,
            policy=policy,
            target=target,
            cluster=cluster,
            bytes_per_second=spec.audit.bytes_per_second,
            framed=self.observer.fleet.framed.union(status.compressed),
            settled=frozenset(status.min_sizes),
            allowed=seen.may_create_migrations,
            confirm=partial(self._is_still_converged, seen),
            sizes=self._sizes,
            stuck_after=seen.stuck_seconds,
            sampler=self._sampler,
            risks=self._risks,
            selected=status.selected,
        )
        try:
            if action is Action.CHECK_CONVERGED:
                condition = await self.observer.converged(cluster, target.kubernetes_prefix, policy)
                return replace(seen, converged=condition)
            if action is Action.CHECK_FITS:
                await self._measure_again(seen, migration)
                return replace(seen, fits=self._fits, fits_expired=False)
            return await migration.act(action, seen, status)
        except (Unavailable, LeadershipLost):
            raise
        except EtcdmaintError as error:
            return replace(seen, migration_error=error)

    async def _measure_again(self, seen: Observation, migration: Migration) -> None:
        begun = self._deps.clock.monotonic()
        self._sizes.clear()
        self._risks.clear()
        # Fits is for the administrator who is about to install the file.
        if not (seen.converged and seen.converged.status and self._fits and self._fits.status):
            try:
                self._fits = await migration.fits()
            except ClusterNotHealthy as error:
                self._fits = Condition(None, error.reason, str(error))
        self._expires_at = begun + _MEASURE_EVERY_SECONDS

    async def _is_still_converged(self, seen: Observation) -> bool:
        fleet = await self.observer.refresh(now=True)
        newest = await read_exactly(self._deps.api, seen.ref)
        same = generation_of(newest) == seen.generation
        return same and bool(converged(fleet, seen.file.policy).status)
