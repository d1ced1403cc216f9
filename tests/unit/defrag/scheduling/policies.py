"""An EtcdDefragPolicy in a world whose clock is moved by hand: what the controller does, without a server."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from etcdmaint.api.conditions import Condition, set_conditions
from etcdmaint.api.custom_resources.connection import ConnectionMember
from etcdmaint.api.custom_resources.defrag_policy import (
    EtcdDefragPolicy,
    EtcdDefragPolicyStatus,
    WhenSpec,
)
from etcdmaint.api.fields import format_time
from etcdmaint.api.vocabulary import MemberRole, PolicyResult, RunPhase
from etcdmaint.defrag.scheduling.decision import decide
from etcdmaint.defrag.scheduling.policy_record import (
    ClusterSample,
    NewRun,
    PolicyInputs,
    PolicyRun,
    RunAttempt,
)

MIB = 1 << 20
START = datetime(2026, 10, 1, tzinfo=UTC)
NIGHTLY = {"cron": "0 3 * * *"}


def measured(
    at: datetime, *, db: int, used: int = 0, quota: int = 2048, no_space: bool = False
) -> ClusterSample:
    """One measurement of one voter; sizes in MiB."""
    member = ConnectionMember(
        member_id=1,
        role=MemberRole.LEADER,
        db_size=db * MIB,
        db_size_in_use=used * MIB,
        quota=quota * MIB,
    )
    return ClusterSample(taken_at=at, healthy=True, no_space=no_space, members=(member,))


class World:
    """One policy, its runs and the time. `made` are the runs that were made, `told` what was told."""

    def __init__(self, *, created: datetime = START, **spec: Any) -> None:
        self.now = created
        self.elapsed = 0.0
        self.obj: dict[str, Any] = {
            "metadata": {
                "name": "nightly",
                "namespace": "ns",
                "uid": "uid",
                "generation": 1,
                "creationTimestamp": format_time(created),
            },
            "spec": {"clusterRef": {"name": "etcd"}, **spec},
        }
        self.runs: dict[str, dict[str, Any]] = {}
        self.ends: dict[str, float] = {}
        self.made: list[NewRun] = []
        self.told: list[PolicyResult] = []
        self.samples: tuple[ClusterSample, ...] = ()
        self.answer: tuple[PolicyResult, str] = (PolicyResult.CREATED, "")
        self.room = True
        self.busy = False
        self.unmeasured = False
        self.refusal: Condition | None = None
        self.cluster_fault: tuple[PolicyResult, str] | None = None
        self.lasts = timedelta(minutes=2)
        self.result: Mapping[str, Any] = {"phase": "Complete"}
        self.writes = 0

    @property
    def status(self) -> EtcdDefragPolicyStatus:
        """As it stands in the object."""
        return EtcdDefragPolicyStatus.from_object(self.obj)

    @property
    def spec_when(self) -> WhenSpec:
        """The field `when`."""
        when = EtcdDefragPolicy.parse(self.obj).spec.when
        assert when is not None
        return when

    def reason(self, kind: str = "Active") -> str:
        """Of a condition."""
        return next(str(c["reason"]) for c in self.status.conditions if c["type"] == kind)

    def message(self, kind: str = "Active") -> str:
        """Of a condition."""
        return next(str(c["message"]) for c in self.status.conditions if c["type"] == kind)

    def edit(self, **spec: Any) -> None:
        """Change the spec."""
        self.obj["spec"] |= spec
        self.obj["metadata"]["generation"] += 1

    def annotate(self, **annotations: str) -> None:
        """Set our annotations."""
        self.obj["metadata"]["annotations"] = {
            f"etcdmaint.io/{k}": v for k, v in annotations.items()
        }

    def advance(self, seconds: float = 0) -> None:
        """Let so much time pass while nobody looks, and then reconcile. To set `now` is to set the clock."""
        self.now += timedelta(seconds=seconds)
        self.elapsed += seconds
        self.reconcile()

    def run_until(self, moment: datetime, step: float = 600) -> None:
        """Reconcile as often as the operator does."""
        while self.now < moment:
            self.advance(step)

    def reconcile(self, *, killed_after_create: bool = False) -> None:
        """What the controller does: decide, write, carry out, and decide again with the answer."""
        for name, end in list(self.ends.items()):
            if end <= self.elapsed:
                status = {"completedAt": format_time(self.now), **self.result}
                self.runs[name]["status"] = status
                del self.ends[name]
        attempt: RunAttempt | None = None
        while True:
            decision = decide(self._situation(attempt))
            wanted = decision.status.model_copy(
                update={
                    "conditions": tuple(
                        set_conditions(
                            decision.status.conditions,
                            decision.conditions,
                            self.obj["metadata"]["generation"],
                            self.now,
                        )
                    )
                }
            ).to_wire()
            if wanted != self.obj.get("status"):
                self.writes += 1
                self.obj["status"] = wanted
            if decision.attempt_to_report is not None:
                self.told.append(decision.attempt_to_report.result)
            for run in decision.expired_runs:
                del self.runs[run.name]
            if decision.run_to_create is None:
                return
            if (
                result := self.answer[0]
            ) is PolicyResult.CREATED and decision.run_to_create.name not in self.runs:
                self.made.append(decision.run_to_create)
                self.runs[decision.run_to_create.name] = {
                    "metadata": {"annotations": self.obj["metadata"].get("annotations", {})},
                    "spec": {"dryRun": EtcdDefragPolicy.parse(self.obj).dry_run},
                }
                self.ends[decision.run_to_create.name] = self.elapsed + self.lasts.total_seconds()
            if killed_after_create:
                return
            attempt = RunAttempt(decision.run_to_create, result, self.answer[1])

    def _situation(self, attempt: RunAttempt | None) -> PolicyInputs:
        return PolicyInputs(
            policy=EtcdDefragPolicy.parse(self.obj),
            generation=self.obj["metadata"]["generation"],
            status=self.status,
            now=self.now,
            runs=[
                PolicyRun(
                    name=name,
                    phase=RunPhase(run.get("status", {}).get("phase", "")),
                    ended=run.get("status", {}).get("completedAt", ""),
                    obj=run,
                )
                for name, run in self.runs.items()
            ],
            samples=self.samples,
            cluster_has_unfinished_run=self.busy,
            measurement_overdue=self.unmeasured,
            has_free_slot=self.room,
            refusal=self.refusal,
            attempt=attempt,
            cluster_fault=self.cluster_fault,
        )
