"""Works out the fields that `kubectl get` shows of an EtcdConnection. Pure.

A CRD's column can only name one field. These fields repeat other parts of the status, so they are never a
reason for a write: an older CRD prunes them, and they would differ at every measurement.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import Any, Final

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.connection import ConnectionCondition, ConnectionMember
from etcdmaint.errors import NoDiskSpace, SpaceExceeded
from etcdmaint.protection._reasons import NotProtected
from etcdmaint.quantities import format_size

NO_COLUMNS: Final = dict.fromkeys(("size", "quota_used", "message"))

_OF_HOLD: Final = (NotProtected.HOLDS, NotProtected.LOG_IN_MEMORY, NoDiskSpace.reason)
_WRONG: Final = {
    ConnectionCondition.HEALTHY: ("False", "Unknown"),
    ConnectionCondition.REACHABLE: ("False",),
    ConnectionCondition.PROTECTED: ("False", "Unknown"),
    ConnectionCondition.COMPACTING: ("False",),
    ConnectionCondition.CLIENT_CERTIFICATE_EXPIRING: ("True",),
    ConnectionCondition.CHECKS_PASSED: ("False",),
    ConnectionCondition.ENDPOINTS_OUTDATED: ("True",),
}
"""The statuses with which each condition reports a problem, the most urgent condition first."""


def columns(
    members: Sequence[ConnectionMember], conditions: Sequence[Mapping[str, Any]]
) -> dict[str, str | None]:
    """Return the fields by their names in the model. `members` are of this measurement, not remembered."""
    found = {**NO_COLUMNS, "message": _message(conditions)}
    sizes = [
        (Fraction(each.db_size, each.quota) if each.quota else Fraction(0), each.db_size)
        for each in members
        if each.db_size
    ]
    if sizes:
        share, size = max(sizes)
        found |= {
            "size": format_size(size),
            "quota_used": f"{int(100 * share)}%" if share else None,
        }
    return found


def _message(conditions: Sequence[Mapping[str, Any]]) -> str | None:
    """Explain the most urgent problem, and name the others that have another reason."""
    by_reason: dict[str, Mapping[str, Any]] = {}
    for kind, statuses in _WRONG.items():
        if (each := find_condition(conditions, kind)) and each["status"] in statuses:
            by_reason.setdefault(each["reason"], each)
    if not by_reason:
        return (find_condition(conditions, ConnectionCondition.HEALTHY) or {}).get("message")
    first, *others = by_reason.values()
    if first["reason"] == SpaceExceeded.reason:
        # Why a full etcd stays full also says what to do.
        first, *others = sorted(by_reason.values(), key=lambda each: each["reason"] not in _OF_HOLD)
    text = f"{_title(first)}: {first['message']}"
    return f"{text.rstrip('.')}. Also {', '.join(map(_title, others))}." if others else text


def _title(condition: Mapping[str, Any]) -> str:
    return f"{condition['type']}={condition['status']} ({condition['reason']})"
