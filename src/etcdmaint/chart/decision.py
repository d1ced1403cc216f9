"""Decides what the chart's Job changes in one EtcdConnection or EtcdDefragPolicy. Pure.

The spec has two layers. The *base* is what holds without `connect.mode` and the chart's values for the spec:
what was there, what the host says, and for a new object the settings of a trial. The base yields to
every other *owner*, that is, to a person or a tool that has set a field. The fields that the mode and the
values *require* lie over it and do not yield, so another owner's different setting is a conflict. There are two
exceptions:

- The mode `off` overrides such a setting, and gives it back when it ends.
- A setting that was made after its value was applied is a *patch*, and stays.

In a set of fields, None means that the field is unset. Begin with `decide`.

The object `it` has its fields by source: `live_fields` is what it has now (`live_object` is the whole object,
and empty for a new one), `values` what the chart asks for, `flags` what `connect.extraArgs` sets, `found` what
was read from the control-plane *host*, and `preset_fields` what `connect --protect` sets. `last` is
the *record*, an annotation with what the last Job has applied.
Its `replaced` has what each field would be without the mode and the values.
FIELD_MANAGER is the manager under which `etcdmaint connect` writes.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace

from etcdmaint.chart.change import (
    ACCESS_FIELDS,
    ACTION_FIELDS,
    OFF_VALUES,
    POLICY_STOP_FIELDS,
    PROTECTION_FIELDS,
    ManagedObject,
    ObjectChange,
    is_action_on,
)
from etcdmaint.chart.fields import (
    Owner,
    SpecFields,
    field_managers,
    is_below,
)
from etcdmaint.chart.model import (
    ChartValues,
    ConnectMode,
    LastAppliedRecord,
    OverriddenField,
)
from etcdmaint.chart.other_owners import (
    describe_conflict,
    displaced_by_rule,
    fields_set_by_others,
    split_overridden_fields,
    values_and_managers,
)
from etcdmaint.kube.resources import FIELD_MANAGER

# These are taken from the host only for a new connection.
_ONLY_NEW = ("maxTurn", "controlPlane.enforce")


@dataclass(frozen=True, slots=True)
class _Inputs:
    """What every step reads: the object `it`, the values, the `last` record, and the fields of other owners.

    `others` has each such field with its managers.
    """

    it: ManagedObject
    values: ChartValues
    last: LastAppliedRecord
    others: dict[str, set[str]]

    @property
    def protects(self) -> bool:
        """Whether quota protection is asked for."""
        return self.values.mode is ConnectMode.PROTECT

    @property
    def keeps_mode(self) -> bool:
        """Whether the mode has been removed, and its settings stay.

        Removing a mode undoes it, so that a rollback works. But an object that has always had a mode has no
        earlier settings. And a new `connect.policy: false` must not restore the protection from before `off`.
        """
        if self.values.mode or not self.last.mode:
            return False
        return self.last.policy is None or (self.last.policy and not self.values.policy)

    @property
    def on_request(self) -> bool:
        """Whether the policy exists only because a mode or a value has asked for it."""
        return self.last.on_request and not self.keeps_mode

    @property
    def found(self) -> SpecFields:
        """The host's fields, or the remembered ones if the host was not read."""
        return self.last.found if self.it.fields_from_host is None else self.it.fields_from_host

    @property
    def new_flags(self) -> SpecFields:
        """The fields of `connect.extraArgs` that differ from those before the first record."""
        return {p: v for p, v in self.it.fields_from_flags.items() if self.last.flags.get(p) != v}

    def contested(self, fields: SpecFields) -> SpecFields:
        """Return those of the fields that another owner has set to a different value."""
        return {p: v for p, v in fields.items() if p in self.others and v != self.it.live_fields[p]}

    def without_others(self, fields: SpecFields) -> SpecFields:
        return {path: value for path, value in fields.items() if path not in self.others}


def decide(
    managed: ManagedObject, values: ChartValues, last_record: LastAppliedRecord
) -> ObjectChange:
    """Return the change for one object, given its `last` record. It must not be written if it has conflicts.

    `asked` is all that the mode and the values ask for, and `required` is that without the patches. `contested`
    are the required fields that another owner has set differently. `wanted` is the base with the required
    fields over it, and with the settings `restored` after `off`. `undone` is what the fields would be without
    the mode and the values.
    """
    given = _Inputs(managed, values, last_record, fields_set_by_others(managed, last_record))
    base = _base(given)
    asked = _with_mode(given, _required(given, base))
    yielding = _yielding(given, base, asked)
    # Patches of other owners stay, so their fields are no longer required.
    patches = given.contested(yielding)
    required = {path: value for path, value in asked.items() if path not in patches}
    required |= displaced_by_rule(managed, patches, yielding)
    contested = given.contested(required)
    returned, overridden = _overridden(given, required, contested)
    restored = {path: last_record.overridden[path].value for path in returned}
    wanted = _wanted(given, base, required) | restored
    inherited = _inherited(given, wanted, required)
    undone = base | _undone(given, required, contested, restored)
    return ObjectChange(
        managed=managed,
        record=_record(given, wanted, undone, inherited, overridden),
        take_over_from=_taken(given, inherited, contested),
        fields_to_apply=_applied(given, wanted, asked, inherited),
        resulting_fields={
            path: value
            for path, value in (managed.live_fields | wanted).items()
            if value is not None
        },
        conflicts=_conflicts(given, contested, overridden),
        restored_owners=returned,
        kept_patches={
            p: describe_conflict(managed, given.others[p], p, v) for p, v in patches.items()
        },
    )


def _base(inputs: _Inputs) -> SpecFields:
    """Return the fields as they would be without the mode and the values."""
    it = inputs.it
    last = inputs.last
    kept = ACTION_FIELDS + POLICY_STOP_FIELDS if inputs.keeps_mode else ()
    # Begin with the live fields, but for the CRD's defaults. Then undo what the last Job has laid over them.
    base = {
        path: value
        for path, value in it.live_fields.items()
        if field_managers(it.live_object, path)
    }
    base |= {path: value for path, value in last.replaced.items() if path not in kept}
    base |= _from_host(it, last) if it.live_object else _new_object(inputs)
    return inputs.without_others(base)


def _new_object(inputs: _Inputs) -> SpecFields:
    """Return the base of an object that the Job creates: a trial, unless it joins a protected installation."""
    it = inputs.it
    protected = inputs.values.policy and inputs.last.protects_without_mode
    if it.is_policy:
        return it.preset_fields | ({} if protected or inputs.values.mode else {"dryRun": True})
    return (it.fields_from_host or {}) | (it.preset_fields if protected else {})


def _from_host(managed: ManagedObject, last_record: LastAppliedRecord) -> SpecFields:
    """Return the fields that the host has changed since the last record.

    So a field that a person has removed stays removed.
    """
    if managed.fields_from_host is None:
        return {}
    changed: SpecFields = {
        p: None
        for p in last_record.found.keys() - managed.fields_from_host.keys()
        if is_below(p, "tls")
    }
    for path, value in managed.fields_from_host.items():
        if is_below(path, *ACCESS_FIELDS):
            if path == "endpoints" or last_record.found.get(path) != value:
                changed[path] = value
        # Any other field is taken only when the host gives it for the first time, and it is not set yet.
        elif path not in (*last_record.found, *managed.live_fields, *_ONLY_NEW):
            changed[path] = value
    return changed


def _protected(managed: ManagedObject, base: SpecFields) -> SpecFields:
    """Return the base with the setup of `connect --protect`. An existing schedule, rule and interval stay."""
    if managed.is_policy:
        return base | dict.fromkeys(POLICY_STOP_FIELDS)
    return base | {
        path: value
        for path, value in managed.preset_fields.items()
        if not is_action_on(base.get(path))
    }


def _required(inputs: _Inputs, base: SpecFields) -> SpecFields:
    """Return the fields that protection, `connect.extraArgs` and the values ask for."""
    it = inputs.it
    required: SpecFields = (
        dict.fromkeys(PROTECTION_FIELDS, True) if inputs.protects and not it.is_policy else {}
    )
    required |= inputs.new_flags
    # An empty string in the values removes that field, and all below it.
    removed = [path for path, value in it.fields_from_values.items() if value == ""]
    if it.fields_from_values.get("rule.all"):
        removed.append("rule")  # it excludes the thresholds
    elif it.live_fields.get("rule.all") or base.get("rule.all"):
        # A threshold in the values excludes an existing `rule.all`.
        removed += ["rule.all"] * any(
            v for p, v in it.fields_from_values.items() if is_below(p, "rule")
        )
    required |= {
        p: None
        for p in (*it.live_fields, *base, *it.preset_fields, *required)
        if is_below(p, *removed)
    }
    return required | {path: value for path, value in it.fields_from_values.items() if value != ""}


def _with_mode(inputs: _Inputs, required: SpecFields) -> SpecFields:
    """Return the required fields, with those that keep the object from changing etcd where that is wanted.

    That is in the modes `observe` and `off`, and for a policy that nothing asks for any more.
    """
    it = inputs.it
    mode = inputs.values.mode
    # The passive modes are `observe` and `off`.
    if not mode.is_passive:
        by_values = (
            inputs.values.policy and it.fields_from_values and inputs.last.protects_without_mode
        )
        unwanted = inputs.on_request and not (mode or by_values)
        return required | inputs.without_others({"suspend": True} if unwanted else {})
    if it.is_policy:
        return required | {"dryRun" if mode is ConnectMode.OBSERVE else "suspend": True}
    # A field that another owner has turned off is left to that owner.
    off_already = [
        path
        for path in ACTION_FIELDS
        if path in inputs.others and not is_action_on(it.live_fields[path])
    ]
    return {
        p: v for p, v in (required | dict.fromkeys(ACTION_FIELDS)).items() if p not in off_already
    }


def _yielding(inputs: _Inputs, base: SpecFields, asked: SpecFields) -> SpecFields:
    """Return the asked fields that yield to another owner, because the last Job has applied them already.

    A different setting there is a later patch. A failure for it would block every unrelated upgrade, and its
    rollback. But the modes `observe` and `off` promise that etcd is not changed, so the fields that they set
    never yield.
    """
    it = inputs.it
    values = inputs.values
    last = inputs.last
    if values.force_conflicts:
        return {}
    # Compute what the last Job has asked for, from the values in its record.
    earlier = replace(
        inputs,
        it=replace(it, fields_from_values=last.values, fields_from_flags=last.applied_flags),
        values=ChartValues.model_validate({"mode": last.mode, "policy": False}),
    )
    applied = _with_mode(earlier, _required(earlier, base))
    promised = _with_mode(inputs, {})
    return {p: v for p, v in asked.items() if (p, v) in applied.items() and p not in promised}


def _overridden(
    inputs: _Inputs, required: SpecFields, contested: SpecFields
) -> tuple[dict[str, list[Owner]], dict[str, OverriddenField]]:
    """Return the fields that go back to their owners after `off`, and those that it overrides from now on."""
    if inputs.keeps_mode:
        return {}, {}
    returned, overridden = split_overridden_fields(inputs.last, inputs.others, required)
    if inputs.values.mode is ConnectMode.OFF:
        overridden |= values_and_managers(inputs.it, contested.keys() & OFF_VALUES.keys())
    return returned, overridden


def _wanted(inputs: _Inputs, base: SpecFields, required: SpecFields) -> SpecFields:
    """Return the required fields laid over the base."""
    live = inputs.it.live_fields
    wanted = (
        inputs.without_others(_protected(inputs.it, base) if inputs.protects else base) | required
    )
    if "schedule.cron" in live.keys() - required.keys() - inputs.others.keys() and any(
        is_below(p, "schedule") and v is not None for p, v in (live | wanted).items()
    ):
        # Another field of the schedule stays, and is invalid without `cron`. So keep that too.
        wanted["schedule.cron"] = wanted.get("schedule.cron") or live["schedule.cron"]
    return wanted


def _conflicts(inputs: _Inputs, contested: SpecFields, overridden: Collection[str]) -> list[str]:
    """One sentence for each field of another owner that the Job may not replace."""
    return [
        describe_conflict(inputs.it, inputs.others[path], path, value)
        for path, value in contested.items()
        if not (inputs.values.force_conflicts or path in overridden)
    ]


def _inherited(inputs: _Inputs, wanted: SpecFields, required: SpecFields) -> SpecFields:
    """Return the settings from before the first record that stay with the manager of `connect`."""
    it = inputs.it
    return {
        path: value
        for path, value in inputs.last.inherited.items()
        if it.live_fields.get(path) == wanted.get(path) == value
        if field_managers(it.live_object, path) == {FIELD_MANAGER}
        if path not in required and not is_below(path, *ACCESS_FIELDS)
    }


def _taken(inputs: _Inputs, inherited: SpecFields, contested: SpecFields) -> dict[str, set[str]]:
    """Return the owners that lose each field. Server-side apply removes a field only for its last owner."""
    it = inputs.it
    taken = {
        path: {FIELD_MANAGER}
        for path in it.live_fields.keys() - inherited.keys()
        if FIELD_MANAGER in field_managers(it.live_object, path) - inputs.others.get(path, set())
    }
    return taken | {path: field_managers(it.live_object, path) for path in contested}


def _applied(
    inputs: _Inputs, wanted: SpecFields, asked: SpecFields, inherited: SpecFields
) -> SpecFields:
    """Return the fields that the Job owns afterwards. It gives up the rest."""
    live = inputs.it.live_fields
    applied = {p: v for p, v in wanted.items() if v is not None and p not in inherited}
    # Share the ownership of how etcd is reached, so that the field stays if the other owner gives it up.
    return applied | {
        path: live[path]
        for path in inputs.others
        if inputs.found.get(path) == live[path]
        and is_below(path, *ACCESS_FIELDS)
        and path not in asked
    }


def _undone(
    inputs: _Inputs, required: SpecFields, contested: SpecFields, restored: SpecFields
) -> SpecFields:
    """Return what the fields that change their owner become again, once the mode and the values are removed."""
    undone = {path: inputs.it.live_fields[path] for path in contested}
    return undone | {path: None if path in required else value for path, value in restored.items()}


def _record(
    inputs: _Inputs,
    wanted: SpecFields,
    undone: SpecFields,
    inherited: SpecFields,
    overridden: dict[str, OverriddenField],
) -> LastAppliedRecord:
    """Return the record for the next Job. After a rollback, that Job can be of an earlier release."""
    it = inputs.it
    values = inputs.values
    last = inputs.last
    return LastAppliedRecord(
        mode=values.mode,
        policy=last.policy if values.mode else values.policy,
        trial=last.trial if values.mode else not last.protects_without_mode,
        values=it.fields_from_values,
        replaced={p: undone.get(p) for p in sorted(wanted) if wanted[p] != undone.get(p)},
        on_request=inputs.on_request,
        found=inputs.found,
        inherited=inherited,
        applied_flags=inputs.new_flags,
        overridden=overridden,
        host_pending=last.host_pending and not it.is_policy,
        flags={
            path: value
            for path, value in last.flags.items()
            if it.fields_from_flags.get(path) == value
        },
    )
