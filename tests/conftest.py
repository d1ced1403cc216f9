"""What every test may use: the fixtures that start real servers."""

import gc
import importlib
import logging
import os
import pkgutil
import signal
import threading
from collections.abc import Generator

import pytest
from hypothesis import HealthCheck, given, settings, strategies

import etcdmaint
from tests.diagnosing import Diagnose
from tests.etcd.commandline import PatientCommandLine

pytest_plugins = [
    "tests.controlplane.fixtures",
    "tests.costs",
    "tests.failed_commands",
    "tests.scheduling",
    "tests.seeds",
    "tests.server_logs",
    "tests.tiers",
]

# How long an example takes, or the making of one, says how busy the machine is, nothing else. Each run has
# the same examples, so that it judges the change and not its luck; more would cost each run half of its time,
# and find the same. ETCDMAINT_EXAMPLES=1000 looks further.
_EXAMPLES = os.environ.get("ETCDMAINT_EXAMPLES", "")
settings.register_profile(
    "unhurried",
    deadline=None,
    print_blob=True,
    derandomize=not _EXAMPLES,
    max_examples=int(_EXAMPLES or "40"),
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("unhurried")

# Whoever runs the tests may have an etcd of their own.
for _name in [name for name in os.environ if name.startswith("ETCDCTL_")]:
    del os.environ[_name]

# A shell ignores SIGINT for what it starts in the background, and children inherit that: tests that
# interrupt one would wait for ever.
if threading.current_thread() is threading.main_thread():
    signal.signal(signal.SIGINT, signal.default_int_handler)


def _is_not_about_a_closed_loop(record: logging.LogRecord) -> bool:
    """A late answer to one test's gRPC call finds its loop closed, and would be in the log of the next."""
    return not (record.exc_info and str(record.exc_info[1]) == "Event loop is closed")


logging.getLogger("asyncio").addFilter(_is_not_about_a_closed_loop)


@pytest.fixture(autouse=True)
def _signals_as_before() -> Generator[None]:
    """Tests send signals to their own process. A handler that an earlier test left would end the worker."""
    before = {
        each: signal.getsignal(each) for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    }
    yield
    for number, handler in before.items():
        if signal.getsignal(number) is not handler:
            signal.signal(number, handler)


@pytest.fixture(name="etcdmaint")
def patient_command_line(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> PatientCommandLine:
    """`etcdmaint` in this process, with the patience that real servers need."""
    # Whoever runs the tests may have a cluster of their own.
    monkeypatch.setattr("etcdmaint.cli.diagnosis.identity.DEFAULT_KUBECONFIG", os.devnull)
    return PatientCommandLine(capsys, monkeypatch)


@pytest.fixture
def diagnose(etcdmaint: PatientCommandLine) -> Diagnose:
    """`etcdmaint diagnose` against real servers, without the findings about the test machine."""
    return Diagnose(etcdmaint)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Load every module before the first property is tried: examples are drawn from their constants too.

    Otherwise a run's examples would depend on which tests its worker has happened to run before.
    """
    if any(item.get_closest_marker("hypothesis") for item in session.items):
        for found in pkgutil.walk_packages(etcdmaint.__path__, "etcdmaint."):
            importlib.import_module(found.name)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_collection() -> Generator[None, object, object]:
    """What is collected stays to the end: looking through it for garbage takes a third of the time."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()
        # At its first example, Hypothesis asks the collector who holds its generator, and warns if it finds
        # no one. The collector does not see frozen objects.
        # Text makes it store its tables of Unicode. `make` collects once first, so no worker builds them.
        settings(max_examples=1)(given(strategies.text())(lambda _: None))()
        gc.freeze()
