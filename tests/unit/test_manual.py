"""The links, commands and names on the pages exist. No test here depends on a page's wording."""

import json
import re
import textwrap
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
import yaml

from etcdmaint.api import names
from etcdmaint.cli.app import Commands
from etcdmaint.health.versions import HAZARDS, HazardAction

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
MANUAL = DOCS / "README.md"
CHART = ROOT / "deploy" / "chart" / "etcdmaint"
PAGES = [ROOT / "README.md", *sorted(DOCS.rglob("*.md"))]

BLOCK = re.compile(r"^ *```.*?^ *```$", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"\]\(([^)#:]*)(?:#([^)]*))?\)")


def links(page: Path) -> Iterator[tuple[Path, str]]:
    """The file and the anchor of each link within the repository."""
    for target, anchor in LINK.findall(BLOCK.sub("", page.read_text())):
        yield ((page.parent / target).resolve() if target else page), anchor


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to the headings, and those that a renamed heading has kept."""
    text = BLOCK.sub("", page.read_text())
    headings = re.findall(r"^#+ (.*)", text, re.MULTILINE)
    kept = set(re.findall(r'<a id="([\w-]+)">', text))
    return kept | {
        re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings
    }


def command_lines(page: Path) -> Iterator[str]:
    """Each line that follows a prompt in a code block, and each span of inline code."""
    text = page.read_text()
    for block in BLOCK.findall(text):
        yield from re.findall(r"^ *[$#] (.*)", block.replace("\\\n", " "), re.MULTILINE)
    yield from re.findall(r"`([^`]+)`", BLOCK.sub("", text))


def code_blocks(page: Path, language: str) -> list[str]:
    """The text of each code block in that language."""
    found = re.findall(rf"(?ms)^ *```{language}\n(.*?)^ *```$", page.read_text())
    return [textwrap.dedent(block) for block in found]


def unknown_words(line: str) -> list[str]:
    """The commands and flags of an etcdmaint command line that the program does not have."""
    call = re.search(r"(?:^|[|&] |-- |/bin/)etcdmaint\s+([a-z][^|#>&;]*)", line)
    if call is None:
        return []
    words = call[1].split()
    command: click.Command | None = Commands()
    while isinstance(command, click.Group) and words and words[0][0].islower():
        name = words.pop(0)
        if (command := command.get_command(click.Context(command), name)) is None:
            return [name]
    options = command.get_params(click.Context(command))
    known = {"--help", *(flag for each in options for flag in (*each.opts, *each.secondary_opts))}
    flags = [word.partition("=")[0] for word in words if re.match(r"--\w", word)]
    return [flag for flag in flags if flag not in known]


def test_every_link_to_a_section_finds_its_heading() -> None:
    broken = [
        f"{page.relative_to(ROOT)}: {target.name}#{anchor}"
        for page in (*PAGES, *ROOT.glob("*.md"))
        for target, anchor in links(page)
        if anchor and target.suffix == ".md" and anchor not in anchors(target)
    ]
    assert broken == []


def test_every_page_that_an_alert_a_message_or_a_note_names_exists_with_its_section() -> None:
    files = [
        path
        for folder in ("src/etcdmaint", "deploy", "examples", "crds", "scripts", ".github")
        for path in (ROOT / folder).rglob("*")
        if path.suffix in (".py", ".yaml", ".yml", ".json", ".txt", ".tpl", ".service", ".md")
    ]
    named = {
        reference
        for path in files
        for reference in re.findall(r"\bdocs/([\w/-]+\.md)(?:#([\w-]+))?", path.read_text("utf-8"))
    }
    assert ("getting-started.md", "end-the-trial") in named
    broken = [
        f"{page}#{anchor}"
        for page, anchor in named
        if not (DOCS / page).exists() or (anchor and anchor not in anchors(DOCS / page))
    ]
    assert broken == []


def test_every_page_is_within_two_links_of_the_manual() -> None:
    listed = {target for target, _ in links(MANUAL) if target in PAGES}
    reached = {MANUAL, *listed, *(target for page in listed for target, _ in links(page))}
    assert set(DOCS.rglob("*.md")) - reached == set()


@pytest.mark.parametrize(
    ("line", "unknown"),
    [
        ("etcdmaint storage scan --by=owner | sort --reverse", []),
        ("etcdmaint storage sweep", ["sweep"]),
        ("kubectl exec deploy/etcdmaint -- etcdmaint rescue --force", ["--force"]),
        ("helm install etcdmaint deploy/chart/etcdmaint --wait", []),
    ],
)
def test_a_command_or_flag_that_does_not_exist_is_noticed(line: str, unknown: list[str]) -> None:
    assert unknown_words(line) == unknown


def test_every_command_on_a_page_exists_with_its_flags() -> None:
    wrong = [
        f"{page.relative_to(ROOT)}: {line}: {unknown}"
        for page in PAGES
        for line in command_lines(page)
        if (unknown := unknown_words(line))
    ]
    assert wrong == []


def test_every_value_that_a_page_sets_is_one_of_the_chart() -> None:
    schema = json.loads((CHART / "values.schema.json").read_text())
    text = "\n".join(line for page in PAGES for line in command_lines(page))
    values = re.findall(r"--set(?:-\w+)? '?([\w.]+)", text)
    assert values
    for value in values:
        level = schema
        # Below a map, such as labels, any key is allowed.
        for key in value.split("."):
            if "properties" in level:
                assert key in level["properties"], value
                level = level["properties"][key]


@pytest.mark.parametrize("page", sorted(DOCS.glob("runbooks/*.md")), ids=lambda page: page.stem)
def test_a_runbook_has_its_first_command_on_the_first_screen(page: Path) -> None:
    before, found, _ = page.read_text().partition("```console")
    assert found
    assert len(before.split()) <= 80


def test_every_python_block_runs_alone_in_an_empty_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    blocks = [(page, block) for page in PAGES for block in code_blocks(page, "python")]
    assert blocks
    for page, block in blocks:
        exec(compile(block, f"<a block of {page.name}>", "exec"), {})  # our own pages


def test_the_manual_names_every_kind() -> None:
    picture = (DOCS / "images" / "system.svg").read_text()
    crds = list((ROOT / "crds").glob("*.yaml"))
    assert crds
    for path in crds:
        crd = yaml.load(path.read_text(), yaml.CSafeLoader)["spec"]["names"]
        assert f"| {crd['kind']} | `{crd['shortNames'][0]}` |" in MANUAL.read_text()
        assert f">{crd['kind']}<" in picture


def test_the_reference_lists_every_annotation() -> None:
    page = (DOCS / "reference" / "custom-resources.md").read_text()
    annotations = {value for name, value in vars(names).items() if name.endswith("_ANNOTATION")}
    assert set(re.findall(r"^\| `(etcdmaint\.io/[\w-]+)` \|", page, re.MULTILINE)) == annotations


def test_the_uninstall_page_names_every_key_that_a_run_leaves_in_etcd() -> None:
    source = "".join(path.read_text() for path in (ROOT / "src").rglob("*.py"))
    keys = set(re.findall(r'b"(etcdmaint\.io/[\w/]+)"', source))
    page = (DOCS / "how-to" / "uninstall.md").read_text()
    assert len(keys) >= 4
    assert {key for key in keys if key not in page} == set()


def test_the_unsafe_releases_of_the_page_are_those_that_are_refused() -> None:
    page = (DOCS / "concepts" / "defragmentation.md").read_text()
    section = page.partition("### Unsafe releases")[2].partition("\n#")[0]
    expected = set()
    for hazard in (each for each in HAZARDS if each.action is HazardAction.REFUSE):
        for major, minor, patch in hazard.fixed:
            # A range names its first and last bad release; an open one names the first good release.
            closed = any(hazard.introduced)
            expected |= {hazard.introduced} if closed else set()
            expected.add((major, minor, patch - 1 if closed else patch))
    stated = re.findall(r"(\d+)\.(\d+)\.(\d+)", section)
    assert {tuple(map(int, version)) for version in stated} == expected


def test_every_python_file_that_a_page_or_the_source_names_exists() -> None:
    """A name may be the end of a path. Capitals mark a placeholder, as in `api/KIND.py`."""
    paths = [
        path.as_posix()
        for folder in ("src", "tests", "scripts", "vectors")
        for path in (ROOT / folder).rglob("*.py")
    ]
    texts = [
        *(ROOT / "src").rglob("*.py"),
        *(ROOT / "docs").rglob("*.md"),
        ROOT / "CONTRIBUTING.md",
    ]
    named = {
        (name, text.relative_to(ROOT).as_posix())
        for text in texts
        for name in re.findall(r"`([a-z0-9_/]+\.py)`", text.read_text("utf-8"))
    }
    assert ("defrag/runner.py", "CONTRIBUTING.md") in named
    lost = [each for each in named if not any(path.endswith(f"/{each[0]}") for path in paths)]
    assert sorted(lost) == []
