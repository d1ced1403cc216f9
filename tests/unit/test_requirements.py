"""Each requirement that the source cites has a sentence in tests/requirement_sentences.yaml, and a test."""

from __future__ import annotations

import ast
import re
from itertools import chain
from pathlib import Path

import pytest
import yaml

pytestmark = pytest.mark.slow

ROOT = Path(__file__).resolve().parents[2]
SENTENCES = yaml.safe_load((ROOT / "tests" / "requirement_sentences.yaml").read_bytes())
# One number or a range: D12, D30 to D32, C1-C4.
SPAN = re.compile(r"\b([DCGHRAP])([1-9]\d{0,2})(?:\s*(?:to|-)\s*\1?(\d{1,3}))?\b")


def numbers(text: str) -> set[str]:
    """Return every requirement number that a text names, with ranges spelled out."""
    found = set()
    for letter, first, last in SPAN.findall(text):
        upper = int(last) if last and int(first) < int(last) < int(first) + 60 else int(first)
        found |= {f"{letter}{n}" for n in range(int(first), upper + 1)}
    return found


def numbers_in_tests() -> set[str]:
    """Return the numbers in the names and docstrings of tests, and in the docstrings of their modules."""
    found = set[str]()
    for path in (ROOT / "tests").rglob("test_*.py"):
        tree = ast.parse(path.read_text("utf-8"))
        found |= numbers(ast.get_docstring(tree) or "")
        classes = [node.body for node in tree.body if isinstance(node, ast.ClassDef)]
        for node in chain(tree.body, *classes):
            is_function = isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
            if is_function and node.name.startswith("test_"):
                found |= numbers(ast.get_docstring(node) or "")
                found |= numbers(node.name.upper().replace("_", " "))
    return found


def test_every_number_that_the_source_cites_has_a_sentence() -> None:
    missing = [
        f"{path.relative_to(ROOT)}: {letter}{first}"
        for path in (ROOT / "src").rglob("*.py")
        for letter, first, _ in SPAN.findall(path.read_text("utf-8"))
        if letter + first not in SENTENCES
    ]
    assert missing == []


def test_every_requirement_is_named_by_a_test() -> None:
    assert SENTENCES.keys() - numbers_in_tests() == set()
