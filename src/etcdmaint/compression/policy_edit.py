"""Changes what the entries of a policy say about one resource, and leaves all others as they are."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

Entry = dict[str, Any]
"""An entry of `spec.resources`."""


def without(entries: Iterable[Entry], resource: str) -> list[Entry]:
    """Remove every name of a resource, and the entries that are empty then."""
    spellings = {resource, f"{resource}."}
    if resource == "events":
        spellings.add("events.events.k8s.io")
    reduced = (
        {**entry, "resources": [name for name in entry["resources"] if name not in spellings]}
        for entry in entries
    )
    return [entry for entry in reduced if entry["resources"]]


def with_entry(
    entries: Iterable[Entry], resource: str, algorithm: str, min_size: str | None = None
) -> list[Entry]:
    """Give a resource an entry of its own. It comes first, since the first entry that matches counts."""
    entry: Entry = {"resources": [resource], "algorithm": algorithm}
    if min_size is not None:
        entry["minSize"] = min_size
    return [entry, *without(entries, resource)]
