"""One object as the Job finds it, and the change that the Job decides for it."""

from __future__ import annotations

from dataclasses import dataclass, field

from etcdmaint._chart.fields import (
    Fields,
    Json,
    Owner,
    flatten,
    owners,
)
from etcdmaint._chart.model import (
    AppliedValues,
    ChartValues,
)
from etcdmaint.api.policy import DEFRAG_POLICIES
from etcdmaint.kube.resources import FIELD_MANAGER

PROTECTION_FIELDS = ("quotaProtection.earlyCompaction", "quotaProtection.rescue")
ACTION_FIELDS = ("compaction.interval", *PROTECTION_FIELDS)
"""The fields of a connection that make the operator change etcd."""
POLICY_STOP_FIELDS = ("dryRun", "suspend")
"""The fields of a policy that keep it from changing etcd."""
OFF_VALUES: Fields = {**dict.fromkeys(ACTION_FIELDS), "suspend": True}
"""What `off` sets in a connection and in a policy; None for unset."""
ACCESS_FIELDS = ("endpoints", "tls", "kubernetesStorage")
"""The fields that say how etcd is reached."""


@dataclass(frozen=True, slots=True)
class WantedObject:
    """One object. `preset` is what `connect --policy` gives it. `before` is empty for a new one."""

    header: Json
    before: Json
    preset: Fields
    values: Fields
    found: Fields | None = None
    flags: Fields = field(default_factory=dict)

    @property
    def is_policy(self) -> bool:
        """Whether it is an EtcdDefragPolicy."""
        return bool(self.header["kind"] == DEFRAG_POLICIES.kind)

    @property
    def live(self) -> Fields:
        """The fields that it has now."""
        return flatten(self.before.get("spec", {}))


@dataclass(frozen=True, slots=True)
class ObjectChange:
    """The Job takes the fields in `taken_over` from their owners, and applies `applied` to get `result`."""

    wanted: WantedObject
    record: AppliedValues
    taken_over: dict[str, set[str]]
    applied: Fields
    result: Fields
    conflicts: list[str]
    restored_owners: dict[str, list[Owner]] = field(default_factory=dict)
    """The owners that applied fields get afterwards."""
    interim_record: AppliedValues | None = None
    """The record to write with `taken_over`, so that an interrupted change does not forget their owners."""
    kept_patches: dict[str, str] = field(default_factory=dict)
    """The later patches that stay against the values, with a sentence for each."""


def is_action_on(value: object) -> bool:
    """Whether a field of ACTIONS is on."""
    return bool(value) and value not in ("0", "0s")


def last_applied(
    it: WantedObject, values: ChartValues, main: AppliedValues | None
) -> AppliedValues:
    """The object's record, or one that changes nothing. `main` is the record of the main connection."""
    if record := AppliedValues.of(it.before):
        if record.host_pending and it.found is not None:
            known = {"found": it.found, "flags": it.flags, "host_pending": False}
            return record.model_copy(update=known)
        return record
    if not it.before:
        return AppliedValues(policy=main.policy if main else None, on_request=it.is_policy)
    if main:
        return AppliedValues(policy=main.policy, found=it.found or {})
    return AppliedValues(
        policy=values.policy,
        found=it.found or {},
        flags=it.flags,
        inherited={p: v for p, v in it.live.items() if owners(it.before, p) == {FIELD_MANAGER}},
    )
