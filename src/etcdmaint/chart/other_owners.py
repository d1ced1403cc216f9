"""Finds the fields that a person or another tool has set in the Helm chart's objects. Does no I/O.

The chart's Job must not silently undo what others have set, so it reads from `metadata.managedFields` who owns
each field of a spec. The Job itself writes as CHART_MANAGER, and the command `etcdmaint connect` as
FIELD_MANAGER.

`connect.mode=off` promises that etcd is not changed, so it overrides even the settings of others. The Job notes
them in its record, an annotation on the object, and gives them back when that mode ends.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import NamedTuple

from etcdmaint.chart.change import (
    ManagedObject,
)
from etcdmaint.chart.fields import (
    Owner,
    SpecFields,
    field_managers,
    is_below,
    owners_with_operations,
)
from etcdmaint.chart.model import (
    CHART_MANAGER,
    LastAppliedRecord,
    OverriddenField,
)
from etcdmaint.kube.resources import FIELD_MANAGER


class OverridesByOff(NamedTuple):
    """The settings of others that the mode `off` has replaced, by their path."""

    ending: dict[str, list[Owner]]
    """The fields that get their earlier setting back now, with the field managers that own them afterwards."""
    in_force: dict[str, OverriddenField]
    """The settings that stay replaced, and so stay in the record."""


def fields_set_by_others(
    managed: ManagedObject, last_record: LastAppliedRecord
) -> dict[str, set[str]]:
    """Return the fields that a person or another tool has set, with their field managers."""
    others = {}
    for path, value in managed.live_fields.items():
        managers = field_managers(managed.live_object, path)
        if managers == {FIELD_MANAGER} and _is_later_cli_change(path, value, last_record):
            others[path] = managers
        elif foreign_managers := managers - {FIELD_MANAGER, CHART_MANAGER}:
            others[path] = foreign_managers
    return others


def _is_later_cli_change(path: str, value: object, last_record: LastAppliedRecord) -> bool:
    """Return whether a field that only FIELD_MANAGER owns counts as a person's setting.

    The Jobs of earlier releases wrote under that name too. The first record lists as `inherited` what the name
    owned by then, so only a different value shows that a person has run `etcdmaint connect` since. The
    endpoints never count, because the Job reads them from the control-plane host each time.
    """
    return last_record.inherited.get(path) != value and path != "endpoints"


def describe_conflict(managed: ManagedObject, managers: set[str], path: str, value: object) -> str:
    """Say who has set a field, and what the values ask for instead."""
    who = " and ".join(sorted(managers))
    asked = "remove it" if value is None else f"ask for {json.dumps(value)}"
    return f"{who} has set spec.{path} to {json.dumps(managed.live_fields[path])}, but the values {asked}"


def displaced_by_rule(
    managed: ManagedObject, *, patched: SpecFields, patchable: SpecFields
) -> SpecFields:
    """Return the fields of a policy's rule that must stay unset (None), although the values ask for them.

    `rule.all` and the thresholds exclude each other. If the values set a threshold and a person switches to
    `rule.all`, that person has to remove the threshold, and putting it back would make the rule invalid.

    `patchable` are the values that others may change, and `patched` those of them that others have changed.
    """
    patched_in_rule = [path for path in patched if is_below(path, "rule")]
    displaced: SpecFields = {}
    for path in patchable:
        was_removed = is_below(path, "rule") and path not in managed.live_fields
        excludes_a_patch = bool(patched_in_rule) if path == "rule.all" else "rule.all" in patched
        if was_removed and excludes_a_patch:
            displaced[path] = None
    return displaced


def values_and_managers(managed: ManagedObject, paths: Iterable[str]) -> dict[str, OverriddenField]:
    """Return the current values and owners of these fields, to be recorded before `off` replaces them."""
    return {
        path: OverriddenField(
            value=managed.live_fields[path],
            owners=[
                (manager, operation)
                for manager, operation in owners_with_operations(managed.live_object, path)
                if manager != CHART_MANAGER
            ],
        )
        for path in sorted(paths)
    }


def split_overridden_fields(
    last_record: LastAppliedRecord, other_owners: dict[str, set[str]], enforced: SpecFields
) -> OverridesByOff:
    """Decide for each setting that `off` has replaced earlier whether it goes back to its owners now.

    `enforced` are the fields that the chart's values, including the mode, demand now. A setting goes back
    unless they demand a different one.
    """
    overrides = OverridesByOff(ending={}, in_force={})
    for path, earlier in last_record.overridden.items():
        if path in other_owners:
            continue  # Someone has set the field again since, so the earlier setting is obsolete.
        if path not in enforced:
            overrides.ending[path] = list(earlier.owners)
        elif enforced[path] == earlier.value:
            # The values ask for the same setting, so the Job stays an owner too.
            overrides.ending[path] = [*earlier.owners, (CHART_MANAGER, "Apply")]
        else:
            overrides.in_force[path] = earlier
    return overrides
