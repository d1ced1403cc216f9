"""The vectors made by other implementations, read once and handed out one case at a time."""

import hashlib
import json
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from vectors.check import octets

__all__ = ["CHECKOUT", "cases", "for_each", "octets", "parameters", "same"]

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


def for_each(name: str, **wanted: object) -> Any:
    """Make one test of a check for each case. It reports every case that fails, with its sentence.

    A test of its own for each would cost more than most checks do.
    """

    def decorate(check: Any) -> Any:
        def test() -> None:
            chosen, failures = parameters(name, **wanted), []
            assert chosen, f"{name} has no such case"
            for case in chosen:
                try:
                    check(*case.values)
                except (Exception, pytest.fail.Exception) as failure:
                    failure.add_note(f"In the vector: {case.id}")
                    failures.append(failure)
            if failures:
                raise BaseExceptionGroup(f"{len(failures)} of {len(chosen)} vectors", failures)

        return test

    return decorate


def same(value: bytes, described: str | dict[str, Any]) -> bool:
    """Whether these are the bytes described, also where only length and digest are given."""
    if isinstance(described, dict) and "sha256" in described:
        digest = hashlib.sha256(value).hexdigest()
        return (len(value), digest) == (described["length"], described["sha256"])
    return value == octets(described)
