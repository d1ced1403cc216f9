"""Reads the JSON of an earlier scan, of any release, for `storage scan --since`."""

import json
from pathlib import Path
from typing import Any

from etcdmaint.errors import InvalidInput
from etcdmaint.files import NOT_TEXT, read_whole
from etcdmaint.keyspace import key_stem
from etcdmaint.storage.bounded_counts import ValueCount
from etcdmaint.storage.groups import Group, GroupBy

_MAX_REPORT_BYTES = 64 << 20


class TopLevelScan(dict[Group, int]):
    """A scan of 0.1.0, which grouped other applications' keys by their top-level folder."""

    def regroup(self, counts: dict[Group, ValueCount]) -> dict[Group, ValueCount]:
        """Sum up today's subtrees by the folders of this scan, so that the two can be compared."""
        folders = [group for group in self if group.resource.endswith("/")]
        folders.sort(key=lambda group: -len(group.resource))
        sums: dict[Group, ValueCount] = {}
        for group, count in counts.items():
            inside = (each for each in folders if group.resource.startswith(each.resource))
            into = group if group in self else next(inside, group)
            sums[into] = sums.get(into, ValueCount()) + count
        return sums


def _top_level(rows: dict[Group, int], foreign: set[str]) -> TopLevelScan:
    """Convert the rows of 0.1.0. A foreign key without a folder is grouped as today: `job-17` as `job-`."""
    scan = TopLevelScan()
    for group, size in rows.items():
        flat = group.resource in foreign and "/" not in group.resource[1:]
        into = Group(key_stem(group.resource.encode()).decode()) if flat else group
        scan[into] = scan.get(into, 0) + size
    return scan


def _group_and_size(row: dict[str, Any]) -> tuple[Group, int]:
    """Read one row. Raises ValueError, TypeError and KeyError if no scan can have written it."""
    names = (row["resource"], row["namespace"], row["owner"])
    if not all(isinstance(each, str) for each in names) or not 0 <= row["bytes"] < 1 << 63:
        raise ValueError("a name or the size is invalid")
    return Group(*names), int(row["bytes"])


def read_earlier(path: Path, by: GroupBy) -> dict[Group, int]:
    """Read the bytes of each group from an earlier scan's JSON. Raises InvalidInput."""
    data = read_whole(path, field="--since", max_bytes=_MAX_REPORT_BYTES, name=str(path))
    try:
        document = json.loads(data)
        if "groups" not in document and "member" in document:
            # The first release counted by resource only.
            groups = [row | {"namespace": "", "owner": ""} for row in document["resources"]]
            document = {"by": GroupBy.RESOURCE, "groups": groups, "resources": groups}
        rows = dict(map(_group_and_size, document["groups"]))
        if "member" not in document:
            # Only 0.2.0 and later write both `groups` and `member`.
            resources = document.get("resources", ())
            rows = _top_level(rows, {row["resource"] for row in resources if not row["known"]})
        earlier = GroupBy(document["by"])
    except UnicodeDecodeError:
        raise InvalidInput("--since", f"{path} {NOT_TEXT}") from None
    except ValueError, TypeError, LookupError, RecursionError:
        raise InvalidInput("--since", f"{path} is not what `storage scan -o json` writes") from None
    if earlier is not by:
        raise InvalidInput("--since", f"{path} was written with --by {earlier}: use the same")
    return rows
