"""Makes the site's search lead from an error message to its runbook.

Zensical ranks a match in a title first. So each message in the table of the runbooks becomes the title of
one more entry in the index.
"""

from __future__ import annotations

import json
import posixpath
import re
import subprocess
from collections.abc import Iterator
from html import escape
from pathlib import Path

OTHER_WORDS = {
    "etcd full": "runbooks/NoSpaceAlarm/",
    "Disk full": "runbooks/VolumeFull/",
    "Lost quorum": "runbooks/LostMajority/",
    "Stop the operator": "how-to/pause/",
}
"""What people type for a page whose title says it otherwise."""

ROW = re.compile(r"(?m)^\| (`.*`) \| \[[^]]+\]\(([^)]+)\) \|$")
KUBECTL = "Error from server"


def location(link: str) -> str:
    """Return the address on the site of a path below docs/, with its anchor."""
    return posixpath.normpath(link).replace("README.md", "").replace(".md", "/")


def runbooks_under(heading: str, runbooks: str) -> dict[str, str]:
    """Return each message or alert of that section's table, with the address of its runbook."""
    section = runbooks.split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return {
        words: location(f"runbooks/{link}")
        for cell, link in ROW.findall(section)
        for words in re.findall(r"`([^`]+)`", cell)
    }


def shortcuts(runbooks: str) -> dict[str, str]:
    """Return all that must lead to one page first, with that page's address."""
    messages = runbooks_under("Error messages", runbooks)
    return messages | runbooks_under("The alerts", runbooks) | OTHER_WORDS


def adapt(site: Path, configuration: str, runbooks: str) -> None:
    """Add the shortcuts to a site's index, and take the contributors' pages out."""
    file = site / "search.json"
    index = json.loads(file.read_text("utf-8"))
    pages = re.findall(r"\S+\.md", configuration.split("- For contributors:")[1])
    hidden = set(map(location, pages))
    kept = [each for each in index["items"] if _page(each["location"]) not in hidden]
    by_location = {each["location"]: each for each in kept}
    headings = {(_page(each["location"]), each["title"]) for each in kept}
    added = []
    for words, address in shortcuts(runbooks).items():
        # A section of that name is the better place to land.
        if any(page == address and words in title.split(", ") for page, title in headings):
            continue
        target = by_location[address]
        text = f"See: {target['title']}."
        if words.startswith("etcdserver:"):
            # An entry is found only if it has every word that was pasted.
            text += f" kubectl may put <code>{KUBECTL}</code> before this message."
        added.append(target | {"title": escape(words), "text": f"<p>{text}</p>"})
    file.write_text(json.dumps(index | {"items": added + kept}), "utf-8")


def misses(site: Path, runbooks: str) -> Iterator[str]:
    """Ask the site's own search, and yield a line for each query that leads elsewhere first."""
    wanted = shortcuts(runbooks)
    for words, address in tuple(wanted.items()):
        if words.startswith("etcdserver:"):
            forms = (f"{KUBECTL}: {words}", words.partition(": ")[2], words.rpartition(": ")[2])
            wanted |= dict.fromkeys(forms, address)
    (worker,) = site.glob("assets/javascripts/workers/search.*.js")
    script = Path(__file__).with_suffix(".cjs")
    command = ["node", str(script), str(worker), str(site / "search.json"), *wanted]
    found = json.loads(subprocess.check_output(command, timeout=120))
    for (query, address), first in zip(wanted.items(), found, strict=True):
        if first is None or address not in (first, _page(first)):
            yield f"a search for {query!r} leads to {first or 'nothing'}, and not to {address}"


def _page(address: str) -> str:
    return address.partition("#")[0]
