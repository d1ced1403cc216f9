"""Every error of the package survives pickling and copying, as a process pool needs."""

import copy
import inspect
import pickle
import pkgutil
from importlib import import_module
from pathlib import Path

import pytest

import etcdmaint
from etcdmaint.errors import InvalidInput
from etcdmaint.files import prefix_errors_with_path
from etcdmaint.health.consistency import Difference
from etcdmaint.health.room.fit import QuotaUsage

WAYS = {
    "pickle": lambda error: pickle.loads(pickle.dumps(error)),
    "copy": copy.copy,
    "deepcopy": copy.deepcopy,
}
ARGUMENTS = {
    "difference": Difference("HashesDiffer", "the members differ", (7,)),
    "usage": QuotaUsage(0, 2 << 30, 1 << 30),
}
"""For the parameters that cannot be text."""


@pytest.fixture(scope="module")
def classes():
    for found in pkgutil.walk_packages(etcdmaint.__path__, "etcdmaint."):
        import_module(found.name)
    every = [BaseException]
    for each in every:
        every += each.__subclasses__()
    return {each for each in every if each.__module__.startswith("etcdmaint.")}


def example(cls):
    """An error in which each parameter has its own text."""
    if not inspect.isfunction(cls.__init__):
        return cls("the message")
    parameters = inspect.signature(cls.__init__).parameters.values()
    _, *names = (each.name for each in parameters if each.kind is not each.VAR_KEYWORD)
    return cls(**{name: ARGUMENTS.get(name, f"the {name}") for name in names})


def contents(error):
    return type(error), str(error), error.args, vars(error)


@pytest.mark.parametrize("way", WAYS)
def test_every_error_keeps_its_class_message_fields_and_notes(classes, way):
    assert {"InvalidInput", "RunOver", "CallFailed"} < {each.__name__ for each in classes}
    for cls in classes:
        error = example(cls)
        error.add_note("a note")
        assert contents(WAYS[way](error)) == contents(error)


@pytest.mark.parametrize("way", WAYS)
def test_a_message_that_was_added_to_is_kept(way):
    with pytest.raises(InvalidInput) as raised, prefix_errors_with_path(Path("policy.yaml")):
        raise InvalidInput("kind", "is wrong")
    again = WAYS[way](raised.value)
    assert (str(again), again.field) == ("policy.yaml: kind: is wrong", "kind")
