"""What an EtcdDefragPolicy knows of its runs and its cluster, and what it says of them in its status."""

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
    EtcdDefragPolicy,
    EtcdDefragPolicyStatus,
    LastRun,
    WhenSpec,
)
from etcdmaint.api.vocabulary import Cause, Phase, PolicyCondition, PolicyResult
from etcdmaint.defrag.rule import MemberSizes, is_fragmented, is_over_quota_share
from etcdmaint.defrag.scheduling._empty_runs import NOTHING_TO_DO, RECHECKING
from etcdmaint.errors import SpaceExceeded, UnsafeEtcdVersion
from etcdmaint.moved import moved_names

__getattr__ = moved_names(__name__)

_CLUSTER_FAULTS = (PolicyResult.CLUSTER_NOT_FOUND, PolicyResult.CLUSTER_PAUSED)
_KEPT: Final = 20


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


def triggered_run_prefix(policy: EtcdDefragPolicy) -> str:
    """Return how the names of the runs begin that `spec.when` triggers."""
    return f"{policy.metadata.name}-when-"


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
