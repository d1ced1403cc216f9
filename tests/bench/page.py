"""What the benchmarks share: tables in Markdown, and which installations of etcdmaint they measure."""

import os
import sys
from collections.abc import Iterable, Sequence


def installations() -> dict[str, str]:
    """The Python of each etcdmaint to be measured, by the name that tables give it.

    ETCDMAINT_BEFORE names the Python of an environment that has an earlier one, to compare both in one run.
    """
    found = {"etcdmaint": sys.executable}
    if before := os.environ.get("ETCDMAINT_BEFORE"):
        found["etcdmaint before"] = before
    return found


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """A table with a head."""
    lines = ["| " + " | ".join(head) + " |", "|" + "---|" * len(head)]
    lines += ["| " + " | ".join(row) + " |" for row in rows]
    return "\n".join(lines)
