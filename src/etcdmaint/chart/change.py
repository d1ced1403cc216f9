"""Defines one object as the chart's Job finds it, and the change that the Job decides for it.

A *field* is a path below `spec`, such as `schedule.cron`. Its *owners* are its field managers. The *record* is
an annotation in which the Job remembers what it has applied. `decision.decide` turns a `ManagedObject` into an
`ObjectChange`.

The *values* are the chart's. The *host* is the control-plane node on which the Job runs, and from which it
reads how to reach etcd. FIELD_MANAGER is the manager under which `etcdmaint connect` writes.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from etcdmaint.api.defrag_policy import DEFRAG_POLICIES
from etcdmaint.chart.fields import (
    Json,
    Owner,
    SpecFields,
    field_managers,
    flatten,
)
from etcdmaint.chart.model import (
    ChartValues,
    ConnectMode,
    LastAppliedRecord,
)
from etcdmaint.kube.resources import FIELD_MANAGER

PROTECTION_FIELDS = ("quotaProtection.earlyCompaction", "quotaProtection.rescue")
ACTION_FIELDS = ("compaction.interval", *PROTECTION_FIELDS)
"""The fields of a connection that make the operator change etcd."""
POLICY_STOP_FIELDS = ("dryRun", "suspend")
"""The fields of a policy that keep it from changing etcd."""
OFF_VALUES: SpecFields = {**dict.fromkeys(ACTION_FIELDS), "suspend": True}
"""What `off` sets in a connection and in a policy; None for unset."""
ACCESS_FIELDS = ("endpoints", "tls", "kubernetesStorage")
"""The fields that say how etcd is reached."""


@dataclass(frozen=True, slots=True)
class ManagedObject:
    """An object that the Job manages, with each source of its fields."""

    header: Json
    """Its apiVersion, kind and metadata."""
    live_object: Json
    """The object as the API server has it now. Empty for a new one."""
    preset_fields: SpecFields
    """The fields that `connect --protect` gives it."""
    fields_from_values: SpecFields
    """The fields that the chart's values ask for."""
    fields_from_host: SpecFields | None = None
    """The fields read from the host, such as endpoints. None for a policy, or if etcd was not reached."""
    fields_from_flags: SpecFields = field(default_factory=dict)
    """The fields that `connect.extraArgs` sets."""

    @property
    def is_policy(self) -> bool:
        """Whether it is an EtcdDefragPolicy."""
        return bool(self.header["kind"] == DEFRAG_POLICIES.kind)

    @property
    def live_fields(self) -> SpecFields:
        """The fields that it has now."""
        return flatten(self.live_object.get("spec", {}))


@dataclass(frozen=True, slots=True)
class ObjectChange:
    """What the Job writes to one object.

    It takes the fields in `take_over_from` from the listed owners, applies the fields in
    `fields_to_apply`, and stores `record`. `resulting_fields` is the whole spec afterwards. A change with
    `conflicts`, one sentence each, must not be written.
    """

    managed: ManagedObject
    record: LastAppliedRecord
    take_over_from: dict[str, set[str]]
    fields_to_apply: SpecFields
    resulting_fields: SpecFields
    conflicts: list[str]
    restored_owners: dict[str, list[Owner]] = field(default_factory=dict)
    """The fields that go back to their earlier owners after the mode `off`, with those owners."""
    record_during_takeover: LastAppliedRecord | None = None
    """The record to write with `take_over_from`, so that an interrupted change does not forget their owners."""
    kept_patches: dict[str, str] = field(default_factory=dict)
    """The fields that another owner has set after the value was applied. They stay, each with a sentence."""


def is_action_on(value: object) -> bool:
    """Return whether this value turns one of the ACTION_FIELDS on. An interval of 0 does not."""
    return bool(value) and value not in ("0", "0s")


def record_or_default(
    managed: ManagedObject, values: ChartValues, main_record: LastAppliedRecord | None
) -> LastAppliedRecord:
    """Return the object's record. For an object without one, return a record that changes nothing by itself.

    `main_record` is the record of the main EtcdConnection, if that has one. An object without a record
    takes from it whether the installation is protected.
    """
    if record := LastAppliedRecord.from_annotation(managed.live_object):
        # The mode `off` wrote this record before the host was read. Complete it now.
        if record.host_pending and managed.fields_from_host is not None:
            host_fields = {
                "found": managed.fields_from_host,
                "flags": managed.fields_from_flags,
                "host_pending": False,
            }
            return record.model_copy(update=host_fields)
        return record
    if not managed.live_object:
        main_record = main_record or LastAppliedRecord()
        # A dry run needs nobody to ask for it. Any other new policy exists only on request.
        only_dry = values.policy and not values.mode and not main_record.protects_without_mode
        return LastAppliedRecord(
            mode=main_record.mode if main_record.policy is None else ConnectMode.UNSET,
            policy=main_record.policy,
            trial=main_record.trial,
            on_request=managed.is_policy and not only_dry,
        )
    if main_record:
        # An object without a record, although an earlier Job has written one on the main connection.
        return LastAppliedRecord(
            policy=main_record.policy, trial=main_record.trial, found=managed.fields_from_host or {}
        )
    # The first Job with records finds an existing setup. Remember what `etcdmaint connect` has set.
    return LastAppliedRecord(
        policy=values.policy,
        trial=not any(is_action_on(managed.live_fields.get(path)) for path in PROTECTION_FIELDS),
        found=managed.fields_from_host or {},
        flags=managed.fields_from_flags,
        inherited={
            path: value
            for path, value in managed.live_fields.items()
            if field_managers(managed.live_object, path) == {FIELD_MANAGER}
        },
    )
