"""Lists the safety checks of a defragmentation run, in the order in which they are made.

A member serves no requests while it is defragmented, so a bad moment can cost the quorum or fill the disk, and
the cluster can change while a run goes on. A run therefore checks at four points, and the lists below follow
that order:

1. Once before it takes the lock: BEFORE_RUN.
2. Before it chooses each member: BEFORE_MEMBER, then WITH_SLOT.
3. For the chosen member: `check_member`, which runs MEMBER_IS_DUE and MEMBER_IS_READY.
4. Right before a call that changes the member: BEFORE_MOVE_LEADER or BEFORE_DEFRAGMENT.

A list stops at the first check that does not pass, and the comment beside a check says what the run then does.
A dry run makes only the checks of points 1 and 3.

The checks of points 2 and 3 share one context object, which is not cleared between members. A check that
stores something in its context for later ones is marked with "sets", and must stay before them.
"""

from etcdmaint.defrag.checks import (
    cluster,
    duration,
    good_moment,
    last_moment,
    leader,
    member,
    memory,
)
from etcdmaint.defrag.checks.context import (
    CheckContext,
    Checks,
    MemberCheckContext,
    PendingCall,
    only_if,
    run_checks,
)
from etcdmaint.defrag.checks.result import RunCheckResult, Verdict
from etcdmaint.defrag.record import MemberRow

HEALTH_CHECKS: Checks[CheckContext] = (
    cluster.not_paused,  # waits
    # Sets `observation`, the members' answers, which nearly every later check reads.
    cluster.healthy,  # waits if there is no leader, or a member is silent, corrupt, busy or behind
    cluster.same_data,  # waits
    cluster.safe_release,  # fails on an etcd release whose defragmentation can lose data
    cluster.protection_not_on_hold,  # waits while the operator leaves etcd full on purpose
    cluster.record_passed_check,  # always passes; sets the time for `last_moment.is_outdated`
)
HEALTH_AND_EXCLUSIVITY = (
    *HEALTH_CHECKS,
    cluster.no_other_defragmenter,  # fails
)

# After these, the run takes the lock and passes HEALTH_AND_EXCLUSIVITY again. A resumed run skips them.
BEFORE_RUN = (
    *HEALTH_AND_EXCLUSIVITY,
    cluster.room_for_run,  # waits while the clients' writes might fill etcd
    cluster.time_for_run,  # fails if the deadline is too near
)
BEFORE_MEMBER = (
    # A full etcd may be impossible to lock. This then sleeps for a random time, so that one of two competing
    # runs goes first. It must come before the health check, so that the other sees what the first has done.
    cluster.pause_without_lock,  # always passes
    cluster.caught_up,  # waits until the voters have caught up after the last defragmentation
    *HEALTH_AND_EXCLUSIVITY,
    cluster.metrics_were_read,  # waits
)
# The operator lets only so many runs work at once. This is checked when the run has one of those slots.
WITH_SLOT: Checks[CheckContext] = (cluster.before_deadline,)  # fails
# A run that has released the lock during a wait passes these before it takes the lock again.
# One that has waited for room in the quota passes HEALTH_CHECKS and `quota.check_writes` instead.
BEFORE_RETURN = (cluster.caught_up, *HEALTH_CHECKS)

# Does the member need a defragmentation, and can it take one? If not, it is skipped.
MEMBER_IS_DUE: Checks[MemberCheckContext] = (
    # Sets the member's role and sizes in `row`.
    member.selected_by_rule,  # also skips a learner, and a Pod that has restarted often
    member.defragmentation_wanted,
    member.room_on_disk,
    member.room_in_quota,
    memory.room_in_memory,
    memory.no_death_by_memory,
    member.read_earlier_turns,  # always passes; sets `earlier_turns` for the next two
    member.room_beside_leftover,
    duration.within_time_limit,  # sets `expected_defrag_seconds`
)
# Is this a good moment? Each wait also ends when it would endanger the quota more than going on.
# A dry run never waits.
MEMBER_IS_READY: Checks[MemberCheckContext] = (
    # Sets `quota_inputs` for the others, from `row` and `expected_defrag_seconds`.
    good_moment.sizes_are_current,  # chooses a member again if a compaction has just ended
    good_moment.room_for_writes,  # waits without the lock; a person's run only warns
    good_moment.not_compacting,  # waits
    good_moment.no_uncounted_backup,  # waits for a backup that /metrics does not show
    # Must stay last, because `run_checks` keeps only the last result's `move_leader`.
    leader.leadership_may_move,  # waits or skips
)

# The checks above can take long, so the health check is repeated here if it has become too old.
BEFORE_MOVE_LEADER: Checks[PendingCall] = (
    last_moment.not_stopped,  # stops the run
    only_if(last_moment.is_outdated, *HEALTH_AND_EXCLUSIVITY),
    last_moment.still_leads,  # chooses a member again
)
BEFORE_DEFRAGMENT: Checks[PendingCall] = (
    last_moment.not_stopped,  # stops the run
    only_if(
        last_moment.is_outdated_or_unlocked,
        last_moment.try_lock,
        *HEALTH_AND_EXCLUSIVITY,
        cluster.metrics_were_read,
    ),
    last_moment.same_role,  # chooses a member again if this one was elected or removed
    last_moment.time_for_member,  # fails
    last_moment.lock_names_member,  # fails if the lock is lost
)


async def check_member(candidate: MemberCheckContext, row: MemberRow) -> RunCheckResult:
    """Decide whether one member is defragmented now, later or not at all, and record the warnings.

    A wait takes precedence over a skip for the member's sizes. For example, a member with few free pages may
    have many once a running compaction ends, so it is judged again after that wait.

    Afterwards, `candidate.row` has the member's sizes, and its outcome if it is skipped.
    """
    candidate.row = row
    candidate.expected_defrag_seconds = 0.0
    due_result = await run_checks(MEMBER_IS_DUE, candidate)
    is_skipped_for_good = not member.may_become_due(candidate)
    if is_skipped_for_good:
        return due_result
    ready_result = await run_checks(MEMBER_IS_READY, candidate)
    if ready_result.verdict is Verdict.WAIT:
        return ready_result
    for warning in ready_result.warnings:
        candidate.record_writer.warn(warning)
    return ready_result if due_result.verdict is Verdict.GO else due_result
