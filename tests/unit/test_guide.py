"""The README and the guide install alike, and `make test-kind` passes only with a result."""

import pytest

from tests.node import on_kind
from tests.node.guide import GUIDE, commands

COMPACTED = "Compacted to revision 9.\n"


def follow(rounds, defragmented):
    """Follow the guide on a cluster that gives these answers."""

    def run(command):
        if " compact " in command:
            return rounds.pop(0)
        return defragmented if command == on_kind.RESULT else ""

    on_kind.follow_the_guide(run)
    assert rounds == []


def test_the_readme_installs_the_chart_as_the_guide_does():
    readme = (GUIDE.parents[1] / "README.md").read_text("utf-8")
    (install,) = commands("Install")
    assert install in commands("Use the operator", readme)


def test_a_guide_with_a_result_passes():
    follow([COMPACTED], "1")


@pytest.mark.parametrize(
    ("rounds", "defragmented", "fault"),
    [
        ([COMPACTED], "0", "no member"),
        ([COMPACTED], "", "no member"),
        ([""], "1", "compacted nothing"),
    ],
)
def test_a_guide_without_a_result_fails(rounds, defragmented, fault):
    with pytest.raises(RuntimeError, match=fault):
        follow(list(rounds), defragmented)
