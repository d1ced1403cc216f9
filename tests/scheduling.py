"""Which worker runs which tests, and when, under `--dist loadfile --no-loadscope-reorder`."""

import pytest
from xdist.scheduler import LoadFileScheduling

_NODE = "tests/node/"
_FAULTS = "tests/life/test_random_faults.py"
_MIGRATION = "tests/cluster/compression/test_compression_migration.py"
# These tests take minutes and share no server, so each is given out by itself.
_APART = (f"{_FAULTS}::test_", _MIGRATION)
# The longest first, so that the workers end together. The shared control planes end before tests/etcd
# begins. Tests that only compute come last, where they delay no server.
_ORDER = (
    _NODE,
    _FAULTS,
    _MIGRATION,
    "tests/cluster/purge/test_storage_purge",
    "tests/cluster/protection/test_flood",
    "tests/cluster/commands/test_demo",
    "tests/cluster/compression/test_gateway",
    "tests/cluster/defrag/test_policy",
    "tests/cluster/operator/test_operator_lifecycle",
    "tests/cluster/operator/test_operator_crowd",
    "tests/cluster/",
    "tests/release/",
    "tests/compat/",
    "tests/controlplane/",
    *(f"tests/etcd/{subject}/" for subject in ("protection", "defrag", "storage", "diagnosis")),
    "tests/etcd/connect/test_installations",
    "tests/life/",
    "tests/etcd/",
    "",
)


class _OneNode(LoadFileScheduling):
    """Each file goes to one worker, and all of tests/node to the same."""

    def _split_scope(self, nodeid: str) -> str:
        if nodeid.startswith(_APART):
            return nodeid
        return _NODE if nodeid.startswith(_NODE) else super()._split_scope(nodeid)


def pytest_xdist_make_scheduler(config, log):
    return _OneNode(config, log) if config.getvalue("dist") == "loadfile" else None


def _place(item: pytest.Item) -> tuple[bool, int]:
    """A soak that is cut short should lack only seeds, and none of the random faults."""
    is_seed = bool(item.get_closest_marker("soak")) and "seed" in getattr(item, "fixturenames", ())
    goes_last = is_seed and not item.nodeid.startswith(_FAULTS)
    return goes_last, [item.nodeid.startswith(each) for each in _ORDER].index(True)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items.sort(key=_place)
