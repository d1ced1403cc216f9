"""The vectors made by other implementations, read once and handed out one case at a time."""

from __future__ import annotations

import hashlib
import json
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from vectors.check import octets

__all__ = ["CHECKOUT", "cases", "octets", "parameters", "same"]

CHECKOUT = Path(__file__).parents[3]


@cache
def cases(name: str) -> list[dict[str, Any]]:
    """Every case of one file."""
    folder = Path(__file__).parent if name == "draft_policies" else CHECKOUT / "vectors"
    return json.loads((folder / f"{name}.json").read_text())["cases"]


def parameters(name: str, **wanted: object) -> list[Any]:
    """The cases as pytest parameters that carry their own sentence as the id."""
    return [
        pytest.param(case, id=f"{case['kind']}: {case['name']}")
        for case in cases(name)
        if all(case.get(field) == value for field, value in wanted.items())
    ]


def same(value: bytes, described: str | dict[str, Any]) -> bool:
    """Whether these are the bytes described, also where only length and digest are given."""
    if isinstance(described, dict) and "sha256" in described:
        digest = hashlib.sha256(value).hexdigest()
        return (len(value), digest) == (described["length"], described["sha256"])
    return value == octets(described)
