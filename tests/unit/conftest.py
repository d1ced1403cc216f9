"""What holds for all tests that need no server."""

from collections.abc import Iterator
from pathlib import Path

import pytest


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Those beside this file wait for other processes: first, so that no worker waits for the last of them."""
    items.sort(key=lambda item: item.path.parent != Path(__file__).parent)


@pytest.fixture(scope="package", autouse=True)
def _no_authorities() -> Iterator[None]:
    """Nobody here trusts those of the system, and reading them would take every client 30 ms."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SSL_CERT_FILE", "/dev/null")
        yield
