"""Makes the EtcdDefrags of every EtcdDefragPolicy, and keeps its status true.

`defrag.scheduling.policy.decide` says what to do. It is asked again when a run, the cluster or the policy
has changed, and at the latest after a minute; nothing is asked of the API server while nothing is due (P35).
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any, Final

from etcdmaint.api.conditions import Condition, find_condition, set_conditions
from etcdmaint.api.connection import ETCD_CONNECTIONS, ConnectionCondition
from etcdmaint.api.defrag import ETCD_DEFRAGS, EtcdDefragStatus
from etcdmaint.api.metadata import allowed_unsafe_version, generation_of
from etcdmaint.api.objects import ClusterKey, part_of
from etcdmaint.api.policy import (
    DEFRAG_POLICIES,
    EtcdDefragPolicy,
    EtcdDefragPolicyStatus,
)
from etcdmaint.api.vocabulary import PolicyCondition, PolicyResult, Severity
from etcdmaint.defrag.scheduling.policy import decide
from etcdmaint.defrag.scheduling.policy_record import Attempt, NewRun, Sample, Situation
from etcdmaint.errors import ClusterNotReady, InvalidInput, SpaceExceeded
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.handlers._policy_index import PolicyIndex
from etcdmaint.handlers.policy_runs import (
    RunIndex,
    cluster_fault,
    controller_of,
    make,
)
from etcdmaint.handlers.runtime._size_warnings import warn_of_sizes
from etcdmaint.handlers.runtime.controller import Controller, Tracked
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.handlers.runtime.other_controller import OTHER_CONTROLLER, is_for_etcd_cluster
from etcdmaint.handlers.runtime.shared_object import SharedObject
from etcdmaint.health._compacted import NOT_COMPACTING, UNCOMPACTED
from etcdmaint.health.measurement import Measurement
from etcdmaint.kube.client import (
    Conflict,
    Forbidden,
    Json,
    NotFound,
    Rejected,
    Unavailable,
    read_exactly,
)
from etcdmaint.kube.finalizer import has_finalizer
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability import metrics

log = logging.getLogger(__name__)

_NORMAL = (PolicyResult.CREATED, PolicyResult.FORBIDDEN)
_FIRST_LIST = 1.0
_DEFERRED_SECONDS = 60.0
_STALE: Final = timedelta(minutes=5)
"""A cluster is measured twice a minute."""
_UNANSWERED: Final = (
    "A run is due, but the API server fails to create it. The operator keeps trying, and its log has the "
    "error."
)


@dataclass(slots=True, eq=False)
class PolicyState(SharedObject):
    """One EtcdDefragPolicy, and what is kept of it between two decisions."""

    samples: tuple[Sample, ...] = ()
    sampled: float = field(default=0.0, kw_only=True)
    """When the last sample was taken, or the object that leads to the cluster has changed."""
    cluster_generation: int = -1
    """Of the object that leads to the cluster."""
    hint: str = ""
    checked: Json | None = None
    """The spec for which this operator was found to be the one that may act."""
    since: float = 0.0
    """When the spec of `since_generation` was first seen."""
    since_generation: int = -1
    unwritten: tuple[int, NewRun, Attempt | None] | None = None
    """A run that may have been made, of which generation, and what came of it, until the status says so."""
    waits: datetime | None = None
    told: Attempt | None = None
    deleted: set[str] = field(default_factory=set)
    """The UIDs of runs whose deletion was asked for."""
    abandoned: set[str] = field(default_factory=set)
    """The UIDs of the runs in its namespace that another controller has given up. They hold up no other."""
    cluster: ClusterKey | None = None
    """The one that its samples and decisions are about."""
    outdated_at: datetime | None = None
    """As in `Situation`."""
    was_paused: bool = False
    """Whether the policy or its cluster was paused at the last decision."""


class PolicyController(Controller[PolicyState]):
    """Knows all EtcdDefragPolicies and their runs."""

    resource = DEFRAG_POLICIES
    paced = True

    def __init__(self, deps: Dependencies, defrags: Controller[Any]) -> None:
        super().__init__(deps)
        self.after_run: list[Callable[[ClusterKey], None]] = []
        """Each is called with the cluster of any EtcdDefrag that ends."""
        self._defrags = defrags
        self._cluster_of = deps.resolver.key
        self._runs = RunIndex()
        self._index = PolicyIndex[PolicyState]()
        self._clusters: dict[str, Controller[Any]] = {}
        self._cluster_ids: dict[ClusterKey, int] = {}
        self._claims: dict[str, ClusterKey] = {}
        """The clusters for which policies, by their UIDs, are about to make a run."""
        self._left: dict[str, SharedObject] = {}
        """The unfinished runs that are left to another controller, by their UIDs."""
        self.listeners.append(self._index.note)
        defrags.listeners.append(self._on_run)

    def know_clusters(self, *controllers: Controller[Any]) -> None:
        """Tell from these whether the cluster of a policy exists."""
        for each in controllers:
            self._clusters[each.resource.kind] = each
            each.listeners.append(self._on_cluster)

    def _on_cluster(self, cluster: Tracked, exists: bool) -> None:
        spec = generation_of(cluster.obj)
        for it in self._index.naming(cluster.ref):
            if self._cluster_of(it.obj) == cluster.ref.key:
                if it.cluster_generation != spec:
                    it.cluster_generation, it.samples = spec, ()  # perhaps of another etcd
                    it.sampled = self._deps.clock.monotonic()
                it.changed.set()

    def _cluster_fault(self, key: ClusterKey) -> tuple[PolicyResult, str] | None:
        controller = self._clusters.get(key[-1])
        if controller is None or not controller.listed:
            return None
        found = controller.find(key)
        return cluster_fault(key, found.obj if found else None)

    def _is_healthy_connection(self, key: ClusterKey) -> bool:
        """By its status: a new policy has no sample until the next measurement."""
        connections = self._clusters.get(ETCD_CONNECTIONS.kind)
        if connections is None or (found := connections.find(key)) is None:
            return False
        conditions = part_of(found.obj, "status").get("conditions") or ()
        healthy = find_condition(conditions, ConnectionCondition.HEALTHY) or {}
        said = healthy.get("status"), healthy.get("observedGeneration")
        return said == ("True", generation_of(found.obj))

    def track(self, ref: ObjectRef, obj: Json) -> PolicyState:
        """Nothing is known of its cluster yet."""
        return PolicyState(ref, obj)

    def on_update(self, obj: Json) -> PolicyState:
        """Look for another controller."""
        it = super().on_update(obj)
        if it.note_writer(obj, self._deps.events):
            it.changed.set()
        return it

    def watches(self, cluster: ObjectRef) -> bool:
        """Whether a policy acts on the state of this cluster, so that it is to be measured (P20)."""
        return any(
            _when(it) is not None and self._cluster_of(it.obj) == cluster.key
            for it in self._index.naming(cluster)
        )

    def acts_on_no_space(self, cluster: ObjectRef) -> bool:
        """Whether a policy has `when.noSpace` for this cluster. That is the default of any `when`."""
        return any(
            when.get("noSpace") is not False and self._cluster_of(it.obj) == cluster.key
            for it in self._index.naming(cluster)
            if (when := _when(it)) is not None
        )

    def routine_for(self, it: PolicyState) -> ClusterKey | None:
        """A decision is routine, unless a late one could lose the run of a tick."""
        has_deadline = "startingDeadlineSeconds" in part_of(it.obj, "spec")
        return None if has_deadline else self._cluster_of(it.obj)

    def awaits_free_space(self, cluster: ObjectRef) -> bool:
        """Whether a policy has no run at work, and would make a real one if this full cluster had more room."""
        for it in self._index.naming(cluster):
            if it.cluster == cluster.key:
                with suppress(InvalidInput):
                    policy, status = (
                        EtcdDefragPolicy.parse(it.obj),
                        EtcdDefragPolicyStatus.of(it.obj),
                    )
                    when = None if policy.suspended or policy.dry_run else policy.spec.when
                    if (
                        when
                        and when.no_space
                        and status.awaits_free_space
                        and not self._has_working_run(it)
                    ):
                        return True
        return False

    def _has_working_run(self, it: PolicyState) -> bool:
        own = self._runs.own.get(it.ref.uid, {}).keys() & self._runs.unfinished.keys()
        return bool(own - self._runs.paused - it.abandoned)

    def on_measured(self, cluster: ObjectRef, found: Measurement, *, compacted: bool) -> None:
        """A cluster was measured: the policies that name it judge their conditions anew."""
        if found.cluster_id is not None:
            self._cluster_ids[cluster.key] = found.cluster_id
        no_space = found.healthy.reason == SpaceExceeded.reason
        sample = Sample(
            taken_at=self._deps.clock.now(),
            healthy=no_space or found.healthy.status is True,
            no_space=no_space or AlarmKind.NOSPACE in found.alarms,
            members=found.members,
        )
        for it in self._index.naming(cluster):
            if (it.cluster or self._cluster_of(it.obj)) != cluster.key:
                continue
            it.samples = (*it.samples, sample)[-2:]
            it.sampled = self._deps.clock.monotonic()
            if (when := _when(it)) is not None:
                hint = UNCOMPACTED if found.compacting is None else NOT_COMPACTING
                it.hint = "" if compacted or when.get("noSpace") is False else hint
            if when is not None or any(each.no_space for each in it.samples):
                it.changed.set()

    def _on_run(self, run: Tracked, exists: bool) -> None:
        """An EtcdDefrag has changed, or is gone."""
        it = self._tracked.get(controller_of(run.obj))
        self._left.pop(run.ref.uid, None)
        cluster = self._runs.unfinished.get(run.ref.uid)
        # A deleted one without our finalizer is not carried on, whoever else holds the object.
        if exists and (has_finalizer(run.obj) or not run.deleting):
            self._runs.put(run.obj, self._cluster_of(run.obj))
            if isinstance(run, SharedObject) and run.deferral:
                self._runs.fresh.discard(run.ref.uid)  # it has no status, and takes no place
                if run.deferral.seconds is None and run.ref.uid in self._runs.unfinished:
                    self._left[run.ref.uid] = run
        else:
            # Its policy may not be known before all are listed.
            counted = self.listed if it is None else run.ref.name not in _awaited(it)
            self._runs.remove(run.obj, counted=counted)
        if it is not None:
            it.changed.set()
        if run.ref.uid not in self._runs.unfinished:
            if cluster is not None:
                self._on_run_end(run, cluster)
            # The first list brings thousands of finished runs, and no policy waits before it has ended.
            if self._defrags.listed:
                waiting = sorted((each for each in self if each.waits), key=self._rank)
                for each in waiting[: max(0, self._free)]:
                    each.changed.set()

    def _rank(self, it: PolicyState) -> tuple[bool, datetime, str]:
        """The order in which policies may make a run (P13). Those that wait for a rescue come last."""
        may_wait = it.cluster is not None and self._deps.precedence.should_delay(it.cluster)
        is_held_back = may_wait and self.routine_for(it) is not None
        return is_held_back, it.waits or self._deps.api.server_now(), it.ref.name

    def _on_run_end(self, run: Tracked, cluster: ClusterKey) -> None:
        """Outdate what was measured before, whoever has created the run."""
        for listener in self.after_run:
            listener(cluster)
        if EtcdDefragStatus.of(run.obj).defragmented:
            for it in self:
                if it.cluster and self._is_same_etcd(it.cluster, cluster):
                    it.outdated_at = self._deps.clock.now()

    def _is_same_etcd(self, one: ClusterKey, other: ClusterKey) -> bool:
        """Two etcds can have the same ID, so it counts only within a namespace."""
        cluster_id = self._cluster_ids.get(one)
        has_same_id = cluster_id is not None and self._cluster_ids.get(other) == cluster_id
        return one == other or (has_same_id and one[0] == other[0])

    @property
    def _free(self) -> int:
        """How many runs could begin at once, those left out that may be about to."""
        return self._deps.queue.free - len(self._runs.fresh) - len(self._claims)

    async def reconcile(self, it: PolicyState) -> float | None:
        """Write the status, create the run that is due, and delete runs beyond the history limit."""
        waits, it.waits = it.waits, None
        if it.deleting:
            return None
        cluster = await self._deps.resolver.resolve(it.obj, max_age=self._deps.list_interval)
        if it.cluster != cluster:
            it.cluster, it.samples = cluster, ()
        # Before the clusters are known, a policy for a missing one would look ready.
        clusters = self._clusters.get(cluster[-1])
        if not self._defrags.listed or (clusters is not None and clusters.starting):
            return _FIRST_LIST
        # A list does not say who has written the status.
        if it.checked is None and is_for_etcd_cluster(it.obj) and not await self.refresh(it):
            return None
        deferral = await self._deps.authority.defer_policy(
            it.obj, it.other_writer, it.other_written
        )
        it.defer(deferral, self._deps.events)
        if deferral is not None:
            return deferral.seconds or _DEFERRED_SECONDS
        warn_of_sizes(it, self._deps.events)
        try:
            policy = EtcdDefragPolicy.parse(it.obj)
        except InvalidInput as error:
            fault = Condition(False, error.reason, str(error))
            conditions = {PolicyCondition.READY: fault, PolicyCondition.ACTIVE: fault}
            status = EtcdDefragPolicyStatus.of(it.obj).model_copy(
                update={"next_schedule_time": None}
            )
            await self._write(it, status, conditions)
            return None
        it.waits = waits
        it.abandoned = {
            run.ref.uid
            for run in tuple(self._left.values())
            if run.ref.namespace == it.ref.namespace
            and await self._deps.authority.is_abandoned(run.other_written)
        }
        if it.since_generation != it.generation:
            it.since_generation, it.since = it.generation, self._deps.clock.monotonic()
        obstacle, _ = self._cluster_fault(cluster) or (None, "")
        is_paused = policy.suspended or obstacle is PolicyResult.CLUSTER_PAUSED
        if it.was_paused and not is_paused:
            it.outdated_at = self._deps.clock.now()  # People pause to defragment by hand.
        it.was_paused = is_paused
        try:
            return await self._act(it, policy)
        finally:
            self._claims.pop(it.ref.uid, None)

    async def _act(self, it: PolicyState, policy: EtcdDefragPolicy) -> float:
        refusal = None
        if it.checked != it.obj["spec"]:
            it.samples = ()  # perhaps of another cluster
            refusal = await self._refusal(it)
        attempt = await self._ask_again(it, policy) if refusal is None else None
        while True:
            self._claims.pop(it.ref.uid, None)
            decision = decide(self._situation(it, policy, refusal, attempt))
            if decision.run is not None:
                # At once: the same measurement has other policies decide on the same cluster.
                self._claims[it.ref.uid] = self._cluster_of(it.obj)
            it.waits = decision.waits and min(it.waits or decision.waits, decision.waits)
            gone = [
                run for run in self._runs.own.get(it.ref.uid, {}) if not self._defrags.knows(run)
            ]
            if not await self._write(it, decision.status, decision.conditions):
                return 0.0  # the spec is another one by now
            it.unwritten = None
            self._runs.forget(it.ref.uid, gone)
            it.deleted.intersection_update(self._runs.own.get(it.ref.uid, ()))
            if decision.told is not None:
                self._tell(it, decision.told)
            if decision.run is None:
                # Last: a webhook that is down must not keep the next run from being made.
                for run in decision.expired:
                    await self._delete(it, run.obj)
                for run in decision.withdrawn:
                    if await self._delete(it, run.obj):
                        why = "is suspended" if policy.suspended else "makes only dry runs"
                        told = f"Deleted EtcdDefrag {run.name} before it began: the policy {why}."
                        self._deps.events.post(it.ref, Severity.NORMAL, "WithdrewRun", told)
                return decision.pause
            refusal = await self._refusal(it)
            if generation_of(it.obj) != it.generation:
                return 0.0  # edited meanwhile: a run is never made of two specs
            if refusal is None:
                attempt = await self._make(it, policy, decision.run)

    def _situation(
        self,
        it: PolicyState,
        policy: EtcdDefragPolicy,
        refusal: Condition | None,
        attempt: Attempt | None,
    ) -> Situation:
        now, key = self._deps.api.server_now(), self._cluster_of(it.obj)
        rank = self._rank(it)
        coming = [other.ref.namespace for other in self if other.waits and self._rank(other) < rank]
        coming += (
            self._runs.unfinished[uid][0]
            for uid in self._runs.fresh
            if uid in self._runs.unfinished
        )
        coming += (namespace for namespace, _, _ in self._claims.values())
        own = self._runs.own.get(it.ref.uid, {})
        unfinished = {
            uid
            for uid, other in (self._runs.unfinished | self._claims).items()
            if self._is_same_etcd(key, other) and uid not in it.abandoned
        }
        is_full = bool(it.samples) and it.samples[-1].no_space
        awaited = self._deps.clock.monotonic() - max(it.sampled, it.since)
        return Situation(
            policy=policy,
            generation=it.generation,
            status=EtcdDefragPolicyStatus.of(it.obj),
            now=now,
            runs=tuple(
                run for uid, run in own.items() if run.phase.terminal or uid not in it.abandoned
            ),
            # A cluster that is gone, or cannot be found, is measured no more.
            samples=it.samples if _is_fresh(it.samples, self._deps.clock.now()) else (),
            busy=bool(unfinished),
            only_paused=unfinished <= self._runs.paused and not self._has_working_run(it),
            room=self._deps.queue.has_room(it.ref.namespace, coming, full=is_full),
            refusal=refusal,
            attempt=attempt,
            cluster_fault=self._cluster_fault(key),
            hint=it.hint,
            connection_healthy=self._is_healthy_connection(key),
            unmeasured=awaited >= _STALE.total_seconds(),
            outdated_at=it.outdated_at,
        )

    async def _refusal(self, it: PolicyState) -> Condition | None:
        """Why this operator must not act on the policy (P33); raises KubeError."""
        spec, it.checked = it.obj["spec"], None
        try:
            await self._deps.authority.check_policy(it.obj, self._deps.clock.monotonic() - it.since)
        except ClusterNotReady as error:
            return Condition(False, error.reason, str(error))
        it.checked = spec
        return None

    async def _ask_again(self, it: PolicyState, policy: EtcdDefragPolicy) -> Attempt | None:
        """Return the result of the last create if the status does not record it yet.

        A create that was not answered is repeated, unless the spec has changed or the run's time is over.
        """
        if it.unwritten is None:
            return None
        generation, run, attempt = it.unwritten
        if generation == it.generation and not policy.suspended:
            if attempt is None and self._is_over(it, run):
                told = f"Created EtcdDefrag {run.name} ({run.cause})."
                attempt = Attempt(run, PolicyResult.CREATED, told)
            if attempt is not None:
                if not _is_written(it, run):
                    return attempt
                self._tell(it, attempt)  # the write was carried out, but not answered
                it.unwritten = None
                return None
            if run.tick is None:  # `decide` names the run of a tick again, by the same name
                return await self._make(it, policy, run)
        with suppress(NotFound):
            self._defrags.on_update(
                await self._deps.api.get(ETCD_DEFRAGS, it.ref.namespace, run.name)
            )
        it.unwritten = None
        return None

    def _is_over(self, it: PolicyState, run: NewRun) -> bool:
        """Whether a run whose creation was not answered has been made, and is gone: a second would be made."""
        own = self._runs.own.get(it.ref.uid, {})
        return any(
            each.name == run.name and not self._defrags.knows(uid) for uid, each in own.items()
        )

    async def _make(self, it: PolicyState, policy: EtcdDefragPolicy, run: NewRun) -> Attempt:
        """Make the run. Raises KubeError, and is to be repeated then."""
        self._claims[it.ref.uid] = self._cluster_of(it.obj)
        # The watch may have told it without fields that only the newer CRD has: `dryRun` above all.
        current = await read_exactly(self._deps.api, it.ref)
        cluster = await self._deps.resolver.resolve(current)
        if _asked(EtcdDefragPolicy.parse(current)) != _asked(policy) or cluster != it.cluster:
            self.on_update(current)
            raise Conflict(f"EtcdDefragPolicy {it.ref} has changed meanwhile")
        resolved = {"cluster_ref": self._deps.resolver.reference(current)}
        policy = policy.model_copy(update={"spec": policy.spec.model_copy(update=resolved)})
        it.unwritten = (it.generation, run, None)
        try:
            attempt = await make(self._deps, policy, current["spec"], run, self._defrags.on_update)
        except Unavailable:
            await self._say_unanswered(it)
            raise
        it.unwritten = (it.generation, run, attempt)
        return attempt

    async def _say_unanswered(self, it: PolicyState) -> None:
        """No decision is finished while the creation fails, so the last one's message would stay."""
        status = EtcdDefragPolicyStatus.of(it.obj)
        active = find_condition(status.conditions, PolicyCondition.ACTIVE) or {}
        if active.get("status") == "True":
            said = Condition(True, str(active.get("reason")), _UNANSWERED)
            await self._write(
                it, status, {PolicyCondition.READY: said, PolicyCondition.ACTIVE: said}
            )

    async def _delete(self, it: PolicyState, run: Mapping[str, Any]) -> bool:
        """Delete the run unless it has changed since it was seen; whether that was done now."""
        metadata = run["metadata"]
        if metadata["uid"] in it.deleted or metadata.get("deletionTimestamp"):
            return False
        ref = ObjectRef(ETCD_DEFRAGS, metadata["namespace"], metadata["name"], metadata["uid"])
        self._deps.leadership.assert_held()
        try:
            await self._deps.api.delete(ref, resource_version=metadata["resourceVersion"])
        except (NotFound, Conflict):
            return False
        except (Forbidden, Rejected) as error:
            # A webhook, perhaps. A run that is kept must not keep the next one from being made.
            about = {"object": str(ref), "error": str(error)}
            log.warning("cannot delete a run", extra=about)
            it.deleted.add(ref.uid)
            return False
        it.deleted.add(ref.uid)
        return True

    async def _write(
        self,
        it: PolicyState,
        status: EtcdDefragPolicyStatus,
        conditions: Mapping[PolicyCondition, Condition],
    ) -> bool:
        """Write what differs; whether the object still has the spec that this was said of."""

        def wanted(obj: Json) -> Json:
            before = EtcdDefragPolicyStatus.of(obj).conditions
            now = self._deps.clock.now()
            listed = set_conditions(before, conditions, it.generation, now)
            return status.model_copy(update={"conditions": tuple(listed)}).to_wire()

        return await self.write_status(it, wanted)

    def show_metrics(self) -> None:
        """By what their statuses say, unless another controller writes them."""
        reasons: Counter[str] = Counter()
        for it in self:
            status, labels = EtcdDefragPolicyStatus.of(it.obj), (it.ref.namespace, it.ref.name)
            active, healthy = (
                str((find_condition(status.conditions, each) or {}).get("reason") or "")
                for each in (PolicyCondition.ACTIVE, PolicyCondition.HEALTHY)
            )
            if it.deferral and it.deferral.seconds is None:
                reasons[OTHER_CONTROLLER] += 1
                continue
            reasons[healthy if healthy == PolicyResult.CLUSTER_NOT_FOUND else active] += 1
            metrics.POLICY_NEXT_RUN.show(status.next_schedule_time, *labels)
            metrics.POLICY_LAST_SUCCESS.show(status.last_successful_time, *labels)
            metrics.POLICY_UNSUCCESSFUL_TICKS.show(status.unsuccessful_ticks or 0, *labels)
        for reason, count in reasons.items():
            metrics.POLICIES.show(count, reason)

    def _tell(self, it: PolicyState, told: Attempt) -> None:
        """Count each tick, and tell what has changed: a condition that stands is judged all the time (P36)."""
        before, it.told = it.told, told
        what = (told.run.cause, told.result)
        again = before is not None and (before.run.cause, before.result) == what
        made = told.result is PolicyResult.CREATED
        if made or not again or told.run.tick is not None:
            metrics.POLICY_DECISIONS.labels(*what).inc()
        if made or not again:
            severity = Severity.NORMAL if told.result in _NORMAL else Severity.WARNING
            reason = "StampedRun" if made else told.result.value
            self._deps.events.post(it.ref, severity, reason, told.message)


def _asked(policy: EtcdDefragPolicy) -> tuple[object, ...]:
    """All that decides about a run: annotations make it a dry run, accept a risk, or suspend the policy."""
    allowed = allowed_unsafe_version(policy.metadata.annotations)
    return policy.spec, policy.dry_run, policy.suspended, allowed


def _is_written(it: PolicyState, run: NewRun) -> bool:
    """Whether the status records already what came of the run: it must not count twice."""
    status = EtcdDefragPolicyStatus.of(it.obj)
    if run.tick is not None:
        return status.last_schedule_time == run.tick
    return status.last_run is not None and status.last_run.name == run.name


def _awaited(it: PolicyState) -> set[str]:
    """The names of its runs whose results are not counted yet."""
    names = {each.name for each in EtcdDefragPolicyStatus.of(it.obj).active}
    return names | {it.unwritten[1].name} if it.unwritten else names


def _is_fresh(samples: Sequence[Sample], now: datetime) -> bool:
    return bool(samples) and abs(now - samples[-1].taken_at) < _STALE


def _when(it: PolicyState) -> Mapping[str, Any] | None:
    """The conditions on which the policy acts, None for none."""
    when = part_of(it.obj, "spec").get("when")
    return when if isinstance(when, Mapping) else None
