"""Records in the status of an EtcdDefragPolicy what became of its runs. `decision.decide` calls this first.

The *cause* of a run is a tick of the schedule, the NOSPACE alarm, or a threshold in `spec.when`.
`status.failures` sets the back-off before the next run. It counts one of two streaks, never both:

- runs that failed, or did not clear their cause;
- *empty* runs, which a threshold triggered but which found every voter below its thresholds.

The status has no field for the kind of streak, so the reason of the last run carries it.

A run *skips the leader* if moving leadership would keep so many leased keys from expiring that etcd could fill
(`EXPIRING_KEYS`). `status.skippedLeader` keeps its sizes then, and it triggers no run for a while unless they
change much. `status.unsuccessfulTicks` counts the ticks since a run was last Complete.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.defrag_policy import (
    ActiveRun,
    DefragmentedMember,
    EtcdDefragPolicyStatus,
    LastRun,
)
from etcdmaint.api.vocabulary import MemberOutcome, MemberRole, PolicyResult, RunCause, RunPhase
from etcdmaint.defrag.checks.quota import EXPIRING_KEYS
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.defrag.scheduling.policy_record import (
    NOTHING_TO_DO,
    RECHECKING,
    THRESHOLD_CAUSES,
    PolicyInputs,
    PolicyRun,
    RunAttempt,
    exceeds_threshold,
    found_nothing_to_do,
    is_sampled_before,
    triggered_run_prefix,
)
from etcdmaint.defrag.scheduling.skipped_leader import skipped_leader, with_lowest_in_use
from etcdmaint.errors import SpaceExceeded

_LONGEST_INTERVAL: Final = timedelta(days=30)
"""The maximum of `when.minIntervalSeconds`. An older defragmentation cannot delay a run."""


def with_results(inputs: PolicyInputs, *, edited: bool) -> EtcdDefragPolicyStatus:
    """Return the policy's status, updated with the last attempt and with the runs that have newly finished.

    `edited` says that the spec has changed, which resets the counters.
    """
    results = _Results(inputs, edited=edited)
    if inputs.attempt is not None:
        results.add_attempt(inputs.attempt)
    for run in _newly_finished(inputs):
        results.add_finished_run(run)
    results.check_alarm()
    results.check_deleted_run()
    return results.to_status()


def _newly_finished(inputs: PolicyInputs) -> list[PolicyRun]:
    """Return the finished runs that were just created or are still in `status.active`, by their end.

    The next status no longer lists them, so each run is counted once.
    """
    uncounted = {run.name for run in inputs.status.active}
    if inputs.attempt is not None and inputs.attempt.result is PolicyResult.CREATED:
        uncounted.add(inputs.attempt.run.name)
    finished = (run for run in inputs.runs if run.phase.is_terminal and run.name in uncounted)
    return sorted(finished, key=lambda run: run.ended)


class _Results:
    """The fields of the status that follow from runs, while one decision updates them.

    `with_results` calls the public methods in their order here, and each sees the `_last_run` of those before.
    `_streak` becomes `status.failures`, and `_is_empty_streak` says which kind it counts. A run is *futile* if
    it has not cleared the threshold that triggered it. `inputs.samples` are measurements of the cluster, the
    newest last.
    """

    def __init__(self, inputs: PolicyInputs, *, edited: bool) -> None:
        status = inputs.status
        self._situation = inputs
        self._last_run = status.last_run
        self._last_success = status.last_successful_time
        self._defragmented_at = {m.member_id: m.defragmented_at for m in status.members}
        self._unsuccessful_ticks = None if edited else status.unsuccessful_ticks
        self._skipped_leader = None if edited else status.skipped_leader
        self._streak = 0 if edited else status.failures or 0
        last_reason = status.last_run.reason if status.last_run else None
        # `RECHECKING` is the reason of an unfinished run that follows an empty one.
        self._is_empty_streak = last_reason in (NOTHING_TO_DO, RECHECKING)

    def add_attempt(self, attempt: RunAttempt) -> None:
        """Record that a run was created, or that its EtcdDefrag could not be created."""
        run = attempt.run
        samples = self._situation.samples
        if attempt.result is PolicyResult.CREATED:
            reason = RECHECKING if self._is_empty_streak else None
            self._last_run = LastRun(
                name=run.name, cause=run.cause, phase=RunPhase.PENDING, reason=reason
            )
            # A skipped leader triggers a run early if its bytes in use fall well below the stored figure.
            # Store the present low, or the same fall would trigger another run after this one.
            if self._skipped_leader and samples:
                self._skipped_leader = with_lowest_in_use(self._skipped_leader, samples[-1].members)
        elif attempt.result is PolicyResult.STAMP_FAILED:
            # The EtcdDefrag could not be created. That counts as a failed run.
            self._last_run = LastRun(
                name=run.name,
                cause=run.cause,
                phase=RunPhase.FAILED,
                reason=attempt.result.value,
                completed_at=self._situation.now,
            )
            self._streak = 1 if self._is_empty_streak else self._streak + 1

    def add_finished_run(self, run: PolicyRun) -> None:
        """Count a finished run, record what it did to the members, and make it the last run."""
        run_status = EtcdDefragStatus.from_object(run.obj)
        last_run = self._last_run
        # The status keeps the cause of the last run only.
        cause = last_run.cause if last_run and last_run.name == run.name else None
        thresholds = _triggering_thresholds(self._situation, run, last_run)
        was_empty = bool(thresholds) and found_nothing_to_do(run_status)
        was_futile = any(_was_futile(self._situation, each, run) for each in thresholds)
        self._update_streak(run, cause, was_empty=was_empty, was_futile=was_futile)
        if run.phase is RunPhase.COMPLETE:
            now = self._situation.now
            self._unsuccessful_ticks = None
            self._skipped_leader = skipped_leader(run_status, self._skipped_leader, now)
            if not run.is_dry_run:
                self._last_success = run_status.completed_at
        self._defragmented_at |= _defragmentation_times(run_status)
        end = find_condition(run_status.conditions, run.phase) or {}
        self._last_run = LastRun(
            name=run.name,
            cause=cause,
            phase=run.phase,
            reason=NOTHING_TO_DO if was_empty else str(end.get("reason") or run.phase),
            reclaimed=run_status.reclaimed,
            completed_at=run_status.completed_at,
        )

    def _update_streak(
        self, run: PolicyRun, cause: RunCause | None, *, was_empty: bool, was_futile: bool
    ) -> None:
        """Lengthen the streak after an empty, failed or futile run, and end it after a success."""
        if was_empty != self._is_empty_streak:
            self._streak = 0  # Empty runs and failed ones do not lengthen each other's waits.
        self._is_empty_streak = was_empty
        if was_empty or was_futile or run.phase is RunPhase.FAILED:
            self._streak += 1
        # A success ends the streak, with two exceptions. `check_alarm` judges a run for NOSPACE. And a dry run
        # proves nothing, whether it was scheduled or its cause is unknown. One for a threshold has counted
        # as empty or futile above.
        elif cause is not RunCause.NO_SPACE and not (
            cause in (None, RunCause.SCHEDULE) and run.is_dry_run
        ):
            self._streak = 0

    def check_alarm(self) -> None:
        """Judge a completed run for NOSPACE by the newest measurement, if that is healthy and later."""
        last_run = self._last_run
        samples = self._situation.samples
        if last_run is None or (last_run.cause, last_run.phase) != (
            RunCause.NO_SPACE,
            RunPhase.COMPLETE,
        ):
            return
        if (
            not samples
            or not samples[-1].healthy
            or is_sampled_before(samples[-1], last_run.completed_at)
        ):
            return
        # This reason marks the run as counted, so that later measurements do not count it again.
        is_counted = last_run.reason == SpaceExceeded.reason
        if not samples[-1].no_space:
            self._streak = 0
            if is_counted:
                self._last_run = last_run.model_copy(update={"reason": str(RunPhase.COMPLETE)})
        elif not is_counted:
            self._streak += 1
            self._last_run = last_run.model_copy(update={"reason": SpaceExceeded.reason})

    def check_deleted_run(self) -> None:
        """Mark the last run as deleted if it has disappeared before it was seen to finish."""
        last_run = self._last_run
        if last_run is None or last_run.phase is not RunPhase.PENDING:
            return
        if all(run.name != last_run.name for run in self._situation.runs):
            self._last_run = last_run.model_copy(update={"phase": None, "reason": "Deleted"})
            # The new reason no longer marks the streak as one of empty runs, which must not become failures.
            if self._is_empty_streak:
                self._streak = 0

    def to_status(self) -> EtcdDefragPolicyStatus:
        """Return the policy's status with these results, and with the unfinished runs as `active`."""
        situation = self._situation
        unfinished = sorted(run.name for run in situation.runs if not run.phase.is_terminal)
        return situation.status.model_copy(
            update={
                "observed_generation": situation.generation,
                "active": tuple(ActiveRun(name=name) for name in unfinished),
                "last_run": self._last_run,
                "last_successful_time": self._last_success,
                "failures": self._streak or None,
                "unsuccessful_ticks": self._unsuccessful_ticks,
                "skipped_leader": self._skipped_leader,
                "members": tuple(
                    DefragmentedMember(member_id=member_id, defragmented_at=defragmented_at)
                    for member_id, defragmented_at in sorted(self._defragmented_at.items())
                    if abs(situation.now - defragmented_at) < _LONGEST_INTERVAL
                ),
            }
        )


def _defragmentation_times(run: EtcdDefragStatus) -> dict[int, datetime]:
    """Return when the run finished each member that it defragmented, by member ID."""
    return {
        row.member_id: row.finished_at
        for row in run.members
        if row.outcome is MemberOutcome.DEFRAGMENTED
        and row.member_id is not None
        and row.finished_at
    }


def _triggering_thresholds(
    inputs: PolicyInputs, run: PolicyRun, last_run: LastRun | None
) -> list[RunCause]:
    """Return the thresholds that may have triggered a run. A scheduled run has none."""
    if last_run is None or last_run.cause is None:
        return []
    if last_run.name == run.name:
        return [last_run.cause] if last_run.cause in THRESHOLD_CAUSES else []
    # A later run has replaced this one in the status, as `concurrencyPolicy: Allow` permits. The name still
    # shows that `spec.when` triggered this run, but not by which threshold.
    when = inputs.policy.spec.when
    if when is None or not run.name.startswith(triggered_run_prefix(inputs.policy)):
        return []
    thresholds = {
        RunCause.QUOTA_USAGE: when.quota_usage_above,
        RunCause.FRAGMENTATION: when.fragmentation_above,
    }
    return [cause for cause, threshold in thresholds.items() if threshold is not None]


def _was_futile(inputs: PolicyInputs, cause: RunCause, run: PolicyRun) -> bool:
    """Return whether the run defragmented nothing, or left a voter above the threshold `cause`.

    This goes by the sizes that the run recorded, because an idle etcd does not update its size in use.
    A leader that was skipped for its expiring keys does not count: `skipped_leader.py` times its retry.
    """
    when = inputs.policy.spec.when
    if when is None:
        return False
    rows = EtcdDefragStatus.from_object(run.obj).members
    if run.is_dry_run or not any(
        row.outcome is MemberOutcome.DEFRAGMENTED or row.reason == EXPIRING_KEYS for row in rows
    ):
        return True
    for row in rows:
        size = row.db_size_before if row.db_size_after is None else row.db_size_after
        if size is not None and row.role is not MemberRole.LEARNER and row.reason != EXPIRING_KEYS:
            sizes = MemberSizes(size, row.db_size_in_use_before or 0, row.quota_bytes)
            if exceeds_threshold(when, cause, sizes):
                return True
    return False
