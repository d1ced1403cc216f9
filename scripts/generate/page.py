"""The tables and the command that the generators of a page share."""

import sys
from pathlib import Path


def table_head(*titles: str) -> str:
    """The first two lines of a Markdown table."""
    return table_row(*titles) + "|---" * len(titles) + "|\n"


def table_row(*cells: str) -> str:
    """One line of a Markdown table."""
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"


def write_or_check(path: Path, text: str) -> int:
    """Write the page; with --check, only say whether it is current. Return the exit code."""
    if "--check" not in sys.argv[1:]:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, "utf-8")
    elif not path.exists() or path.read_text("utf-8") != text:
        print(f"{path.name} is out of date; run `make docs`")
        return 1
    return 0
