"""Seeds the random draws of each test, and names the seed of one that fails.

A test draws the same values alone and in a whole run. `make test SEED=7` draws others.
The seed covers the module `random` in pytest's process, and so the product's jitter there. Nonces, keys, ports,
tokens and all draws of other processes stay random.
"""

import os
import random

import pytest
from hypothesis import settings
from hypothesis.internal.conjecture import providers

SEED = os.environ.get("ETCDMAINT_SEED") or "0"
_HASHES = os.environ.get("PYTHONHASHSEED") or "random"


def _seed(name):
    random.seed(f"{SEED} {name}")


@pytest.fixture(scope="session", autouse=True)
def _commands_order_their_sets_by_chance():
    """Builds and generated pages must be the same whatever the order of a set is."""
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("PYTHONHASHSEED", raising=False)
        yield


@pytest.fixture(scope="session", autouse=True)
def _same_examples():
    """Hypothesis also draws constants from the modules that are imported, which depend on the earlier tests."""
    with pytest.MonkeyPatch.context() as patch:
        if settings().derandomize:
            patch.setattr(providers, "_get_local_constants", providers.Constants)
        yield


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef, request):
    """A shared fixture draws the same values for whichever test comes first."""
    # pytest makes a fixture of each parameter, and neither those nor its own draw anything.
    if not fixturedef.func.__module__.startswith(("_pytest.", "pytest_asyncio.")):
        _seed(f"{request.node.nodeid} {fixturedef.argname}")
    return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    _seed(item.nodeid)
    return (yield)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport():
    report = yield
    if report.failed:
        report.sections.append(("Seed", f"ETCDMAINT_SEED={SEED} PYTHONHASHSEED={_HASHES}"))
    return report
