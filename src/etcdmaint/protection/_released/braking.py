"""Names that `braking` offered in an earlier release. The operator uses none of them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from etcdmaint.api.brake import BrakeScope
from etcdmaint.api.protection import BrakeRecord, BrakeState
from etcdmaint.health.quota import NEARLY_FULL
from etcdmaint.protection._floods.braking import without_common_manager
from etcdmaint.protection._floods.flood import STEP, Flood

BRAKE_FROM: Final = 0.75
RENEW_FROM: Final = 0.70
LEAST_SHARE: Final = 0.1


def is_due(flood: Flood) -> bool:
    """Whether live data takes `BRAKE_FROM` of the quota, and is nearly full within an hour."""
    soon = flood.live + flood.rate * 3600 >= NEARLY_FULL * flood.quota
    return soon and flood.live >= BRAKE_FROM * flood.quota


def scope_of(flood: Flood) -> BrakeScope | None:
    """Return the narrowest scope that was seen to add `LEAST_SHARE` of the quota, or None."""
    if flood.added >= LEAST_SHARE * flood.quota:
        return without_common_manager(flood.source.scope)
    if flood.added_anywhere >= LEAST_SHARE * flood.quota:
        return without_common_manager(replace(flood.source.scope, namespace=""))
    return None


def can_test_user(flood: Flood) -> bool:
    """Whether the flood adds 3 % of the quota within ten minutes."""
    return flood.rate * 600 >= 3 * STEP * flood.quota


def given_up(records: Iterable[BrakeRecord], resource: str) -> BrakeRecord | None:
    """Return the record of a brake on this resource that was lifted or withdrawn."""
    closed = (each for each in records if each.state is not BrakeState.IN_FORCE)
    return next((each for each in closed if each.resource == resource), None)
