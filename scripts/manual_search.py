"""Makes the site's search lead from an error message to its runbook.

Zensical ranks a match in a title first. So each message in the table of the runbooks becomes the title of
one more entry in the index. Zensical also needs every word of a query. So manual_search.js, in the
search worker, takes the message out of a pasted line.
"""

import json
import posixpath
import re
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from html import escape
from pathlib import Path

OTHER_WORDS = {
    "etcd full": "runbooks/NoSpaceAlarm/",
    "Disk full": "runbooks/VolumeFull/",
    "Lost quorum": "runbooks/Members/#a-lost-majority",
    "Stop the operator": "how-to/pause/",
    "k3s does not start": "runbooks/NoSpaceAlarm/#the-server-exits-at-each-start",
    "evicted Pods": "runbooks/NoSpaceAlarm/",
}
"""What people type for a page whose title says it otherwise."""

LINES = (
    "Error: %s",
    "Error from server: %s",
    'Error from server (InternalError): error when creating "a/b.yaml": %s',
    (
        '{"level":"warn","ts":"2026-03-01T02:03:04.567Z","caller":"v3/retry_interceptor.go:63",'
        '"target":"etcd-endpoints://0xc0002/192.0.2.7:2379","error":"rpc error: code = Unknown desc = %s"}'
    ),
    (
        "E0301 02:03:04.567890       1 status.go:71] apiserver received an error that is not an "
        'metav1.Status: &errors.errorString{s:\\"%s\\"}'
    ),
    "2026-03-01 02:03:04.567890 W | %s (took 1.2s)",
    'Mar 01 02:03:04 server-1 k3s[1234]: time="2026-03-01T02:03:04Z" level=error msg="%s"',
    "ERRO[0094] Shutdown request received: %s",
    "[FIRING:1] %s (https://192.0.2.7:2379 kube-etcd critical)",
)
"""What etcdctl, kubectl, etcd, kube-apiserver, k3s and Alertmanager put around a message or an alert."""

ORDINARY = (
    "helm context deadline exceeded",
    "disarm NOSPACE",
    "exclude=NOSPACE",
    "when.noSpace",
    "quota",
)
"""Queries that are no pasted lines, though most contain a message. Their results must not change."""

ROW = re.compile(r"(?m)^\| (`.*`) \| \[[^]]+\]\(([^)]+)\).* \|$")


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


def messages(runbooks: str) -> dict[str, str]:
    """Return the error messages and the alerts in the tables' order, each with its runbook's address."""
    return runbooks_under("Error messages", runbooks) | runbooks_under("The alerts", runbooks)


def shortcuts(runbooks: str) -> dict[str, str]:
    """Return all that must lead to one page first, with that page's address."""
    # Of equal matches, Zensical takes the first. The table ends with the most common messages.
    errors = dict(reversed(runbooks_under("Error messages", runbooks).items()))
    return errors | messages(runbooks) | OTHER_WORDS


def adapt(site: Path, configuration: str, runbooks: str) -> None:
    """Add the shortcuts to a site's search, and take the contributors' pages out."""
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
        added.append(target | {"title": escape(words), "text": f"<p>See: {target['title']}.</p>"})
    # etcd's own log has the errors of its store without the first prefix.
    parts = [(each.removeprefix("etcdserver: mvcc: "), each) for each in messages(runbooks)]
    config = index["config"] | {"messages": parts}
    file.write_text(json.dumps(index | {"config": config, "items": added + kept}), "utf-8")
    worker = _worker(site)
    worker.write_text(f"{worker.read_text('utf-8')}\n{_script('.js').read_text('utf-8')}", "utf-8")


def misses(site: Path, runbooks: str) -> Iterator[str]:
    """Ask the site's own search, and yield a line for each query that leads elsewhere first."""
    wanted, errors = shortcuts(runbooks), runbooks_under("Error messages", runbooks)
    for words, address in messages(runbooks).items():
        forms = [line % words for line in LINES]
        if words in errors:
            forms.append(f"{words}: context deadline exceeded")
        if words.startswith("etcdserver:"):
            ends = (words.partition(": ")[2], words.rpartition(": ")[2])
            # "no space" alone also begins the message of a full disk.
            forms += [end for end in ends if not any(each.startswith(end) for each in errors)]
            forms.append(f"{words}, possibly due to connection lost")
        wanted |= dict.fromkeys(forms, address)
    found = _first_results(_worker(site), site / "search.json", [*wanted, *ORDINARY])
    for query, address in wanted.items():
        if (first := found[query]) is None or address not in (first, _page(first)):
            yield f"a search for {query!r} leads to {first or 'nothing'}, and not to {address}"
    index = json.loads((site / "search.json").read_text("utf-8"))
    index["config"]["messages"] = []
    with tempfile.TemporaryDirectory() as folder:
        (plain := Path(folder, "search.json")).write_text(json.dumps(index), "utf-8")
        for query, first in _first_results(_worker(site), plain, ORDINARY).items():
            if first and found[query] != first:
                yield f"{query!r} is taken for a pasted line, and no longer leads to {first}"


def _first_results(worker: Path, index: Path, queries: Sequence[str]) -> dict[str, str | None]:
    command = ["node", str(_script(".cjs")), str(worker), str(index), *queries]
    found = json.loads(subprocess.check_output(command, timeout=120))
    return dict(zip(queries, found, strict=True))


def _worker(site: Path) -> Path:
    (worker,) = site.glob("assets/javascripts/workers/search.*.js")
    return worker


def _script(suffix: str) -> Path:
    return Path(__file__).with_suffix(suffix)


def _page(address: str) -> str:
    return address.partition("#")[0]
