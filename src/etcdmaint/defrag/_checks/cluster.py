"""The checks of the whole cluster."""

from __future__ import annotations

from etcdmaint.api.names import ALLOW_UNSAFE_VERSION_ANNOTATION
from etcdmaint.defrag._checks import quota
from etcdmaint.defrag._checks.context import CheckContext
from etcdmaint.defrag._checks.result import GO, BoundedWait, RunCheckResult, Verdict, fail, wait
from etcdmaint.defrag._hold import find_hold
from etcdmaint.defrag.members import judge_member
from etcdmaint.defrag.record import Ending, MemberRow, Outcome, RunOver, Severity
from etcdmaint.errors import ClusterNotHealthy, ClusterNotReady, UnsafeEtcdVersion
from etcdmaint.health.consistency import RECOUNT_AFTER, MembersDiffer
from etcdmaint.health.observation import judge
from etcdmaint.health.versions import find_hazards, refused_releases


async def not_paused(it: CheckContext) -> RunCheckResult:
    """The cluster can be dialled, and no annotation holds runs back (D9)."""
    try:
        await it.view.reach()
    except ClusterNotReady as error:
        return wait(error)
    return GO


async def healthy(it: CheckContext) -> RunCheckResult:
    """Ask every member. The later checks go by these answers (D10 to D16)."""
    try:
        it.seen = await it.view.observe(patient=True)
        judge(it.seen, desired=it.view.target.desired)
    except ClusterNotHealthy as error:
        return wait(error)
    return GO


async def same_data(it: CheckContext) -> RunCheckResult:
    """No member is shown to differ from the others."""
    began = it.deps.clock.monotonic()
    try:
        await it.view.compare(it.seen, thorough=began - it.view.counted_at > RECOUNT_AFTER)
    except MembersDiffer as error:
        return wait(error)
    # A member that the comparison waited for may have failed since it was observed.
    waited = it.deps.clock.monotonic() - began > it.deps.timing.queue_interval
    return await healthy(it) if waited else GO


def pages_read(it: CheckContext) -> RunCheckResult:
    """No /metrics page that was readable has timed out, or it has been tried often enough."""
    late = it.view.late_pages.awaited(it.seen, it.view.target.access.readable_pages)
    if not late:
        return GO
    names = ", ".join(map(it.seen.name, late))
    why = f"/metrics of {names} has timed out, so a backup is not ruled out"
    return wait(BoundedWait("MetricsTimedOut", f"{why}. The run tries again for a minute"))


def safe_release(it: CheckContext) -> RunCheckResult:
    """Refuse etcd releases whose defragmentation loses data, and warn of others (D17)."""
    members = it.seen.members if it.deps.request.defragment else ()
    versions = [status.version for each in members if (status := it.seen.status(each.id))]
    if refused := refused_releases(versions, it.deps.request.allow_unsafe_version):
        told = "; ".join(refused.values())
        if it.deps.request.unattended:
            told = f"{told}. {_ways_out(versions, of_policy=it.deps.request.of_policy)}"
        return fail(RunOver(Ending.UNSAFE, UnsafeEtcdVersion.reason, told))
    for version in versions:
        for _, sentence in find_hazards(version):
            if sentence not in it.record.state.notes:
                it.record.note(sentence)
                it.record.event(Severity.WARNING, UnsafeEtcdVersion.reason, sentence)
    return GO


def _ways_out(versions: list[str], *, of_policy: bool) -> str:
    """The advice of an EtcdDefrag that is refused for its release. The command line has its own."""
    annotation = f"{ALLOW_UNSAFE_VERSION_ANNOTATION}={','.join(refused_releases(versions))}"
    where = "the EtcdDefragPolicy" if of_policy else "a new EtcdDefrag"
    return (
        "Upgrade etcd. If you cannot, and accept the risk of losing data, save a snapshot and put the "
        f"annotation {annotation} on {where}"
    )


async def not_left_to_a_person(it: CheckContext) -> RunCheckResult:
    """Quota protection does not hold. A dry run reports that with what else would stop the run."""
    hold = None if it.deps.request.dry_run else await find_hold(it.lock, it.seen)
    return wait(hold) if hold else GO


def record_passed_check(it: CheckContext) -> RunCheckResult:
    """Let the run act on what was seen, for `Timing.gate_keeps` seconds."""
    it.view.note_passed(it.seen)
    return GO


def no_other_defragmenter(it: CheckContext) -> RunCheckResult:
    """A run without the lock has seen no defragmentation by another client (D64)."""
    try:
        it.lock.check_foreign(it.seen)
    except RunOver as error:
        return fail(error)
    return GO


async def caught_up(it: CheckContext) -> RunCheckResult:
    """Every voter has kept up for a while since the last defragmentation (D14)."""
    if it.settled < it.record.state.defragmented:
        try:
            await it.view.settled()
        except (ClusterNotHealthy, ClusterNotReady) as error:
            return wait(error)
        it.settled = it.record.state.defragmented
    return GO


def room_for_run(it: CheckContext) -> RunCheckResult:
    """A run that would only wait for room does not take the lock."""
    request, target, now = it.deps.request, it.view.target, it.deps.clock.now()
    for voter in it.seen.voters if request.of_policy or it.deps.waits_for_writes() else ():
        row = MemberRow(name=it.seen.name(voter.id), member_id=voter.id)
        if judge_member(request.rule, target, it.seen, row, now).outcome is Outcome.PENDING:
            result = quota.check_writes(it.view.load.inputs(target, voter.id, 0.0))
            if result.verdict is Verdict.WAIT:
                return result
    return GO


def time_for_run(it: CheckContext) -> RunCheckResult:
    """All members can be done before the deadline (D4)."""
    return time_for(it, it.deps.timing.sweep_seconds(it.view.timeouts.values()), "the run")


def before_deadline(it: CheckContext) -> RunCheckResult:
    """The deadline has not passed (D4)."""
    return time_for(it, 0, "the rest of the members")


def time_for(it: CheckContext, seconds: float, what: str) -> RunCheckResult:
    """So many seconds are left until the deadline."""
    try:
        it.view.check_time(seconds, what)
    except RunOver as error:
        return fail(error)
    return GO
