"""What no file of the project may hold, and what every page must: links that lead somewhere."""

import ast
import os
import re
import subprocess
from fnmatch import fnmatch
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).resolve().parents[2]

# Where everything is caught, since it is the outermost shell of a process, of a task that must not
# end, or of a run that nobody would take up again.
SHELLS = {
    "cli/app.py",
    "compaction/compactor.py",
    "gateway/server.py",
    "handlers/compression/audit_task.py",
    "handlers/runtime/controller.py",
}
REASONED = re.compile(r"(noqa: [A-Z0-9, ]+|type: ignore\[[^]]+\])\s*(#|-)\s*\w")
# Made of parts, so that this file does not hold them.
OF_ELSEWHERE = re.compile(
    "|".join(("/wo" + "rk/", "/ro" + "ot/", r"py" + r"pi\.org", r"proxy\." + "golang"))
)
LINK = re.compile(r"\[[^]]*\]\(([^)#:]+)(?:#[^)]*)?\)")


def tracked(root: Path = ROOT) -> list[Path]:
    """The files that git knows. Outside a checkout, those that .gitignore does not name."""
    if (root / ".git").exists():
        listed = subprocess.check_output(["git", "ls-files", "-z"], cwd=root, text=True)
        return [root / name for name in listed.split("\0") if (root / name).is_file()]
    ignored = [line.rstrip("/") for line in (root / ".gitignore").read_text().split()]

    def kept(names: list[str]) -> list[str]:
        return [name for name in names if not any(fnmatch(name, each) for each in ignored)]

    found = []
    for folder, folders, files in os.walk(root):
        folders[:] = kept(folders)
        found += [Path(folder, name) for name in kept(files)]
    return found


SOURCES = sorted((ROOT / "src").rglob("*.py"))
SCRIPTS = sorted((ROOT / "scripts").rglob("*.py"))
PAGES = sorted(ROOT.glob("*.md"))
PAGES += sorted((ROOT / "docs").rglob("*.md"))


def test_outside_a_checkout_the_files_are_found_without_git(tmp_path: Path) -> None:
    (tmp_path / ".gitignore").write_text((ROOT / ".gitignore").read_text())
    for name in ("src/a.py", "src/a.egg-info/PKG-INFO", ".venv/lib/b.py", ".coverage"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    assert set(tracked(tmp_path)) == {tmp_path / ".gitignore", tmp_path / "src/a.py"}


def test_no_file_names_this_machine_or_a_registry() -> None:
    files = tracked()
    assert ROOT / "pyproject.toml" in files
    for path in files:
        text = path.read_bytes().decode(errors="replace")
        found = OF_ELSEWHERE.search(text)
        assert found is None, f"{path.relative_to(ROOT)}: {found[0]}"


def test_whatever_is_silenced_says_why() -> None:
    for path in (*SOURCES, *SCRIPTS):
        if path.name.endswith("_pb2.py"):
            continue
        for number, line in enumerate(path.read_text().splitlines(), start=1):
            if "# noqa" in line or "# type: ignore" in line:
                assert REASONED.search(line), f"{path.relative_to(ROOT)}:{number}: {line.strip()}"


def test_everything_is_caught_only_in_the_outermost_shells() -> None:
    """An `except BaseException` that tidies up and raises again is none."""
    found = set()
    for path in SOURCES:
        for node in ast.walk(ast.parse(path.read_text())):
            if not isinstance(node, ast.ExceptHandler):
                continue
            caught = node.type.id if isinstance(node.type, ast.Name) else ""
            raises = any(isinstance(inner, ast.Raise) for inner in ast.walk(node))
            if (
                node.type is None
                or caught == "Exception"
                or (caught == "BaseException" and not raises)
            ):
                found.add(str(path.relative_to(ROOT / "src" / "etcdmaint")))
    assert found == SHELLS


def test_nothing_is_left_to_do_in_the_source() -> None:
    for path in (*SOURCES, *SCRIPTS):
        assert not re.search(r"\b(TODO|FIXME|XXX)\b", path.read_text()), path


def test_every_link_of_a_page_leads_somewhere() -> None:
    for page in PAGES:
        for target in LINK.findall(page.read_text()):
            assert (page.parent / target).exists(), f"{page.relative_to(ROOT)}: {target}"
