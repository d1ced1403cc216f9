"""Sends objects to a real API server, and compares its verdicts with a table of cases."""

import json
from collections.abc import Sequence
from typing import Any

from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.kubeapi import ApiError
from tests.unit.api.cases import Case, manifest

Kind = tuple[str, str, str]


def path(kind: Kind, namespace: str, name: str = "") -> str:
    api_version, _, plural = kind
    return f"/apis/{api_version}/namespaces/{namespace}/{plural}" + (f"/{name}" if name else "")


def send(
    plane: ControlPlane, kind: Kind, namespace: str, spec: Any, query: str = ""
) -> dict[str, Any]:
    """Create an object as a strict client does."""
    api_version, name, _ = kind
    return plane.api.request(
        "POST",
        f"{path(kind, namespace)}?fieldValidation=Strict{query}",
        manifest(api_version, name, namespace, spec),
    )


def refusal(error: ApiError) -> tuple[list[str], str]:
    """The fields that a refusal names, and its text."""
    answer = json.loads(str(error).partition(": ")[2])
    causes = answer.get("details", {}).get("causes", [])
    return [cause.get("field", "") for cause in causes], answer["message"]


def misjudged(plane: ControlPlane, kind: Kind, namespace: str, case: Case) -> str | None:
    """What is wrong with the API server's verdict, None where it is that of the table."""
    try:
        send(plane, kind, namespace, case.spec, "&dryRun=All")
    except ApiError as error:
        fields, text = refusal(error)
        if case.field is None:
            return f"refused: {text}"
        if error.status not in (400, 422) or case.says not in text:
            return f"refused in other words: {text}"
        # A field that is not in the schema is named in the text alone.
        if case.field not in fields and f'"{case.field}' not in text:
            return f"names {fields}, not {case.field}: {text}"
    else:
        if case.field is not None:
            return "accepted"
    return None


def check(plane: ControlPlane, kind: Kind, namespace: str, cases: Sequence[Case]) -> None:
    verdicts = {case.name: misjudged(plane, kind, namespace, case) for case in cases}
    assert {name: verdict for name, verdict in verdicts.items() if verdict} == {}


def write_status(
    plane: ControlPlane, kind: Kind, namespace: str, status: dict[str, Any]
) -> dict[str, Any]:
    return plane.api.request(
        "PATCH",
        f"{path(kind, namespace, 'case')}/status?fieldValidation=Strict",
        {"status": status},
    )


CONDITION = {
    "type": "Progressing",
    "status": "True",
    "reason": "Queued",
    "message": "",
    "observedGeneration": 1,
    "lastTransitionTime": "2026-11-29T12:00:00Z",
}
