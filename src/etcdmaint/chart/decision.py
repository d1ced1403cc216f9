"""Decides what the Helm chart's Job changes in one EtcdConnection or EtcdDefragPolicy. Does no I/O.

The chart's values are not the only source of a spec: people and GitOps tools edit the same object. A plain
server-side apply would either overwrite a person's emergency change, or fail on it at every upgrade. So the Job
starts from the spec as it would be without the values, and lays the values over it. Where another field manager
has set a field differently than the values ask, one of three things happens:

- If the last Job had applied the same value, the setting is a later patch, and stays. That does not hold for
  the fields by which the modes `observe` and `off` stop changes to etcd, or with `connect.forceConflicts`.
- If `connect.mode=off` needs the field to stop changes to etcd, the Job overrides the setting. It gives the
  field back when that mode ends.
- Otherwise it is a conflict, and the Job fails. With `connect.forceConflicts`, the values win instead.

`decide` first works out the new spec, then who owns each field, and last the record: an annotation from which
the next Job learns what this one has applied. Fields are named by their path, such as `schedule.cron`, and the
value None means that a field is unset.
"""

from __future__ import annotations

from collections.abc import Collection

from etcdmaint.chart.base_fields import base_fields
from etcdmaint.chart.change import (
    ACCESS_FIELDS,
    OFF_VALUES,
    POLICY_STOP_FIELDS,
    ManagedObject,
    ObjectChange,
    is_action_on,
)
from etcdmaint.chart.decision_inputs import DecisionInputs
from etcdmaint.chart.fields import SpecFields, field_managers, is_below
from etcdmaint.chart.model import ChartValues, ConnectMode, LastAppliedRecord, OverriddenField
from etcdmaint.chart.other_owners import (
    OverridesByOff,
    describe_conflict,
    displaced_by_rule,
    fields_set_by_others,
    split_overridden_fields,
    values_and_managers,
)
from etcdmaint.chart.requested_fields import patchable_fields, requested_fields
from etcdmaint.kube.resources import FIELD_MANAGER


def decide(
    managed: ManagedObject, values: ChartValues, last_record: LastAppliedRecord
) -> ObjectChange:
    """Return the change for one object. The caller must not write a change that has conflicts."""
    inputs = DecisionInputs(
        managed=managed,
        values=values,
        last_record=last_record,
        other_owners=fields_set_by_others(managed, last_record),
    )
    base = base_fields(inputs)
    requested = requested_fields(inputs, base)

    # Later patches stay, so the Job enforces only the rest of what the values request.
    patchable = patchable_fields(inputs, base, requested)
    patched = inputs.set_differently_by_others(patchable)
    enforced = {path: value for path, value in requested.items() if path not in patched}
    enforced |= displaced_by_rule(managed, patched=patched, patchable=patchable)

    # What others have set against an enforced field is a conflict, unless the mode `off` overrides it.
    conflicting = inputs.set_differently_by_others(enforced)
    overrides = _overrides_by_off(inputs, enforced, conflicting)
    restored = {path: last_record.overridden[path].value for path in overrides.ending}
    new_fields = _lay_over_base(inputs, base, enforced) | restored

    # If the values are removed one day, a field gets back the setting that the Job now takes from its owner.
    without_values = base | {path: managed.live_fields[path] for path in conflicting}
    for path, value in restored.items():
        without_values[path] = None if path in enforced else value

    left_to_cli = _left_to_cli(inputs, new_fields, enforced)
    return ObjectChange(
        managed=managed,
        record=_new_record(
            inputs,
            new_fields=new_fields,
            without_values=without_values,
            left_to_cli=left_to_cli,
            overridden=overrides.in_force,
        ),
        take_over_from=_owners_to_replace(inputs, left_to_cli, conflicting),
        fields_to_apply=_fields_to_own(inputs, new_fields, requested, left_to_cli),
        resulting_fields={
            path: value
            for path, value in (managed.live_fields | new_fields).items()
            if value is not None
        },
        conflicts=_describe_conflicts(inputs, conflicting, overrides.in_force),
        restored_owners=overrides.ending,
        kept_patches={
            path: describe_conflict(managed, inputs.other_owners[path], path, value)
            for path, value in patched.items()
        },
    )


def _overrides_by_off(
    inputs: DecisionInputs, enforced: SpecFields, conflicting: SpecFields
) -> OverridesByOff:
    """Return which settings of others go back to them now, and which the mode `off` overrides from now on."""
    if inputs.keeps_settings_of_removed_mode:
        return OverridesByOff(ending={}, in_force={})
    earlier = split_overridden_fields(inputs.last_record, inputs.other_owners, enforced)
    if inputs.values.mode is not ConnectMode.OFF:
        return earlier
    added = values_and_managers(inputs.managed, conflicting.keys() & OFF_VALUES.keys())
    return OverridesByOff(ending=earlier.ending, in_force=earlier.in_force | added)


def _lay_over_base(inputs: DecisionInputs, base: SpecFields, enforced: SpecFields) -> SpecFields:
    """Return the fields that the Job wants in the spec: the base, with the enforced fields over it."""
    live = inputs.managed.live_fields
    if inputs.values.mode is ConnectMode.PROTECT:
        base = _with_protection(inputs.managed, base)
    fields = inputs.not_set_by_others(base) | enforced

    # A schedule is invalid without `cron`, so `cron` must stay as long as any field of the schedule does.
    cron = "schedule.cron"
    may_lose_cron = cron in live and cron not in enforced and cron not in inputs.other_owners
    keeps_schedule = any(
        is_below(path, "schedule") and value is not None for path, value in (live | fields).items()
    )
    if may_lose_cron and keeps_schedule:
        fields[cron] = fields.get(cron) or live[cron]
    return fields


def _with_protection(managed: ManagedObject, base: SpecFields) -> SpecFields:
    """Return the base with protection turned on. An existing schedule, rule and compaction interval stay."""
    if managed.is_policy:
        return base | dict.fromkeys(POLICY_STOP_FIELDS, None)
    return base | {
        path: value
        for path, value in managed.preset_fields.items()
        if not is_action_on(base.get(path))
    }


def _describe_conflicts(
    inputs: DecisionInputs, conflicting: SpecFields, overridden: Collection[str]
) -> list[str]:
    """Return one sentence for each field of another owner that the Job may not replace."""
    return [
        describe_conflict(inputs.managed, inputs.other_owners[path], path, value)
        for path, value in conflicting.items()
        if not (inputs.values.force_conflicts or path in overridden)
    ]


def _left_to_cli(
    inputs: DecisionInputs, new_fields: SpecFields, enforced: SpecFields
) -> SpecFields:
    """Return the fields that stay with FIELD_MANAGER, under which the command `etcdmaint connect` writes.

    That command may have set up the object before the first Job wrote a record. Such a field stays with it
    while it is unchanged, unless the values enforce it or it says how etcd is reached.
    """
    managed = inputs.managed
    return {
        path: value
        for path, value in inputs.last_record.inherited.items()
        if managed.live_fields.get(path) == new_fields.get(path) == value
        if field_managers(managed.live_object, path) == {FIELD_MANAGER}
        if path not in enforced and not is_below(path, *ACCESS_FIELDS)
    }


def _owners_to_replace(
    inputs: DecisionInputs, left_to_cli: SpecFields, conflicting: SpecFields
) -> dict[str, set[str]]:
    """Return the field managers from which the Job takes each field.

    Server-side apply removes a field only when its last owner drops it, so the Job cannot just share these.
    """
    live_object = inputs.managed.live_object
    from_cli = {
        path: {FIELD_MANAGER}
        for path in inputs.managed.live_fields.keys() - left_to_cli.keys()
        if FIELD_MANAGER in field_managers(live_object, path) - inputs.other_owners.get(path, set())
    }
    return from_cli | {path: field_managers(live_object, path) for path in conflicting}


def _fields_to_own(
    inputs: DecisionInputs, new_fields: SpecFields, requested: SpecFields, left_to_cli: SpecFields
) -> SpecFields:
    """Return the fields that the Job sends in its server-side apply. It gives up all others."""
    live = inputs.managed.live_fields
    own = {
        path: value
        for path, value in new_fields.items()
        if value is not None and path not in left_to_cli
    }
    # Another owner may reach etcd just as the host does. Share those fields, in case it drops them.
    shared = {
        path: live[path]
        for path in inputs.other_owners
        if inputs.known_host_fields.get(path) == live[path]
        and is_below(path, *ACCESS_FIELDS)
        and path not in requested
    }
    return own | shared


def _new_record(
    inputs: DecisionInputs,
    *,
    new_fields: SpecFields,
    without_values: SpecFields,
    left_to_cli: SpecFields,
    overridden: dict[str, OverriddenField],
) -> LastAppliedRecord:
    """Return the record for the next Job. After a rollback, that Job can be of an earlier release."""
    managed = inputs.managed
    values = inputs.values
    last = inputs.last_record
    return LastAppliedRecord(
        mode=values.mode,
        # These two say what holds without a mode, so a Job with a mode passes them on unchanged.
        policy=last.policy if values.mode else values.policy,
        trial=last.trial if values.mode else not last.protects_without_mode,
        values=managed.fields_from_values,
        replaced={
            path: without_values.get(path)
            for path in sorted(new_fields)
            if new_fields[path] != without_values.get(path)
        },
        on_request=inputs.exists_only_on_request,
        found=inputs.known_host_fields,
        inherited=left_to_cli,
        applied_flags=inputs.new_flag_fields,
        overridden=overridden,
        host_pending=last.host_pending and not managed.is_policy,
        flags={
            path: value
            for path, value in last.flags.items()
            if managed.fields_from_flags.get(path) == value
        },
    )
