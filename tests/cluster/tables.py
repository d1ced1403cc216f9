"""Reads the tables that `kubectl get` prints."""

import re


def only_row(table: str) -> dict[str, str]:
    """Return the cells of a table's only row, by the titles above them. A cell can be empty."""
    header, row = table.splitlines()
    # A title can have single spaces, as LAST SCHEDULE does.
    titles = list(re.finditer(r"\S+(?: \S+)*", header))
    ends = [*(title.start() for title in titles[1:]), None]
    return {
        title[0]: row[title.start() : end].strip() for title, end in zip(titles, ends, strict=True)
    }
