"""Warns of a size such as `200m`, which Kubernetes reads as a fifth of a byte and not as megabytes.

The object stays valid, because refusing it would stop the maintenance that it asks for.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from etcdmaint.api.objects import part_of
from etcdmaint.api.vocabulary import Severity
from etcdmaint.errors import InvalidInput
from etcdmaint.handlers.runtime.controller import Tracked
from etcdmaint.kube.client import Json
from etcdmaint.kube.events import EventSink
from etcdmaint.quantities import mistaken_unit

SIZE_FIELDS = (
    "spec.rule.freeSpaceAbove",
    "spec.rule.minReclaim",
    "spec.volumeSize",
    "spec.quotaBackendBytes",
)
"""The fields of the type `api.fields.Size`, in runs, policies and connections."""


def warn_of_sizes(tracked: Tracked, events: EventSink, next_step: str = "") -> None:
    """Post one Warning on the object for each mistaken size that this process has not yet reported."""
    mistakes = tuple(_mistakes(tracked.obj))
    for mistake in mistakes:
        if mistake not in tracked.reported_sizes:
            message = f"{mistake}. {next_step}" if next_step else mistake
            events.post(tracked.ref, Severity.WARNING, "SizeTooSmall", message)
    tracked.reported_sizes = mistakes


def _mistakes(obj: Json) -> Iterator[str]:
    for path in SIZE_FIELDS:
        *parents, name = path.split(".")
        # A size that cannot be read makes the spec invalid, which the status reports.
        with suppress(InvalidInput):
            if mistake := mistaken_unit(part_of(obj, *parents).get(name)):
                yield f"{path}: {mistake}"
