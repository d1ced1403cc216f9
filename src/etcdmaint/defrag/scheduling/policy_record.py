"""What an EtcdDefragPolicy knows of its runs and its cluster, and what it says of them in its status.

A run counts once: when it is over and the status still calls it active.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from etcdmaint.api._stored_text import cause_of_refusal
from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.connection import ConnectionMember
from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.fields import format_time
from etcdmaint.api.metadata import asks_for_dry_run
from etcdmaint.api.policy import (
    ActiveRun,
    DefragmentedMember,
    EtcdDefragPolicy,
    EtcdDefragPolicyStatus,
    LastRun,
    WhenSpec,
)
from etcdmaint.api.vocabulary import Cause, Outcome, Phase, PolicyCondition, PolicyResult, Role
from etcdmaint.defrag._checks.quota import EXPIRING_KEYS
from etcdmaint.defrag.rule import MemberSizes, is_fragmented, is_over_quota_share
from etcdmaint.defrag.scheduling._empty_runs import NOTHING_TO_DO, RECHECKING, SHARES, is_empty
from etcdmaint.defrag.scheduling._skipped_leader import skipped_leader, with_low
from etcdmaint.errors import SpaceExceeded, UnsafeEtcdVersion

_CLUSTER_FAULTS = (PolicyResult.CLUSTER_NOT_FOUND, PolicyResult.CLUSTER_PAUSED)
_KEPT: Final = 20
_LONGEST_INTERVAL = timedelta(days=30)


@dataclass(frozen=True, slots=True)
class OwnRun:
    """An EtcdDefrag that the policy controls."""

    name: str
    phase: Phase
    ended: str
    """When it was completed, as the API has it; "" before."""
    obj: Mapping[str, Any]

    @property
    def dry(self) -> bool:
        """Whether it touches nothing."""
        return asks_for_dry_run(self.obj)


@dataclass(frozen=True, slots=True, kw_only=True)
class Sample:
    """One measurement of the cluster; `healthy` also where the NOSPACE alarm is all that is wrong."""

    taken_at: datetime
    healthy: bool
    no_space: bool
    members: tuple[ConnectionMember, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class NewRun:
    """A run to be made. `shares`: fields of the rule that are laid over those of the policy (P22)."""

    name: str
    cause: Cause
    tick: datetime | None = None
    shares: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Attempt:
    """What came of a tick or of a condition, and the run in question."""

    run: NewRun
    result: PolicyResult
    message: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Situation:
    """All that a decision depends on. `now` is the API server's time."""

    policy: EtcdDefragPolicy
    generation: int
    status: EtcdDefragPolicyStatus
    now: datetime
    runs: Sequence[OwnRun] = ()
    samples: Sequence[Sample] = ()
    """The last two, the newest at the end; none where the cluster is not measured."""
    busy: bool = False
    """Whether any EtcdDefrag for the cluster is not over (P23)."""
    only_paused: bool = False
    """Whether all of those are paused. They then have no lock, and no member in flight."""
    room: bool = True
    """Whether a run would begin at once, and no other policy has waited for longer (P13)."""
    refusal: Condition | None = None
    """Why this operator must not act on the policy."""
    attempt: Attempt | None = None
    """What came of the run that the last decision asked for."""
    cluster_fault: tuple[PolicyResult, str] | None = None
    """Why no run would be made for the cluster, as far as that is known."""
    hint: str = ""
    """A sentence on the cluster that belongs into the condition Active."""
    connection_healthy: bool = False
    """Whether the cluster is an EtcdConnection whose present spec was found Healthy."""
    unmeasured: bool = False
    """Whether a measurement is overdue. Without samples and without this, the first is awaited."""
    outdated_at: datetime | None = None
    """Earlier samples trigger nothing: any run has defragmented the cluster then, or a pause has ended."""


def with_results(it: Situation, *, edited: bool) -> EtcdDefragPolicyStatus:
    """The status with what became of the runs that it calls active, and of the last attempt."""
    status, attempt = it.status, it.attempt
    last, failures = status.last_run, 0 if edited else status.failures or 0
    unsuccessful_ticks = None if edited else status.unsuccessful_ticks
    successful = status.last_successful_time
    skipped = None if edited else status.skipped_leader
    counts_empty = last is not None and last.reason in (NOTHING_TO_DO, RECHECKING)
    members = {member.member_id: member.defragmented_at for member in status.members}
    awaited = {run.name for run in status.active}
    if attempt is not None and attempt.result is PolicyResult.CREATED:
        awaited.add(attempt.run.name)
        reason = RECHECKING if counts_empty else None
        last = LastRun(
            name=attempt.run.name, cause=attempt.run.cause, phase=Phase.PENDING, reason=reason
        )
        if skipped and it.samples:
            skipped = with_low(skipped, it.samples[-1].members)
    elif attempt is not None and attempt.result is PolicyResult.STAMP_FAILED:
        last = LastRun(
            name=attempt.run.name,
            cause=attempt.run.cause,
            phase=Phase.FAILED,
            reason=attempt.result.value,
            completed_at=it.now,
        )
        failures = 1 if counts_empty else failures + 1
    for run in sorted(it.runs, key=lambda run: run.ended):
        if not run.phase.terminal or run.name not in awaited:
            continue
        found = EtcdDefragStatus.of(run.obj)
        cause = last.cause if last and last.name == run.name else None
        empty = cause in SHARES and is_empty(found)
        if empty != counts_empty:
            failures = 0  # Empty runs and failed ones do not lengthen each other's waits.
        counts_empty = empty
        if empty or run.phase is Phase.FAILED or _left_standing(it, cause, run):
            failures += 1
        elif cause is Cause.NO_SPACE or (cause in (None, Cause.SCHEDULE) and run.dry):
            pass  # the next measurement tells, or nothing does
        else:
            failures = 0
        if run.phase is Phase.COMPLETE:
            unsuccessful_ticks, skipped = None, skipped_leader(found, skipped, it.now)
            successful = successful if run.dry else found.completed_at
        for row in found.members:
            if (
                row.outcome is Outcome.DEFRAGMENTED
                and row.member_id is not None
                and row.finished_at
            ):
                members[row.member_id] = row.finished_at
        end = find_condition(found.conditions, run.phase) or {}
        last = LastRun(
            name=run.name,
            cause=cause,
            phase=run.phase,
            reason=NOTHING_TO_DO if empty else str(end.get("reason") or run.phase),
            reclaimed=found.reclaimed,
            completed_at=found.completed_at,
        )
    stays = _alarm_stays(it, last)
    if stays is False and last is not None:
        failures = 0
        if last.reason == SpaceExceeded.reason:
            last = last.model_copy(update={"reason": str(Phase.COMPLETE)})
    elif stays and last is not None and last.reason != SpaceExceeded.reason:
        last, failures = last.model_copy(update={"reason": SpaceExceeded.reason}), failures + 1
    if (
        last is not None
        and last.phase is Phase.PENDING
        and last.name not in {r.name for r in it.runs}
    ):
        last = last.model_copy(update={"phase": None, "reason": "Deleted"})
        failures = 0 if counts_empty else failures
    return status.model_copy(
        update={
            "observed_generation": it.generation,
            "active": tuple(
                ActiveRun(name=run.name)
                for run in sorted(it.runs, key=lambda run: run.name)
                if not run.phase.terminal
            ),
            "last_run": last,
            "last_successful_time": successful,
            "failures": failures or None,
            "unsuccessful_ticks": unsuccessful_ticks,
            "skipped_leader": skipped,
            "members": tuple(
                DefragmentedMember(member_id=member_id, defragmented_at=at)
                for member_id, at in sorted(members.items())
                if abs(it.now - at) < _LONGEST_INTERVAL
            ),
        }
    )


def _left_standing(it: Situation, cause: Cause | None, run: OwnRun) -> bool:
    """Whether a member still exceeds the share that caused the run, by the sizes that the run recorded.

    An idle etcd does not update its size in use. For NOSPACE, `_alarm_stays` reads the next measurement.
    """
    when = it.policy.spec.when
    if cause in (None, Cause.SCHEDULE, Cause.NO_SPACE) or when is None:
        return False
    rows = EtcdDefragStatus.of(run.obj).members
    if run.dry or not any(
        row.outcome is Outcome.DEFRAGMENTED or row.reason == EXPIRING_KEYS for row in rows
    ):
        return True
    for row in rows:
        size = row.db_size_before if row.db_size_after is None else row.db_size_after
        if size is not None and row.role is not Role.LEARNER and row.reason != EXPIRING_KEYS:
            sizes = MemberSizes(size, row.db_size_in_use_before or 0, row.quota_bytes)
            if exceeds_share(when, cause, sizes):
                return True
    return False


def _alarm_stays(it: Situation, last: LastRun | None) -> bool | None:
    """Whether the alarm is armed after the last run, which was made for it; None where that is not known."""
    if last is None or (last.cause, last.phase) != (Cause.NO_SPACE, Phase.COMPLETE):
        return None
    if (
        not it.samples
        or was_before(it.samples[-1], last.completed_at)
        or not it.samples[-1].healthy
    ):
        return None
    return it.samples[-1].no_space


def active_condition(
    it: Situation, status: EtcdDefragPolicyStatus, told: Attempt | None
) -> Condition:
    """The condition Active of a policy that may act."""
    last = status.last_run
    if last is not None and last.reason == PolicyResult.STAMP_FAILED and status.failures:
        before = find_condition(status.conditions, PolicyCondition.ACTIVE) or {}
        message = f"EtcdDefrag {last.name} could not be created."
        if told is not None and told.result is PolicyResult.STAMP_FAILED:
            message = told.message
        elif before.get("reason") == PolicyResult.STAMP_FAILED:
            message = str(before.get("message"))
        return Condition(False, PolicyResult.STAMP_FAILED, message)
    spec = it.policy.spec
    causes = ["by the schedule"] * (spec.schedule is not None) + ["on conditions"] * bool(spec.when)
    return Condition(True, "Scheduled", f"Runs are made {' and '.join(causes)}. {it.hint}".rstrip())


def healthy_condition(
    it: Situation, status: EtcdDefragPolicyStatus, told: Attempt | None
) -> Condition:
    """The condition Healthy: how the last run ended, why there can be none, or that etcd is full."""
    if told is not None and told.result in _CLUSTER_FAULTS:
        return Condition(False, told.result, told.message)
    if it.cluster_fault is not None:
        return Condition(False, *it.cluster_fault)
    before = find_condition(status.conditions, PolicyCondition.HEALTHY)
    last = status.last_run
    if last is not None and last.phase is Phase.FAILED:
        return Condition(False, "LastRunFailed", _failure(it, last, before or {}))
    if _is_full(it, before or {}):
        full = "NOSPACE was armed at the last measurement. `etcdmaint diagnose` says why."
        return Condition(False, SpaceExceeded.reason, full)
    if last is not None and last.phase is Phase.COMPLETE:
        return Condition(True, "LastRunSucceeded", f"{last.name} is Complete.")
    if before is not None and before.get("reason") not in (*_CLUSTER_FAULTS, SpaceExceeded.reason):
        return _again(before)
    return Condition(None, "NoRunYet", "No run is over yet.")


def _failure(it: Situation, last: LastRun, healthy: Mapping[str, Any]) -> str:
    """Say that the last run has failed. Every run fails on an unsafe release, so its advice is repeated."""
    told = f"{last.name} has failed: {last.reason}."
    if last.reason != UnsafeEtcdVersion.reason:
        return told
    for run in (each for each in it.runs if each.name == last.name):
        end = find_condition(EtcdDefragStatus.of(run.obj).conditions, Phase.FAILED) or {}
        if advice := end.get("message"):
            return f"{told} {cause_of_refusal(str(advice))}."
    said = str(healthy.get("message"))
    return said if said.startswith(told) else told


def _is_full(it: Situation, healthy: Mapping[str, Any]) -> bool:
    """Whether NOSPACE is armed. Where the measurement does not tell, what was said of this spec holds."""
    if it.samples and (it.samples[-1].healthy or it.samples[-1].no_space):
        return it.samples[-1].no_space
    said = healthy.get("reason"), healthy.get("observedGeneration")
    return said == (SpaceExceeded.reason, it.generation)


def _again(condition: Mapping[str, Any]) -> Condition:
    status = {"True": True, "False": False}.get(str(condition.get("status")))
    return Condition(status, str(condition.get("reason")), str(condition.get("message")))


def was_before(sample: Sample, run_end: datetime | None) -> bool:
    """Whether the sample is older than the run's end; ten minutes or more mean that a clock was wrong."""
    # The end has whole seconds, rounded down.
    earliest, latest = timedelta(seconds=-1), timedelta(minutes=10)
    return run_end is not None and earliest < run_end - sample.taken_at < latest


def exceeds_share(when: WhenSpec, cause: Cause, sizes: MemberSizes) -> bool:
    """Whether a member exceeds the share of that cause."""
    if cause is Cause.QUOTA_USAGE and when.quota_usage_above is not None:
        return is_over_quota_share(when.quota_usage_above, sizes)
    if cause is Cause.FRAGMENTATION and when.fragmentation_above is not None:
        return is_fragmented(when.fragmentation_above, sizes)
    return False


def expired_runs(it: Situation) -> list[OwnRun]:
    """The finished runs beyond the limit, the oldest first (P15)."""
    spec = it.policy.spec
    limit = spec.history_limit
    if limit is None:
        if spec.ttl_seconds_after_finished is not None:
            return []
        limit = _KEPT
    if (last := it.status.last_run) and last.reason in (NOTHING_TO_DO, RECHECKING):
        limit = max(limit, 1)  # Its sizes show whether a file has grown since.
    latest = format_time(it.now + timedelta(minutes=1))

    def ended(run: OwnRun) -> str:
        """A time in the future comes from a clock that was ahead, and must not outlast every later run."""
        created = str(run.obj.get("metadata", {}).get("creationTimestamp") or "")
        return next((each for each in (run.ended, created) if each <= latest), "")

    over = sorted((run for run in it.runs if run.phase.terminal), key=ended)
    return over[: max(0, len(over) - limit)]
