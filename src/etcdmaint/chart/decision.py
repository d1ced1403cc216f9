"""Decides what the chart's Job changes in one EtcdConnection or EtcdDefragPolicy. Pure.

The spec has two layers. The *base* is what holds without `connect.mode` and the chart's values for the spec:
what was there, what the host says, and for a new object the settings of a trial. The base yields to
every other *owner*, that is, to a person or a tool that has set a field. The fields that the mode and the
values *require* lie over it and do not yield, so another owner's different setting is a conflict. There are two
exceptions:

- The mode `off` overrides such a setting, and gives it back when it ends.
- A setting that was made after its value was applied is a *patch*, and stays.

In a set of fields, None means that the field is unset. Begin with `decide`.

The object `it` has its fields by source: `live` is what it has now (`before` is the whole object, and empty for
a new one), `values` what the chart asks for, `flags` what `connect.extraArgs` sets, `found` what was read from
the control-plane *host*, and `preset` what `connect --protect` sets. `last` is the *record*, an annotation with
what the last Job has applied. Its `replaced` has what each field would be without the mode and the values.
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
    ObjectChange,
    WantedObject,
    is_action_on,
)
from etcdmaint.chart.fields import (
    Fields,
    Owner,
    is_below,
    owners,
)
from etcdmaint.chart.model import (
    AppliedValues,
    ChartValues,
    ConnectMode,
    OverriddenField,
)
from etcdmaint.chart.other_owners import (
    describe_conflict,
    displaced_by_rule,
    other_owners,
    overrides,
    restorable,
)
from etcdmaint.kube.resources import FIELD_MANAGER

# These are taken from the host only for a new connection.
_ONLY_NEW = ("maxTurn", "controlPlane.enforce")


@dataclass(frozen=True, slots=True)
class _Inputs:
    """What every step reads: the object `it`, the values, the `last` record, and the fields of other owners.

    `others` has each such field with its managers.
    """

    it: WantedObject
    values: ChartValues
    last: AppliedValues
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
    def found(self) -> Fields:
        """The host's fields, or the remembered ones if the host was not read."""
        return self.last.found if self.it.found is None else self.it.found

    @property
    def new_flags(self) -> Fields:
        """The fields of `connect.extraArgs` that differ from those before the first record."""
        return {p: v for p, v in self.it.flags.items() if self.last.flags.get(p) != v}

    def contested(self, fields: Fields) -> Fields:
        """Return those of the fields that another owner has set to a different value."""
        return {p: v for p, v in fields.items() if p in self.others and v != self.it.live[p]}

    def without_others(self, fields: Fields) -> Fields:
        return {path: value for path, value in fields.items() if path not in self.others}


def decide(it: WantedObject, values: ChartValues, last: AppliedValues) -> ObjectChange:
    """Return the change for one object, given its `last` record. It must not be written if it has conflicts.

    `asked` is all that the mode and the values ask for, and `required` is that without the patches. `contested`
    are the required fields that another owner has set differently. `wanted` is the base with the required
    fields over it, and with the settings `restored` after `off`. `undone` is what the fields would be without
    the mode and the values.
    """
    given = _Inputs(it, values, last, other_owners(it, last))
    base = _base(given)
    asked = _with_mode(given, _required(given, base))
    yielding = _yielding(given, base, asked)
    # Patches of other owners stay, so their fields are no longer required.
    patches = given.contested(yielding)
    required = {path: value for path, value in asked.items() if path not in patches}
    required |= displaced_by_rule(it, patches, yielding)
    contested = given.contested(required)
    returned, overridden = _overridden(given, required, contested)
    restored = {path: last.overridden[path].value for path in returned}
    wanted = _wanted(given, base, required) | restored
    inherited = _inherited(given, wanted, required)
    undone = base | _undone(given, required, contested, restored)
    return ObjectChange(
        wanted=it,
        record=_record(given, wanted, undone, inherited, overridden),
        taken_over=_taken(given, inherited, contested),
        applied=_applied(given, wanted, asked, inherited),
        result={path: value for path, value in (it.live | wanted).items() if value is not None},
        conflicts=_conflicts(given, contested, overridden),
        restored_owners=returned,
        kept_patches={p: describe_conflict(it, given.others[p], p, v) for p, v in patches.items()},
    )


def _base(given: _Inputs) -> Fields:
    """Return the fields as they would be without the mode and the values."""
    it = given.it
    last = given.last
    kept = ACTION_FIELDS + POLICY_STOP_FIELDS if given.keeps_mode else ()
    # Begin with the live fields, but for the CRD's defaults. Then undo what the last Job has laid over them.
    base = {path: value for path, value in it.live.items() if owners(it.before, path)}
    base |= {path: value for path, value in last.replaced.items() if path not in kept}
    base |= _from_host(it, last) if it.before else _new_object(given)
    return given.without_others(base)


def _new_object(given: _Inputs) -> Fields:
    """Return the base of an object that the Job creates: a trial, unless it joins a protected installation."""
    it = given.it
    protected = given.values.policy and given.last.protects_without_mode
    if it.is_policy:
        return it.preset | ({} if protected or given.values.mode else {"dryRun": True})
    return (it.found or {}) | (it.preset if protected else {})


def _from_host(it: WantedObject, last: AppliedValues) -> Fields:
    """Return the fields that the host has changed since the last record.

    So a field that a person has removed stays removed.
    """
    if it.found is None:
        return {}
    changed: Fields = {p: None for p in last.found.keys() - it.found.keys() if is_below(p, "tls")}
    for path, value in it.found.items():
        if is_below(path, *ACCESS_FIELDS):
            if path == "endpoints" or last.found.get(path) != value:
                changed[path] = value
        # Any other field is taken only when the host gives it for the first time, and it is not set yet.
        elif path not in (*last.found, *it.live, *_ONLY_NEW):
            changed[path] = value
    return changed


def _protected(it: WantedObject, base: Fields) -> Fields:
    """Return the base with the setup of `connect --protect`. An existing schedule, rule and interval stay."""
    if it.is_policy:
        return base | dict.fromkeys(POLICY_STOP_FIELDS)
    return base | {
        path: value for path, value in it.preset.items() if not is_action_on(base.get(path))
    }


def _required(given: _Inputs, base: Fields) -> Fields:
    """Return the fields that protection, `connect.extraArgs` and the values ask for."""
    it = given.it
    required: Fields = (
        dict.fromkeys(PROTECTION_FIELDS, True) if given.protects and not it.is_policy else {}
    )
    required |= given.new_flags
    # An empty string in the values removes that field, and all below it.
    removed = [path for path, value in it.values.items() if value == ""]
    if it.values.get("rule.all"):
        removed.append("rule")  # it excludes the thresholds
    elif it.live.get("rule.all") or base.get("rule.all"):
        # A threshold in the values excludes an existing `rule.all`.
        removed += ["rule.all"] * any(v for p, v in it.values.items() if is_below(p, "rule"))
    required |= {p: None for p in (*it.live, *base, *it.preset, *required) if is_below(p, *removed)}
    return required | {path: value for path, value in it.values.items() if value != ""}


def _with_mode(given: _Inputs, required: Fields) -> Fields:
    """Return the required fields, with those that keep the object from changing etcd where that is wanted.

    That is in the modes `observe` and `off`, and for a policy that nothing asks for any more.
    """
    it = given.it
    mode = given.values.mode
    # The passive modes are `observe` and `off`.
    if not mode.is_passive:
        by_values = given.values.policy and it.values and given.last.protects_without_mode
        unwanted = given.on_request and not (mode or by_values)
        return required | given.without_others({"suspend": True} if unwanted else {})
    if it.is_policy:
        return required | {"dryRun" if mode is ConnectMode.OBSERVE else "suspend": True}
    # A field that another owner has turned off is left to that owner.
    off_already = [
        path for path in ACTION_FIELDS if path in given.others and not is_action_on(it.live[path])
    ]
    return {
        p: v for p, v in (required | dict.fromkeys(ACTION_FIELDS)).items() if p not in off_already
    }


def _yielding(given: _Inputs, base: Fields, asked: Fields) -> Fields:
    """Return the asked fields that yield to another owner, because the last Job has applied them already.

    A different setting there is a later patch. A failure for it would block every unrelated upgrade, and its
    rollback. But the modes `observe` and `off` promise that etcd is not changed, so the fields that they set
    never yield.
    """
    it = given.it
    values = given.values
    last = given.last
    if values.force_conflicts:
        return {}
    # Compute what the last Job has asked for, from the values in its record.
    earlier = replace(
        given,
        it=replace(it, values=last.values, flags=last.applied_flags),
        values=ChartValues.model_validate({"mode": last.mode, "policy": False}),
    )
    applied = _with_mode(earlier, _required(earlier, base))
    promised = _with_mode(given, {})
    return {p: v for p, v in asked.items() if (p, v) in applied.items() and p not in promised}


def _overridden(
    given: _Inputs, required: Fields, contested: Fields
) -> tuple[dict[str, list[Owner]], dict[str, OverriddenField]]:
    """Return the fields that go back to their owners after `off`, and those that it overrides from now on."""
    if given.keeps_mode:
        return {}, {}
    returned, overridden = restorable(given.last, given.others, required)
    if given.values.mode is ConnectMode.OFF:
        overridden |= overrides(given.it, contested.keys() & OFF_VALUES.keys())
    return returned, overridden


def _wanted(given: _Inputs, base: Fields, required: Fields) -> Fields:
    """Return the required fields laid over the base."""
    live = given.it.live
    wanted = given.without_others(_protected(given.it, base) if given.protects else base) | required
    if "schedule.cron" in live.keys() - required.keys() - given.others.keys() and any(
        is_below(p, "schedule") and v is not None for p, v in (live | wanted).items()
    ):
        # Another field of the schedule stays, and is invalid without `cron`. So keep that too.
        wanted["schedule.cron"] = wanted.get("schedule.cron") or live["schedule.cron"]
    return wanted


def _conflicts(given: _Inputs, contested: Fields, overridden: Collection[str]) -> list[str]:
    """One sentence for each field of another owner that the Job may not replace."""
    return [
        describe_conflict(given.it, given.others[path], path, value)
        for path, value in contested.items()
        if not (given.values.force_conflicts or path in overridden)
    ]


def _inherited(given: _Inputs, wanted: Fields, required: Fields) -> Fields:
    """Return the settings from before the first record that stay with the manager of `connect`."""
    it = given.it
    return {
        path: value
        for path, value in given.last.inherited.items()
        if it.live.get(path) == wanted.get(path) == value
        if owners(it.before, path) == {FIELD_MANAGER}
        if path not in required and not is_below(path, *ACCESS_FIELDS)
    }


def _taken(given: _Inputs, inherited: Fields, contested: Fields) -> dict[str, set[str]]:
    """Return the owners that lose each field. Server-side apply removes a field only for its last owner."""
    it = given.it
    taken = {
        path: {FIELD_MANAGER}
        for path in it.live.keys() - inherited.keys()
        if FIELD_MANAGER in owners(it.before, path) - given.others.get(path, set())
    }
    return taken | {path: owners(it.before, path) for path in contested}


def _applied(given: _Inputs, wanted: Fields, asked: Fields, inherited: Fields) -> Fields:
    """Return the fields that the Job owns afterwards. It gives up the rest."""
    live = given.it.live
    applied = {p: v for p, v in wanted.items() if v is not None and p not in inherited}
    # Share the ownership of how etcd is reached, so that the field stays if the other owner gives it up.
    return applied | {
        path: live[path]
        for path in given.others
        if given.found.get(path) == live[path]
        and is_below(path, *ACCESS_FIELDS)
        and path not in asked
    }


def _undone(given: _Inputs, required: Fields, contested: Fields, restored: Fields) -> Fields:
    """Return what the fields that change their owner become again, once the mode and the values are removed."""
    undone = {path: given.it.live[path] for path in contested}
    return undone | {path: None if path in required else value for path, value in restored.items()}


def _record(
    given: _Inputs,
    wanted: Fields,
    undone: Fields,
    inherited: Fields,
    overridden: dict[str, OverriddenField],
) -> AppliedValues:
    """Return the record for the next Job. After a rollback, that Job can be of an earlier release."""
    it = given.it
    values = given.values
    last = given.last
    return AppliedValues(
        mode=values.mode,
        policy=last.policy if values.mode else values.policy,
        trial=last.trial if values.mode else not last.protects_without_mode,
        values=it.values,
        replaced={p: undone.get(p) for p in sorted(wanted) if wanted[p] != undone.get(p)},
        on_request=given.on_request,
        found=given.found,
        inherited=inherited,
        applied_flags=given.new_flags,
        overridden=overridden,
        host_pending=last.host_pending and not it.is_policy,
        flags={path: value for path, value in last.flags.items() if it.flags.get(path) == value},
    )
