"""Defines one object as the Helm chart's Job finds it, and the change that the Job decides for it.

The Job writes the chart's values into EtcdConnections and EtcdDefragPolicies, together with what it reads on
its control-plane host about how to reach etcd. It leaves a record of that in an annotation, so that the next
Job can undo a value that was removed. `record_or_default` makes up a record for an object that has none.

A field of a spec is named by its path, such as `schedule.cron`.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES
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

    A record also says whether the installation protects etcd while the values name no `connect.mode`, or is a
    trial that only measures and makes dry runs. All objects must agree on that, so one without a record copies
    it from `main_record`, the record of the main etcd's connection.
    """
    if record := LastAppliedRecord.from_annotation(managed.live_object):
        return _completed_from_host(record, managed)
    if not managed.live_object:
        return _record_for_new_object(managed, values, main_record or LastAppliedRecord())
    if main_record:
        # The object was added by someone else, or has lost its record.
        return LastAppliedRecord(
            policy=main_record.policy, trial=main_record.trial, found=managed.fields_from_host or {}
        )
    return _record_for_existing_setup(managed, values)


def _completed_from_host(record: LastAppliedRecord, managed: ManagedObject) -> LastAppliedRecord:
    """Return the record with the host's fields, if the mode `off` has written it before the host was read."""
    if not record.host_pending or managed.fields_from_host is None:
        return record
    host_fields = {
        "found": managed.fields_from_host,
        "flags": managed.fields_from_flags,
        "host_pending": False,
    }
    return record.model_copy(update=host_fields)


def _record_for_new_object(
    managed: ManagedObject, values: ChartValues, main_record: LastAppliedRecord
) -> LastAppliedRecord:
    """Return the record to start from for an object that the Job is about to create."""
    # If every Job so far has had a mode, only the last mode shows whether the installation protects etcd.
    has_always_had_a_mode = main_record.policy is None
    # A new policy is marked `on_request`, so that it is suspended when nothing asks for it any more. A trial's
    # policy needs no such mark, because it only makes dry runs.
    is_trial = values.policy and not values.mode and not main_record.protects_without_mode
    return LastAppliedRecord(
        mode=main_record.mode if has_always_had_a_mode else ConnectMode.UNSET,
        policy=main_record.policy,
        trial=main_record.trial,
        on_request=managed.is_policy and not is_trial,
    )


def _record_for_existing_setup(managed: ManagedObject, values: ChartValues) -> LastAppliedRecord:
    """Return a record of an object as it is, when the first Job that writes records finds it."""
    is_protected = any(is_action_on(managed.live_fields.get(path)) for path in PROTECTION_FIELDS)
    # FIELD_MANAGER is the name under which `etcdmaint connect` writes, as the Jobs of earlier releases did.
    set_by_cli = {
        path: value
        for path, value in managed.live_fields.items()
        if field_managers(managed.live_object, path) == {FIELD_MANAGER}
    }
    return LastAppliedRecord(
        policy=values.policy,
        trial=not is_protected,
        found=managed.fields_from_host or {},
        flags=managed.fields_from_flags,
        inherited=set_by_cli,
    )
