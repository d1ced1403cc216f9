"""No step can be printed that steps.py does not account for."""

import ast
from pathlib import Path

from etcdmaint import diagnosis
from etcdmaint.cli.defrag import refusals
from etcdmaint.cli.protection import nospace_advice, rescue_report
from etcdmaint.diagnosis import conclusions
from etcdmaint.diagnosis.findings import overload
from etcdmaint.diagnosis.planning import part_steps
from etcdmaint.etcd.reachability import UnreachableReason
from tests.unit.diagnosis.steps import RESCUE, STEPS, TABLES, Followed, entries


def counted(path, matches):
    """Yield each function or constant of a module that has such nodes, and their number."""
    for top in ast.parse(Path(path).read_text()).body:
        if number := sum(map(matches, ast.walk(top))):
            name = getattr(top, "name", "") or ast.unparse(top).split()[0].rstrip(":")
            yield name, number


def makes_a_step(node):
    called = (node.func, *node.args[:1]) if isinstance(node, ast.Call) else ()
    return any(ast.unparse(each) in ("AdviceStep", "facts.step", "_prevention") for each in called)


def test_every_step_of_diagnose_is_followed_or_has_a_reason():
    found = {
        f"{path.stem}.{name}": number
        for path in Path(diagnosis.__file__).parent.rglob("*.py")
        for name, number in counted(path, makes_a_step)
    }
    assert found == {name: len(listed) for name, listed in STEPS.items()}


def test_every_step_from_a_table_is_followed_or_has_a_reason():
    found = {*conclusions._ADVICE, *UnreachableReason, *refusals.NEXT_STEPS}
    found |= {each.name for each in overload._ADVICE} | {
        each.split()[0] for each in part_steps._ADVICE
    }
    assert set(map(str, found)) == set(" ".join(TABLES.values()).split())


def test_every_advice_of_the_rescue_is_followed_or_has_a_reason():
    def advises(node):
        return isinstance(node, ast.Return) and ast.unparse(node) != "return ''"

    found = [*counted(rescue_report.__file__, advises), *counted(nospace_advice.__file__, advises)]
    advice = {name: number for name, number in found if "advi" in name}
    assert advice == {name: len(listed) for name, listed in RESCUE.items()}


def test_the_tests_that_follow_steps_exist():
    source = "".join(path.read_text() for path in Path(__file__).parents[3].rglob("test_*.py"))
    named = {each.test.partition("[")[0] for each in entries() if isinstance(each, Followed)}
    assert [each for each in named if f"def {each}(" not in source] == []
