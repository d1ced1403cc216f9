"""Decides what the Job changes in one object. Pure functions.

The base is what holds without `connect.mode` and the values for the spec: what was there, what the host
says, and what `connect.policy` added when it became true. The base yields to every other owner. The mode
and the values lie over it and do not yield, so another owner's different setting is a conflict.
Only `off` overrides such a setting, and gives it back when it ends.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import dataclass, field

from etcdmaint.api.policy import DEFRAG_POLICIES
from etcdmaint.cli.connect._fields import (
    Fields,
    Json,
    Owner,
    flatten,
    is_below,
    owners,
    owners_with_operations,
)
from etcdmaint.cli.connect._values.model import (
    CHART_MANAGER,
    AppliedValues,
    ChartValues,
    ConnectMode,
    OverriddenField,
)
from etcdmaint.kube.resources import FIELD_MANAGER

_PROTECTION = ("quotaProtection.earlyCompaction", "quotaProtection.rescue")
ACTIONS = ("compaction.interval", *_PROTECTION)
"""The fields of a connection that make the operator change etcd."""
STOPS = ("dryRun", "suspend")
"""The fields of a policy that keep it from changing etcd."""
OFF: Fields = {**dict.fromkeys(ACTIONS), "suspend": True}
"""What `off` sets in a connection and in a policy; None for unset."""
_ACCESS = ("endpoints", "tls", "kubernetesStorage")
_ONLY_NEW = ("maxTurn", "controlPlane.enforce")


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
    """The Job takes the fields in `taken` from their owners, and applies `applied`. That gives `result`."""

    wanted: WantedObject
    record: AppliedValues
    taken: dict[str, set[str]]
    applied: Fields
    result: Fields
    conflicts: list[str]
    returned: dict[str, list[Owner]] = field(default_factory=dict)
    """The owners that applied fields get afterwards."""
    interim: AppliedValues | None = None
    """The record to write with `taken`, so that an interrupted change does not forget their owners."""


def acts(value: object) -> bool:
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


def decide(it: WantedObject, values: ChartValues, last: AppliedValues) -> ObjectChange:
    """Work out the change. It must not be written if it has conflicts."""
    live = it.live
    held = {path: owners(it.before, path) for path in live}
    others = other_owners(it, last)
    turns_on = last.turns_on(values)
    # connect.policy=false removes nothing, also where it follows a mode.
    keeps_mode = bool(last.mode and not (values.mode or values.policy) and last.policy is not False)
    on_request = last.on_request and not (turns_on or keeps_mode)

    base = {path: live[path] for path in live if held[path]}
    base |= {p: v for p, v in last.replaced.items() if not (keeps_mode and p in ACTIONS + STOPS)}
    base |= it.preset if it.is_policy and not it.before else _from_host(it, last)
    if turns_on:
        base = _protected(it, base)
    base = {path: value for path, value in base.items() if path not in others}

    protects = turns_on or values.mode is ConnectMode.PROTECT
    required = _required(it, values, last, base, protects=protects)
    if (
        on_request
        and not (values.mode or (values.policy and it.values))
        and "suspend" not in others
    ):
        required["suspend"] = True
    if values.mode.is_passive:
        required = {
            p: v
            for p, v in required.items()
            if not (p in ACTIONS and p in others and not acts(live[p]))
        }
    contested = [path for path in required if path in others and required[path] != live[path]]
    wanted = _protected(it, base) if protects else base
    wanted = {path: value for path, value in wanted.items() if path not in others} | required
    base |= {
        path: required[path] if turns_on and path in _PROTECTION else live[path]
        for path in contested
    }
    if "schedule.cron" in live.keys() - required.keys() - others.keys() and any(
        is_below(p, "schedule") and v is not None for p, v in (live | wanted).items()
    ):
        # The rest of a schedule is invalid without it.
        wanted["schedule.cron"] = wanted.get("schedule.cron") or live["schedule.cron"]

    returned, overridden = ({}, {}) if keeps_mode else _restorable(last, others, required)
    for path in returned:
        wanted[path] = last.overridden[path].value
        base[path] = None if path in required else wanted[path]
    if values.mode is ConnectMode.OFF:
        overridden |= overrides(it, (path for path in contested if path in OFF))

    inherited = {
        path: value
        for path, value in last.inherited.items()
        if held.get(path) == {FIELD_MANAGER} and live[path] == wanted.get(path) == value
        if path not in required and not is_below(path, *_ACCESS)
    }
    applied = {p: v for p, v in wanted.items() if v is not None and p not in inherited}
    found = last.found if it.found is None else it.found
    # What the host says stays when another owner of the same value gives it up.
    applied |= {
        p: live[p]
        for p in others
        if found.get(p) == live[p] and is_below(p, *_ACCESS) and p not in required
    }
    # Server-side apply removes a field only for its last owner. The Job gives up what it does not apply.
    taken = {
        path: {FIELD_MANAGER}
        for path in live.keys() - inherited.keys()
        if FIELD_MANAGER in held[path] - others.get(path, set())
    }
    taken |= {path: held[path] for path in contested}
    record = AppliedValues(
        mode=values.mode,
        policy=last.policy if values.mode else values.policy,
        values=it.values,
        replaced={p: base.get(p) for p in sorted(wanted) if wanted[p] != base.get(p)},
        on_request=on_request,
        found=found,
        inherited=inherited,
        overridden=overridden,
        host_pending=last.host_pending and not it.is_policy,
        flags={path: value for path, value in last.flags.items() if it.flags.get(path) == value},
    )
    conflicts = [
        f"{' and '.join(sorted(others[path]))} has set spec.{path} to {json.dumps(live[path])}, but the "
        f"values {'remove it' if required[path] is None else 'ask for ' + json.dumps(required[path])}"
        for path in contested
        if not (values.force_conflicts or path in overridden)
    ]
    result = {path: value for path, value in (live | wanted).items() if value is not None}
    return ObjectChange(it, record, taken, applied, result, conflicts, returned)


def overrides(it: WantedObject, paths: Iterable[str]) -> dict[str, OverriddenField]:
    """What to record of other owners' fields before `off` replaces them."""
    return {
        path: OverriddenField(
            value=it.live[path],
            owners=[o for o in owners_with_operations(it.before, path) if o[0] != CHART_MANAGER],
        )
        for path in sorted(paths)
    }


def _restorable(
    last: AppliedValues, others: dict[str, set[str]], required: Fields
) -> tuple[dict[str, list[Owner]], dict[str, OverriddenField]]:
    """Of the overridden fields that no other owner has set since: those that return, and those that wait."""
    returned, waiting = {}, {}
    for path, earlier in last.overridden.items():
        if path in others:
            continue
        if required.get(path, earlier.value) == earlier.value:
            returned[path] = earlier.owners + [(CHART_MANAGER, "Apply")] * (path in required)
        else:
            waiting[path] = earlier
    return returned, waiting


def other_owners(it: WantedObject, last: AppliedValues) -> dict[str, set[str]]:
    """The fields that a person or another tool has set, with their managers."""
    return {
        path: who
        for path, value in it.live.items()
        if (who := _other_owners(path, value, owners(it.before, path), last))
    }


def _other_owners(path: str, value: object, held: set[str], last: AppliedValues) -> set[str]:
    """Earlier Jobs wrote under the name of a person's `connect`, and also applied other owners' fields.

    So that name is another owner only of a setting that it alone has made since the first record.
    """
    if held == {FIELD_MANAGER} and last.inherited.get(path) != value and path != "endpoints":
        return held
    return held - {FIELD_MANAGER, CHART_MANAGER}


def _from_host(it: WantedObject, last: AppliedValues) -> Fields:
    """Only a change on the host changes an existing connection, so a removed field stays removed."""
    if it.found is None or not it.before:
        return it.found or {}
    changed: Fields = {p: None for p in last.found.keys() - it.found.keys() if is_below(p, "tls")}
    for path, value in it.found.items():
        if is_below(path, *_ACCESS):
            if path == "endpoints" or last.found.get(path) != value:
                changed[path] = value
        elif path not in (*last.found, *it.live, *_ONLY_NEW):
            changed[path] = value
    return changed


def _protected(it: WantedObject, base: Fields) -> Fields:
    """The setup of `connect --policy`, which keeps an existing schedule, rule and interval."""
    if it.is_policy:
        return base | dict.fromkeys(STOPS)
    return base | {path: value for path, value in it.preset.items() if not acts(base.get(path))}


def _required(
    it: WantedObject, values: ChartValues, last: AppliedValues, base: Fields, *, protects: bool
) -> Fields:
    """The fields that the mode and the values ask for; None for one that must be unset."""
    required: Fields = dict.fromkeys(_PROTECTION, True) if protects and not it.is_policy else {}
    required |= {path: value for path, value in it.flags.items() if last.flags.get(path) != value}
    removed = [path for path, value in it.values.items() if value == ""]
    if it.values.get("rule.all"):
        removed.append("rule")  # it excludes the thresholds
    required |= {path: None for path in (*it.live, *base, *it.preset) if is_below(path, *removed)}
    required |= {path: value for path, value in it.values.items() if value != ""}
    if not values.mode.is_passive:
        return required
    if it.is_policy:
        return required | {"dryRun" if values.mode is ConnectMode.OBSERVE else "suspend": True}
    return required | dict.fromkeys(ACTIONS)
