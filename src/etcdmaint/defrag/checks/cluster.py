"""The checks of the whole cluster, which a run passes before it begins and before each member.

`checklist.py` has their order. Each returns GO, or a verdict that makes the run wait or fail.

`context.observation` has the members' answers. `request.unattended` is true for an EtcdDefrag, as opposed to a
command, and `request.of_policy` if an EtcdDefragPolicy has created it. A member is *due* if the run's rule
selects it.

A *run* is one pass of defragmentation over the members. `context.cluster_view` asks the cluster and
remembers the answers, `context.record_writer` has the run's progress, and `context.deps` its request, clock and
time limits.
"""

from __future__ import annotations

import random

from etcdmaint.api.names import ALLOW_UNSAFE_VERSION_ANNOTATION
from etcdmaint.api.vocabulary import EventSeverity, MemberOutcome
from etcdmaint.clock import wait_for_event
from etcdmaint.defrag.checks import quota
from etcdmaint.defrag.checks.context import CheckContext
from etcdmaint.defrag.checks.result import GO, BoundedWait, RunCheckResult, Verdict, fail, wait
from etcdmaint.defrag.hold import find_hold
from etcdmaint.defrag.members import judge_member
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.defrag.record import MemberRow, RunOutcome, RunOver
from etcdmaint.errors import ClusterNotHealthy, ClusterNotReady, UnsafeEtcdVersion
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.consistency import RECOUNT_AFTER_SECONDS, MembersDiffer
from etcdmaint.health.observation import require_healthy
from etcdmaint.health.versions import find_hazards, refused_releases


async def not_paused(context: CheckContext) -> RunCheckResult:
    """Connect to the cluster. Wait while it is not ready, or an annotation pauses the run."""
    try:
        await context.cluster_view.connect_to_current_target()
    except ClusterNotReady as error:
        return wait(error)
    return GO


async def healthy(context: CheckContext) -> RunCheckResult:
    """Ask every member, and wait unless the cluster is healthy. Sets `context.observation`."""
    try:
        context.observation = await context.cluster_view.observe(patient=True)
        require_healthy(context.observation, desired=context.cluster_view.target.desired_members)
    except ClusterNotHealthy as error:
        return wait(error)
    return GO


async def same_data(context: CheckContext) -> RunCheckResult:
    """Wait while a comparison shows that the members' data differs.

    A thorough comparison delays writes, so one that has passed is repeated only after a minute.
    """
    # `require_same_data` sets `data_compared_at` whenever a thorough comparison passes.
    began = context.deps.clock.monotonic()
    try:
        await context.cluster_view.require_same_data(
            context.observation,
            thorough=began - context.cluster_view.data_compared_at > RECOUNT_AFTER_SECONDS,
        )
    except MembersDiffer as error:
        return wait(error)
    # A member that the comparison waited for may have failed since it was observed.
    waited = context.deps.clock.monotonic() - began > context.deps.timing.queue_interval
    return await healthy(context) if waited else GO


def metrics_were_read(context: CheckContext) -> RunCheckResult:
    """Wait for a few more tries if a member's /metrics were readable, and have now timed out."""
    # `members_to_retry` counts this try. It returns no member after the last try, under an alarm, or
    # in a rescue of a full etcd. The run then goes on without those metrics.
    late = context.cluster_view.metrics_retries.members_to_retry(
        context.observation, context.cluster_view.target.access.memory.metrics_endpoints
    )
    if not late:
        return GO
    names = ", ".join(map(context.observation.name, late))
    why = f"/metrics of {names} has timed out, so a backup is not ruled out"
    return wait(BoundedWait("MetricsTimedOut", f"{why}. The run tries again for a minute"))


def safe_release(context: CheckContext) -> RunCheckResult:
    """Refuse etcd releases whose defragmentation loses data, and warn of others."""
    members = context.observation.members if context.deps.request.defragment else ()
    versions = [
        status.version for each in members if (status := context.observation.status(each.id))
    ]
    if refused := refused_releases(versions, context.deps.request.allow_unsafe_version):
        message = "; ".join(refused.values())
        if context.deps.request.unattended:
            message = (
                f"{message}. "
                f"{_unsafe_release_advice(versions, of_policy=context.deps.request.created_by_policy)}"
            )
        return fail(RunOver(RunOutcome.UNSAFE, UnsafeEtcdVersion.reason, message))
    for version in versions:
        for _, sentence in find_hazards(version):
            if context.record_writer.note(RunNote(NoteReason.OTHER, sentence)):
                context.record_writer.event(
                    EventSeverity.WARNING, UnsafeEtcdVersion.reason, sentence
                )
    return GO


def _unsafe_release_advice(versions: list[str], *, of_policy: bool) -> str:
    """Return the advice for an EtcdDefrag that is refused for its release. The command line has its own."""
    annotation = f"{ALLOW_UNSAFE_VERSION_ANNOTATION}={','.join(refused_releases(versions))}"
    where = "the EtcdDefragPolicy" if of_policy else "a new EtcdDefrag"
    return (
        "Upgrade etcd. If you cannot, and accept the risk of losing data, save a snapshot and put the "
        f"annotation {annotation} on {where}"
    )


async def protection_not_on_hold(context: CheckContext) -> RunCheckResult:
    """Wait while quota protection deliberately leaves etcd full (`defrag/hold.py`).

    A dry run passes here, and reports that later with its other obstacles.
    """
    hold = (
        None if context.deps.request.dry_run else await find_hold(context.lock, context.observation)
    )
    return wait(hold) if hold else GO


def record_passed_check(context: CheckContext) -> RunCheckResult:
    """Record that the health check has passed, which allows calls for `Timing.gate_keeps` seconds."""
    context.cluster_view.record_passed_check(context.observation)
    return GO


async def pause_without_lock(context: CheckContext) -> RunCheckResult:
    """Sleep for a random time if the run has no lock, until it has made a member's file smaller.

    Of two runs that begin together, one then goes first, and the other ends at `no_other_defragmenter`. The
    sleep is longer than a run takes between two members, so a latecomer ends there too. Later members
    therefore need no sleep.
    """
    deps = context.deps
    if deps.request.defragment and not (
        context.lock.has_key_or_ticket or context.lock.has_shrunk_a_file
    ):
        longest = deps.timing.lockless_pause
        seconds = random.uniform(longest / 4, longest)  # noqa: S311 - no secret
        await wait_for_event(deps.clock, seconds, deps.stop)
    return GO


def no_other_defragmenter(context: CheckContext) -> RunCheckResult:
    """Fail a run without the lock if another client has defragmented a member."""
    try:
        context.lock.check_foreign(context.observation)
    except RunOver as error:
        return fail(error)
    return GO


async def caught_up(context: CheckContext) -> RunCheckResult:
    """After each defragmentation, wait until every voter has kept up in several checks in a row."""
    # A member was defragmented since the voters were last seen to have caught up.
    if context.defragmented_when_caught_up < context.record_writer.state.defragmented:
        # A full etcd stores no writes that could set a member back. Without a ticket, the time between the
        # samples lets a call arrive that another run has just sent.
        at_once = AlarmKind.NOSPACE in context.cluster_view.alarms and context.lock.tickets.held
        try:
            await context.cluster_view.require_caught_up(at_once=at_once)
        except (ClusterNotHealthy, ClusterNotReady) as error:
            return wait(error)
        context.defragmented_when_caught_up = context.record_writer.state.defragmented
    return GO


def room_for_run(context: CheckContext) -> RunCheckResult:
    """Wait, before taking the lock, if the writes during a due member's defragmentation might fill etcd.

    Only a policy's run, or one that is set to wait for writes, waits for that.
    """
    request = context.deps.request
    target = context.cluster_view.target
    now = context.deps.clock.now()
    for voter in (
        context.observation.voters
        if request.created_by_policy or context.deps.may_wait_for_fewer_writes()
        else ()
    ):
        row = MemberRow(name=context.observation.name(voter.id), member_id=voter.id)
        # The row stays Pending if the member is due.
        if (
            judge_member(request.rule, target, context.observation, row, now).outcome
            is MemberOutcome.PENDING
        ):
            result = quota.check_writes(
                context.cluster_view.write_load.quota_check_inputs(target, voter.id, 0.0)
            )
            if result.verdict is Verdict.WAIT:
                return result
    return GO


def time_for_run(context: CheckContext) -> RunCheckResult:
    """Fail unless all members can be defragmented before the deadline, even at their timeouts."""
    return check_time_left(
        context,
        context.deps.timing.longest_run_seconds(context.cluster_view.turn_timeouts.values()),
        "the run",
    )


def before_deadline(context: CheckContext) -> RunCheckResult:
    """Fail if the run's deadline has passed."""
    return check_time_left(context, 0, "the rest of the members")


def check_time_left(context: CheckContext, seconds: float, what: str) -> RunCheckResult:
    """Fail unless `seconds` remain until the deadline. `what` names the work in the message."""
    try:
        context.cluster_view.check_time(seconds, what)
    except RunOver as error:
        return fail(error)
    return GO
