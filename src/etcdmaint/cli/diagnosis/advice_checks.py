"""Checks whether each command that `diagnose` advises could begin now, with that command's own checks.

An *obstacle* is a sentence that says what would stop or limit a command; `diagnose` shows it with the command.
The checks are dry runs and reads: none takes the lock, or changes anything.

A *rescue* makes a full etcd accept writes again: it drops history, defragments, and disarms NOSPACE. A *brake*
denies new objects of one resource for a while.
"""

from __future__ import annotations

import asyncio
import copy
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

import click

from etcdmaint.api.vocabulary import LeaderTransfer
from etcdmaint.cli.compaction.preconditions import (
    require_served,
    require_unpaused,
    state_before_round,
)
from etcdmaint.cli.defrag.options import RunOptions
from etcdmaint.cli.defrag.refusals import BREAK_LOCK, next_step
from etcdmaint.cli.defrag.run import TerminalRun
from etcdmaint.cli.exits import missing_package
from etcdmaint.cli.pod_advice import RESTART_REASONS
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.resource_names import resource_named
from etcdmaint.cli.source_flag_advice import another_user_advice
from etcdmaint.compaction.manual import ManualCompaction
from etcdmaint.defrag.dry_run import NOT_ROOT
from etcdmaint.defrag.locking.lock import ClusterLockObserver
from etcdmaint.defrag.record import RunOutcome, RunOver
from etcdmaint.defrag.root_role import is_root
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.defrag.run import RunRequest
from etcdmaint.defrag.runner import Runner
from etcdmaint.diagnosis.conclusions import findings_of
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.model.calls import AdvisedCall, AdvisedCommand
from etcdmaint.errors import (
    EtcdError,
    EtcdmaintError,
    KubeError,
    LockHeld,
    NoDiskSpace,
    PermissionDenied,
)
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ask_any_voter
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.room.fit import CopySize
from etcdmaint.storage.room.copy_size import copy_by_sample
from etcdmaint.storage.sampling.live_sample import LiveSample

# The reasons of a member's row in a dry run that only follow from the command's own selection.
_NO_OBSTACLE = frozenset({"WouldDefragment", "BelowThreshold", "NotSelected", "Learner"})
_TOO_LARGE = frozenset({NoDiskSpace.reason, "LiveDataTooLarge", "TurnTooLong"})
# The --interval of the `compact` that a plan advises, in seconds.
_ADVISED_INTERVAL = 5.0


class _CopyTooLarge(Exception):
    """A defragmentation would skip a member for what it has in use. The message is the obstacle."""


async def with_obstacles(connection: ConnectionOptions, facts: DiagnosisFacts) -> DiagnosisFacts:
    """Return the facts with the obstacles of the advised commands.

    It takes at most twice --command-timeout, plus an allowance for the network's round trips. It takes as long
    again if the answers change the plan, which then compacts before it defragments.
    """
    facts = await _check_new_calls(connection, facts)
    # `copy_is_too_large`: `defrag` would skip a member, for a lack of time or of room on its disk.
    return await _check_new_calls(connection, facts) if facts.copy_is_too_large else facts


async def _check_new_calls(connection: ConnectionOptions, facts: DiagnosisFacts) -> DiagnosisFacts:
    """Check, all at once, the advised commands that have no entry in `facts.obstacles` yet.

    A check that times out, or that the Kubernetes API fails, adds a sentence to `facts.unknown` instead.
    """
    # Voters do not answer (`unreachable_voters`), and there is no majority.
    # The plan then begins with the only remedy.
    if facts.unreachable_voters and facts.quorum_read_succeeded is False:
        return facts
    calls = {
        step.call: None for finding in findings_of(facts) for step in finding.steps if step.call
    }
    # Another client holds the lock that a rescue takes under NOSPACE. The plan already says to wait for it.
    if facts.rescue_lock_is_held:
        calls = {call: None for call in calls if call.verb is not AdvisedCommand.RESCUE}
    checks = _checks(facts.live_sample)
    obstacles = dict(facts.obstacles)
    too_large: set[AdvisedCall] = set()
    unknown: set[str] = set()

    async def are_pods_restarting() -> bool:
        return bool(connection.pods and await connection.pods.restarting())

    async def check(call: AdvisedCall) -> None:
        # Each command gets its own copy of the connection, with its own --accept-down.
        call_connection = copy.copy(connection)
        call_connection.accept_down(call.accept_down)
        question = f"Whether `{call.verb}` can begin"
        # `is_guest`: the kubeconfig leads to another cluster than this etcd's, so do not ask its API server.
        checked_call = (
            replace(call, brake=None, resource="") if facts.command_builder.is_guest else call
        )
        try:
            async with asyncio.timeout(
                RequestPipeline(facts.round_trip).time_limit_for(2 * connection.command_timeout)
            ):
                obstacles[call] = await checks[call.verb](call_connection, checked_call)
        except _CopyTooLarge as error:
            obstacles[call] = str(error)
            too_large.add(call)
        except ModuleNotFoundError as error:
            unknown.add(f"{question}: {missing_package(error)}.")
        except (TimeoutError, KubeError) as error:
            unknown.add(f"{question}: {str(error) or 'its checks take too long'}.")
        except (RunOver, EtcdmaintError) as error:
            if (
                call.verb is AdvisedCommand.RESCUE
                and error.reason in RESTART_REASONS
                and await are_pods_restarting()
            ):
                return  # The rescue waits for such Pods.
            obstacles[call] = _describe_refusal(str(error), _remedy(error.reason))
        except click.ClickException as error:
            obstacles[call] = _describe_refusal(error.format_message())

    await asyncio.gather(*(check(call) for call in calls if call not in facts.obstacles))
    return replace(
        facts,
        obstacles=obstacles,
        copy_is_too_large=facts.copy_is_too_large or bool(too_large),
        unknown=(*facts.unknown, *sorted(unknown.difference(facts.unknown))),
    )


def _remedy(reason: str) -> str:
    """Return what to do about a refusal with this reason, or "" if its message says so already."""
    if reason == LockHeld.reason:
        return f"wait for it. {BREAK_LOCK}"
    return another_user_advice() if reason == PermissionDenied.reason else next_step(reason)


def _describe_refusal(why: str, remedy: str = "") -> str:
    why = why.rstrip(".")
    remedy = f" {remedy[0].upper()}{remedy[1:]}." if remedy else ""
    return f"The next command cannot begin now: {why}.{remedy}"


def _request(call: AdvisedCall, **more: Any) -> RunRequest:
    """Build the request for the run that the advised command would make, without any waiting."""
    options = RunOptions(
        call.rule or DefragRule(), {}, frozenset(call.accept_down), break_lock=False, yes=False
    )
    return options.request(
        call.verb,
        allow_unsafe_version=call.unsafe_versions,
        wait_limit_seconds=0.0,
        # Leases never stop a person's run, and the diagnosis has sampled them already.
        leader_transfer=LeaderTransfer.NEVER,
        **more,
    )


async def _check_defrag(
    connection: ConnectionOptions, call: AdvisedCall, live: LiveSample | None = None
) -> str:
    """Return the obstacle that a dry run of `defrag` finds, or "".

    Raises _CopyTooLarge if a member lacks disk space or time, and the run's error if it is refused.
    """
    # The rule selects members by their free pages. If the plan compacts first, those are not free yet, and it
    # may select none now. So check them all.
    if call.after_compaction and not (call.rule and call.rule.members):
        call = replace(call, rule=DefragRule(all=True))
    deps = TerminalRun(connection, {}, quiet=True).dependencies(_request(call, dry_run=True))
    deps = replace(deps, has_counted_keys=True)
    if live is not None:

        async def copy_size(
            member: MemberClient, prefix: str, status: MemberStatus, metrics: MemberMetrics | None
        ) -> CopySize:
            return copy_by_sample(live, status, metrics)

        deps = replace(deps, sample_copy=copy_size)
    dry_run = await Runner(deps, connect=connection.connect).run()
    if dry_run.ending is not RunOutcome.DONE:
        raise dry_run.as_error()
    for reason, why in dry_run.state.obstacles.items():
        # An obstacle that no member's row has would stop the whole run.
        if all(row.reason != reason for row in dry_run.state.rows):
            raise RunOver(RunOutcome.FAILED, reason, why)
    if not (skipped := [row for row in dry_run.state.rows if row.reason not in _NO_OBSTACLE]):
        return ""
    names = ", ".join(row.name for row in skipped)
    first = skipped[0]
    obstacle = (
        f"At the present sizes, the next command skips {names}. For {first.name}, {first.message}."
    )
    if any(row.reason in _TOO_LARGE for row in skipped):
        raise _CopyTooLarge(obstacle)
    return obstacle


async def _check_rescue(connection: ConnectionOptions, call: AdvisedCall) -> str:
    """Return the obstacle of `rescue` and of its brake, or "". Raises if the rescue would be refused."""
    from etcdmaint.cli.compaction.disk_check import DiskCheck
    from etcdmaint.protection.rescue.rescue import Rescue

    terminal = TerminalRun(connection, {}, quiet=True)
    timeout = connection.command_timeout
    findings = await Rescue(
        replace(terminal.dependencies(_request(call)), has_counted_keys=True),
        history=ManualCompaction(timeout, timeout),
        reporter=terminal,
        connect=connection.connect,
        without_alarm=call.without_alarm,
    ).preview()
    async with await connection.open() as cluster:
        _, root = await ask_any_voter(cluster, lambda member: is_root(member, timeout))
        if root and (
            call.without_alarm or (findings.members_with_nospace and findings.drops_history())
        ):
            disks = DiskCheck(connection.target, timeout)
            if lacking := await disks.why_copies_may_not_fit(cluster):
                return _describe_refusal(lacking)
    if not root:
        return f"For the next command, {another_user_advice()}: {NOT_ROOT}."
    return await _check_brake(connection, call)


async def _check_compact(
    connection: ConnectionOptions, _: AdvisedCall, live: LiveSample | None = None
) -> str:
    """Return why `compact` may be refused for the quota, or "". Raises if it is refused."""
    from etcdmaint.cli.compaction.stepping import obstacle_to_compact

    require_unpaused(connection.target)
    async with await connection.open() as cluster:
        state = await state_before_round(cluster, connection.command_timeout)
        # The command measures again, and says itself what to do if that fails.
        with suppress(EtcdError):
            return await obstacle_to_compact(connection, cluster, state, _ADVISED_INTERVAL, live)
    return ""


async def _check_brake(connection: ConnectionOptions, call: AdvisedCall) -> str:
    """Raise if the command's brake would deny nothing. Otherwise return ""."""
    if call.brake and (kubernetes := connection.named_kubernetes):
        from etcdmaint.cli.protection.braking import BrakeRequest

        prefix = "--" if call.verb is AdvisedCommand.BRAKE else "--brake-"
        async with kubernetes.api() as api:
            await BrakeRequest(call.brake, 0.0, prefix=prefix).check(api, warn_of_helm=False)
    return ""


async def _check_purge(connection: ConnectionOptions, call: AdvisedCall) -> str:
    """Raise if a purge needs a resource that the API server does not serve. Then check the lock."""
    if call.resource and not call.in_etcd and (kubernetes := connection.named_kubernetes):
        async with kubernetes.api() as api:
            await require_served(api, *resource_named(call.resource))
    return await _check_lock(connection, call)


async def _check_lock(connection: ConnectionOptions, _: AdvisedCall) -> str:
    """Return an obstacle if another client holds the cluster's lock, because a scan waits for it."""
    async with await connection.open() as cluster:
        holder = await ClusterLockObserver(cluster).holder()
    return f"The next command waits while the cluster is held by {holder}." if holder else ""


def _checks(
    live: LiveSample | None,
) -> dict[AdvisedCommand, Callable[[ConnectionOptions, AdvisedCall], Awaitable[str]]]:
    """Return the check of each command. Without the diagnosis's sample of `live` data, they take their own."""
    return {
        AdvisedCommand.DEFRAG: partial(_check_defrag, live=live),
        AdvisedCommand.RESCUE: _check_rescue,
        AdvisedCommand.COMPACT: partial(_check_compact, live=live),
        AdvisedCommand.BRAKE: _check_brake,
        AdvisedCommand.PURGE: _check_purge,
        AdvisedCommand.REWRITE: _check_lock,
    }
