"""Lets a rescue outlast Pods that restart, and says how to stop the probes that restart them."""

from __future__ import annotations

import json
import shlex
from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TypeVar

import click

from etcdmaint.cli.console import print_note
from etcdmaint.cli.runs.terminal import TerminalRun
from etcdmaint.cli.source._statefulset import EtcdInPods
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.clock import wait_for_event
from etcdmaint.defrag._duration.turn_limit import RESERVE, predict
from etcdmaint.defrag.record import Ending, MemberRow, RunOver
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import ClusterNotHealthy, EtcdError, StopRequested, TLSFailed
from etcdmaint.etcd.cluster import ask_any
from etcdmaint.kube._pods.pod import etcd_container
from etcdmaint.kube._pods.state import life_when_full
from etcdmaint.kube._pods.volume import data_volume
from etcdmaint.protection._rescue.rescue import Rescue, Rescued
from etcdmaint.quantities import rough_duration

BACK_OFF = 360.0
"""Seconds: the kubelet's longest back-off, and a minute for etcd to start."""
_RETRIES = 3
# Seconds that a rescue takes beside its defragmentations, on a busy machine.
_CHECKS = 40.0
_PAUSE = 2.0
_PASSING = (Ending.DEFERRED, Ending.FAILED)
_T = TypeVar("_T")


@dataclass(slots=True)
class CrashLoop:
    """The Pods of one rescue. Those in `accept_down` are not waited for."""

    connection: ConnectionOptions
    pods: EtcdInPods
    accept_down: Collection[str]
    _seen: bool = False
    _advised: bool = False

    async def _patient(self, deps: RunDependencies) -> RunDependencies:
        """Give a member as long to come back as the kubelet may take, if Pods restart."""
        if not await self._restarting():
            return deps
        timing = replace(deps.timing, absence_limit=BACK_OFF, settle_limit=2 * BACK_OFF)
        return replace(deps, timing=timing, request=replace(deps.request, patience=BACK_OFF))

    async def outlast(
        self, rescue: Rescue, attempt: Callable[[], Awaitable[_T]], terminal: TerminalRun
    ) -> _T:
        """Repeat a part of the rescue when a lost majority is back. The rescue waits for single members."""
        rescue.deps = await self._patient(rescue.deps)
        try:
            await self._comes_back(terminal)
            for _ in range(_RETRIES):
                try:
                    result = await attempt()
                except (EtcdError, RunOver) as error:
                    passing = (
                        error.ending in _PASSING if isinstance(error, RunOver) else error.retryable
                    )
                    if not passing or rescue.harms or not await self._comes_back(terminal):
                        raise
                else:
                    passing = isinstance(result, Rescued) and result.ending in _PASSING
                    if not passing or rescue.harms or not await self._comes_back(terminal):
                        return result
            return await attempt()
        except EtcdError:
            self.advise_after_failure()
            raise

    async def _comes_back(self, terminal: TerminalRun) -> bool:
        """Wait if etcd has no majority because Pods restart. Returns whether it has waited with success."""
        clock = terminal.clock
        if terminal.asked_to_stop.is_set() or await self._answers():
            return False
        # A Pod is still Running for a while after a probe has ended its container.
        if not (pods := await self._restarting(unready=bool(self._life))):
            return False
        terminal.say(f"waiting up to {rough_duration(BACK_OFF)} for a majority to start: {pods[0]}")
        deadline = clock.monotonic() + BACK_OFF
        while not await self._answers():
            if clock.monotonic() > deadline:
                states = ". ".join(await self._restarting() or pods)
                fault = (
                    f"no majority has run at one time within {rough_duration(BACK_OFF)}. {states}"
                )
                self.advise_after_failure()
                raise ClusterNotHealthy("MemberUnreachable", fault)
            if await wait_for_event(clock, _PAUSE, terminal.asked_to_stop):
                raise StopRequested("stopped while the Pods restart")
        return True

    async def _answers(self) -> bool:
        """Whether a majority answers, or waiting would not help."""
        try:
            async with await self.connection.open() as cluster:
                timeout = self.connection.command_timeout
                await ask_any(cluster, lambda voter: voter.range(b"\0", timeout=timeout))
        except EtcdError as error:
            return isinstance(error, TLSFailed) or not error.retryable
        return True

    async def _restarting(self, *, unready: bool = False) -> list[str]:
        found = await self.pods.restarting(self.accept_down, unready=unready)
        self._seen |= bool(found)
        return [f"Pod {name} {state.text}" for name, state in found.items()]

    @property
    def _life(self) -> float | None:
        lives = (life_when_full(pod.obj) for pod in self.pods.statefulset.pods)
        return min(filter(None, lives), default=None)

    def advise_before(self, rows: Sequence[MemberRow]) -> None:
        """Warn if a probe may restart the members before the rescue has ended."""
        sizes = (row.db_size_in_use_before or 0 for row in rows)
        turns = [RESERVE * predict(0, size, (), ()).seconds for size in sizes]
        life, limit = self._life, self.pods.probe_limit
        if life and (_CHECKS + sum(turns) > life or any(each > (limit or life) for each in turns)):
            self._advise(
                f"warning: a probe may restart each member {rough_duration(life)} after its start. "
                "That may be too soon for the rescue. Each restart can then add five minutes"
            )

    def advise_after_failure(self, *, too_long: bool = False) -> None:
        """Say how to relax the probes, if they may be why the rescue has failed."""
        if too_long and self.pods.probe_limit:
            self._advise("the liveness probe leaves too little time for a defragmentation")
        elif self._seen and self._life:
            self._advise(
                f"if etcd is full, a probe may restart each member {rough_duration(self._life)} after its start"
            )

    def _advise(self, why: str) -> None:
        if self._advised:
            return
        self._advised, found = True, self.pods.statefulset
        if not all("persistentVolumeClaim" in data_volume(pod) for pod in found.pods):
            print_note(
                f"{why}. Do not change the StatefulSet or delete its Pods without a snapshot: etcd's data "
                "is not known to be on a claim, so a new Pod may start empty"
            )
            return
        chosen = self.connection.kubernetes
        flags = {
            "kubeconfig": chosen.kubeconfig,
            "context": chosen.context,
            "namespace": found.namespace,
        }
        kubectl = shlex.join(["kubectl", *(f"--{k}={v}" for k, v in flags.items() if v)])
        # With a readiness probe that fails, the controller may never create the second Pod.
        probes = dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"))
        container = {"name": etcd_container(found.pods[0].obj)["name"], **probes}
        patch = json.dumps(
            {"spec": {"template": {"spec": {"containers": [container]}}}}, separators=(",", ":")
        )
        print_note(
            f"{why}. To rescue it without probes, run these instead. They restart all members, and the "
            "last one puts the probes back:"
        )
        for command in (
            f"{kubectl} patch statefulset {found.name} --patch={shlex.quote(patch)}",
            f"{kubectl} delete pod --ignore-not-found {' '.join(pod.name for pod in found.pods)}",
            f"etcdmaint rescue {self.connection.flags}",
            f"{kubectl} rollout undo statefulset {found.name}",
        ):
            with suppress(OSError):
                click.echo(f"   {command}", err=True)
