"""Decides what an EtcdDefragPolicy does next, from its status, its runs, its cluster and the time. Does no I/O.

A policy creates runs (EtcdDefrag objects) as a CronJob creates Jobs: at each tick of its cron schedule, or when
a condition in `spec.when` is met. The controller calls `decide` whenever an input has changed, and carries the
decision out.

The operator can be killed between creating a run and recording it, and must neither lose nor double that run.
So a run takes two decisions. The first asks for the run, under a name that follows from its time, and leaves
its tick due. The controller creates the run, and passes the outcome to the second decision as `inputs.attempt`.
Only that one moves the schedule on. After a crash in between, the tick's run is asked for again, under the same
name. A tick that is skipped takes only one decision.

`decide` comes first, followed by its steps, the schedule's arithmetic, the three triggers, and the conditions.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from itertools import islice
from typing import Final

from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.custom_resources.defrag_policy import EtcdDefragPolicyStatus
from etcdmaint.api.vocabulary import (
    ClusterKind,
    ConcurrencyPolicy,
    PolicyCondition,
    PolicyResult,
    RunCause,
    RunPhase,
)
from etcdmaint.defrag.scheduling import withheld
from etcdmaint.defrag.scheduling.back_off import back_off
from etcdmaint.defrag.scheduling.explanation import active_message, with_retry
from etcdmaint.defrag.scheduling.policy_conditions import active_condition, healthy_condition
from etcdmaint.defrag.scheduling.policy_record import (
    NewRun,
    PolicyInputs,
    PolicyRun,
    RunAttempt,
    triggered_run_prefix,
)
from etcdmaint.defrag.scheduling.run_history import expired_runs
from etcdmaint.defrag.scheduling.run_results import with_results
from etcdmaint.defrag.scheduling.schedule import Schedule, jitter, parse_schedule
from etcdmaint.defrag.scheduling.triggers import (
    awaits_free_space,
    is_space_freed,
    thresholds_of,
    trigger,
)
from etcdmaint.defrag.scheduling.withheld import NoRunReason
from etcdmaint.errors import InvalidInput

SUSPENDED: Final = "Suspended"
MAX_SECONDS_BETWEEN_DECISIONS: Final = 60.0
"""The most seconds between two decisions, so that a corrected clock is noticed."""

_SECONDS_BETWEEN_DECISIONS_WHILE_DUE: Final = 5.0

START: Final = datetime(1970, 1, 1, tzinfo=UTC)
"""Stands for the last tick of a policy that has had none."""

_SCHEDULING_REASONS = ("Scheduled", PolicyResult.STAMP_FAILED)
"""The reasons of the condition Active while the schedule runs. After any other, no tick is caught up."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyDecision:
    """What the controller must do: write the status and conditions, then create and delete runs."""

    status: EtcdDefragPolicyStatus
    conditions: Mapping[PolicyCondition, Condition]
    run_to_create: NewRun | None = None
    attempt_to_report: RunAttempt | None = None
    """A run that was created, could not be created, or was skipped. It is reported as a metric and an event."""
    expired_runs: Sequence[PolicyRun] = ()
    withdrawn_runs: Sequence[PolicyRun] = ()
    """Real runs that have not begun, while the policy allows none. They are deleted too."""
    waiting_for_slot_since: datetime | None = None
    """Since when a due run has waited for a slot of --max-concurrent-runs."""
    seconds_until_next_decision: float = MAX_SECONDS_BETWEEN_DECISIONS
    """The seconds until the next decision, unless an input changes first."""


def decide(inputs: PolicyInputs) -> PolicyDecision:
    """Return the policy's next status, and at most one run to create.

    `inputs.status` is the stored status. Throughout this file, `status` is the next one, as built so far.
    """
    active_before = find_condition(inputs.status.conditions, PolicyCondition.ACTIVE)
    edited = (
        active_before is not None and active_before.get("observedGeneration") != inputs.generation
    )
    status = with_results(inputs, edited=edited)
    status = status.model_copy(update={"awaits_free_space": awaits_free_space(inputs) or None})

    if inputs.refusal is not None:  # This operator must not act on the policy.
        return _inactive(inputs, status, inputs.refusal)
    if inputs.policy.suspended:
        message = withheld.suspension_message(inputs.policy)
        return _inactive(inputs, status, Condition(False, SUSPENDED, message))
    try:
        ticks = _parse_ticks(inputs)
    except InvalidInput as error:
        return _inactive(
            inputs, status, Condition(False, "InvalidSchedule", f"spec.schedule.{error}")
        )

    # After an edit or a suspension, the schedule starts from now, and missed ticks are dropped.
    was_inactive = (
        active_before is not None and active_before.get("reason") not in _SCHEDULING_REASONS
    )
    due = ticks.due(status, from_now=edited or was_inactive) if ticks is not None else None
    status = status.model_copy(update={"next_schedule_time": due})

    choice = _choose(inputs, status, ticks)
    if choice.attempt_to_report is not None and ticks is not None:
        status = _advance_schedule(status, ticks, choice.attempt_to_report)
    decision = _build_decision(inputs, status, choice)
    # A killed process may have created this very run, which has finished since. If it were deleted before the
    # status records it, it would be created again.
    expired = [
        run for run in decision.expired_runs if choice.run is None or run.name != choice.run.name
    ]
    return replace(
        decision,
        run_to_create=choice.run,
        attempt_to_report=choice.attempt_to_report,
        waiting_for_slot_since=choice.waiting_for_slot_since,
        expired_runs=expired,
    )


def _inactive(
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus, why_inactive: Condition
) -> PolicyDecision:
    """Return the decision for a policy that may create no runs at all."""
    status = status.model_copy(update={"next_schedule_time": None})
    return _build_decision(inputs, status, _Choice(), why_inactive=why_inactive)


def _parse_ticks(inputs: PolicyInputs) -> _Ticks | None:
    """Return the policy's schedule, or None if it has none. Raises InvalidInput."""
    spec = inputs.policy.spec.schedule
    if spec is None:
        return None
    return _Ticks(
        inputs=inputs,
        schedule=parse_schedule(spec.cron, spec.timezone),
        jitter=jitter(inputs.policy.metadata.uid, spec.jitter_seconds),
    )


def _choose(inputs: PolicyInputs, status: EtcdDefragPolicyStatus, ticks: _Ticks | None) -> _Choice:
    """Try the triggers in order: a due tick, `spec.when`, and the first run of a dry-run policy."""
    if inputs.attempt is not None:
        # This is the second decision for a run, which only records the outcome.
        return _Choice(attempt_to_report=inputs.attempt)
    due = status.next_schedule_time
    if ticks is not None and due is not None and due <= inputs.now:
        return _at_tick(inputs, status, ticks, due)
    choice = _on_condition(inputs, status)
    if choice.is_open:
        return _first_dry_run(inputs, status) or choice
    return choice


def _advance_schedule(
    status: EtcdDefragPolicyStatus, ticks: _Ticks, attempt: RunAttempt
) -> EtcdDefragPolicyStatus:
    """Return the status with the attempt's tick done, whether its run was created, failed or was skipped."""
    tick = attempt.run.tick
    if tick is None:
        return status
    last = status.last_run
    succeeded = (
        last is not None and last.name == attempt.run.name and last.phase == RunPhase.COMPLETE
    )
    return status.model_copy(
        update={
            "last_schedule_time": tick,
            "next_schedule_time": ticks.following(tick),
            "unsuccessful_ticks": None if succeeded else (status.unsuccessful_ticks or 0) + 1,
        }
    )


@dataclass(frozen=True, slots=True)
class _Ticks:
    """The schedule of one policy. With a jitter of 7 minutes, the run of the tick 03:00 is due at 03:07."""

    inputs: PolicyInputs
    schedule: Schedule
    jitter: timedelta

    def due(self, status: EtcdDefragPolicyStatus, *, from_now: bool) -> datetime:
        """Return when the next run is due, which may be past. `from_now` ignores the stored time."""
        now = self.inputs.now
        # At 03:05, the run of 03:00 is still to come, so look for ticks after now minus the jitter. But do not
        # look before the last tick that was handled, or raising the jitter would make it due once more.
        last_tick = min(status.last_schedule_time or START, now)
        start = max(now - self.jitter, last_tick)
        soonest, second = (tick + self.jitter for tick in islice(self.schedule.after(start), 2))
        due = status.next_schedule_time
        if due is None:
            created_at = self.inputs.policy.metadata.creation_timestamp
            due = self.following(status.last_schedule_time or created_at)
        # A stored time beyond the next two ticks was computed by a wrong clock.
        return soonest if from_now or due > second else due

    def following(self, tick: datetime) -> datetime:
        """Return when the run after that of `tick` is due."""
        return next(self.schedule.after(tick)) + self.jitter

    def newest(self, due: datetime) -> datetime:
        """Return the newest tick that is due. Earlier ones that were missed get no run."""
        return self.schedule.newest(due - self.jitter, self.inputs.now - self.jitter)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Choice:
    """What follows from one trigger: a `run` to create, an attempt to report, or a wait for a slot.

    `attempt_to_report` and `waiting_for_slot_since` are as in `PolicyDecision`.
    """

    run: NewRun | None = None
    attempt_to_report: RunAttempt | None = None
    waiting_for_slot_since: datetime | None = None
    reason: NoRunReason | None = None
    """Why no run is made now, for the message of the condition Active."""

    @property
    def is_open(self) -> bool:
        """Whether nothing follows from this trigger, so that the next one is considered."""
        return (
            self.run is None
            and self.attempt_to_report is None
            and self.waiting_for_slot_since is None
        )


def _skipped(run: NewRun, result: PolicyResult, reason: NoRunReason) -> _Choice:
    """Return the choice to skip a run that is due. The Event and the condition get the same words."""
    return _Choice(attempt_to_report=RunAttempt(run, result, reason.text), reason=reason)


def _at_tick(
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus, ticks: _Ticks, due: datetime
) -> _Choice:
    """Decide about a tick that is due: create its run, wait for a slot, or skip the tick."""
    spec = inputs.policy.spec
    tick = ticks.newest(due)
    name = f"{inputs.policy.metadata.name}-{_epoch_minutes(tick)}"
    run = NewRun(name=name, cause=RunCause.SCHEDULE, tick=tick, threshold_overrides={})
    if any(own.name == name for own in inputs.runs):
        return _Choice(run=run)  # It exists already. Creating it again checks that it is the same.
    late = timedelta(seconds=int((inputs.now - tick - ticks.jitter).total_seconds()))
    deadline = spec.starting_deadline_seconds
    if deadline is not None and late > timedelta(seconds=deadline):
        return _skipped(run, PolicyResult.MISSED, withheld.missed(tick))
    if wait := back_off(inputs, status):
        return _skipped(run, PolicyResult.BACKING_OFF, wait)
    unfinished = [own.name for own in inputs.runs if not own.phase.is_terminal]
    max_unfinished = 1 if spec.concurrency_policy is ConcurrencyPolicy.ALLOW else 0
    if len(unfinished) > max_unfinished:
        message = f"No run is made, since {unfinished[0]} is not over."
        return _Choice(attempt_to_report=RunAttempt(run, PolicyResult.FORBIDDEN, message))
    if not inputs.has_free_slot:
        return _Choice(waiting_for_slot_since=due, reason=withheld.NO_SLOT)
    return _Choice(run=run)


def _on_condition(inputs: PolicyInputs, status: EtcdDefragPolicyStatus) -> _Choice:
    """Decide whether a condition in `spec.when` creates a run now."""
    cause = trigger(inputs, status)
    if not isinstance(cause, RunCause):
        return _Choice(reason=cause)
    name = f"{triggered_run_prefix(inputs.policy)}{_epoch_minutes(inputs.now)}"
    run = NewRun(name=name, cause=cause, threshold_overrides=thresholds_of(inputs, cause))
    # The last run lacked free space, and there is some now. A back-off would only prolong the outage.
    freed = cause is RunCause.NO_SPACE and is_space_freed(inputs, status)
    if not freed and (wait := back_off(inputs, status)):
        return _skipped(run, PolicyResult.BACKING_OFF, wait)
    if status.last_run is not None and status.last_run.name == name:
        return _Choice(reason=withheld.UNDECIDED)  # this minute's name is taken
    if not inputs.has_free_slot:
        return _Choice(waiting_for_slot_since=inputs.now, reason=withheld.NO_SLOT)
    return _Choice(run=run)


def _first_dry_run(inputs: PolicyInputs, status: EtcdDefragPolicyStatus) -> _Choice | None:
    """Give a dry-run policy a run ahead of its schedule: one for each spec, until it has created another."""
    spec = inputs.policy.spec
    metadata = inputs.policy.metadata
    # Only spec.dryRun counts. The dry-run annotation can be removed without a new generation.
    # A repeated create would then make a real run.
    if not spec.dry_run or spec.schedule is None:
        return None
    prefix = f"{metadata.name}-dry-"
    # An earlier policy of this name may have left its runs.
    name = prefix + sha256(f"{metadata.uid}/{inputs.generation}".encode()).hexdigest()[:6]
    last_run = status.last_run
    # This spec has had its first dry run, or the policy has created a regular run.
    if last_run is not None and (last_run.name == name or not last_run.name.startswith(prefix)):
        return None
    if not inputs.connection_healthy or inputs.cluster_fault:
        is_connection = spec.cluster_ref.kind is ClusterKind.ETCD_CONNECTION
        return _Choice(reason=withheld.FIRST_DRY_RUN) if is_connection else None
    if inputs.cluster_has_unfinished_run:
        return _Choice(reason=withheld.OTHER_RUN)
    if not inputs.has_free_slot:
        return _Choice(reason=withheld.NO_SLOT)
    return _Choice(run=NewRun(name=name, cause=RunCause.SCHEDULE, threshold_overrides={}))


def _build_decision(
    inputs: PolicyInputs,
    status: EtcdDefragPolicyStatus,
    choice: _Choice,
    *,
    why_inactive: Condition | None = None,
) -> PolicyDecision:
    """Build the conditions, the runs to delete, and the time until the next decision.

    `why_inactive` becomes the condition Active of a policy that may not create runs. Ready equals Active,
    except that a suspended policy is Ready.
    """
    healthy = healthy_condition(inputs, status, choice.attempt_to_report)
    active = why_inactive or active_condition(inputs, status, choice.attempt_to_report)
    if active.status:
        # Only the message says why there is no run. The condition's reason must stay, or an older operator
        # would think after a rollback that the policy had been inactive, and drop a tick.
        message = active_message(
            inputs, status, healthy, choice.reason, makes_run=choice.run is not None
        )
        active = replace(active, message=message)
    elif why_inactive is None:  # Active is false because a run could not be created.
        active = replace(active, message=with_retry(status, active.message))
    is_faulty = not active.status and active.reason != SUSPENDED
    # A suspended or dry-run policy allows no real run, so those that have not begun are deleted.
    forbids_real_runs = inputs.refusal is None and (
        inputs.policy.suspended or inputs.policy.dry_run
    )
    waiting = (
        run
        for run in inputs.runs
        if run.phase in (RunPhase.NEW, RunPhase.PENDING) and not run.is_dry_run
    )
    return PolicyDecision(
        status=status,
        conditions={
            PolicyCondition.READY: replace(active, status=not is_faulty),
            PolicyCondition.ACTIVE: active,
            PolicyCondition.HEALTHY: healthy,
        },
        # Of a policy that another operator acts on, nothing is deleted.
        expired_runs=expired_runs(inputs) if inputs.refusal is None else (),
        withdrawn_runs=tuple(waiting) if forbids_real_runs else (),
        seconds_until_next_decision=_seconds_until_next_decision(
            status.next_schedule_time, inputs.now
        ),
    )


def _seconds_until_next_decision(due: datetime | None, now: datetime) -> float:
    if due is None:
        return MAX_SECONDS_BETWEEN_DECISIONS
    seconds_until_due = (due - now).total_seconds()
    if seconds_until_due <= 0:
        return _SECONDS_BETWEEN_DECISIONS_WHILE_DUE
    return min(MAX_SECONDS_BETWEEN_DECISIONS, seconds_until_due)


def _epoch_minutes(moment: datetime) -> int:
    return int(moment.timestamp()) // 60
