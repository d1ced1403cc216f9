"""Finds the fields that a person or another tool has set in the chart's objects. Pure.

Those are the *other owners*, by `metadata.managedFields`. The chart's Job leaves their settings alone, or
reports a conflict. Only the mode `off` (the chart's value connect.mode) overrides them, because it promises
that etcd is not changed. It gives them back when it ends.

`managed` is the object: `managed.live_object` as the API server has it now, and `managed.live_fields` the
fields of that spec by path.
`last_record` is the record in which the last Job has stored what it applied.

The Job writes as CHART_MANAGER, and `etcdmaint connect` as FIELD_MANAGER. `last_record.inherited` is
what the latter had set before the first record.
A *patch* is another owner's setting from after the Job applied a value.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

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


def fields_set_by_others(
    managed: ManagedObject, last_record: LastAppliedRecord
) -> dict[str, set[str]]:
    """The fields that a person or another tool has set, with their managers."""
    return {
        path: managers
        for path, value in managed.live_fields.items()
        if (
            managers := _other_owners(
                path, value, field_managers(managed.live_object, path), last_record
            )
        )
    }


def _other_owners(
    path: str, value: object, managers: set[str], last_record: LastAppliedRecord
) -> set[str]:
    """Return those of a field's managers that count as other owners.

    FIELD_MANAGER may be a person's `etcdmaint connect`. But the Jobs of earlier releases wrote under that name
    too, also to other owners' fields. So it counts only if it is the field's sole manager, and the value is not
    `inherited` from before the first record. It never counts for the endpoints, which the Job takes from the
    host again.
    """
    if (
        managers == {FIELD_MANAGER}
        and last_record.inherited.get(path) != value
        and path != "endpoints"
    ):
        return managers
    return managers - {FIELD_MANAGER, CHART_MANAGER}


def describe_conflict(managed: ManagedObject, managers: set[str], path: str, value: object) -> str:
    """Say who has set a field, and what the values ask for instead."""
    who = " and ".join(sorted(managers))
    asked = "remove it" if value is None else f"ask for {json.dumps(value)}"
    return f"{who} has set spec.{path} to {json.dumps(managed.live_fields[path])}, but the values {asked}"


def displaced_by_rule(managed: ManagedObject, kept: SpecFields, fields: SpecFields) -> SpecFields:
    """Return the fields of a rule that must stay unset, because a patch in `kept` has replaced them.

    `rule.all` and the thresholds exclude each other, so a patch that sets one has removed the other.
    `fields` are the settings that the values ask for and that yield to a patch. `kept` are those of them that
    another owner has set differently.
    """
    removed = [
        path for path in fields if is_below(path, "rule") and path not in managed.live_fields
    ]
    patched = [path for path in kept if is_below(path, "rule")]
    return {path: None for path in removed for other in patched if "rule.all" in (path, other)}


def values_and_managers(managed: ManagedObject, paths: Iterable[str]) -> dict[str, OverriddenField]:
    """What to record of other owners' fields before `off` replaces them."""
    return {
        path: OverriddenField(
            value=managed.live_fields[path],
            owners=[
                o
                for o in owners_with_operations(managed.live_object, path)
                if o[0] != CHART_MANAGER
            ],
        )
        for path in sorted(paths)
    }


def split_overridden_fields(
    last_record: LastAppliedRecord, others: dict[str, set[str]], required: SpecFields
) -> tuple[dict[str, list[Owner]], dict[str, OverriddenField]]:
    """Sort the fields that `off` has overridden into those that go back to their owners, and those that wait.

    A field waits while the values require another setting. One that another owner has set since is dropped.
    """
    returned = {}
    waiting = {}
    for path, earlier in last_record.overridden.items():
        if path in others:
            continue
        if required.get(path, earlier.value) == earlier.value:
            # If the values ask for the same setting, the Job stays an owner too.
            returned[path] = earlier.owners + [(CHART_MANAGER, "Apply")] * (path in required)
        else:
            waiting[path] = earlier
    return returned, waiting
