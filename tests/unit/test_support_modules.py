"""What several test files share lives in a support module."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
IMPORT = re.compile(r"^ *(?:from [\w.]+ )?import (?:\([^)]*\)|.*)", re.MULTILINE)


def imported_tests(source):
    return {name for line in IMPORT.findall(source) for name in re.findall(r"\btest_\w+", line)}


@pytest.mark.parametrize(
    "source",
    [
        "from tests.unit.test_a import b",
        "from .test_a import b",
        "from tests.unit import (\n    b,\n    test_a as c,\n)",
        "def f():\n    import tests.unit.test_a",
    ],
)
def test_each_form_of_an_import_is_seen(source):
    assert imported_tests(source) == {"test_a"}


def test_no_file_imports_from_a_test_file():
    files = [*(ROOT / "tests").rglob("*.py"), *(ROOT / "scripts").rglob("*.py")]
    tests = {path.stem for path in files}
    found = {path: imported_tests(path.read_text("utf-8")) & tests for path in files}
    assert not {str(path.relative_to(ROOT)): names for path, names in found.items() if names}
