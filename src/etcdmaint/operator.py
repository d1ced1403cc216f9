"""Composes the operator: what gets what, what starts before what, and what ends the process.

Probes are served first, then the replica waits for its Lease, then it works. What it does is in handlers/.
"""

from __future__ import annotations

import asyncio
import logging
import os
import platform
import signal
from collections.abc import Coroutine
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from importlib import metadata
from typing import Any

import kopf

import etcdmaint
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.compactor import Compactors
from etcdmaint.defrag.admission import RunQueue
from etcdmaint.defrag.run import Timing
from etcdmaint.errors import LeadershipLost
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.file_limit import raise_file_limit
from etcdmaint.handlers.cluster import ClusterController
from etcdmaint.handlers.compaction import show_compactors
from etcdmaint.handlers.compression import (
    CompressionController,
    CompressionIntervals,
)
from etcdmaint.handlers.compression_frames import FrameController
from etcdmaint.handlers.connection import ConnectionController
from etcdmaint.handlers.controller import Controller
from etcdmaint.handlers.defrag import DefragController
from etcdmaint.handlers.etcd_monitor import ConnectionIntervals
from etcdmaint.handlers.kopf_setup import make_settings, register_login
from etcdmaint.handlers.policy import PolicyController
from etcdmaint.kube.access import ApiAccess, load_access
from etcdmaint.kube.authority import Authority
from etcdmaint.kube.client import KubeApi
from etcdmaint.kube.clusters import Clusters
from etcdmaint.kube.dependencies import Dependencies
from etcdmaint.kube.events import EventSink
from etcdmaint.kube.leases import Elector, LeaseTiming, own_identity
from etcdmaint.observability import metrics
from etcdmaint.observability.heartbeat import Heartbeat
from etcdmaint.observability.http import Checks, application, serving
from etcdmaint.observability.logging import LogFormat, configure
from etcdmaint.observability.observers import (
    Defragmentations,
    count_round,
    count_rpc,
    observe_request,
)

log = logging.getLogger(__name__)

_KOPF_EXIT = 15.0
_FLUSH = 2.0


@dataclass(frozen=True, slots=True, kw_only=True)
class OperatorOptions:
    """Every flag of `etcdmaint operator`; durations in seconds.

    The last four have no flag: tests shrink what runs, measuring and listing wait for.
    """

    kubeconfig: str = ""
    context: str = ""
    namespaces: tuple[str, ...] = ()
    listen_address: str = ":8080"
    log_format: str = "text"
    lease_namespace: str = "default"
    lease_name: str = "etcdmaint"
    lease_duration: float = 137.0
    renew_deadline: float = 107.0
    retry_period: float = 26.0
    max_concurrent_runs: int = 8
    active_deadline: float = 3600.0
    drain: float = 45.0
    etcd_address_map: str | None = None
    take_over: bool = False
    accept_older_crd: bool = False
    migration_object: str = ""
    timing: Timing | None = None
    connection_intervals: ConnectionIntervals = field(default_factory=ConnectionIntervals)
    compression_intervals: CompressionIntervals = field(default_factory=CompressionIntervals)
    list_interval: float = 600.0


async def run_operator(options: OperatorOptions) -> int:
    """Work until SIGTERM or SIGINT; the exit code: 0 for a clean stop, 1 when leadership was lost.

    Raises InvalidInput for an option that cannot be used.
    """
    configure(LogFormat(options.log_format))
    raise_file_limit()
    lease_timing = LeaseTiming(
        duration=options.lease_duration,
        renew_deadline=options.renew_deadline,
        retry_period=options.retry_period,
    )
    address_map = AddressMap()
    if options.etcd_address_map is not None:
        address_map = AddressMap.load(options.etcd_address_map, field="--etcd-address-map")
    access = await load_access(options.kubeconfig, options.context)
    async with AsyncExitStack() as stack:
        operator = Operator(options, access, lease_timing, address_map)
        stack.push_async_callback(operator.close)
        app = application(operator.live, operator.ready)
        port = await stack.enter_async_context(serving(app, options.listen_address))
        log.info("serving probes and metrics", extra={"port": port, "version": _version()})
        return await operator.run()


class Operator:
    """One replica, from its first attempt to lead to its end."""

    def __init__(
        self,
        options: OperatorOptions,
        access: ApiAccess,
        lease_timing: LeaseTiming,
        address_map: AddressMap,
    ) -> None:
        self._options = options
        self._access = access
        self._clock = SystemClock()
        self._identity = own_identity()
        self._stop = asyncio.Event()
        self._hurry = asyncio.Event()
        self._stop_kopf = asyncio.Event()
        metrics.BUILD_INFO.labels(
            _version(),
            os.environ.get("ETCDMAINT_REVISION", ""),
            platform.python_version(),
            metadata.version("kopf"),
        ).set(1)
        metrics.MAX_CONCURRENT_RUNS.set(options.max_concurrent_runs)
        self._api = KubeApi(access, observe=observe_request, clock=self._clock)
        # Connections of its own: a hundred requests that hang must not cost us the Lease.
        self._lease_api = KubeApi(access, observe=observe_request, clock=self._clock)
        self._elector = Elector(
            self._lease_api,
            namespace=options.lease_namespace,
            name=options.lease_name,
            identity=self._identity,
            timing=lease_timing,
            clock=self._clock,
            changed=metrics.LEADER.labels(options.lease_name).set,
        )
        self._build(address_map)
        self._heartbeat = Heartbeat(self._clock, metrics.EVENT_LOOP_LAG.observe)
        self.live: Checks = {"loop": self._heartbeat}
        self.ready: Checks = {"kubernetes": self._unreachable}

    def _build(self, address_map: AddressMap) -> None:
        options, api, clock = self._options, self._api, self._clock
        self._events = EventSink(api, clock, instance=self._identity)
        deps = Dependencies(
            api=api,
            clusters=Clusters(api, address_map),
            events=self._events,
            leadership=self._elector,
            authority=Authority(
                api,
                clock,
                namespaces=options.namespaces,
                take_over=options.take_over,
                accept_older_crd=options.accept_older_crd,
            ),
            clock=clock,
            observer=count_rpc,
            instrumentation=Defragmentations(),
            queue=RunQueue(options.max_concurrent_runs),
            timing=options.timing or Timing(deadline_floor=options.active_deadline),
            namespaces=options.namespaces,
            list_interval=options.list_interval,
        )
        self._defrags = DefragController(deps)
        self._compactors = Compactors(clock, count_round)
        policies = PolicyController(deps, self._defrags)
        measured = (deps, self._compactors, policies, options.connection_intervals)
        clusters = ConnectionController(*measured), ClusterController(*measured)
        policies.know_clusters(*clusters)
        compression = CompressionController(
            deps, options.compression_intervals, options.migration_object
        )
        self._controllers: tuple[Controller[Any], ...] = (
            self._defrags,
            policies,
            *clusters,
            compression,
            FrameController(deps, options.compression_intervals, compression),
        )
        metrics.StateCollector(self._show_state)

    def _show_state(self) -> None:
        for controller in self._controllers:
            controller.show_metrics()
        show_compactors(self._compactors)

    def _unreachable(self) -> str | None:
        # Leader and standby ask for the Lease all the time, and for nothing else whatever happens.
        if self._lease_api.reachable:
            return None
        return "the Kubernetes API does not answer"

    async def close(self) -> None:
        """Close the connections to the Kubernetes API."""
        await self._api.close()
        await self._lease_api.close()

    async def run(self) -> int:
        """Stand by, lead, and end."""
        self._handle_signals()
        async with asyncio.TaskGroup() as group:
            beating = group.create_task(self._heartbeat.run(), name="heartbeat")
            try:
                log.info("waiting for the leader Lease", extra={"identity": self._identity})
                if await self._unless_stopped(self._elector.acquire()):
                    return await self._lead()
                await self._elector.release()  # it may have become ours at the same moment
                return 0
            finally:
                beating.cancel()

    async def _unless_stopped(self, work: Coroutine[Any, Any, None]) -> bool:
        """Whether the work was done before the process was asked to stop."""
        async with asyncio.TaskGroup() as group:
            tasks = {group.create_task(work), group.create_task(self._stop.wait())}
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in tasks:
                task.cancel()
        return not self._stop.is_set()

    async def _lead(self) -> int:
        """Work until asked to stop, until a part fails, or until the Lease is lost; the exit code."""
        # All of these begin before kopf does: it cancels at its end what began after it.
        posting = self._start("events", self._events.run())
        working = [self._start("compactors", self._compactors.run())]
        working += [self._start(each.resource.plural, each.run()) for each in self._controllers]
        holding = self._start("lease", self._elector.hold())
        watching = self._start("kopf", self._run_kopf())
        parts = [posting, *working, holding, watching]
        stopping = asyncio.create_task(self._stop.wait(), name="stop")
        self.live["kopf"] = lambda: "has ended" if watching.done() else None
        try:
            await asyncio.wait([*parts, stopping], return_when=asyncio.FIRST_COMPLETED)
            sound = not any(task.done() for task in parts)
            # Also where a part has failed: this process knows best what becomes of a member in flight, and
            # the other replica need not wait for the Lease.
            if not holding.done():
                await self._drain(holding)
            held = not holding.done()
            for task in working:
                task.cancel()
            await asyncio.gather(*working, return_exceptions=True)
            self._stop_kopf.set()
            await asyncio.wait([watching], timeout=_KOPF_EXIT)
            if held:
                await self._events.flush(_FLUSH)
                holding.cancel()
                await asyncio.gather(holding, return_exceptions=True)
                await self._elector.release()
            return 0 if held and sound else 1
        finally:
            everything: list[asyncio.Task[Any]] = [*parts, stopping]
            for each in everything:
                each.cancel()
            await asyncio.gather(*everything, return_exceptions=True)

    def _start(self, name: str, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """A part of the operator, which never ends by itself: if it does, that is logged at once."""

        def report(task: asyncio.Task[None]) -> None:
            if task.cancelled() or self._stop_kopf.is_set():
                return
            error = task.exception()
            if isinstance(error, LeadershipLost):
                log.error("the Lease is lost: the operator ends", extra={"why": str(error)})
            else:
                log.error("a part of the operator has failed", exc_info=error, extra={"part": name})

        task = asyncio.create_task(work, name=name)
        task.add_done_callback(report)
        return task

    async def _drain(self, holding: asyncio.Task[None]) -> None:
        """Let the members in flight finish, unless asked to stop again, or the Lease is lost."""
        log.info("waiting for members in flight", extra={"drain_seconds": self._options.drain})
        draining = asyncio.create_task(self._defrags.drain(self._options.drain))
        hurrying = asyncio.create_task(self._hurry.wait())
        watched = [draining, hurrying, holding]
        await asyncio.wait(watched, return_when=asyncio.FIRST_COMPLETED)
        if not (draining.done() and draining.result()):
            log.warning("a member is still in flight: the next leader waits for it")
        for task in (draining, hurrying):
            task.cancel()

    async def _run_kopf(self) -> None:
        options = self._options
        registry = kopf.OperatorRegistry()
        register_login(registry, self._access)
        for controller in self._controllers:
            controller.watch(registry)
        existing = asyncio.all_tasks()
        tasks = await kopf.spawn_tasks(
            registry=registry,
            settings=make_settings(instance=self._identity, namespaces=options.namespaces),
            clusterwide=not options.namespaces,
            namespaces=options.namespaces,
            standalone=True,
            # Without one kopf asks for the user's name, which a container's user does not have.
            identity=self._identity,  # type: ignore[arg-type]  # a NewType that kopf keeps to itself
            stop_flag=self._stop_kopf,
        )
        # kopf has just put its own handlers in place, which would not wait for anything.
        self._handle_signals()
        await kopf.run_tasks(tasks, ignored=existing)

    def _handle_signals(self) -> None:
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._asked_to_stop)

    def _asked_to_stop(self) -> None:
        if self._stop.is_set():
            self._hurry.set()
        self._stop.set()


def _version() -> str:
    return str(etcdmaint.__version__)
