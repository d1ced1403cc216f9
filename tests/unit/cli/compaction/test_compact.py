"""What `etcdmaint compact` says of a round, and what does not end `compact --watch`.

tests/etcd/compaction/test_compaction_cli.py has real ones.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import SimpleNamespace
from typing import Any, Self

import pytest

from etcdmaint.cli.commands.compact import _follow
from etcdmaint.cli.compaction.result import result_of
from etcdmaint.cli.exits import ExitCode
from etcdmaint.compaction.election import ElectionState, Round, RoundResult
from etcdmaint.errors import ClusterNotHealthy, ConnectionLost
from etcdmaint.etcd.types import KeyValue


@pytest.mark.parametrize(
    ("held", "code", "text"),
    [
        (
            Round(RoundResult.LOST, ElectionState(), store_was_restored=True),
            ExitCode.FAILED,
            "is younger now",
        ),
        (
            Round(RoundResult.BOOTSTRAP, ElectionState(), store_was_restored=True),
            ExitCode.FAILED,
            "nothing was compacted",
        ),
    ],
)
def test_a_round_that_compacts_nothing_says_why(held: Round, code: ExitCode, text: str) -> None:
    found = result_of(held, ElectionState(2, 80))
    assert found.exit_code == code
    assert text in found.message


class _Flaky:
    """A cluster of one voter: its stream breaks, then its seeds lead elsewhere for a moment."""

    def __init__(self) -> None:
        self.members = [SimpleNamespace(id=1, is_learner=False)]
        self.streams = self.refreshed = 0

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        pass

    def client(self, _: int) -> _Flaky:
        return self

    async def range(self, *_: object, **__: object) -> Any:
        return SimpleNamespace(kvs=[], header=SimpleNamespace(revision=7))

    async def refresh(self) -> None:
        self.refreshed += 1
        if self.refreshed == 1:
            raise ClusterNotHealthy("MixedClusters", "endpoints lead to different clusters")

    @asynccontextmanager
    async def watch(self, *_: object, **__: object) -> AsyncIterator[AsyncIterator[Any]]:
        self.streams += 1
        yield self._changes()

    async def _changes(self) -> AsyncIterator[Any]:
        if self.streams == 1:
            raise ConnectionLost("the connection broke")
        raise KeyboardInterrupt
        yield


class _Connection:
    command_timeout = 1.0

    def __init__(self, cluster: _Flaky) -> None:
        self._cluster = cluster

    async def open(self) -> _Flaky:
        return self._cluster


async def test_watch_goes_on_where_the_endpoints_lead_to_different_clusters_for_a_moment(
    capsys: pytest.CaptureFixture[str],
) -> None:
    """Whoever follows a cluster through its replacement is not left alone by a moment of two."""
    cluster = _Flaky()
    following: Any = _Connection(cluster)
    with pytest.raises(KeyboardInterrupt):
        await _follow(following, "table", pause=0.0)
    assert cluster.streams == 2
    assert (
        "endpoints lead to different clusters; trying again every second" in capsys.readouterr().err
    )


@pytest.mark.parametrize(
    ("later", "shown"),
    [
        ([KeyValue(b"compact_rev_key", b"3", 2, 2, 5)], []),
        ([KeyValue(b"compact_rev_key", b"400", 4, 2, 600)], ["round 4: compacts to revision 400"]),
        ([], ["the key compact_rev_key was deleted"]),
    ],
)
async def test_watch_resumes_from_now_and_shows_the_last_change_that_it_has_missed(
    later, shown, capsys
):
    reads = [([KeyValue(b"compact_rev_key", b"3", 2, 2, 5)], 7), (later, 9000)]
    starts = []

    class Written(_Flaky):
        async def range(self, *_, **__):
            kvs, head = reads.pop(0)
            return SimpleNamespace(kvs=kvs, header=SimpleNamespace(revision=head))

        def watch(self, _, start_revision):
            starts.append(start_revision)
            return super().watch()

    with pytest.raises(KeyboardInterrupt):
        await _follow(_Connection(Written()), "table", pause=0.0)
    assert starts == [8, 9001]
    lines = capsys.readouterr().out.splitlines()
    assert [line.split(maxsplit=1)[1].partition(",")[0] for line in lines] == shown
