"""Tells by an object's status whether it has finished for good. Pure.

Succeeded can also mean that something is installed, and works. So a kind that is not listed here must also
tell when it has ended.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

Status = Mapping[str, Any]
Sign = Callable[[Status], str]
"""Returns the word with which an object has finished, or ""."""

PODS: Final = ("", "pods")
JOBS: Final = ("batch", "jobs")
SIGNING_REQUESTS: Final = ("certificates.k8s.io", "certificatesigningrequests")

_ENDED_AT: Final = ("completionTime", "completionTimestamp", "finishedAt")
_FINAL: Final = ("Succeeded", "Complete", "Completed", "Failed")
_OVER: Final = re.compile(
    "succe(ss|ssful|eded)|completed?|finished|done|fail(ed|ure)|error|skipped|cancell?ed|terminated|",
    re.IGNORECASE,
)
_UNDER_WAY: Final = re.compile("activ|pending|progress|restart|retr|running|waiting", re.IGNORECASE)


def _state(*path: str, final: str) -> Sign:
    def sign(status: Status) -> str:
        found: Any = status
        for name in path:
            found = found.get(name) or {}
        return str(found) if found in final.split() else ""

    return sign


def _conditions(status: Status) -> dict[str, str]:
    return {each.get("type"): each.get("status") for each in status.get("conditions") or ()}


def _condition(*final: str) -> Sign:
    def sign(status: Status) -> str:
        conditions = _conditions(status)
        return next((each for each in final if conditions.get(each) == "True"), "")

    return sign


def _of_tekton(status: Status) -> str:
    return {"True": "Succeeded", "False": "Failed"}.get(
        _conditions(status).get("Succeeded", ""), ""
    )


def _of_signing_request(status: Status) -> str:
    return "Issued" if status.get("certificate") else _condition("Denied", "Failed")(status)


def _of_certificate_request(status: Status) -> str:
    told = ((each.get("type"), each.get("reason")) for each in status.get("conditions") or ())
    return "Failed" if ("Ready", "Failed") in told else _of_signing_request(status)


# Sources: each project's API types.
_SIGNS: Final[Mapping[tuple[str, str], Sign]] = {
    PODS: _state("phase", final="Succeeded Failed"),
    JOBS: _condition("Complete", "Failed"),
    SIGNING_REQUESTS: _of_signing_request,
    ("acme.cert-manager.io", "orders"): _state("state", final="valid invalid expired errored"),
    ("argoproj.io", "workflows"): _state("phase", final="Succeeded Failed Error"),
    ("cert-manager.io", "certificaterequests"): _of_certificate_request,
    ("kueue.x-k8s.io", "workloads"): _condition("Finished"),
    ("sparkoperator.k8s.io", "sparkapplications"): _state(
        "applicationState", "state", final="COMPLETED FAILED"
    ),
    **{("tekton.dev", each): _of_tekton for each in ("customruns", "pipelineruns", "taskruns")},
    **{
        ("velero.io", each): _state(
            "phase", final="Completed PartiallyFailed Failed FailedValidation"
        )
        for each in ("backups", "restores")
    },
}


def can_finish(group: str, resource: str) -> bool:
    """Whether the signs of this resource are known."""
    return (group, resource) in _SIGNS


def final_state_of(group: str, resource: str, status: Status) -> str:
    """Return the word with which an object has finished, such as Failed. "" if that is not known."""
    try:
        return _SIGNS.get((group, resource), _of_any_kind)(status)
    except (TypeError, AttributeError, RecursionError):
        return ""


def _of_any_kind(status: Status) -> str:
    """An end time and a final word, while nothing says that it runs again."""
    true = (name for name, holds in _conditions(status).items() if holds == "True")
    if not any(map(status.get, _ENDED_AT)) or any(map(_UNDER_WAY.search, true)):
        return ""
    if not all(map(_OVER.fullmatch, _states({**status, "conditions": ()}))):
        return ""
    if told := [str(status[name]).capitalize() for name in ("phase", "state") if status.get(name)]:
        return told[0] if set(told) <= set(_FINAL) else ""
    return _condition(*_FINAL)(status)


def _states(part: Any) -> Iterator[str]:
    """Yield the phases and states at any depth."""
    if isinstance(part, list):
        for each in part:
            yield from _states(each)
    elif isinstance(part, dict):
        for name, each in part.items():
            if each and name in ("active", "running", "waiting"):  # A count, or a container's state
                yield name
            elif not isinstance(each, str):
                yield from _states(each)
            elif name.lower().endswith(("phase", "state", "status")):
                yield each
