"""Records in the status of an EtcdDefragPolicy what became of its runs (EtcdDefrag objects).

A policy creates a run on a schedule, for the NOSPACE alarm, or when a member exceeds a threshold. If the run
does not remove its cause, that cause would trigger the next run at once. So `status.failures` counts such runs
in a row, and the policy waits longer after each. It counts one of two kinds of streak:

- runs that failed, or were futile because the threshold was still exceeded or NOSPACE still armed afterwards;
- empty runs, which a threshold triggered but which found no member to defragment. These delay only the
  thresholds, and not the schedule or a run for NOSPACE.

The status has no field for the kind, so `status.lastRun.reason` shows it. `with_results` lists the steps, and
`_Streak` has the counting.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.custom_resources.defrag import EtcdDefragStatus
from etcdmaint.api.custom_resources.defrag_policy import (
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
    # These steps follow a run's life, because each reads the last run as the steps before have left it.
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


@dataclass(slots=True)
class _Streak:
    """The number of runs in a row that were empty, or else that failed or were futile."""

    length: int
    is_of_empty_runs: bool

    def add_run(self, *, was_empty: bool, was_unsuccessful: bool, proves_success: bool) -> None:
        """Count a finished run. One that is neither unsuccessful nor a proven success adds nothing."""
        if was_empty != self.is_of_empty_runs:
            self.length = 0  # Empty runs and failed ones do not lengthen each other's waits.
        self.is_of_empty_runs = was_empty
        if was_empty or was_unsuccessful:
            self.length += 1
        elif proves_success:
            self.length = 0

    def add_failure(self) -> None:
        """Count a failure that no finished run has reported."""
        self.length += 1

    def discard_empty_runs(self) -> None:
        """Forget the empty runs. Once `lastRun.reason` no longer shows them, they would count as failures."""
        if self.is_of_empty_runs:
            self.length = 0

    def end(self) -> None:
        """End the streak after a success."""
        self.length = 0


class _Results:
    """The fields of the status that follow from runs, while one decision updates them."""

    def __init__(self, inputs: PolicyInputs, *, edited: bool) -> None:
        status = inputs.status
        self._inputs = inputs
        self._last_run = status.last_run
        self._last_success = status.last_successful_time
        self._defragmented_at = {m.member_id: m.defragmented_at for m in status.members}
        self._unsuccessful_ticks = None if edited else status.unsuccessful_ticks
        self._skipped_leader = None if edited else status.skipped_leader
        last_reason = status.last_run.reason if status.last_run else None
        self._streak = _Streak(
            length=0 if edited else status.failures or 0,
            is_of_empty_runs=last_reason in (NOTHING_TO_DO, RECHECKING),
        )

    def add_attempt(self, attempt: RunAttempt) -> None:
        """Record that a run was created, or that its EtcdDefrag could not be created."""
        run = attempt.run
        samples = self._inputs.samples
        if attempt.result is PolicyResult.CREATED:
            reason = RECHECKING if self._streak.is_of_empty_runs else None
            self._last_run = LastRun(
                name=run.name, cause=run.cause, phase=RunPhase.PENDING, reason=reason
            )
            # A leader that an earlier run skipped may trigger again once much less of its file is in use.
            # Store what is in use now, or the same fall would trigger another run after this one.
            if self._skipped_leader and samples:
                self._skipped_leader = with_lowest_in_use(self._skipped_leader, samples[-1].members)
        elif attempt.result is PolicyResult.STAMP_FAILED:
            # The EtcdDefrag could not be created. That counts as a failed run.
            self._last_run = LastRun(
                name=run.name,
                cause=run.cause,
                phase=RunPhase.FAILED,
                reason=attempt.result.value,
                completed_at=self._inputs.now,
            )
            self._streak.discard_empty_runs()
            self._streak.add_failure()

    def add_finished_run(self, run: PolicyRun) -> None:
        """Count a finished run, record what it did to the members, and make it the last run."""
        run_status = EtcdDefragStatus.from_object(run.obj)
        last_run = self._last_run
        # The status keeps the cause of the last run only.
        cause = last_run.cause if last_run and last_run.name == run.name else None
        thresholds = _triggering_thresholds(self._inputs, run, last_run)
        was_empty = bool(thresholds) and found_nothing_to_do(run_status)
        was_futile = any(_was_futile(self._inputs, each, run) for each in thresholds)
        self._streak.add_run(
            was_empty=was_empty,
            was_unsuccessful=was_futile or run.phase is RunPhase.FAILED,
            proves_success=_can_prove_success(run, cause),
        )
        if run.phase is RunPhase.COMPLETE:
            now = self._inputs.now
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

    def check_alarm(self) -> None:
        """Count a completed run for NOSPACE as a success or a failure, by whether the alarm is still armed.

        Only a measurement of a healthy cluster from after the run can tell, so this may take several decisions.
        """
        last_run = self._last_run
        samples = self._inputs.samples
        if last_run is None or not samples:
            return
        if last_run.cause is not RunCause.NO_SPACE or last_run.phase is not RunPhase.COMPLETE:
            return
        if not samples[-1].healthy or is_sampled_before(samples[-1], last_run.completed_at):
            return
        # This reason marks the run as counted, so that later measurements do not count it again.
        is_counted = last_run.reason == SpaceExceeded.reason
        if not samples[-1].no_space:
            self._streak.end()
            if is_counted:
                self._last_run = last_run.model_copy(update={"reason": str(RunPhase.COMPLETE)})
        elif not is_counted:
            self._streak.add_failure()
            self._last_run = last_run.model_copy(update={"reason": SpaceExceeded.reason})

    def check_deleted_run(self) -> None:
        """Mark the last run as deleted if it has disappeared before it was seen to finish."""
        last_run = self._last_run
        if last_run is None or last_run.phase is not RunPhase.PENDING:
            return
        if all(run.name != last_run.name for run in self._inputs.runs):
            self._last_run = last_run.model_copy(update={"phase": None, "reason": "Deleted"})
            self._streak.discard_empty_runs()

    def to_status(self) -> EtcdDefragPolicyStatus:
        """Return the policy's status with these results, and with the unfinished runs as `active`."""
        inputs = self._inputs
        unfinished = sorted(run.name for run in inputs.runs if not run.phase.is_terminal)
        return inputs.status.model_copy(
            update={
                "observed_generation": inputs.generation,
                "active": tuple(ActiveRun(name=name) for name in unfinished),
                "last_run": self._last_run,
                "last_successful_time": self._last_success,
                "failures": self._streak.length or None,
                "unsuccessful_ticks": self._unsuccessful_ticks,
                "skipped_leader": self._skipped_leader,
                "members": tuple(
                    DefragmentedMember(member_id=member_id, defragmented_at=defragmented_at)
                    for member_id, defragmented_at in sorted(self._defragmented_at.items())
                    if abs(inputs.now - defragmented_at) < _LONGEST_INTERVAL
                ),
            }
        )


def _can_prove_success(run: PolicyRun, cause: RunCause | None) -> bool:
    """Return whether this run ends the streak, provided that it was not empty, failed or futile."""
    if cause is RunCause.NO_SPACE:
        return False  # Only a later measurement shows that, in `check_alarm`.
    # A dry run proves nothing. One for a threshold needs no test here, because it counts as empty or futile.
    if cause in (None, RunCause.SCHEDULE):
        return not run.is_dry_run
    return True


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
    A run skips the leader, with the reason `EXPIRING_KEYS`, if moving leadership would keep too many leased
    keys from expiring. That does not make it futile, because such a leader gets a wait of its own.
    """
    when = inputs.policy.spec.when
    if when is None:
        return False
    rows = EtcdDefragStatus.from_object(run.obj).members
    has_defragmented = any(row.outcome is MemberOutcome.DEFRAGMENTED for row in rows)
    has_skipped_leader = any(row.reason == EXPIRING_KEYS for row in rows)
    if run.is_dry_run or not (has_defragmented or has_skipped_leader):
        return True
    for row in rows:
        size = row.db_size_before if row.db_size_after is None else row.db_size_after
        if size is not None and row.role is not MemberRole.LEARNER and row.reason != EXPIRING_KEYS:
            sizes = MemberSizes(size, row.db_size_in_use_before or 0, row.quota_bytes)
            if exceeds_threshold(when, cause, sizes):
                return True
    return False
