"""Keeps the connection to the etcd cluster of one object, and measures the cluster through it.

Members come and go, Secrets are replaced, and a cluster is restored under another ID: so the object and its
Secrets are read again every ten minutes, and at once after a failure.
"""

from __future__ import annotations

import contextlib
import logging
import math
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial

from etcdmaint.api.defrag import ClusterRef
from etcdmaint.api.vocabulary import ClusterKind
from etcdmaint.errors import (
    ClusterNotReady,
    EtcdError,
    EtcdmaintError,
    PermissionDenied,
)
from etcdmaint.etcd.cluster import ClusterClient, ask_any, voters_of
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.handlers.clusters._scrape_history import ScrapeHistory
from etcdmaint.handlers.runtime.connection_pool import SharedConnection
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.health._compacted import CompactionWitness, told_by
from etcdmaint.health._history import RestoreDetector, answers_in
from etcdmaint.health._outdated import is_scrape_outdated
from etcdmaint.health.measurement import Measurement, measurement_of, unreachable
from etcdmaint.health.result import Check
from etcdmaint.health.survey import Survey, scrape, take_survey
from etcdmaint.kube.client import KubeError
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.target import Target

log = logging.getLogger(__name__)

PROBE_TIMEOUT = 2.0
"""Seconds. A cluster is probed at most once in half of them, however often it is measured."""

# As kube-apiserver's own compactor has it: the watch is always open (C39).
_KEEPALIVE = 30.0

Statuses = Mapping[int, MemberStatus | EtcdError]


@dataclass(frozen=True, slots=True, kw_only=True)
class ConnectionIntervals:
    """Seconds."""

    interval: float = 30.0
    retry: float = 15.0
    """… after a failure: a Secret that is right again must show within 30 s."""
    reread_secrets: float = 600.0
    refresh_members: float = 300.0
    rpc_timeout: float = 5.0


class EtcdMonitor:
    """Keeps the connection to the etcd of one object in `client`; where that is None, `error` says why.

    `target` is what the object led to when it was last read, also where no connection could be made.
    """

    def __init__(self, deps: Dependencies, ref: ObjectRef, intervals: ConnectionIntervals) -> None:
        self.client: ClusterClient | None = None
        self.target: Target | None = None
        self.error: EtcdmaintError | None = None
        self.witness = CompactionWitness()
        self._deps = deps
        self._ref = ref
        self._intervals = intervals
        self._generation = -1
        self._phase = zlib.crc32(ref.uid.encode()) / 2**32
        self._connection: SharedConnection | None = None
        self._read_at = self._probed_at = self._scraped_at = -math.inf
        self._counted_at = -math.inf
        self._distrusted = False
        self._probe_error: EtcdError | None = None
        self._survey: Survey | None = None
        self._checks: tuple[Check, ...] = ()
        self._scrapes = ScrapeHistory()
        self._detector = RestoreDetector()
        self._compaction_gap = 0.0
        self._compacted_to = 0
        self._was_compacted = False

    async def open(
        self, generation: int, *, urgent: bool = False, own_dial: bool = False
    ) -> ClusterClient | None:
        """Connect, and again where the spec (by its generation) or a Secret has changed.

        `urgent` postpones the periodic reading of Secrets and members, which can take half a minute.
        `own_dial` is as in `ConnectionPool.acquire`.
        Raises KubeError where the API server must be asked and does not answer.
        """
        return await self._open(generation, urgent=urgent, check_seeds=False, own_dial=own_dial)

    async def _open(
        self, generation: int, *, urgent: bool, check_seeds: bool, own_dial: bool = False
    ) -> ClusterClient | None:
        # Another connection has found that the spec leads to another cluster.
        if self.target and (seen := self.target.access.last_seen) and seen.conflict:
            urgent, check_seeds = False, True
        if urgent and self.client and not self._distrusted and generation == self._generation:
            return self.client
        now = self._deps.clock.monotonic()
        stale = self._is_due(self._read_at, self._intervals.reread_secrets)
        try:
            if self._connection is None or stale or generation != self._generation:
                self._connection = await self._connect(generation, own_dial=own_dial)
                self.client, self._read_at = self._connection.client, now
            interval = 0.0 if self._distrusted else self._intervals.refresh_members
            self._distrusted = False
            await self._connection.refresh(now, interval)
            if check_seeds and self.target and self.target.access.last_seen:
                await self._connection.client.check_seeds()
        except KubeError:
            raise
        except EtcdmaintError as error:
            self.error = error
            if self._connection is not None:
                self._deps.connections.retire(self._connection)
            await self.close()
            self.distrust()
        return self.client

    def _is_due(self, last: float, period: float) -> bool:
        """Whether a period has begun since `last`. Each object has its own, so costly work is spread out."""
        now = self._deps.clock.monotonic()
        return not period or now - last > (now + self._phase * period) % period

    def distrust(self) -> None:
        """Something failed: read the object, its Secrets, the member list and the metrics again."""
        self._read_at = self._scraped_at = -math.inf
        self.reread_members()

    def reread_metrics(self) -> None:
        """Have the next measurement read /metrics. It comes no sooner for that."""
        self._scraped_at = -math.inf

    def note_compaction(self, revision: int) -> None:
        """Tell the next measurement how far history is known to be compacted."""
        self._was_compacted |= revision > self._compacted_to
        self._compacted_to = revision

    def reread_members(self) -> None:
        """Have `open` read the member list again, which needs no Kubernetes API."""
        # Only this user waits for a silent member: protection may have no seconds to spare.
        self._distrusted = True

    async def close(self) -> None:
        """Release the connection; `open` gets another."""
        connection, self._connection, self.client = self._connection, None, None
        if connection is not None:
            await self._deps.connections.release(connection)

    async def _connect(self, generation: int, *, own_dial: bool) -> SharedConnection:
        """A connection by what the object and its Secrets say now: the present one if that is the same."""
        ref = ClusterRef(name=self._ref.name, kind=ClusterKind(self._ref.resource.kind))
        try:
            target = await self._deps.clusters.find(self._ref.namespace, ref)
        except (KubeError, ClusterNotReady) as error:
            if self.target is None or generation != self._generation:
                raise
            # The API server is away, and this etcd may be why; or the cluster is being changed.
            if self._connection is not None:
                return self._connection
            if isinstance(error, ClusterNotReady):
                raise
            target = self.target
        except EtcdmaintError:
            self.target = None
            raise
        address = target.seeds, target.access, target.metrics_port
        self.target, self._generation = target, generation
        if self._connection is not None and self._connection.address == address:
            return self._connection
        await self.close()
        self._distrusted = False
        self._forget()
        deps = self._deps
        dial = partial(deps.dial, target, timeout=self._intervals.rpc_timeout, keepalive=_KEEPALIVE)
        return await deps.connections.acquire(
            self._ref.uid, address, dial, deps.clock, self._ref.namespace, own_dial=own_dial
        )

    async def measure(self, generation: int, *, compaction_gap: float = 0.0) -> Measurement:
        """One Status RPC a member and a read of one key; the rest as `open`.

        Metrics are read and the members compared as often as the member list is read, and after a failure.
        Metrics are also read when they are seen to be outdated. `compaction_gap` is as in `Survey`.
        """
        self._compaction_gap = compaction_gap
        client = await self._open(generation, urgent=False, check_seeds=True)
        if client is None:
            assert self.error is not None
            return unreachable(self.error)
        assert self.target is not None
        target = self.target
        survey, found = await self._measure(client, target)
        if self._detector.is_restored(answers_in(survey.observation)):
            self._forget()
            self.witness.forget()
            _, found = await self._measure(client, target)
            found.restored = True
        return found

    def _forget(self) -> None:
        """Drop the earlier readings, with which the checks compare the next."""
        self._survey = None
        self._scrapes = ScrapeHistory()

    async def _measure(self, client: ClusterClient, target: Target) -> tuple[Survey, Measurement]:
        now = self._deps.clock.monotonic()
        period = self._intervals.refresh_members
        whole = self._survey is None or self._is_due(self._scraped_at, period)
        # A difference in the keys stops the compactor, so it must show here, and until it is gone.
        count = (whole and self._is_due(self._counted_at, period)) or bool(
            self._survey and self._survey.data.differences
        )
        if count:
            self._counted_at = now
        survey = await take_survey(
            client,
            self._probe(client, target.kubernetes_prefix),
            now=self._deps.clock.now().timestamp(),
            timeout=self._intervals.rpc_timeout,
            quota_bytes=target.quota_bytes,
            count_keys=count,
            previous=None if whole else self._survey,
        )
        if not whole and self._is_outdated(survey):
            whole = True
            pages = await scrape(
                client,
                survey.observation.statuses,
                now=self._deps.clock.now().timestamp(),
                timeout=self._intervals.rpc_timeout,
            )
            survey = replace(survey, latest=pages)
        if whole:
            self._was_compacted = False
            self._scraped_at = now
            earlier, latest = self._scrapes.add(survey.latest)
            survey = replace(survey, latest=latest, earlier=earlier)
            await self._see_compaction(client, survey, target.kubernetes_prefix)
        survey = replace(
            survey.with_disks(target),
            compacted=self.witness.seen,
            compaction_gap=self._compaction_gap,
        )
        if survey.silent:
            self.distrust()
        before, self._survey = self._survey, survey
        same = not whole and before and before.observation.members == survey.observation.members
        found = measurement_of(survey, of_same_metrics=self._checks if same else ())
        self._checks = found.checks
        return survey, found

    def _is_outdated(self, survey: Survey) -> bool:
        return self._survey is not None and is_scrape_outdated(
            self._survey, self._checks, survey, was_compacted=self._was_compacted
        )

    async def _see_compaction(self, client: ClusterClient, survey: Survey, prefix: str) -> None:
        """Show the witness a new scrape, or have it read where that does not tell."""
        answers = [(member_id, status.header.revision) for member_id, _, status in survey.answers()]
        if not answers:
            return
        head = max(revision for _, revision in answers)
        if (told := told_by(survey.latest.members.values())) is not None:
            self.witness.note(told, head, survey.latest.at)
        elif survey.read_error is None:
            try:
                voters = voters_of(client)
                if able := [voters[each] for each, _ in answers if each in voters]:
                    await self.witness.look(able[0], _health_key(prefix), head, survey.latest.at)
            except PermissionDenied:
                self.witness.forget()
            except EtcdError as error:
                log.debug("cannot see whether etcd is compacted", extra={"error": str(error)})

    async def _probe(self, client: ClusterClient, prefix: str) -> EtcdError | None:
        now = self._deps.clock.monotonic()
        if now - self._probed_at >= PROBE_TIMEOUT / 2:
            self._probed_at = now
            self._probe_error = await probe(client, prefix)
        return self._probe_error


def _health_key(prefix: str) -> bytes:
    return f"{prefix}/health".encode()


async def probe(client: ClusterClient, prefix: str) -> EtcdError | None:
    """kube-apiserver's health probe (its factory/etcd3.go): why no linearizable read is answered, or None.

    Any voter will do, since one that is defragmented does not answer. A refusal for lack of rights is an
    answer.
    """
    key = _health_key(prefix)
    # One voter nearly always answers at once, and each RPC costs an idle operator CPU time.
    with contextlib.suppress(EtcdError):
        first, *others = voters_of(client).values()
        if others:
            await first.range(key, timeout=PROBE_TIMEOUT / 8)
            return None
    try:
        await ask_any(client, lambda member: member.range(key, timeout=PROBE_TIMEOUT))
    except PermissionDenied:
        return None
    except EtcdError as error:
        return error
    return None
