"""docs/getting-started.md and its exercise as a program: their commands, run on a node word for word.

The page shows what a newcomer types and sees, so the page itself is the test, and `make demo NODE=1`
is the page on a real node. A command is a line of a `console` block that begins with `$ `, or with `# `
where it needs root, with the lines that continue it (after a backslash, or in a here-document).
"""

import re
from collections.abc import Callable, Iterator
from pathlib import Path

GUIDE = Path(__file__).parents[2] / "docs" / "getting-started.md"
EXERCISE = GUIDE.parent / "how-to" / "try-on-a-test-cluster.md"

_BLOCK = re.compile(r"^```console\n(.*?)^```$", re.MULTILINE | re.DOTALL)
_HERE = re.compile(r"<<'?(\w+)'?")


def commands(section: str, page: str | None = None) -> Iterator[str]:
    """The commands of one section, in their order. Raises ValueError where it has none.

    Without a `page`, the section is one of the guide or of its exercise.
    """
    text = GUIDE.read_text() + EXERCISE.read_text() if page is None else page
    _, found, rest = text.partition(f"\n## {section}\n")
    blocks = _BLOCK.findall(rest.partition("\n## ")[0])
    if not found or not blocks:
        raise ValueError(f"the guide has no commands under {section!r}")
    for block in blocks:
        lines = iter(block.splitlines())
        for line in lines:
            if not line.startswith(("$ ", "# ")):
                continue  # what the command said
            command = line[2:]
            while _continues(command):
                command += "\n" + next(lines)
            yield command


def _continues(command: str) -> bool:
    here = _HERE.search(command)
    return command.endswith("\\") or bool(here and not command.endswith(f"\n{here[1]}"))


def make_something_to_reclaim(run: Callable[[str], str]) -> None:
    """Follow that section with `run`, which returns what a command has printed. Raises RuntimeError."""
    fill, compact = commands("Make something to reclaim")
    run(fill)
    said = run(compact)
    if "Compacted to revision" not in said:
        raise RuntimeError(f"the guide has compacted nothing: {said}")
