"""Reads a scan that was saved as JSON, and writes one as CSV."""

from __future__ import annotations

import csv
import json
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from etcdmaint.cli.exits import one_line
from etcdmaint.errors import InvalidInput
from etcdmaint.files import read_whole
from etcdmaint.storage.groups import By, Group

if TYPE_CHECKING:
    from etcdmaint.cli.scan_report import ScannedResource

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


def print_csv(resources: Iterable[ScannedResource]) -> None:
    """Write a line for each form of each resource."""
    writer = csv.writer(sys.stdout, lineterminator="\n")
    writer.writerow(["resource", "content", "provider", "key_name", "values", "bytes"])
    for row in resources:
        for form in sorted(row.forms, key=lambda one: (one.content, one.provider, one.key_name)):
            names = (row.resource, form.content, form.provider, form.key_name)
            writer.writerow([*map(_cell, names), form.values, form.bytes])


def _cell(text: str) -> str:
    """Keep a spreadsheet from running the text as a formula."""
    text = one_line(text)
    return f"'{text}" if text.startswith(("=", "+", "-", "@")) else text
