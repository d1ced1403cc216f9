"""The rule from flags: the table of the EtcdDefrag page, and its contradictions."""

from fractions import Fraction
from typing import Any

import pytest

from etcdmaint.cli.defrag.options import rule_from
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.errors import InvalidInput

MIB = 1 << 20


@pytest.mark.parametrize(
    ("flags", "rule"),
    [
        ({}, DefragRule(free_space_above=200 * MIB, min_reclaim=32 * MIB)),
        ({"all_members": True}, DefragRule(all=True)),
        ({"members": ("etcd-1",)}, DefragRule(all=True, members=frozenset({"etcd-1"}))),
        (
            {"free_space_above": 16 * MIB},
            DefragRule(free_space_above=16 * MIB, min_reclaim=16 * MIB),
        ),
        (
            {"quota_usage_above": Fraction(4, 5)},
            DefragRule(quota_usage_above=Fraction(4, 5), min_reclaim=32 * MIB),
        ),
        (
            {"quota_usage_above": Fraction(4, 5), "min_reclaim": 200 * MIB},
            DefragRule(quota_usage_above=Fraction(4, 5), min_reclaim=200 * MIB),
        ),
    ],
    ids=str,
)
def test_flags_that_are_left_out_have_the_pages_defaults(
    flags: dict[str, Any], rule: DefragRule
) -> None:
    """An omitted minReclaim is min(32Mi, freeSpaceAbove)."""
    assert rule_from(**flags) == rule


@pytest.mark.parametrize(
    ("flags", "field", "words"),
    [
        (
            {"all_members": True, "free_space_above": MIB},
            "--all",
            "--free-space-above",
        ),
        (
            {"all_members": True, "quota_usage_above": Fraction(1, 2)},
            "--all",
            "--quota-usage-above",
        ),
        ({"all_members": True, "min_reclaim": MIB}, "--all", "--min-reclaim"),
        ({"members": ("a",), "all_members": True}, "--member", "--all"),
        ({"members": ("a",), "min_reclaim": MIB}, "--member", "--min-reclaim"),
        ({"min_reclaim": MIB}, "--min-reclaim", "--quota-usage-above"),
        (
            {"quota_usage_above": Fraction(1, 2), "min_reclaim": 201 * MIB},
            "--min-reclaim",
            "201Mi is more than --free-space-above 200Mi (the default)",
        ),
        (
            {
                "quota_usage_above": Fraction(1, 2),
                "free_space_above": MIB,
                "min_reclaim": MIB + 1,
            },
            "--min-reclaim",
            "more than --free-space-above 1Mi",
        ),
    ],
    ids=str,
)
def test_a_contradiction_names_both_flags(flags: dict[str, Any], field: str, words: str) -> None:
    with pytest.raises(InvalidInput) as caught:
        rule_from(**flags)
    assert caught.value.field == field
    assert words in caught.value.fault
