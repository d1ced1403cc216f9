"""Defines one object as the chart's Job finds it, and the change that the Job decides for it.

A *field* is a path below `spec`, such as `schedule.cron`. Its *owners* are its field managers. The *record* is
an annotation in which the Job remembers what it has applied. `decision.decide` turns a `WantedObject` into an
`ObjectChange`.

The *values* are the chart's. The *host* is the control-plane node on which the Job runs, and from which it
reads how to reach etcd. FIELD_MANAGER is the manager under which `etcdmaint connect` writes.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from etcdmaint.api.defrag_policy import DEFRAG_POLICIES
from etcdmaint.chart.fields import (
    Fields,
    Json,
    Owner,
    flatten,
    owners,
)
from etcdmaint.chart.model import (
    AppliedValues,
    ChartValues,
    ConnectMode,
)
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
    """An object that the Job manages, with each source of its fields."""

    header: Json
    """Its apiVersion, kind and metadata."""
    before: Json
    """The object as the API server has it now. Empty for a new one."""
    preset: Fields
    """The fields that `connect --protect` gives it."""
    values: Fields
    """The fields that the chart's values ask for."""
    found: Fields | None = None
    """The fields read from the host, such as endpoints. None for a policy, or if etcd was not reached."""
    flags: Fields = field(default_factory=dict)
    """The fields that `connect.extraArgs` sets."""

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
    """What the Job writes to one object.

    It takes the fields in `taken_over` from the listed owners, applies the fields in `applied`, and stores
    `record`. `result` is the whole spec afterwards. A change with `conflicts`, one sentence each, must not be
    written.
    """

    wanted: WantedObject
    record: AppliedValues
    taken_over: dict[str, set[str]]
    applied: Fields
    result: Fields
    conflicts: list[str]
    restored_owners: dict[str, list[Owner]] = field(default_factory=dict)
    """The fields that go back to their earlier owners after the mode `off`, with those owners."""
    interim_record: AppliedValues | None = None
    """The record to write with `taken_over`, so that an interrupted change does not forget their owners."""
    kept_patches: dict[str, str] = field(default_factory=dict)
    """The fields that another owner has set after the value was applied. They stay, each with a sentence."""


def is_action_on(value: object) -> bool:
    """Return whether this value turns one of the ACTION_FIELDS on. An interval of 0 does not."""
    return bool(value) and value not in ("0", "0s")


def last_applied(
    wanted: WantedObject, values: ChartValues, main: AppliedValues | None
) -> AppliedValues:
    """Return the object's record. For an object without one, return a record that changes nothing by itself.

    `main` is the record of the main EtcdConnection, if that has one. An object without a record takes from it
    whether the installation is protected.
    """
    if record := AppliedValues.of(wanted.before):
        # The mode `off` wrote this record before the host was read. Complete it now.
        if record.host_pending and wanted.found is not None:
            host_fields = {"found": wanted.found, "flags": wanted.flags, "host_pending": False}
            return record.model_copy(update=host_fields)
        return record
    if not wanted.before:
        main = main or AppliedValues()
        # A dry run needs nobody to ask for it. Any other new policy exists only on request.
        only_dry = values.policy and not values.mode and not main.protects_without_mode
        return AppliedValues(
            mode=main.mode if main.policy is None else ConnectMode.UNSET,
            policy=main.policy,
            trial=main.trial,
            on_request=wanted.is_policy and not only_dry,
        )
    if main:
        # An object without a record, although an earlier Job has written one on the main connection.
        return AppliedValues(policy=main.policy, trial=main.trial, found=wanted.found or {})
    # The first Job with records finds an existing setup. Remember what `etcdmaint connect` has set.
    return AppliedValues(
        policy=values.policy,
        trial=not any(is_action_on(wanted.live.get(path)) for path in PROTECTION_FIELDS),
        found=wanted.found or {},
        flags=wanted.flags,
        inherited={
            path: value
            for path, value in wanted.live.items()
            if owners(wanted.before, path) == {FIELD_MANAGER}
        },
    )
