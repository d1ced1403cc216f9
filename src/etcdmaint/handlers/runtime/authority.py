"""Whether this operator may act on an EtcdDefrag or an EtcdDefragPolicy at all.

Another operator may serve the same kind. Its older CRD lets the API server drop our additions without a word,
so that a `dryRun` would become a real run; and it knows nothing of the lock, so both would defragment. Any
namespace's admin can create its Lease, so that alone stops nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.defrag import ETCD_DEFRAGS, EtcdDefrag
from etcdmaint.api.metadata import generation_of
from etcdmaint.api.names import OTHER_CONTROLLER_LEASE, Resource
from etcdmaint.api.objects import part_of
from etcdmaint.api.policy import DEFRAG_POLICIES, EtcdDefragPolicyStatus
from etcdmaint.api.vocabulary import ClusterKind, Phase, PolicyCondition
from etcdmaint.clock import Clock
from etcdmaint.defrag.scheduling.schedule import parse_schedule
from etcdmaint.errors import ClusterNotReady, InvalidInput
from etcdmaint.handlers.runtime._summary import has_status
from etcdmaint.handlers.runtime.other_controller import OTHER_CONTROLLER, status_writer
from etcdmaint.handlers.runtime.status import read_state
from etcdmaint.kube.client import Json, KubeApi, NotFound, Unavailable, read_time
from etcdmaint.kube.resources import LEASES
from etcdmaint.kube.targets._resolver import ClusterResolver
from etcdmaint.quantities import format_duration

_KEEP = 15.0
"""Seconds for which an answer counts for all runs."""
_CREATION_ROUNDS = 2.0
"""Seconds by which an age may be too large: timestamps of objects, and of answers, are whole seconds."""
_OLDER = "OlderCRD"
_SILENCE = timedelta(minutes=5)
"""How long another controller may take to write a status that is due."""
_LONGEST_SILENCE = timedelta(hours=1)
"""How long a Lease vouches for a run whose status does not change."""

_ADDITIONS = {
    ETCD_DEFRAGS.kind: (
        ("spec", "dryRun"),
        ("spec", "leaderTransfer"),
        ("spec", "maxTurn"),
        ("spec", "clusterRef", "kind"),
        ("spec", "rule", "fragmentationAbove"),
        ("status", "members", "memberID"),
    ),
    DEFRAG_POLICIES.kind: (
        ("spec", "dryRun"),
        ("spec", "when"),
        ("spec", "clusterRef", "kind"),
        ("spec", "rule", "fragmentationAbove"),
        ("status", "nextScheduleTime"),
        ("status", "members", "memberID"),
    ),
}


@dataclass(slots=True)
class _Schema:
    """Which of our fields the served schema of a kind lacks, and when that was read."""

    missing: tuple[str, ...]
    read_at: float


@dataclass(frozen=True, slots=True)
class Deferral:
    """Why an object is left alone. `seconds` is for how long at most, or None if another controller has it."""

    message: str
    seconds: float | None = None


class Authority:
    """Knows the served schemas and the other operator's Lease; asks again after some seconds."""

    def __init__(
        self,
        api: KubeApi,
        clock: Clock,
        *,
        namespaces: Sequence[str] = (),
        take_over: bool = False,
        accept_older_crd: bool = False,
        other_controller_wait: float = 60.0,
        resolver: ClusterResolver | None = None,
    ) -> None:
        self._api = api
        self._clock = clock
        self._namespaces = namespaces or ("",)
        self._take_over = take_over
        self._accept_older_crd = accept_older_crd
        self._other_controller_wait = other_controller_wait
        self._resolver = resolver or ClusterResolver()
        self._schemas: dict[str, _Schema] = {}
        # Many objects ask at the same moment.
        self._asking = asyncio.Lock()
        self._leases: list[Json] = []
        self._leases_read_at: float | None = None

    async def check(self, defrag: EtcdDefrag, obj: Json) -> None:
        """Raise ClusterNotReady while the object is not ours to carry out; raises KubeError."""
        if deferral := self.yields(obj, status_writer(obj)):
            raise ClusterNotReady(OTHER_CONTROLLER, deferral.message)
        if not self._accept_older_crd:
            await self._check_schema(obj)

    async def check_policy(self, obj: Json, age: float) -> None:
        """Raise ClusterNotReady while the CRD may have dropped fields of an EtcdDefragPolicy (P33).

        `age`: for how many seconds its present spec has been known. Raises Unavailable while the schema may
        just be changing: a refusal counts until the spec is another one.
        """
        if not self._accept_older_crd:
            async with self._asking:
                missing = await self._missing_fields(DEFRAG_POLICIES, age)
            if missing and age < _KEEP:
                raise Unavailable("the schema of EtcdDefragPolicy lacks fields: it is read again")
            active = (
                find_condition(EtcdDefragPolicyStatus.of(obj).conditions, PolicyCondition.ACTIVE)
                or {}
            )
            refused = active.get("reason") == _OLDER
            if missing or (refused and active.get("observedGeneration") == generation_of(obj)):
                lacks = (
                    f"lacks {', '.join(missing)}"
                    if missing
                    else "lacked fields when it was written"
                )
                raise ClusterNotReady(
                    _OLDER,
                    f"No runs are made: the CRD of EtcdDefragPolicy {lacks}, and may have dropped what was "
                    "asked for. Install the CRD of this operator, check the spec, and set suspend: true, then "
                    "false.",
                )

    def yields(self, obj: Json, writer: str) -> Deferral | None:
        """Leave an object for an EtcdCluster to the field manager `writer`, if that has written its status."""
        if not writer or not self._is_shared(obj):
            return None
        return Deferral(
            f'The field manager "{writer}" has written the status, so this operator leaves the object to it. '
            "--take-over makes this operator act all the same."
        )

    async def defer_run(self, obj: Json, writer: str) -> Deferral | None:
        """Why nothing is to be written to an unfinished EtcdDefrag; raises KubeError."""
        return self.yields(obj, writer) or await self._wait(obj)

    async def defer_policy(
        self, obj: Json, writer: str, written: datetime | None
    ) -> Deferral | None:
        """The same for a policy, whose status `writer` last changed at `written`.

        A policy outlives a controller. A writer counts only with the Lease, and until it misses a tick.
        """
        deferral = self.yields(obj, writer)
        if deferral is None:
            return await self._wait(obj)
        if written is None or self._api.server_now() - _next_tick(obj, written) > _SILENCE:
            return None
        lease = await self._other_lease()
        return Deferral(f"{lease}. {deferral.message}") if lease else None

    async def is_abandoned(self, written: datetime | None) -> bool:
        """Whether another controller has given up a run whose status it last changed then; raises KubeError.

        A missing Lease is not enough: it may be in a namespace that is not watched.
        """
        silence = self._api.server_now() - written if written else _LONGEST_SILENCE
        return silence >= _LONGEST_SILENCE or (silence > _SILENCE and not await self._other_lease())

    def _is_shared(self, obj: Json) -> bool:
        """Whether the object may be left to the other operator."""
        return not self._take_over and self._resolver.key(obj)[-1] == ClusterKind.ETCD_CLUSTER

    async def _wait(self, obj: Json) -> Deferral | None:
        """Give the other operator time to write the first status. Its Lease alone proves no such controller."""
        if has_status(obj) or not self._is_shared(obj):
            return None
        left = self._other_controller_wait - self._api.age(obj)
        if left <= 0 or not (lease := await self._other_lease()):
            return None
        wait = format_duration(self._other_controller_wait)
        return Deferral(f"{lease}. Waiting up to {wait} for it to write a status.", left)

    async def _check_schema(self, obj: Json) -> None:
        missing = await self._missing_fields(ETCD_DEFRAGS, self._api.age(obj))
        if missing:
            raise ClusterNotReady(
                _OLDER,
                f"the installed CRD of EtcdDefrag lacks {', '.join(missing)}: install ours and "
                "create this EtcdDefrag again, or run the operator with --accept-older-crd",
            )
        state = read_state(obj)
        if state.reason == _OLDER and state.phase is not Phase.RUNNING:
            # A dryRun that was dropped then does not come back with the newer CRD.
            raise ClusterNotReady(
                _OLDER,
                "it was created through an older CRD, which may have dropped fields of it: "
                "create it again",
            )

    async def _missing_fields(self, resource: Resource, age: float) -> tuple[str, ...]:
        """Our fields that the served schema lacks; raises KubeError where it cannot be known now.

        `age` is that of the object it is asked for: that fields are missing holds a run up for good, so it
        must have been so after the object was created.
        """
        now = self._clock.monotonic()
        known = self._schemas.get(resource.kind)
        keep = min(_KEEP, age - _CREATION_ROUNDS) if known and known.missing else _KEEP
        if known is None or now - known.read_at > keep:
            try:
                missing = missing_additions(await self._api.schema(resource), resource.kind)
            except NotFound:
                missing = None
            if missing is None:
                # An API server that has just started publishes the kinds one after another.
                raise Unavailable(
                    f"the Kubernetes API does not publish the schema of {resource.kind} yet"
                )
            known = self._schemas[resource.kind] = _Schema(missing, now)
        return known.missing

    async def _other_lease(self) -> str:
        """The sentence that says that another operator is alive, or ""."""
        async with self._asking:
            now = self._clock.monotonic()
            if self._leases_read_at is None or now - self._leases_read_at > _KEEP:
                found: list[Json] = []
                for namespace in self._namespaces:
                    fields = f"metadata.name={OTHER_CONTROLLER_LEASE}"
                    found += await self._api.list(LEASES, namespace, fields=fields)
                self._leases, self._leases_read_at = found, now
        for lease in self._leases:
            if self._is_fresh(lease):
                return (
                    f"Another operator holds the Lease {OTHER_CONTROLLER_LEASE} in namespace "
                    f"{lease['metadata']['namespace']}"
                )
        return ""

    def _is_fresh(self, lease: Json) -> bool:
        spec = lease.get("spec") or {}
        renewed = read_time(spec.get("renewTime"))
        if not spec.get("holderIdentity") or renewed is None:
            return False
        # An answer that is kept may lack the last renewals.
        age = (self._api.server_now() - renewed).total_seconds() - _KEEP
        return age < float(spec.get("leaseDurationSeconds") or 15)


def _next_tick(policy: Json, after: datetime) -> datetime:
    """The policy's first tick after a moment, or that moment if it has no valid schedule."""
    given = part_of(policy, "spec", "schedule")
    with suppress(InvalidInput):
        schedule = parse_schedule(str(given.get("cron") or ""), str(given.get("timezone") or ""))
        return next(schedule.after(after), after)
    return after


def missing_additions(
    document: dict[str, Any], kind: str = ETCD_DEFRAGS.kind
) -> tuple[str, ...] | None:
    """Which of our fields an OpenAPI v3 document lacks for a kind; None where it has no such kind."""
    for schema in document.get("components", {}).get("schemas", {}).values():
        for named in schema.get("x-kubernetes-group-version-kind") or ():
            if named.get("kind") == kind:
                return tuple(".".join(path) for path in _ADDITIONS[kind] if not _has(schema, path))
    return None


def _has(schema: dict[str, Any], path: tuple[str, ...]) -> bool:
    for key in path:
        schema = schema.get("items", schema)
        found = schema.get("properties", {}).get(key)
        if found is None:
            return False
        schema = found
    return True
