"""Reading a key back to what was deleted, and without a majority."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from etcdmaint.cli.commands import storage_get
from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.cli.storage.stored_object import ValueDecoder
from etcdmaint.errors import InvalidInput, NoLeader, RevisionCompacted
from etcdmaint.etcd.types import Header, Member, RangeResult
from etcdmaint.keyspace import Keyspace, Location
from etcdmaint.storage.export.collector import Export
from etcdmaint.storage.export.selection import ExportSelection
from etcdmaint.storage.export_reading import ExportReader
from etcdmaint.storage.key_reader import MAX_GAP, MemberKeyReader, SearchLimitReached
from tests.unit.storage.memory import MemoryEtcd

KEY = b"/registry/pods/a/p"
# A smaller limit than the product's keeps the tests quick.
MAX_READS = 2_000


class OneMember:
    """A cluster of one, over an etcd in memory."""

    members = (Member(1, "etcd-0"),)

    def __init__(self) -> None:
        self.etcd = MemoryEtcd()
        self.reads = 0
        self.majority = True
        self.unconfirmed = 0
        self.before_read = lambda revision: None

    def client(self, _member_id: int) -> Any:
        return SimpleNamespace(range=self._range, endpoint="http://etcd-0:2379")

    async def _range(
        self,
        key: bytes,
        end: bytes = b"",
        *,
        revision: int = 0,
        serializable: bool = False,
        **flags: Any,
    ) -> RangeResult:
        if not (self.majority or serializable):
            self.unconfirmed += 1
            raise NoLeader("no leader")
        self.reads += 1
        self.before_read(revision)
        at = revision or self.etcd.revision
        if at < self.etcd.compacted:
            raise RevisionCompacted("compacted")
        found = tuple(each for each in self.etcd.at(at) if each.key == key or key < each.key < end)
        return RangeResult(Header(7, 1, self.etcd.revision, 1), found, False, len(found))


@pytest.fixture
def cluster() -> Any:
    return OneMember()


async def history(cluster: Any) -> list[int | bytes]:
    reader = await MemberKeyReader.find(cluster, KEY, 1.0, TERMINAL.print_note)
    return [
        found if isinstance(found, int) else found.value async for found in reader.revisions(KEY)
    ]


async def test_what_was_deleted_is_found_again(cluster: Any) -> None:
    put = cluster.etcd.put
    put(KEY, b"first")
    for _ in range(100):
        put(b"other", b"x")
    put(KEY, b"second")
    for _ in range(100):
        put(b"other", b"x")
    put(KEY, None)
    deleted = cluster.etcd.revision
    assert await history(cluster) == [deleted, b"second", b"first"]
    for _ in range(10):
        put(b"other", b"x")
    put(KEY, b"third")
    put(b"other", b"x")
    assert await history(cluster) == [b"third", deleted, b"second", b"first"]
    cluster.etcd.compacted = 50
    assert await history(cluster) == [b"third", deleted, b"second", b"first"]
    cluster.etcd.compacted = deleted - 1
    assert await history(cluster) == [b"third", deleted, b"second"]
    cluster.etcd.compacted = deleted
    assert await history(cluster) == [b"third"]
    for _ in range(5000):
        put(b"other", b"x")
    cluster.etcd.compacted = cluster.etcd.revision - 4000
    put(KEY, None)
    assert await history(cluster) == [cluster.etcd.revision, b"third"]


async def test_what_was_never_there_is_not_made_up(cluster: Any) -> None:
    for _ in range(1000):
        cluster.etcd.put(b"other", b"x")
    assert await history(cluster) == []
    cluster.etcd.put(KEY, b"new")
    assert await history(cluster) == [b"new"]


async def test_a_majority_that_is_away_is_waited_for_once(
    cluster: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each of a history's reads would wait for its timeout."""
    for _ in range(100):
        cluster.etcd.put(b"other", b"x")
    cluster.etcd.put(KEY, b"there")
    cluster.majority = False
    assert await history(cluster) == [b"there"]
    assert cluster.unconfirmed == 1
    assert capsys.readouterr().err.count("alone, which may be behind") == 1


def write(cluster: Any, key: bytes, value: bytes | None, then: int = 0) -> int:
    """Write or delete a key, and return the revision. Other clients `then` write so many more."""
    cluster.etcd.put(key, value)
    cluster.etcd.revision += then
    return cluster.etcd.revision - then


async def limited_reader(cluster: Any) -> MemberKeyReader:
    return replace(
        await MemberKeyReader.find(cluster, KEY, 1.0, TERMINAL.print_note), max_reads=MAX_READS
    )


async def revision_to_export(cluster: Any, *namespaces: str, resource: str = "pods") -> int:
    def plaintext(value: bytes, _key: bytes) -> bytes:
        return value

    export = Export(ExportSelection(namespaces=namespaces), Keyspace(), plaintext)
    reader = ExportReader(export, plaintext, TERMINAL, deleted=Location("", resource, "", "p"))
    return await reader._choose_revision(await limited_reader(cluster))


@pytest.mark.parametrize("later", [0, 1, 2, 5, 11, *range(125, 132), 160])
async def test_a_life_of_one_revision_is_not_skipped(cluster: Any, later: int) -> None:
    write(cluster, KEY, b"earlier", then=300)
    first_deletion = write(cluster, KEY, None, then=60)
    created = write(cluster, KEY, b"last")
    last_deletion = write(cluster, KEY, None, then=later)
    assert await history(cluster) == [last_deletion, b"last", first_deletion, b"earlier"]
    assert await revision_to_export(cluster, "a") == created


@pytest.mark.parametrize("namespaces", [("a",), ("a", "b", "c")])
async def test_a_mistyped_name_costs_a_limited_number_of_reads(
    cluster: Any, namespaces: tuple[str, ...]
) -> None:
    cluster.etcd.revision = 500_000
    with pytest.raises(InvalidInput, match=r"Check the name.*stops at revision \d+.*--file"):
        await revision_to_export(cluster, *namespaces)
    # Some twenty reads find the oldest revision.
    assert cluster.reads < MAX_READS + 50


async def test_other_objects_show_which_key_gets_all_the_reads(cluster: Any) -> None:
    write(cluster, b"/registry/pods/z/other", b"x")
    created = write(cluster, KEY, b"last")
    write(cluster, KEY, None, then=MAX_READS - 10)
    assert await revision_to_export(cluster, "a") == created


async def test_the_last_object_of_a_resource_is_found_in_a_long_history(cluster: Any) -> None:
    cluster.etcd.revision = 500_000
    pod = write(cluster, KEY, b"last")
    write(cluster, KEY, None)
    volume = write(cluster, b"/registry/persistentvolumes/p", b"last")
    write(cluster, b"/registry/persistentvolumes/p", None)
    assert await revision_to_export(cluster, "a") == pod
    assert await revision_to_export(cluster, resource="persistentvolumes") == volume


async def test_a_deletion_beyond_the_limit_is_not_replaced_by_another(cluster: Any) -> None:
    write(cluster, KEY, b"meant")
    write(cluster, KEY, None, then=MAX_READS)
    write(cluster, b"/registry/pods/b/p", b"namesake")
    write(cluster, b"/registry/pods/b/p", None)
    with pytest.raises(InvalidInput, match="--file"):
        await revision_to_export(cluster, "a", "b")


async def test_one_of_two_deleted_namesakes_is_not_left_out_silently(cluster: Any) -> None:
    other = b"/registry/pods/b/p"
    write(cluster, KEY, b"in a")
    both_exist = write(cluster, other, b"in b")
    write(cluster, other, None)
    write(cluster, KEY, None)
    with pytest.raises(InvalidInput, match=f"several namespaces.*--revision={both_exist} for b"):
        await revision_to_export(cluster, "a", "b")
    assert await revision_to_export(cluster, "b", "c") == both_exist


async def test_a_deletion_is_found_after_five_minutes_of_100_writes_a_second(cluster: Any) -> None:
    write(cluster, KEY, b"last")
    deleted = write(cluster, KEY, None, then=5 * 60 * 100)
    assert await history(cluster) == [deleted, b"last"]


async def test_the_history_of_a_new_key_does_not_take_all_the_reads(cluster: Any) -> None:
    cluster.etcd.revision = 500_000
    created = write(cluster, KEY, b"new")
    with pytest.raises(SearchLimitReached, match=f"stops at revision {created - MAX_GAP},"):
        await history(cluster)
    assert cluster.reads < MAX_GAP + 50


async def test_a_compaction_during_the_search_hides_nothing_that_is_left(cluster: Any) -> None:
    cluster.etcd.revision = 1000
    created = write(cluster, KEY, b"last")
    deleted = write(cluster, KEY, None, then=5)

    def compact(revision: int) -> None:
        if revision == deleted + 1:
            cluster.etcd.compacted = created

    cluster.before_read = compact
    assert await history(cluster) == [deleted, b"last"]


@pytest.mark.parametrize(("exists", "code"), [(True, 0), (False, 14)])
async def test_a_history_says_where_its_search_has_stopped(
    cluster: Any, capsys: pytest.CaptureFixture[str], exists: bool, code: int
) -> None:
    key = b"/app/settings"
    write(cluster, key, b"earlier")
    write(cluster, key, None, then=MAX_READS + 100)
    if exists:
        write(cluster, key, b"last")
    reader = await limited_reader(cluster)
    decoder = ValueDecoder(Keyspace(), None, show_secrets=False)
    assert await storage_get._history(reader, key, decoder, None) == code
    note = " ".join(capsys.readouterr().err.split())
    assert f"stops at revision {cluster.etcd.revision - MAX_READS + 1}," in note
    assert "--file" in note
