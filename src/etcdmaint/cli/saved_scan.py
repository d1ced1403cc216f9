"""Reads a scan that was saved as JSON."""

from __future__ import annotations

import json
from pathlib import Path

from etcdmaint.errors import InvalidInput
from etcdmaint.files import read_whole
from etcdmaint.storage.groups import By, Group

_MOST_OF_A_REPORT = 64 << 20


def read_earlier(path: Path, by: By) -> dict[Group, int]:
    """Read the bytes of each group from an earlier scan's JSON. Raises InvalidInput."""
    data = read_whole(path, field="--since", most=_MOST_OF_A_REPORT, name=str(path))
    try:
        found = json.loads(data)
        if "groups" not in found and "member" in found:
            # The first release counted by resource only.
            groups = [row | {"namespace": "", "owner": ""} for row in found["resources"]]
            found = {"by": By.RESOURCE, "groups": groups}
        rows = {
            Group(row["resource"], row["namespace"], row["owner"]): int(row["bytes"])
            for row in found["groups"]
        }
        earlier = By(found["by"])
    except (ValueError, TypeError, LookupError, RecursionError):
        raise InvalidInput("--since", f"{path} is not what `storage scan -o json` writes") from None
    if earlier is not by:
        raise InvalidInput("--since", f"{path} was written with --by {earlier}: use the same")
    return rows
