"""Reconciles every StorageCompressionConfiguration: observe, decide, act.

This file reads and writes. rollout/decision.py has the rules, from the published file to a smaller etcd. What a
restart must know is in the status. An audit runs beside the reconcile, one in a namespace and two in all, so
that memory does not grow with the number of objects.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Collection
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import KW_ONLY, dataclass, field, replace
from functools import partial
from http import HTTPStatus

from etcdmaint.api.compression import (
    COMPRESSIONS,
    ApiServerStatus,
    AuditStatus,
    CompressionCondition,
    MigrationStatus,
    StorageCompressionStatus,
)
from etcdmaint.api.conditions import Condition, find_condition, set_conditions
from etcdmaint.api.vocabulary import Severity
from etcdmaint.errors import EtcdError, EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.compression._readable import ReadableCheck
from etcdmaint.handlers.compression._rights import explain_refusal
from etcdmaint.handlers.compression._unverified_status import with_claims_unknown
from etcdmaint.handlers.compression.audit import count_stored
from etcdmaint.handlers.compression.gateway import GatewayPublisher
from etcdmaint.handlers.compression.rollout import RolloutCache
from etcdmaint.handlers.compression.status import show_statuses
from etcdmaint.handlers.runtime.controller import Controller, Tracked
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.handlers.runtime.limiter import ConcurrencyLimiter
from etcdmaint.handlers.runtime.other_controller import is_for_etcd_cluster
from etcdmaint.kube.client import (
    Forbidden,
    Json,
    KubeError,
    MaybeUnreadable,
    NotFound,
    Rejected,
    Unavailable,
)
from etcdmaint.kube.cluster_identity import unproven_reason
from etcdmaint.kube.resources import CONFIG_MAPS, ObjectRef
from etcdmaint.observability import metrics
from etcdmaint.rollout._advice import is_for_gateways
from etcdmaint.rollout._frames_left import has_old_server, may_have_frames
from etcdmaint.rollout.decision import Action, decide, hold_reason, outdated_before
from etcdmaint.rollout.fleet import Fleet
from etcdmaint.rollout.kubeadm import survives_upgrade
from etcdmaint.rollout.observation import NOT_ASKED as NOT_ASKED
from etcdmaint.rollout.observation import NOT_READ as NOT_READ
from etcdmaint.rollout.observation import EtcdIdentity, Observation
from etcdmaint.rollout.policy import (
    PolicyFile,
    can_compress,
    config_map,
    corrected,
    read_policy,
    read_version,
)
from etcdmaint.rollout.report import Report
from etcdmaint.storage.gateway_keys import read_keys
from etcdmaint.target import Target

log = logging.getLogger(__name__)

_SOON = 1.0


@dataclass(frozen=True, slots=True, kw_only=True)
class CompressionIntervals:
    """Seconds."""

    interval: float = 30.0
    audit_retry: float = 300.0
    rpc_timeout: float = 5.0
    routes: float = 600.0
    """Between two checks of how API servers reach etcd, and of which file they have loaded."""
    migration: float = 5.0
    """Between two steps of a migration that is under way."""
    stuck: float = 900.0
    """After which a migration that writes nothing is reported."""


@dataclass(frozen=True, slots=True)
class _Audits:
    """The last audit that has ended, why a later one has failed, and the one that runs."""

    last: AuditStatus | None = None
    failure: EtcdmaintError | None = None
    retry_at: float = 0.0
    task: asyncio.Task[None] | None = None
    behind: int = 0
    """How many in a row have read a revision before that of the last rewrite."""


@dataclass(slots=True, eq=False)
class TrackedConfiguration(Tracked):
    """What is remembered of one object between two reconciles."""

    _: KW_ONLY
    policy_file: PolicyFile = NOT_READ
    """A megabyte of policy takes seconds to render."""
    etcd: EtcdIdentity = field(default_factory=EtcdIdentity)
    """Other objects compare theirs with it."""
    known_generation: int = -1
    """The spec that those two are of."""
    cache: RolloutCache | None = None
    gateway_publisher: GatewayPublisher | None = None
    """Set while this process may have a policy in etcd."""
    readable_check: ReadableCheck | None = None
    audits: _Audits = field(default_factory=_Audits)


class CompressionController(Controller[TrackedConfiguration]):
    """Knows all objects; of two for one etcd only one publishes.

    `migration_object` is NAMESPACE/NAME of the one that may have StorageVersionMigrations created. It wins
    every conflict. Next come the objects in `control_plane_namespaces`, and then the older. But an object
    whose etcd is found only by the resolver's fallback comes after all others: up to 0.11.0 it was idle, and an
    upgrade must not let it displace one that works.
    """

    resource = COMPRESSIONS

    def __init__(
        self,
        deps: Dependencies,
        intervals: CompressionIntervals,
        migration_object: str = "",
        control_plane_namespaces: Collection[str] = (),
    ) -> None:
        super().__init__(deps)
        self._intervals = intervals
        self._migration_object = migration_object
        self._control_plane_namespaces = control_plane_namespaces
        self._audits = ConcurrencyLimiter(1, spare=1)

    async def reconcile(self, it: TrackedConfiguration) -> float:
        """Observe once, and then decide and act until nothing is left to do now."""
        # An older file must not come back, and none is to be written for what is gone.
        if not await self.refresh(it) or it.deleting:
            await self.release(it)
            return self._intervals.interval
        async with self._doubting(it), AsyncExitStack() as connection:
            cluster, server = await self._identify(it, connection)
            preceding = self._list_preceding(it)
            if any(other.known_generation != other.generation for other in preceding):
                # One of them may turn out to be for the same etcd.
                return _SOON
            seen = await self._observe(it, server, preceding)
            if cluster is not None:
                with suppress(EtcdError):
                    keys = await read_keys(cluster, seen.target.kubernetes_prefix)
                    seen = replace(seen, gateway_keys=keys)
                    if seen.audit and (seen.audit.first_revision or 0) > keys.revision:
                        # etcd was restored, and has kept its ID.
                        it.audits, seen = replace(it.audits, last=None), replace(seen, audit=None)
            if not hold_reason(seen) and (has_old_server(seen) or is_for_gateways(seen)):
                seen = replace(seen, may_have_frames=may_have_frames(seen))
            while True:
                action, report, under_way = decide(seen)
                # The status goes first, because an action may read etcd for minutes.
                if report:
                    await self._write_report(it, report)
                if action is None:
                    break
                seen = (await self._act(it, action, report, seen, cluster)).after(action)
        if seen.config_map_error and seen.config_map_error.retryable:
            raise seen.config_map_error  # An alert goes by the reconciles that fail.
        if under_way and _steps_of(StorageCompressionStatus.of(it.obj)) != _steps_of(seen.stored):
            return 0.0
        if under_way:
            return min(self._intervals.migration, self._intervals.interval)
        return self._intervals.interval

    @asynccontextmanager
    async def _doubting(self, it: TrackedConfiguration) -> AsyncIterator[None]:
        """Take back what the status claims if a check fails again, for an object that cannot be read."""
        try:
            yield
        except MaybeUnreadable as error:
            if it.failures.count:
                with suppress(KubeError):
                    await self.write_status(
                        it, partial(with_claims_unknown, error, self._deps.clock.now())
                    )
            raise

    # Observe

    async def _identify(
        self, it: TrackedConfiguration, connection: AsyncExitStack
    ) -> tuple[ClusterClient | None, ApiServerStatus | Condition]:
        """Connect, and note which etcd it is. Also return the release of the API server, if it is its etcd."""
        if it.known_generation != it.generation:
            await self._start_over(it)
        api, timeout = self._deps.api, self._intervals.rpc_timeout
        spec = it.policy_file.spec
        try:
            if spec is None or spec.cluster_ref is None:
                it.etcd = EtcdIdentity(unproven="spec.clusterRef is left out")
                return None, Condition(None, "NotThisCluster", it.etcd.unproven)
            # If the discovery fails, the last one holds. Before the first, clusterRef means what it says.
            with suppress(Unavailable):
                await self._deps.resolver.resolve(it.obj)
            reference = self._deps.resolver.reference(it.obj)
            by_fallback = reference.kind is not spec.cluster_ref.kind
            if by_fallback:
                # This also holds if the etcd cannot be reached, and only the status has its ID.
                it.etcd = replace(it.etcd, by_fallback=True)
            target = await self._deps.clusters.find(it.ref.namespace, reference)
            cluster = await self._connect(it.ref, target, connection)
            prefix = target.kubernetes_prefix
            unproven = await unproven_reason(cluster, api, prefix, timeout=timeout)
            it.etcd = EtcdIdentity(
                target=target,
                cluster_id=cluster.cluster_id,
                unproven=unproven,
                by_fallback=by_fallback,
            )
            if unproven:
                return cluster, Condition(None, "NotThisCluster", unproven)
            unknown = Condition(
                None, "VersionUnknown", "the API server does not report its version"
            )
            return cluster, read_version(await api.server_version()) or unknown
        except Unavailable:
            raise
        except EtcdmaintError as error:
            # It is about this object and its cluster, so the status tells it.
            it.etcd = replace(it.etcd, target=None, fault=error)
            return None, Condition(None, error.reason, str(error))
        finally:
            it.known_generation = it.generation

    async def _start_over(self, it: TrackedConfiguration) -> None:
        """Forget what held for an earlier spec. After a restart, the status still knows the etcd."""
        it.policy_file = await asyncio.to_thread(read_policy, it.obj)
        status = StorageCompressionStatus.of(it.obj)
        is_current = status.observed_generation == it.generation
        # The status does not say how the etcd was found. Until it is found again, a loser stays one.
        published = find_condition(status.conditions, CompressionCondition.PUBLISHED) or {}
        has_lost = is_current and published.get("reason") == "Conflict"
        it.etcd = EtcdIdentity(
            cluster_id=status.cluster_id if is_current else None,
            by_fallback=has_lost and is_for_etcd_cluster(it.obj),
        )
        await self.release(it)
        it.cache, it.audits = None, _Audits(it.audits.last)

    async def _connect(
        self, ref: ObjectRef, target: Target, connection: AsyncExitStack
    ) -> ClusterClient:
        """The pool's key is this object, so a scan never shares a channel with quota protection."""
        pool, address = self._deps.connections, (target.seeds, target.access, target.metrics_port)
        dial = partial(self._deps.dial, target, timeout=self._intervals.rpc_timeout)
        shared = await pool.acquire(ref.uid, address, dial, self._deps.clock, ref.namespace)
        connection.push_async_callback(pool.release, shared)
        return shared.client

    def _list_preceding(self, it: TrackedConfiguration) -> list[TrackedConfiguration]:
        """The objects that would win a conflict with this one, the strongest first.

        A tenant's object counts only in its own namespace: its etcd can show any ID and any keys. But one that
        needs no fallback counts against every object that does, or both would steer the same gateways.
        """

        def rank(each: TrackedConfiguration) -> tuple[bool, bool, bool, str, str]:
            named = str(each.ref) == self._migration_object
            trusted = each.ref.namespace in self._control_plane_namespaces
            created = str(each.obj["metadata"].get("creationTimestamp") or "")
            return each.etcd.by_fallback, not named, not trusted, created, each.ref.uid

        def counts(other: TrackedConfiguration) -> bool:
            if other.ref.namespace == it.ref.namespace:
                return True
            if it.etcd.by_fallback and not other.etcd.by_fallback:
                return True
            allowed = other.ref.namespace in self._control_plane_namespaces
            return allowed or str(other.ref) == self._migration_object

        others = (each for each in self if not each.deleting and counts(each))
        return sorted((each for each in others if rank(each) < rank(it)), key=rank)

    async def _observe(
        self,
        it: TrackedConfiguration,
        server: ApiServerStatus | Condition,
        preceding: list[TrackedConfiguration],
    ) -> Observation:
        """Add the API servers and the ConfigMap to what is remembered."""
        stored, clock, file = StorageCompressionStatus.of(it.obj), self._deps.clock, it.policy_file
        seen = Observation(
            ref=it.ref,
            obj=it.obj,
            generation=it.generation,
            file=file,
            now=clock.now(),
            stored=stored,
            etcd=it.etcd,
            preceding={other.ref: other.etcd for other in preceding},
            server=server,
            namespaced=bool(self._deps.namespaces),
            wrote_gateway_policy=it.gateway_publisher is not None,
            gateways=stored.gateways,
            may_create_migrations=str(it.ref) == self._migration_object,
            stuck_seconds=self._intervals.stuck,
            audit=it.audits.last,
            audit_failure=it.audits.failure,
            may_audit=it.audits.task is None and clock.monotonic() >= it.audits.retry_at,
        )
        compresses = isinstance(server, ApiServerStatus) and can_compress(server)
        if not it.cache and file.spec and file.data and (compresses or file.spec.migration.enabled):
            it.cache = RolloutCache(self._deps, self._intervals.routes)
        if it.cache:
            seen = await it.cache.observe(seen, ask=hold_reason(seen) is None)
        elif file.spec and file.spec.gateway and file.valid.status and not hold_reason(seen):
            upgrade = await survives_upgrade(self._deps.api, Fleet(), file.policy)
            seen = replace(seen, survives_upgrade=upgrade)
        try:
            existing = await self._deps.api.get(CONFIG_MAPS, it.ref.namespace, seen.config_map_name)
        except NotFound:
            return seen
        except (Forbidden, Rejected, Unavailable) as error:
            # The ConfigMap may be a frame that this API server cannot read. Gateways are checked without it.
            if error.retryable and not (isinstance(error, MaybeUnreadable) and it.failures.count):
                raise
            seen = _fail_publishing(seen, error)
            is_denied = error.status == HTTPStatus.FORBIDDEN
            return await explain_refusal(self._deps.api, seen) if is_denied else seen
        return replace(seen, config_map=existing)

    # Act

    async def _act(
        self,
        it: TrackedConfiguration,
        action: Action,
        report: Report | None,
        seen: Observation,
        cluster: ClusterClient | None,
    ) -> Observation:
        """Carry out the action, and return the observation with its result."""
        if action in (Action.PUBLISH_FILE, Action.CORRECT_FILE):
            try:
                return await self._write_config_map(action, seen)
            except (Forbidden, Rejected) as error:
                return _fail_publishing(seen, error)
        assert cluster is not None
        if action in (Action.WRITE_GATEWAY_POLICY, Action.REMOVE_GATEWAY_POLICY):
            return await self._write_gateway_policy(it, seen, cluster)
        if action is Action.CHECK_READABLE:
            prefix, publisher = seen.target.kubernetes_prefix, it.gateway_publisher
            if it.readable_check is None or it.readable_check.prefix != prefix:
                it.readable_check = ReadableCheck(self._deps, prefix, self._intervals.routes)
            return await it.readable_check.observe(
                seen, cluster, publisher.checked_routes if publisher else {}
            )
        migration = report.status.migration if report else None
        if action is Action.START_AUDIT:
            audit = self._audit(it, seen, outdated_before(seen, migration))
            task = self.start_beside(audit, f"audit {it.ref}")
            it.audits = replace(it.audits, task=task)
            return replace(seen, may_audit=False)
        assert it.cache is not None
        return await it.cache.act(action, seen, migration or MigrationStatus(), cluster)

    async def _write_config_map(self, action: Action, seen: Observation) -> Observation:
        api, ref, name, existing = self._deps.api, seen.ref, seen.config_map_name, seen.config_map
        file = corrected(existing or {}) if action is Action.CORRECT_FILE else seen.file
        if file is None:
            return seen
        self._deps.leadership.assert_held()
        write = api.create if existing is None else api.replace
        await write(CONFIG_MAPS, ref.namespace, config_map(name, ref, file, existing))
        if action is Action.CORRECT_FILE:
            return replace(seen, correction=file)
        result = "created" if existing is None else "updated"
        if seen.stored.hash == file.hash:
            result = "restored"
            message = f"another client changed or deleted ConfigMap {name}; it is restored"
            self._deps.events.post(ref, Severity.WARNING, "ConfigMapRestored", message)
        else:
            message = f"ConfigMap {name} has {file.hash}"
            self._deps.events.post(ref, Severity.NORMAL, "Published", message)
        metrics.COMPRESSION_PUBLISHES.labels(result).inc()
        return seen

    async def _write_gateway_policy(
        self, it: TrackedConfiguration, seen: Observation, cluster: ClusterClient
    ) -> Observation:
        """Write the policy to etcd, or remove it. gateway.py chooses the resources that are safe in it."""
        spec, target = seen.spec, seen.target
        prefix, every = target.kubernetes_prefix, self._intervals.routes
        if it.gateway_publisher is None or it.gateway_publisher.prefix != prefix:
            it.gateway_publisher = GatewayPublisher(self._deps.api, self._deps.clock, prefix, every)
        publisher = it.gateway_publisher
        self._deps.leadership.assert_held()
        try:
            if spec.gateway is None:
                await publisher.withdraw(cluster)
                it.gateway_publisher = None
                return replace(seen, gateways=None, wrote_gateway_policy=False)
            edited = seen.stored.observed_generation != seen.generation
            converged, gateways = await publisher.converge(cluster, spec, edited=edited)
        except Unavailable:
            raise
        except EtcdmaintError as error:
            return replace(seen, gateways_converged=Condition(None, error.reason, str(error)))
        return replace(seen, gateways_converged=converged, gateways=gateways)

    async def _write_report(self, it: TrackedConfiguration, report: Report) -> None:
        """Write the status if it differs. An Event is posted after it says what is new, and so once."""
        before: tuple[Json, ...] = ()

        def wanted(obj: Json) -> Json:
            nonlocal before
            before = StorageCompressionStatus.of(obj).conditions
            kept = [each for each in before if each.get("type") in set(report.conditions)]
            new = set_conditions(kept, report.conditions, it.generation, self._deps.clock.now())
            return report.status.model_copy(update={"conditions": tuple(new)}).to_wire()

        if not await self.write_status(it, wanted):
            return
        for kind in report.warnings:
            each = report.conditions[kind]
            if (find_condition(before, kind) or {}).get("reason") != each.reason:
                self._deps.events.post(it.ref, Severity.WARNING, each.reason, each.message)

    async def _audit(self, it: TrackedConfiguration, seen: Observation, revision: int) -> None:
        """Count what is stored, and have the object reconciled. The count is to include `revision`."""
        clock = self._deps.clock
        begun, last, failure, result = clock.monotonic(), it.audits.last, None, "failed"
        try:
            async with self._audits.place(it.ref.namespace):
                last = await count_stored(
                    self._deps,
                    seen.target,
                    bytes_per_second=seen.spec.audit.bytes_per_second,
                    timeout=2 * self._intervals.rpc_timeout,
                    policy=seen.file.policy,
                    gateways=bool(seen.gateways and seen.gateways.compressed),
                )
            result = "consistent" if last.consistent else "inconsistent"
        except EtcdmaintError as error:
            failure = error
        except Exception:  # the outermost shell of one audit: the next one may do better
            log.exception("a fault while auditing", extra={"object": str(it.ref)})
            failure = EtcdError("the audit failed by a fault of this program")
        ended = clock.monotonic()
        behind, wait = it.audits.behind, self._intervals.audit_retry
        if last and not failure:
            behind = behind + 1 if (last.first_revision or 0) < revision else 0
            # A member that lags catches up. An etcd that the keys were copied to may never get that far.
            wait = min(wait * max(0, behind - 1) ** 2, seen.spec.audit.interval)
        it.audits = _Audits(last, failure, ended + wait, behind=behind)
        metrics.STORAGE_AUDITS.labels(result).inc()
        metrics.STORAGE_AUDIT_DURATION.observe(ended - begun)
        log.info("an audit is over", extra={"object": str(it.ref), "result": result})
        it.changed.set()

    # The beginning and the end of an object

    def track(self, ref: ObjectRef, obj: Json) -> TrackedConfiguration:
        """The last audit is in the status, also that of an earlier process."""
        last = StorageCompressionStatus.of(obj).last_audit
        return TrackedConfiguration(ref, obj, audits=_Audits(last))

    async def release(self, it: TrackedConfiguration) -> None:
        """End the audit."""
        if it.audits.task is not None:
            it.audits.task.cancel()
            it.audits = replace(it.audits, task=None)

    def on_delete(self, uid: str) -> None:
        """Remove the policy of the gateways with its object."""
        it = self._tracked.get(uid)
        super().on_delete(uid)
        if it is not None and it.gateway_publisher and it.etcd.target and self.listed:
            work = self._withdraw(it.gateway_publisher, it.etcd.target)
            self.start_beside(work, f"withdraw {it.ref}")

    async def _withdraw(self, publisher: GatewayPublisher, target: Target) -> None:
        timeout = self._intervals.rpc_timeout
        try:
            async with await self._deps.dial(target, timeout=timeout) as cluster:
                await publisher.withdraw(cluster)
        except EtcdmaintError as error:
            # FrameController tries again.
            log.info("the policy of gateways stays for a while", extra={"why": str(error)})

    def show_metrics(self) -> None:
        """Their conditions, and what the last audits counted."""
        show_statuses(self)


def _steps_of(status: StorageCompressionStatus) -> tuple[int, int]:
    """Differs once resources are planned, or one is finished or deferred: the next has no cause to wait."""
    migration = status.migration or MigrationStatus()
    return len(migration.pending), len(migration.deferred)


def _fail_publishing(seen: Observation, error: EtcdmaintError) -> Observation:
    metrics.COMPRESSION_PUBLISHES.labels("failed").inc()
    return replace(seen, config_map_error=error)
