"""Build the manual as a site in build/site: `make site`.

The pages are written for GitHub. Zensical reads another dialect of Markdown and knows only docs/, so it
gets an adapted copy. The build fails if a page then has other lists, tables or code than on GitHub.
"""

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from html import escape
from itertools import zip_longest
from pathlib import Path

from markdown_it import MarkdownIt

from scripts import manual_search

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"
CONFIGURATION = ROOT / "mkdocs.yml"
SITE = ROOT / "build" / "site"

GITHUB = MarkdownIt("commonmark").enable("table")
MARKER = re.compile(r" *(?:[-*+]|\d+\.) +")
BLOCKS = {"fence", "table_open", "paragraph_open"}
LINK = re.compile(r"\[([^]]+)\]\((\.\./[^)#]*)(#[^)]*)?\)")
STRUCTURE = re.compile(r"<(/?(?:ol|ul|li|table|tr|td|pre|blockquote|h\d))\b")
COMMAND = re.compile(
    r"""^[$#][ ](
        (?:.*\\\n)*                          # lines that go on
        (?:.*<<'?(\w+)'?.*\n(?:.*\n)*?\2$|.*)  # the last one, with its here-document
    )""",
    re.MULTILINE | re.VERBOSE,
)


def missing_from_navigation(configuration: str) -> list[str]:
    """Return the pages that `nav` does not name. Zensical builds them, and says nothing."""
    named = re.findall(r"(?m)^ +- (?:.*: )?(\S+\.md)$", configuration)
    pages = (page.relative_to(DOCS).as_posix() for page in DOCS.rglob("*.md"))
    return sorted(set(pages) - set(named))


def with_wide_lists(text: str) -> str:
    """Indent what belongs to a list item by four spaces, and put an empty line between blocks."""
    lines = text.splitlines()
    result = list(lines)
    apart: set[int] = set()
    depth = 0
    for token in GITHUB.parse(text):
        if token.type == "list_item_open":
            first, end = token.map
            width = MARKER.match(lines[first]).end()
            result[first] = "    " * depth + lines[first].lstrip()
            depth += 1
            for number in range(first + 1, end):
                rest = re.sub(rf"^ {{0,{width}}}", "", lines[number])
                result[number] = "    " * depth + rest if rest else ""
        elif token.type == "list_item_close":
            depth -= 1
        elif token.type in BLOCKS:
            apart.add(token.map[0])
    for number in apart:
        if number and lines[number - 1].strip("> "):
            result[number] = "\n" + result[number]
    return "\n".join(result) + "\n"


def with_repository_links(text: str, page: Path, project: str | None) -> str:
    """Point each link that leaves docs/ at the repository. Without its URL, name the file."""

    def replace(link: re.Match[str]) -> str:
        target = (page.parent / link[2]).resolve()
        if target.is_relative_to(DOCS) or not target.exists():
            return link[0]
        path = target.relative_to(ROOT).as_posix()
        if project:
            return f"[{link[1]}]({project.rstrip('/')}/blob/HEAD/{path}{link[3] or ''})"
        return f"{link[1]} (`{path}`)"

    return LINK.sub(replace, text)


def first_difference(text: str, html: str) -> str | None:
    """Return the text at which a built page first has other blocks than on GitHub."""
    expected = GITHUB.render(text)
    built = html.partition("<article")[2].partition("</article>")[0]
    for wanted, found in zip_longest(STRUCTURE.finditer(expected), STRUCTURE.finditer(built)):
        if not wanted or not found or wanted[1] != found[1]:
            start = wanted.start() if wanted else len(expected) - 120
            return " ".join(re.sub(r"<[^>]*>", " ", expected[start:]).split())[:100]
    return None


def with_commands_to_copy(text: str, html: str) -> str:
    """Let the copy button of a console block take its commands, without prompts and output."""
    blocks = (token for token in GITHUB.parse(text) if token.type in ("fence", "code_block"))

    def replace(tag: re.Match[str]) -> str:
        block = next(blocks)
        commands = "\n".join(found[1] for found in COMMAND.finditer(block.content))
        if block.info != "console" or not commands:
            return tag[0]
        return f'{tag[0]} data-copy="{escape(commands)}"'

    return re.sub(r"<pre\b", replace, html)


def built_page(site: Path, page: Path) -> Path:
    """Return the file that Zensical makes of a page."""
    return site / manual_search.location(page.relative_to(DOCS).as_posix()) / "index.html"


def differences(site: Path) -> Iterator[str]:
    """Yield a line for each page that the site shows otherwise than GitHub."""
    for page in sorted(DOCS.rglob("*.md")):
        name = page.relative_to(DOCS)
        html = built_page(site, page).read_text("utf-8")
        if (place := first_difference(page.read_text("utf-8"), html)) is not None:
            yield f"docs/{name} differs from GitHub's rendering near: {place}"


def main() -> None:
    """Build the site, or exit with what is wrong."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--project", help="the repository's URL, for links that leave docs/")
    project = parser.parse_args().project
    if missing := missing_from_navigation(CONFIGURATION.read_text("utf-8")):
        sys.exit(f"add these pages to `nav` in {CONFIGURATION.name}: {', '.join(missing)}")
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        shutil.copy(CONFIGURATION, folder)
        shutil.copytree(DOCS, folder / "docs")
        for page in DOCS.rglob("*.md"):
            text = with_repository_links(page.read_text("utf-8"), page, project)
            (folder / page.relative_to(ROOT)).write_text(with_wide_lists(text), "utf-8")
        command = [sys.executable, "-m", "zensical", "build", "--strict"]
        if failed := subprocess.run(command, cwd=folder, check=False).returncode:
            sys.exit(failed)
        if wrong := list(differences(folder / "site")):
            sys.exit("\n".join(wrong))
        for page in DOCS.rglob("*.md"):
            built = built_page(folder / "site", page)
            html = with_commands_to_copy(page.read_text("utf-8"), built.read_text("utf-8"))
            built.write_text(html, "utf-8")
        runbooks = (DOCS / "runbooks" / "README.md").read_text("utf-8")
        manual_search.adapt(folder / "site", CONFIGURATION.read_text("utf-8"), runbooks)
        if shutil.which("node") is None:
            print("The search was not tried: that needs Node.js.")
        elif wrong := list(manual_search.misses(folder / "site", runbooks)):
            sys.exit("\n".join(wrong))
        shutil.rmtree(SITE, ignore_errors=True)
        shutil.copytree(folder / "site", SITE)
    print("To read it: python3 -m http.server --bind 127.0.0.1 --directory build/site")


if __name__ == "__main__":
    main()
