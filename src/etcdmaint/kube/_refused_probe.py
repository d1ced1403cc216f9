"""The words for a probe that RBAC has refused. They pass through a condition, where only text is left."""

from __future__ import annotations

from typing import Final

from etcdmaint.compression.gateway_policy import PROBE

GRANT_PROBE: Final = "Add the refused resource to the chart's value compression.probedResources"
_END: Final = f"named {PROBE} is missing"


def refusal_of(resource: str) -> str:
    """Name the missing right. It is the operator's, or that of whoever runs `diagnose`."""
    return f"the right to get and list {resource} {_END}"


def has_refusal(faults: str) -> bool:
    """Whether one of these faults is a refused probe."""
    return _END in faults
