"""Lets a rescue outlast Pods that restart, and says how to stop the probes that restart them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TypeVar

from etcdmaint.cli._pod_advice import RESTART_REASONS
from etcdmaint.cli.runs._without_probes import advise_rescue_without_probes
from etcdmaint.cli.runs.terminal import TerminalRun
from etcdmaint.cli.source._statefulset import EtcdInPods
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.clock import SystemClock, wait_for_event
from etcdmaint.defrag._duration.turn_limit import RESERVE, Turn, predict
from etcdmaint.defrag._member.recorded_turns import read_turns_for_advice
from etcdmaint.defrag._presence import Presence
from etcdmaint.defrag.record import Ending, MemberRow, RunOver
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import ClusterNotHealthy, EtcdError, EtcdmaintError, StopRequested, TLSFailed
from etcdmaint.etcd.cluster import ask_any
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.kube._pods.state import PodState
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
    _fault: str = ""
    _seen: bool = False
    _advised: bool = False
    _met: Sequence[MemberStatus] = ()
    """The members that have answered for the plan."""

    async def _patient(self, deps: RunDependencies) -> RunDependencies:
        """Give a member as long to come back as the kubelet may take, if Pods restart."""
        if not await self._restarting():
            return deps
        cycle, presence = self._cycle, deps.presence
        if self.pods.uptime_when_full and presence is None:
            # All may never run together, so each has its turn while it runs. Only the disarm waits for all.
            presence = Presence(deps.clock, cycle, grace=0.0)
            presence.seen = {each.header.member_id: each for each in self._met}
        timing = replace(
            deps.timing,
            absence_limit=cycle,
            settle_limit=2 * cycle if self._met else cycle,
            gate_interval=_PAUSE,
        )
        request = replace(deps.request, patience=cycle)
        return replace(deps, timing=timing, request=request, presence=presence)

    async def outlast(
        self, rescue: Rescue, attempt: Callable[[], Awaitable[_T]], terminal: TerminalRun
    ) -> _T:
        """Repeat a part of the rescue that restarts have ended. The rescue waits for single members."""

        async def is_worth_repeating(reason: str, began: float) -> bool:
            if rescue.harms or terminal.asked_to_stop.is_set():
                return False
            has_waited = terminal.clock.monotonic() - began > self._cycle
            wanted = len(self.pods.statefulset.pods) - len(self.accept_down)
            if has_waited and len(rescue.statuses) < wanted:
                return False  # The next cycle has the same order.
            # The first restarts have no back-off, so the members may be back already.
            return await self._comes_back(terminal) or (
                reason in RESTART_REASONS
                and not has_waited
                and bool(await self._restarting(unready=True))
            )

        await self._comes_back(terminal)
        left = _RETRIES
        while True:
            rescue.deps, began = await self._patient(rescue.deps), terminal.clock.monotonic()
            try:
                result = await attempt()
            except (EtcdError, RunOver) as error:
                passing = (
                    error.ending in _PASSING if isinstance(error, RunOver) else error.retryable
                )
                if not (passing and left and await is_worth_repeating(error.reason, began)):
                    if error.reason in RESTART_REASONS:
                        self.advise_of_restarts()
                    raise
            else:
                reason = (
                    result.reason
                    if isinstance(result, Rescued) and result.ending in _PASSING
                    else ""
                )
                if not (reason and left and await is_worth_repeating(reason, began)):
                    self._met = rescue.statuses
                    return result
            left -= 1

    async def _comes_back(self, terminal: TerminalRun) -> bool:
        """Wait if etcd has no majority because Pods restart. Returns whether it has waited with success."""
        clock = terminal.clock
        answers, pods = await self._answers(), await self._restarting(unready=True)
        # Back-offs drift apart, so the wait can be long. NOSPACE fails the probes of all Pods.
        if len(pods) == len(self.pods.statefulset.pods) and any(
            it.backs_off for it in pods.values()
        ):
            self.advise_of_restarts()
        if answers or not pods:
            return False
        limit, deadline = rough_duration(self._cycle), clock.monotonic() + self._cycle
        name, state = next(iter(pods.items()))
        terminal.say(f"waiting up to {limit} for a majority to start: Pod {name} {state.text}")
        while not await self._answers():
            if clock.monotonic() > deadline:
                fault = f"no majority has answered within {limit}: {self._fault}"
                self.advise_of_restarts()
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
            self._fault = str(error)
            no_way = len(self.pods.tunnels.broken) == len(self.pods.statefulset.pods)
            return no_way or isinstance(error, TLSFailed) or not error.retryable
        return True

    async def _restarting(self, *, unready: bool = False) -> dict[str, PodState]:
        # A Pod is still Running for a while after a probe has ended its container.
        found = await self.pods.restarting(
            self.accept_down, unready=unready and bool(self.pods.uptime_when_full)
        )
        self._seen |= any(each.restarting and not each.out_of_memory for each in found.values())
        return found

    @property
    def _cycle(self) -> float:
        """The longest silence of a member. After its back-off, it answers only when a majority runs."""
        return BACK_OFF + min(self.pods.uptime_when_full or 0.0, BACK_OFF)

    async def recorded_turns(self) -> tuple[Turn, ...]:
        """Read the defragmentations that give the rate of the disk, if a probe limits the rescue's time."""
        if self.pods.uptime_when_full:
            with suppress(EtcdmaintError):
                async with await self.connection.open() as cluster:
                    return await read_turns_for_advice(cluster, SystemClock().now())
        return ()

    def advise_before(self, rows: Sequence[MemberRow], recorded: Sequence[Turn] = ()) -> None:
        """Warn if a probe may restart the members before the rescue has ended."""
        turns = [
            RESERVE * predict(row.member_id, row.db_size_in_use_before or 0, (), recorded).seconds
            for row in rows
        ]
        life, limit = self.pods.uptime_when_full, self.pods.probe_limit
        if life and (_CHECKS + sum(turns) > life or any(each > (limit or life) for each in turns)):
            self._advise(
                f"warning: a probe may restart each member {rough_duration(life)} after its start. "
                "That may be too soon for the rescue. Each restart can then add five minutes"
            )

    def advise_of_restarts(self, *, too_long: bool = False) -> None:
        """Say how to relax the probes, if they may be what holds up the rescue."""
        if too_long and self.pods.probe_limit:
            self._advise("the liveness probe leaves too little time for a defragmentation")
        elif self._seen and self.pods.uptime_when_full:
            self._advise(
                "if etcd is full, a probe may restart each member "
                f"{rough_duration(self.pods.uptime_when_full)} after its start"
            )

    def _advise(self, why: str) -> None:
        if not self._advised:
            self._advised = True
            advise_rescue_without_probes(why, self.connection, self.pods, self.accept_down)
