"""The fields that a person or another tool has set, and those of them that `off` overrides."""

from __future__ import annotations

import json
from collections.abc import Iterable

from etcdmaint._chart.change import (
    WantedObject,
)
from etcdmaint._chart.fields import (
    Fields,
    Owner,
    is_below,
    owners,
    owners_with_operations,
)
from etcdmaint._chart.model import (
    CHART_MANAGER,
    AppliedValues,
    OverriddenField,
)
from etcdmaint.kube.resources import FIELD_MANAGER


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


def describe_conflict(it: WantedObject, managers: set[str], path: str, value: object) -> str:
    """Say who has set a field, and what the values ask for instead."""
    who = " and ".join(sorted(managers))
    asked = "remove it" if value is None else f"ask for {json.dumps(value)}"
    return f"{who} has set spec.{path} to {json.dumps(it.live[path])}, but the values {asked}"


def displaced_by_rule(it: WantedObject, kept: Fields, fields: Fields) -> Fields:
    """The removed fields that must stay unset beside a kept patch: `rule.all` excludes the thresholds."""
    removed = [path for path in fields if is_below(path, "rule") and path not in it.live]
    patched = [path for path in kept if is_below(path, "rule")]
    return {path: None for path in removed for other in patched if "rule.all" in (path, other)}


def overrides(it: WantedObject, paths: Iterable[str]) -> dict[str, OverriddenField]:
    """What to record of other owners' fields before `off` replaces them."""
    return {
        path: OverriddenField(
            value=it.live[path],
            owners=[o for o in owners_with_operations(it.before, path) if o[0] != CHART_MANAGER],
        )
        for path in sorted(paths)
    }


def restorable(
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
