"""Lets `rescue --statefulset` outlast Pods that restart, and says how to stop the probes that restart them.

Under NOSPACE, a liveness or startup probe may fail, so that the kubelet restarts each member again and again.
It waits longer before each restart: the *back-off*. A *cycle* is the longest time for which a member may then
not answer. `CrashLoop` lengthens the rescue's waits to a cycle, and repeats a part that restarts have ended.

`pods.uptime_when_full` is the seconds that a full etcd runs before a probe may restart it, or None if NOSPACE
fails no probe. `pods.probe_limit` is the seconds without an answer that the liveness probe allows. A *turn* is
one member's defragmentation.

A *rescue* makes a full etcd accept writes again: it drops history, defragments, and disarms NOSPACE.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TypeVar

from etcdmaint.cli.defrag.run import TerminalRun
from etcdmaint.cli.pod_advice import RESTART_REASONS
from etcdmaint.cli.protection.without_probes import advise_rescue_without_probes
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.statefulset import EtcdInPods
from etcdmaint.clock import SystemClock, wait_for_event
from etcdmaint.defrag.duration.turn_limit import DURATION_SAFETY_FACTOR, PastTurn, predict
from etcdmaint.defrag.member.turns import read_turns_for_advice
from etcdmaint.defrag.presence import MemberPresence
from etcdmaint.defrag.record import MemberRow, RunOutcome, RunOver
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import ClusterNotHealthy, EtcdError, EtcdmaintError, StopRequested, TLSFailed
from etcdmaint.etcd.cluster import ask_any_voter
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.kube.pods.state import PodState
from etcdmaint.protection.rescue.rescue import Rescue, RescueOutcome
from etcdmaint.quantities import rough_duration

BACK_OFF = 360.0
"""Seconds: the kubelet's longest back-off, and a minute for etcd to start."""
_RETRIES = 3
# Seconds that a rescue takes apart from its defragmentations, on a busy machine.
_CHECK_SECONDS = 40.0
_POLL_SECONDS = 2.0
_TRANSIENT_ENDINGS = (RunOutcome.DEFERRED, RunOutcome.FAILED)
_T = TypeVar("_T")


@dataclass(slots=True)
class CrashLoop:
    """The Pods of one rescue. Those in `accept_down` are not waited for.

    The command passes each *part* of the rescue to `outlast`: first its planning, then its execution. Each poll
    of the Pods may set `_has_seen_restarts`, which `advise_of_restarts` reads. `_advised` keeps the advice from
    being printed twice.
    """

    connection: ConnectionOptions
    pods: EtcdInPods
    accept_down: Collection[str]
    _last_error: str = ""
    _has_seen_restarts: bool = False
    _advised: bool = False
    _earlier_statuses: Sequence[MemberStatus] = ()
    """The statuses of the members that answered in the previous part of the rescue, such as its planning."""

    async def _with_longer_waits(self, deps: RunDependencies) -> RunDependencies:
        """Return `deps`, with waits that are as long as a cycle if Pods restart."""
        if not await self._restarting():
            return deps
        cycle = self._cycle
        presence = deps.presence
        if self.pods.uptime_when_full and presence is None:
            # The members may never all run together, so each is defragmented while it runs. Only the disarm of
            # NOSPACE waits for all.
            # `presence.last_statuses` has the last status of each member that has answered.
            presence = MemberPresence(deps.clock, cycle, grace=0.0)
            presence.last_statuses = {
                each.header.member_id: each for each in self._earlier_statuses
            }
        # These are the waits for a member that has gone, for one that catches up, and between two health
        # checks.
        timing = replace(
            deps.timing,
            absence_limit=cycle,
            settle_limit=2 * cycle if self._earlier_statuses else cycle,
            longest_retry_interval=_POLL_SECONDS,
        )
        request = replace(deps.request, wait_limit_seconds=cycle)
        return replace(deps, timing=timing, request=request, presence=presence)

    async def outlast(
        self, rescue: Rescue, attempt: Callable[[], Awaitable[_T]], terminal: TerminalRun
    ) -> _T:
        """Return the result of `attempt`, a part of the rescue. Repeat it if restarts have ended it.

        It is repeated three times at most. The rescue itself waits for a single member that restarts.
        """

        async def is_worth_repeating(reason: str, began: float) -> bool:
            # `would_harm_a_member`: a defragmentation has restarted a member or filled its disk, and another
            # attempt would do so again.
            if rescue.would_harm_a_member or terminal.asked_to_stop.is_set():
                return False
            has_waited = terminal.clock.monotonic() - began > self._cycle
            needed_members = len(self.pods.statefulset.pods) - len(self.accept_down)
            if has_waited and len(rescue.statuses) < needed_members:
                # A whole cycle has not brought enough members together, and the next has the same order.
                return False
            # The first restarts have no back-off, so the members may be back already.
            return await self._wait_for_majority(terminal) or (
                reason in RESTART_REASONS
                and not has_waited
                and bool(await self._restarting(unready=True))
            )

        await self._wait_for_majority(terminal)
        retries_left = _RETRIES
        while True:
            rescue.deps = await self._with_longer_waits(rescue.deps)
            began = terminal.clock.monotonic()
            try:
                result = await attempt()
            except (EtcdError, RunOver) as error:
                is_transient = (
                    error.ending in _TRANSIENT_ENDINGS
                    if isinstance(error, RunOver)
                    else error.retryable
                )
                if not (
                    is_transient and retries_left and await is_worth_repeating(error.reason, began)
                ):
                    if error.reason in RESTART_REASONS:
                        self.advise_of_restarts()
                    raise
            else:
                reason = (
                    result.reason
                    if isinstance(result, RescueOutcome) and result.ending in _TRANSIENT_ENDINGS
                    else ""
                )
                if not (reason and retries_left and await is_worth_repeating(reason, began)):
                    self._earlier_statuses = rescue.statuses
                    return result
            retries_left -= 1

    async def _wait_for_majority(self, terminal: TerminalRun) -> bool:
        """Wait up to a cycle if etcd has no majority because Pods restart. Return whether it has waited.

        Raises ClusterNotHealthy if no majority answers in that time, and StopRequested after Ctrl-C.
        """
        clock = terminal.clock
        answers = await self._answers()
        pod_states = await self._restarting(unready=True)
        # Back-offs drift apart, so the wait can be long. NOSPACE fails the probes of all Pods.
        if len(pod_states) == len(self.pods.statefulset.pods) and any(
            pod_state.is_in_restart_backoff for pod_state in pod_states.values()
        ):
            self.advise_of_restarts()
        if answers or not pod_states:
            return False
        limit = rough_duration(self._cycle)
        deadline = clock.monotonic() + self._cycle
        name, state = next(iter(pod_states.items()))
        terminal.say(f"waiting up to {limit} for a majority to start: Pod {name} {state.text}")
        while not await self._answers():
            if clock.monotonic() > deadline:
                fault = f"no majority has answered within {limit}: {self._last_error}"
                self.advise_of_restarts()
                raise ClusterNotHealthy("MemberUnreachable", fault)
            if await wait_for_event(clock, _POLL_SECONDS, terminal.asked_to_stop):
                raise StopRequested("stopped while the Pods restart")
        return True

    async def _answers(self) -> bool:
        """Return whether a majority answers. Also return True for an error that no wait would end."""
        try:
            async with await self.connection.open() as cluster:
                timeout = self.connection.command_timeout
                await ask_any_voter(cluster, lambda voter: voter.range(b"\0", timeout=timeout))
        except EtcdError as error:
            self._last_error = str(error)
            # If the port-forward to every Pod fails, waiting for etcd does not help.
            has_no_tunnel = len(self.pods.tunnels.pods_with_broken_tunnel) == len(
                self.pods.statefulset.pods
            )
            return has_no_tunnel or isinstance(error, TLSFailed) or not error.retryable
        return True

    async def _restarting(self, *, unready: bool = False) -> dict[str, PodState]:
        """Return the states of the Pods that restart. `unready` adds those that a probe may soon restart."""
        # A Pod is still Running for a while after a probe has ended its container.
        states = await self.pods.restarting(
            self.accept_down, unready=unready and bool(self.pods.uptime_when_full)
        )
        # Only restarts that a probe may have caused count.
        self._has_seen_restarts |= any(
            each.restarting and not each.out_of_memory for each in states.values()
        )
        return states

    @property
    def _cycle(self) -> float:
        """The most seconds for which a member does not answer.

        That is its back-off, and then its uptime, in which it answers only if a majority runs too.
        """
        return BACK_OFF + min(self.pods.uptime_when_full or 0.0, BACK_OFF)

    async def recorded_turns(self) -> tuple[PastTurn, ...]:
        """Read the defragmentations that give the rate of the disk, if a probe limits the rescue's time."""
        if self.pods.uptime_when_full:
            with suppress(EtcdmaintError):
                async with await self.connection.open() as cluster:
                    return await read_turns_for_advice(cluster, SystemClock().now())
        return ()

    def advise_before(self, rows: Sequence[MemberRow], recorded: Sequence[PastTurn]) -> None:
        """Warn if a probe may restart the members before the rescue has ended."""
        # RESERVE is a safety factor: a prediction of 40 s counts as 60 s.
        defrag_seconds = [
            DURATION_SAFETY_FACTOR
            * predict(row.member_id, row.db_size_in_use_before or 0, (), recorded).seconds
            for row in rows
        ]
        uptime = self.pods.uptime_when_full
        probe_limit = self.pods.probe_limit
        # Either the whole rescue outlasts the uptime, or one member is blocked for longer than its probe
        # allows.
        if uptime and (
            _CHECK_SECONDS + sum(defrag_seconds) > uptime
            or any(each > (probe_limit or uptime) for each in defrag_seconds)
        ):
            self._advise(
                f"warning: a probe may restart each member {rough_duration(uptime)} after its start. "
                "That may be too soon for the rescue. Each restart can then add five minutes"
            )

    def advise_of_restarts(self, *, too_long: bool = False) -> None:
        """Say how to relax the probes, if they may be what delays the rescue.

        `too_long` says that a defragmentation is expected to outlast the liveness probe's limit.
        """
        if too_long and self.pods.probe_limit:
            self._advise("the liveness probe leaves too little time for a defragmentation")
        elif self._has_seen_restarts and self.pods.uptime_when_full:
            self._advise(
                "if etcd is full, a probe may restart each member "
                f"{rough_duration(self.pods.uptime_when_full)} after its start"
            )

    def _advise(self, why: str) -> None:
        """Print how to rescue without probes, once in a rescue."""
        if not self._advised:
            self._advised = True
            advise_rescue_without_probes(why, self.connection, self.pods, self.accept_down)
