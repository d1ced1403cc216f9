"""A clock that stands still until told, and a KMS plugin of the test's own."""

import itertools
import os
from collections.abc import Callable, Iterator

import pytest

from tests.kms_plugin import KmsPlugin
from tests.unit.clock import FakeClock

_NUMBERS = itertools.count(1)


@pytest.fixture
def clock() -> FakeClock:
    return FakeClock()


@pytest.fixture
def serve() -> Iterator[Callable[..., KmsPlugin]]:
    """Start plugins that end with the test."""
    started: list[KmsPlugin] = []

    def start(*keys: str, annotate: bool = False) -> KmsPlugin:
        plugin = KmsPlugin(f"@etcdmaint-{os.getpid()}-{next(_NUMBERS)}", keys, annotate=annotate)
        started.append(plugin)
        return plugin.start()

    yield start
    for plugin in started:
        plugin.stop()
