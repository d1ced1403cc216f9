"""Exports what the controllers fail to do, so that an operator that can do nothing is not silent.

A fault of an object or of its etcd is left out: its conditions say so, and have alerts of their own.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Final

from etcdmaint.errors import EtcdmaintError
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import Conflict, KubeError
from etcdmaint.observability import metrics

NAMESPACE_FORBIDDEN: Final = "NamespaceForbidden"
"""The kind can be listed in only some of the watched namespaces."""
_LASTS: Final = 90.0
"""Seconds. What fails is repeated within 30, but the attempt that succeeds may be a run of an hour."""


def _own_failure(error: Exception) -> str:
    """Return the reason of an error that whoever runs the operator has to mend, or ""."""
    if not isinstance(error, EtcdmaintError):
        return "InternalError"
    if not isinstance(error, KubeError) or isinstance(error, Conflict):
        return ""
    # The API server checks a user's fields at each write, except at one of the status.
    invalid = error.cause.startswith("FieldValue") and "/status: " not in str(error)
    return "" if invalid or error.cause == "NamespaceTerminating" else error.reason


class ControllerFailures:
    """What one controller fails at. `installed` is None until the API has said whether it serves the kind."""

    def __init__(self, kind: str, deps: Dependencies) -> None:
        self.kind = kind
        self.installed: bool | None = None
        self._deps = deps
        self._list_reason = ""
        self._objects: dict[str, tuple[str, float]] = {}

    def note_list(self, reason: str = "") -> None:
        """Keep why a list has failed, or that it has not."""
        self._list_reason = reason
        if reason:
            metrics.CONTROLLER_ERRORS.labels(self.kind, "list", reason).inc()

    def note_attempt(self, uid: str, error: Exception | None = None) -> None:
        """Keep why the work for an object has failed, or that it has not."""
        self._objects.pop(uid, None)
        if error is not None and (reason := _own_failure(error)):
            self._objects[uid] = reason, self._deps.clock.monotonic()
            metrics.CONTROLLER_ERRORS.labels(self.kind, "reconcile", reason).inc()

    def present(self) -> Iterable[tuple[str, str, str]]:
        """Yield the operation, the reason and the object's UID of each failure that lasts."""
        if self._list_reason:
            yield "list", self._list_reason, ""
        for uid, (reason, at) in self._objects.items():
            if self._deps.clock.monotonic() - at < _LASTS:
                yield "reconcile", reason, uid


def export_failures(controllers: Iterable[tuple[ControllerFailures, int]]) -> None:
    """Show each kind once, however many controllers it has. Each comes with its number of objects."""
    failures: set[tuple[str, ...]] = set()
    kinds: dict[str, tuple[bool, int]] = {}
    for each, objects in controllers:
        failures.update((each.kind, *failure) for failure in each.present())
        if each.installed is not None:
            kinds[each.kind] = max((each.installed, objects), kinds.get(each.kind, (False, 0)))
    for labels, count in Counter(failure[:-1] for failure in failures).items():
        metrics.CONTROLLER_FAILING.show(count, *labels)
    for kind, (installed, objects) in kinds.items():
        metrics.KIND_INSTALLED.show(installed, kind)
        metrics.KIND_OBJECTS.show(objects, kind)
