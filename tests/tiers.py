"""Gives each test one tier: `--tier=core`, `--tier=rest` or `--tier=platforms`. Those marked `soak` have none.

In every run, a test of the core or the rest may start only the programs that its tier provides. So neither
depends on what another command has left in the cache.
"""

import pytest

from tests.controlplane.build import ALLOWED_VARIABLE
from tests.controlplane.etcd import VERSIONS
from tests.controlplane.gosource import SOURCES
from tests.controlplane.programs import CORE, PROGRAMS, REST, TIERS

_UNIT = "tests/unit/"
_PROVIDED = {"core": CORE, "rest": (*REST, *SOURCES["rest"])}


def _programs(item):
    """The programs that a case's parameters, or their `version`, name: `helm-4`, or `3.6` for etcd."""
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    words = (getattr(value, "version", value) for value in values)
    return {VERSIONS.get(word, word) for word in words if isinstance(word, str)} & PROGRAMS.keys()


def tier_of(item):
    marks = {mark.name for mark in item.iter_markers()}
    if "soak" in marks:
        return None
    if item.nodeid.startswith(_UNIT):
        return "rest" if "slow" in marks else "core"
    named = _programs(item)
    if marks & {"node", "platform"} or not named.issubset(REST):
        return "platforms"
    return "core" if "core" in marks and "slow" not in marks and named.issubset(CORE) else "rest"


def allowed_programs(item):
    """The programs that a test may start; None for all."""
    tier = tier_of(item)
    return () if tier == "core" and item.nodeid.startswith(_UNIT) else _PROVIDED.get(tier)


def pytest_addoption(parser):
    parser.addoption("--tier", choices=TIERS, help="run the tests of one tier: see tests/README.md")


def pytest_configure(config):
    """Without a path, pytest runs tests/unit. Its slow tests are left out, since some build a program."""
    if config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        config.option.markexpr = "not slow and not soak"


def pytest_ignore_collect(collection_path, config):
    """Every worker imports every file, so leave out those that cannot have a test of the tier."""
    tier = config.getoption("tier")
    if not tier or not collection_path.match("test_*.py"):
        return None
    text = collection_path.read_text("utf-8")
    if collection_path.is_relative_to(config.rootpath / _UNIT):
        may_have = {"core": True, "rest": "mark.slow" in text, "platforms": False}
    else:
        may_have = {"core": "mark.core" in text, "rest": True, "platforms": True}
    return None if may_have[tier] else True


def pytest_collection_modifyitems(config, items):
    if tier := config.getoption("tier"):
        chosen, others = [], []
        for item in items:
            (chosen if tier_of(item) == tier else others).append(item)
        config.hook.pytest_deselected(items=others)
        items[:] = chosen


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    """The limit is in the environment, so that it also holds for the processes that a test starts."""
    with pytest.MonkeyPatch.context() as patch:
        if (allowed := allowed_programs(item)) is not None:
            patch.setenv(ALLOWED_VARIABLE, " ".join(allowed))
        return (yield)
