"""What an EtcdDefragPolicy does next: one pure function of its status, its runs, its cluster and the time.

It is asked again whenever one of them has changed, and says at most one thing to do. So a run that has just
been made, and one that a killed process made, are the same case. This module must not know how an
EtcdDefrag is made.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from itertools import islice
from typing import Final

from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.policy import EtcdDefragPolicyStatus
from etcdmaint.api.vocabulary import (
    Cause,
    ClusterKind,
    ConcurrencyPolicy,
    Phase,
    PolicyCondition,
    PolicyResult,
)
from etcdmaint.defrag.scheduling import _withheld as withheld
from etcdmaint.defrag.scheduling._back_off import back_off
from etcdmaint.defrag.scheduling._explanation import active_message, with_retry
from etcdmaint.defrag.scheduling._run_results import with_results
from etcdmaint.defrag.scheduling._triggers import (
    awaits_free_space,
    is_space_freed,
    thresholds_of,
    trigger,
)
from etcdmaint.defrag.scheduling._withheld import Withheld
from etcdmaint.defrag.scheduling.policy_record import (
    Attempt,
    NewRun,
    OwnRun,
    Situation,
    active_condition,
    expired_runs,
    healthy_condition,
    triggered_run_prefix,
)
from etcdmaint.defrag.scheduling.schedule import Schedule, jitter, parse_schedule
from etcdmaint.errors import InvalidInput

SUSPENDED: Final = "Suspended"
LONGEST_PAUSE: Final = 60.0
"""Seconds: a clock that is set right is noticed (P7)."""

START: Final = datetime(1970, 1, 1, tzinfo=UTC)

_NOT_HELD = ("Scheduled", PolicyResult.STAMP_FAILED)


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """First `status` and `conditions` are written, then `run` is made and `expired` are deleted."""

    status: EtcdDefragPolicyStatus
    conditions: Mapping[PolicyCondition, Condition]
    run: NewRun | None = None
    told: Attempt | None = None
    """What is to be counted, and told as an event."""
    expired: Sequence[OwnRun] = ()
    withdrawn: Sequence[OwnRun] = ()
    """Real runs that have not begun, while the policy allows none. They are deleted too."""
    waits: datetime | None = None
    """Since when a run has waited for a place among those of this operator."""
    pause: float = LONGEST_PAUSE


def decide(it: Situation) -> Decision:
    """Decide the next status, and at most one run to create."""
    before = find_condition(it.status.conditions, PolicyCondition.ACTIVE)
    edited = before is not None and before.get("observedGeneration") != it.generation
    status = with_results(it, edited=edited)
    status = status.model_copy(update={"awaits_free_space": awaits_free_space(it) or None})
    ticks: _Ticks | None = None
    refusal = it.refusal
    if refusal is None and it.policy.suspended:
        refusal = Condition(False, SUSPENDED, withheld.suspension(it.policy))
    if refusal is None and (given := it.policy.spec.schedule) is not None:
        try:
            schedule = parse_schedule(given.cron, given.timezone)
            ticks = _Ticks(it, schedule, jitter(it.policy.metadata.uid, given.jitter_seconds))
        except InvalidInput as error:
            refusal = Condition(False, "InvalidSchedule", f"spec.schedule.{error}")
    if refusal is not None:
        status = status.model_copy(update={"next_schedule_time": None})
        return _decision(it, status, refusal, _Step())
    resumed = edited or (before is not None and before.get("reason") not in _NOT_HELD)
    due = ticks.due(status, from_now=resumed) if ticks is not None else None
    status = status.model_copy(update={"next_schedule_time": due})
    step = _Step(told=it.attempt)
    if step.is_open and ticks is not None and due is not None and due <= it.now:
        step = _at_tick(it, status, ticks, due)
    if step.is_open:
        step = _on_condition(it, status)
    if step.is_open:
        step = _preview(it, status) or step
    run = step.run
    told = step.told
    if told is not None and told.run.tick is not None and ticks is not None:
        following = ticks.following(told.run.tick)
        last = status.last_run
        succeeded = last is not None and (last.name, last.phase) == (told.run.name, Phase.COMPLETE)
        status = status.model_copy(
            update={
                "last_schedule_time": told.run.tick,
                "next_schedule_time": following,
                "unsuccessful_ticks": None if succeeded else (status.unsuccessful_ticks or 0) + 1,
            }
        )
    decision = _decision(it, status, None, step)
    # One that a killed process made may be over; deleted before it is known, it would be made again.
    expired = [own for own in decision.expired if run is None or own.name != run.name]
    return replace(decision, run=run, told=told, waits=step.waits, expired=expired)


@dataclass(frozen=True, slots=True)
class _Ticks:
    """The schedule of one policy; what is due is later than its tick by the policy's jitter (P6)."""

    it: Situation
    schedule: Schedule
    jitter: timedelta

    def due(self, status: EtcdDefragPolicyStatus, *, from_now: bool) -> datetime:
        """When the next run is due; the past if it is due now (P4)."""
        # With more jitter than before, the last tick would be due once more.
        start = max(self.it.now - self.jitter, min(status.last_schedule_time or START, self.it.now))
        soonest, second = (tick + self.jitter for tick in islice(self.schedule.after(start), 2))
        due = status.next_schedule_time
        if due is None:
            due = self.following(
                status.last_schedule_time or self.it.policy.metadata.creation_timestamp
            )
        # What is later was reckoned by a wrong clock.
        return soonest if from_now or due > second else due

    def following(self, tick: datetime) -> datetime:
        """When the run after that of a tick is due."""
        return next(self.schedule.after(tick)) + self.jitter

    def newest(self, due: datetime) -> datetime:
        """The tick that counts, however many were missed since (P5)."""
        return self.schedule.newest(due - self.jitter, self.it.now - self.jitter)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Step:
    """A run to be made, or what comes of it instead, or since when it has waited for a place."""

    run: NewRun | None = None
    told: Attempt | None = None
    waits: datetime | None = None
    reason: Withheld | None = None
    """Why no run is made."""

    @property
    def is_open(self) -> bool:
        """Whether something else may still bring a run."""
        return self.run is None and self.told is None and self.waits is None


def _refused(run: NewRun, result: PolicyResult, reason: Withheld) -> _Step:
    """The Event and the condition have the same words."""
    return _Step(told=Attempt(run, result, reason.text), reason=reason)


def _at_tick(it: Situation, status: EtcdDefragPolicyStatus, ticks: _Ticks, due: datetime) -> _Step:
    """What comes of a tick that is due."""
    spec = it.policy.spec
    tick = ticks.newest(due)
    name = f"{it.policy.metadata.name}-{_minutes(tick)}"
    run = NewRun(name=name, cause=Cause.SCHEDULE, tick=tick, shares={})
    if any(own.name == name for own in it.runs):
        return _Step(run=run)  # made before this process began; whether it is ours is seen then
    late = timedelta(seconds=int((it.now - tick - ticks.jitter).total_seconds()))
    deadline = spec.starting_deadline_seconds
    if deadline is not None and late > timedelta(seconds=deadline):
        return _refused(run, PolicyResult.MISSED, withheld.missed(tick))
    if wait := back_off(it, status):
        return _refused(run, PolicyResult.BACKING_OFF, wait)
    unfinished = [own.name for own in it.runs if not own.phase.terminal]
    if len(unfinished) > (spec.concurrency_policy is ConcurrencyPolicy.ALLOW):
        told = f"No run is made, since {unfinished[0]} is not over."
        return _Step(told=Attempt(run, PolicyResult.FORBIDDEN, told))
    return _Step(run=run) if it.room else _Step(waits=due, reason=withheld.NO_SLOT)


def _on_condition(it: Situation, status: EtcdDefragPolicyStatus) -> _Step:
    """What comes of a condition of the cluster that holds (P21 to P25)."""
    cause = trigger(it, status)
    if not isinstance(cause, Cause):
        return _Step(reason=cause)
    name = f"{triggered_run_prefix(it.policy)}{_minutes(it.now)}"
    run = NewRun(name=name, cause=cause, shares=thresholds_of(it, cause))
    freed = cause is Cause.NO_SPACE and is_space_freed(it, status)
    if not freed and (wait := back_off(it, status)):
        return _refused(run, PolicyResult.BACKING_OFF, wait)
    if status.last_run is not None and status.last_run.name == name:
        return _Step(reason=withheld.UNDECIDED)  # this minute's name is taken
    return _Step(run=run) if it.room else _Step(waits=it.now, reason=withheld.NO_SLOT)


def _preview(it: Situation, status: EtcdDefragPolicyStatus) -> _Step | None:
    """A dry run ahead of the schedule: one for each spec, until the policy has made another run."""
    spec, metadata = it.policy.spec, it.policy.metadata
    # The annotation can go without a new generation. A repeated create would then make a real run.
    if not spec.dry_run or spec.schedule is None:
        return None
    prefix = f"{metadata.name}-dry-"
    # An earlier policy of this name may have left its runs.
    name = prefix + sha256(f"{metadata.uid}/{it.generation}".encode()).hexdigest()[:6]
    last = status.last_run
    if last is not None and (last.name == name or not last.name.startswith(prefix)):
        return None
    if not it.connection_healthy or it.cluster_fault:
        is_connection = spec.cluster_ref.kind is ClusterKind.ETCD_CONNECTION
        return _Step(reason=withheld.FIRST_DRY_RUN) if is_connection else None
    if it.busy:
        return _Step(reason=withheld.OTHER_RUN)
    if not it.room:
        return _Step(reason=withheld.NO_SLOT)
    return _Step(run=NewRun(name=name, cause=Cause.SCHEDULE, shares={}))


def _decision(
    it: Situation, status: EtcdDefragPolicyStatus, refusal: Condition | None, step: _Step
) -> Decision:
    """The conditions, which runs are to go, and when to look again."""
    healthy = healthy_condition(it, status, step.told)
    active = refusal or active_condition(it, status, step.told)
    if active.status:
        # With another reason, an earlier release would take the policy for resumed, and drop a tick.
        message = active_message(it, status, healthy, step.reason, makes_run=step.run is not None)
        active = replace(active, message=message)
    elif refusal is None:
        active = replace(active, message=with_retry(status, active.message))
    fault = not active.status and active.reason != SUSPENDED
    due = status.next_schedule_time
    seconds = LONGEST_PAUSE if due is None else (due - it.now).total_seconds()
    stopped = it.refusal is None and (it.policy.suspended or it.policy.dry_run)
    waiting = (run for run in it.runs if run.phase in (Phase.NEW, Phase.PENDING) and not run.dry)
    return Decision(
        status=status,
        conditions={
            PolicyCondition.READY: replace(active, status=not fault),
            PolicyCondition.ACTIVE: active,
            PolicyCondition.HEALTHY: healthy,
        },
        # Of a policy that another operator acts on, nothing is deleted.
        expired=expired_runs(it) if it.refusal is None else (),
        withdrawn=tuple(waiting) if stopped else (),
        pause=min(LONGEST_PAUSE, seconds) if seconds > 0 else 5.0,
    )


def _minutes(moment: datetime) -> int:
    return int(moment.timestamp()) // 60
