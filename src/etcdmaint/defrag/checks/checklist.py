"""Lists every check of a defragmentation run in its order. The first whose verdict is not GO decides.

The comment beside a check says what happens if it does not pass. A member is *due* if it needs and can take a
defragmentation, and *ready* if this is a good moment. `Admission`, `RunSteps` and `Defragmenter` run
the lists. A dry run, which the rescue's plan and the advice of `diagnose` also use, takes BEFORE_RUN and
`check_member`.

Some checks set fields of the context for later ones, and must stay before them:

- `healthy` sets `seen`, the members' answers, which nearly every later check reads.
- `selected_by_rule` puts the member's role and sizes into `row`. Each skip is written there too.
- `read_earlier_turns` sets `earlier_turns`, for `room_beside_leftover` and `within_time_limit`.
- `within_time_limit` sets `expected_defrag_seconds`.
  From that and `row`, `sizes_are_current` sets `inputs` for READY.
- `leadership_may_move` must stay last: `run_checks` keeps only the last result's `move_leader`.

One `MemberCheckContext` serves all members of a run.
A field that is read before it is set has the last member's value.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE. *Tickets* are
keys that are written in advance, and serve as the lock under NOSPACE.
"""

from etcdmaint.defrag.checks import cluster, duration, last_moment, member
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
    cluster.not_paused,  # or wait
    cluster.healthy,  # or wait: no leader, or a member is silent, corrupt, busy or behind
    cluster.same_data,  # or wait
    cluster.safe_release,  # or fail
    cluster.protection_not_on_hold,  # or wait
    cluster.record_passed_check,  # never refuses; `is_outdated` counts from here
)
HEALTH_AND_EXCLUSIVITY = (*HEALTH_CHECKS, cluster.no_other_defragmenter)  # or fail

# A run then takes the lock, and passes HEALTH_AND_EXCLUSIVITY again.
# One that is resumed goes on with BEFORE_MEMBER.
BEFORE_RUN = (
    *HEALTH_AND_EXCLUSIVITY,
    cluster.room_for_run,
    cluster.time_for_run,
)  # or wait; or fail
# A run that has given its concurrency slot up then asks for one, and passes these again until it has one.
BEFORE_MEMBER = (
    cluster.pause_without_lock,  # never refuses; first, so that two runs choose by the same sizes
    cluster.caught_up,  # or wait
    *HEALTH_AND_EXCLUSIVITY,
    cluster.metrics_were_read,  # or wait
)
# A run then waits for a member that warms its page cache (`CacheWarmup`), and chooses a member.
# It skips one that is accepted as down, and fails if one was removed.
WITH_SLOT: Checks[CheckContext] = (cluster.before_deadline,)  # or fail
# A run that has released the lock during a wait takes it again after these.
# One that lacked room passes HEALTH and `quota.check_writes`.
BEFORE_RETURN = (cluster.caught_up, *HEALTH_CHECKS)  # or wait; or fail

MEMBER_IS_DUE: Checks[MemberCheckContext] = (
    member.selected_by_rule,  # or skip; also a learner, and a Pod that has restarted often
    member.defragmentation_wanted,  # or skip
    member.room_on_disk,  # or skip
    member.room_in_quota,  # or skip
    member.read_earlier_turns,  # never refuses
    member.room_beside_leftover,  # or skip
    duration.within_time_limit,  # or skip
)
# Each of these waits also ends when waiting would endanger the quota more than going on. A dry run never waits.
MEMBER_IS_READY: Checks[MemberCheckContext] = (
    member.sizes_are_current,  # or choose again: its compaction has just ended
    member.room_for_writes,  # or wait without the lock; a person's run warns
    member.not_compacting,  # or wait
    member.no_uncounted_backup,  # or wait; `healthy` finds one that /metrics counts
    member.leadership_may_move,  # or wait or skip; a person's run warns
)

# Checked again at the last moment. Each call also checks the operator's Lease and a ticket's age as it is sent.
BEFORE_MOVE_LEADER: Checks[PendingCall] = (
    last_moment.not_stopped,  # or stop
    only_if(last_moment.is_outdated, *HEALTH_AND_EXCLUSIVITY),
    last_moment.still_leads,  # or choose again; `LeaderTransfers.move` then checks the lock
)
BEFORE_DEFRAGMENT: Checks[PendingCall] = (
    last_moment.not_stopped,  # or stop
    only_if(
        last_moment.is_outdated_or_unlocked,
        last_moment.try_lock,
        *HEALTH_AND_EXCLUSIVITY,
        cluster.metrics_were_read,
    ),
    last_moment.same_role,  # or choose again: it was elected, or removed
    last_moment.time_for_member,  # or fail
    last_moment.lock_names_member,  # or fail: the lock is lost
)


async def check_member(candidate: MemberCheckContext, row: MemberRow) -> RunCheckResult:
    """Run DUE and READY for one member, record the warnings, and return the deciding result.

    Afterwards, `candidate.row` has the member's sizes, and its outcome if it is skipped.
    """
    candidate.row = row
    candidate.expected_defrag_seconds = 0.0
    due = await run_checks(MEMBER_IS_DUE, candidate)
    if not member.may_become_due(candidate):
        return due
    # A member that is skipped for its sizes also waits for a running compaction, which changes them.
    ready = await run_checks(MEMBER_IS_READY, candidate)
    if ready.verdict is Verdict.WAIT:
        return ready
    for warning in ready.warnings:
        candidate.record_writer.warn(warning)
    return ready if due.verdict is Verdict.GO else due
