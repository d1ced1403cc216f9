"""Remembers whether another controller works on an EtcdDefrag or an EtcdDefragPolicy, and posts Events.

The controllers of both kinds track their objects as `SharedObject`s. `authority.py` decides what follows.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.handlers.runtime.authority import Deferral
from etcdmaint.handlers.runtime.controller import Tracked
from etcdmaint.handlers.runtime.other_controller import (
    OTHER_CONTROLLER,
    conflict_warning,
    status_writer,
    status_written,
)
from etcdmaint.kube.client import Json
from etcdmaint.kube.events import EventSink


@dataclass(slots=True, eq=False, kw_only=True)
class SharedObject(Tracked):
    """An object of a kind that another controller may serve too."""

    other_writer: str = ""
    """The field manager that was seen to write its status, other than ours."""
    other_written: datetime | None = None
    """When such a manager last changed the status."""
    deferral: Deferral | None = None
    """Why this operator currently writes nothing to the object, if it does not."""

    def note_writer(self, obj: Json, events: EventSink) -> bool:
        """Record another writer of the status in this version. Return whether it is the first that was seen.

        For the first one, a Warning is posted if that controller would misread the object.
        """
        writer = status_writer(obj)
        self.other_written = max(
            filter(None, (self.other_written, status_written(obj))), default=None
        )
        if self.other_writer or not writer:
            return False
        self.other_writer = writer
        if warning := conflict_warning(obj, writer):
            events.post(self.ref, EventSeverity.WARNING, "OtherControllerConflict", warning)
        return True

    def defer(self, deferral: Deferral | None, events: EventSink) -> bool:
        """Record why the object is left alone, or None. For a new reason, post an Event and return True."""
        before = self.deferral
        self.deferral = deferral
        if deferral is None or (before and before.message == deferral.message):
            return False
        severity = EventSeverity.WARNING if deferral.seconds is None else EventSeverity.NORMAL
        events.post(self.ref, severity, "DefragDeferred", f"{OTHER_CONTROLLER}: {deferral.message}")
        return True
