"""Decides what an EtcdDefragPolicy does next, from its status, its runs, its cluster and the time.

A policy creates *runs* (EtcdDefrag objects), as a CronJob creates Jobs: at a *tick* of its schedule, or when a
condition in `spec.when` is met. `handlers/defrag/policy_controller.py` calls the pure function `decide`
whenever an input has changed, and carries the decision out. A decision asks for at most one run, under a name
that follows from its time. So a run that was just created, and one that a killed process created, are the same
case.

The inputs are a `PolicyInputs`. Its `refusal` says why this operator must not act on the policy,
`has_free_slot` that
--max-concurrent-runs lets a run begin now, and `cluster_has_unfinished_run` that the cluster has an unfinished
run. Its `attempt` is the outcome of creating the run that the last decision asked for. `STAMP_FAILED` is the
result if that could not be created.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from itertools import islice
from typing import Final

from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.defrag_policy import EtcdDefragPolicyStatus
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

START: Final = datetime(1970, 1, 1, tzinfo=UTC)

_SCHEDULING_REASONS = ("Scheduled", PolicyResult.STAMP_FAILED)
"""The reasons of the condition Active while the schedule runs. After any other, no tick is caught up."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyDecision:
    """What the controller must do: write `status` and `conditions`, then create `run_to_create` and delete
    `expired_runs`.
    """

    status: EtcdDefragPolicyStatus
    conditions: Mapping[PolicyCondition, Condition]
    run_to_create: NewRun | None = None
    attempt_to_report: RunAttempt | None = None
    """The attempt to report, as a metric and an event."""
    expired_runs: Sequence[PolicyRun] = ()
    withdrawn_runs: Sequence[PolicyRun] = ()
    """Real runs that have not begun, while the policy allows none. They are deleted too."""
    waiting_for_slot_since: datetime | None = None
    """Since when a due run has waited for a slot of --max-concurrent-runs."""
    seconds_until_next_decision: float = MAX_SECONDS_BETWEEN_DECISIONS
    """The seconds until the next decision, unless an input changes first."""


def decide(inputs: PolicyInputs) -> PolicyDecision:
    """Return the policy's next status, and at most one run to create. `inputs` has all inputs.

    A policy that is refused, suspended or has an invalid schedule creates no run. Otherwise, the triggers are
    tried in this order, until one gives a `_Choice` that is not open: a due tick, a condition in `spec.when`,
    and the first run of a dry-run policy.

    A run takes two decisions. The first asks for it, and leaves its tick due. The second gets the outcome as
    `inputs.attempt`, and moves the schedule on. A tick that is skipped takes only one.

    `inputs.status` is the stored status, and `status` the next one, which is built here.
    """
    active_before = find_condition(inputs.status.conditions, PolicyCondition.ACTIVE)
    edited = (
        active_before is not None and active_before.get("observedGeneration") != inputs.generation
    )
    status = with_results(inputs, edited=edited)
    status = status.model_copy(update={"awaits_free_space": awaits_free_space(inputs) or None})
    ticks: _Ticks | None = None
    refusal = inputs.refusal
    if refusal is None and inputs.policy.suspended:
        refusal = Condition(False, SUSPENDED, withheld.suspension_message(inputs.policy))
    if refusal is None and (schedule_spec := inputs.policy.spec.schedule) is not None:
        try:
            schedule = parse_schedule(schedule_spec.cron, schedule_spec.timezone)
            ticks = _Ticks(
                inputs, schedule, jitter(inputs.policy.metadata.uid, schedule_spec.jitter_seconds)
            )
        except InvalidInput as error:
            refusal = Condition(False, "InvalidSchedule", f"spec.schedule.{error}")
    if refusal is not None:
        status = status.model_copy(update={"next_schedule_time": None})
        return _build_decision(inputs, status, refusal, _Choice())
    # After an edit or a suspension, the schedule starts from now, and missed ticks are dropped.
    resumed = edited or (
        active_before is not None and active_before.get("reason") not in _SCHEDULING_REASONS
    )
    due = ticks.due(status, from_now=resumed) if ticks is not None else None
    status = status.model_copy(update={"next_schedule_time": due})
    # With an attempt to report, the choice is not open, so this decision creates no further run.
    choice = _Choice(attempt_to_report=inputs.attempt)
    if choice.is_open and ticks is not None and due is not None and due <= inputs.now:
        choice = _at_tick(inputs, status, ticks, due)
    if choice.is_open:
        choice = _on_condition(inputs, status)
    if choice.is_open:
        choice = _first_dry_run(inputs, status) or choice
    run = choice.run
    attempt = choice.attempt_to_report
    # A tick has had its attempt, with whatever result, so the schedule moves on.
    if attempt is not None and attempt.run.tick is not None and ticks is not None:
        following = ticks.following(attempt.run.tick)
        last_run = status.last_run
        succeeded = last_run is not None and (last_run.name, last_run.phase) == (
            attempt.run.name,
            RunPhase.COMPLETE,
        )
        status = status.model_copy(
            update={
                "last_schedule_time": attempt.run.tick,
                "next_schedule_time": following,
                "unsuccessful_ticks": None if succeeded else (status.unsuccessful_ticks or 0) + 1,
            }
        )
    decision = _build_decision(inputs, status, None, choice)
    # A killed process may have created this very run, which has finished since. If it were deleted before the
    # status records it, it would be created again.
    expired = [
        old_run for old_run in decision.expired_runs if run is None or old_run.name != run.name
    ]
    return replace(
        decision,
        run_to_create=run,
        attempt_to_report=attempt,
        waiting_for_slot_since=choice.waiting_for_slot_since,
        expired_runs=expired,
    )


@dataclass(frozen=True, slots=True)
class _Ticks:
    """The schedule of one policy. Each run is due at its tick plus the policy's jitter."""

    situation: PolicyInputs
    schedule: Schedule
    jitter: timedelta

    def due(self, status: EtcdDefragPolicyStatus, *, from_now: bool) -> datetime:
        """Return when the next run is due, which may be past. `from_now` ignores the stored time."""
        # With more jitter than before, the last tick would be due once more.
        start = max(
            self.situation.now - self.jitter,
            min(status.last_schedule_time or START, self.situation.now),
        )
        soonest, second = (tick + self.jitter for tick in islice(self.schedule.after(start), 2))
        due = status.next_schedule_time
        if due is None:
            due = self.following(
                status.last_schedule_time or self.situation.policy.metadata.creation_timestamp
            )
        # A stored time beyond the next two ticks was computed by a wrong clock.
        return soonest if from_now or due > second else due

    def following(self, tick: datetime) -> datetime:
        """Return when the run after that of `tick` is due."""
        return next(self.schedule.after(tick)) + self.jitter

    def newest(self, due: datetime) -> datetime:
        """Return the newest tick that is due. Earlier ones that were missed get no run."""
        return self.schedule.newest(due - self.jitter, self.situation.now - self.jitter)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Choice:
    """What follows from one trigger: a `run` to create, an attempt to report, or a wait for a slot.

    `attempt_to_report` and `waiting_for_slot_since` are as in `PolicyDecision`.
    """

    run: NewRun | None = None
    attempt_to_report: RunAttempt | None = None
    waiting_for_slot_since: datetime | None = None
    reason: NoRunReason | None = None
    """Why no run is made."""

    @property
    def is_open(self) -> bool:
        """Whether nothing follows from this trigger, so that the next one is considered."""
        return (
            self.run is None
            and self.attempt_to_report is None
            and self.waiting_for_slot_since is None
        )


def _refused(run: NewRun, result: PolicyResult, reason: NoRunReason) -> _Choice:
    """Return the choice not to create `run`. The Event and the condition get the same words."""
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
        return _refused(run, PolicyResult.MISSED, withheld.missed(tick))
    if wait := back_off(inputs, status):
        return _refused(run, PolicyResult.BACKING_OFF, wait)
    unfinished = [own.name for own in inputs.runs if not own.phase.is_terminal]
    # `Forbid` permits no unfinished run, and `Allow` one.
    if len(unfinished) > (spec.concurrency_policy is ConcurrencyPolicy.ALLOW):
        message = f"No run is made, since {unfinished[0]} is not over."
        return _Choice(attempt_to_report=RunAttempt(run, PolicyResult.FORBIDDEN, message))
    return (
        _Choice(run=run)
        if inputs.has_free_slot
        else _Choice(waiting_for_slot_since=due, reason=withheld.NO_SLOT)
    )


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
        return _refused(run, PolicyResult.BACKING_OFF, wait)
    if status.last_run is not None and status.last_run.name == name:
        return _Choice(reason=withheld.UNDECIDED)  # this minute's name is taken
    return (
        _Choice(run=run)
        if inputs.has_free_slot
        else _Choice(waiting_for_slot_since=inputs.now, reason=withheld.NO_SLOT)
    )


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
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus, refusal: Condition | None, choice: _Choice
) -> PolicyDecision:
    """Build the conditions, the runs to delete, and the time until the next decision.

    `refusal` is the condition Active of a policy that may not create runs. Unlike `situation.refusal`, it also
    covers a suspension and an invalid schedule. Ready equals Active, except that a suspended policy is Ready.
    """
    healthy = healthy_condition(inputs, status, choice.attempt_to_report)
    active = refusal or active_condition(inputs, status, choice.attempt_to_report)
    if active.status:
        # Only the message changes. With another reason, an earlier release
        # would take the policy for resumed, and drop a tick.
        message = active_message(
            inputs, status, healthy, choice.reason, makes_run=choice.run is not None
        )
        active = replace(active, message=message)
    elif refusal is None:
        active = replace(active, message=with_retry(status, active.message))
    fault = not active.status and active.reason != SUSPENDED
    due = status.next_schedule_time
    seconds = MAX_SECONDS_BETWEEN_DECISIONS if due is None else (due - inputs.now).total_seconds()
    # The policy allows no real run now, so those that have not begun are deleted.
    stopped = inputs.refusal is None and (inputs.policy.suspended or inputs.policy.dry_run)
    waiting = (
        run
        for run in inputs.runs
        if run.phase in (RunPhase.NEW, RunPhase.PENDING) and not run.is_dry_run
    )
    return PolicyDecision(
        status=status,
        conditions={
            PolicyCondition.READY: replace(active, status=not fault),
            PolicyCondition.ACTIVE: active,
            PolicyCondition.HEALTHY: healthy,
        },
        # Of a policy that another operator acts on, nothing is deleted.
        expired_runs=expired_runs(inputs) if inputs.refusal is None else (),
        withdrawn_runs=tuple(waiting) if stopped else (),
        seconds_until_next_decision=min(MAX_SECONDS_BETWEEN_DECISIONS, seconds)
        if seconds > 0
        else 5.0,
    )


def _epoch_minutes(moment: datetime) -> int:
    return int(moment.timestamp()) // 60
