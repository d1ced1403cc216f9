"""Which objects a migration by the command line writes. The API server and etcd are fakes."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.names import Resource
from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.errors import CommandFailed
from etcdmaint.keyspace import Keyspace
from etcdmaint.kube.client import Conflict, Forbidden, Unavailable
from etcdmaint.kube.resources import PODS
from etcdmaint.objects.definition import CrdVersions
from etcdmaint.rollout.by_command.migration import object_writer
from etcdmaint.rollout.migration.checked_write import ChangedByWrite
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.storage.scan_options import ScanOptions
from tests.unit.compression.objects import JSON, entry

KEY = b"/registry/example.com/databases/shop/a"
STORED = entry(KEY, b"k8s:enc:aesgcm:v1:k:xxxx")


async def migrate(monkeypatch, generation, *, accept_changes=False, fault=None, stored=STORED):
    """Return whether an encrypted object was written, and the reason if it is listed."""
    definition = generation and CrdVersions.from_crd({"metadata": {"generation": generation}})
    answer = None, SimpleNamespace(kvs=[stored])
    run = AsyncMock(side_effect=fault)
    monkeypatch.setattr(object_writer, "read_crd", AsyncMock(return_value=definition))
    monkeypatch.setattr(object_writer, "ask_any_voter", AsyncMock(return_value=answer))
    monkeypatch.setattr(object_writer.CheckedWrite, "run", run)
    writer = object_writer.ObjectWriter(
        SimpleNamespace(api=None, reporter=TERMINAL, scope=ScanOptions(Keyspace())),
        SimpleNamespace(cluster=None),
        Resource("example.com", "v1", "databases", "Database"),
        accept_changes=accept_changes,
    )
    await writer.write([PendingValue(STORED.mod_revision, KEY, 1)])
    return run.called, writer.left.reasons.get(KEY)


async def test_an_unreadable_object_of_an_edited_crd_is_left_alone(monkeypatch):
    written, reason = await migrate(monkeypatch, 2)
    assert not written
    assert "--encryption-config, or add --accept-changes" in reason


@pytest.mark.parametrize(("generation", "accept_changes"), [(None, False), (1, False), (2, True)])
async def test_other_encrypted_objects_need_no_keys(monkeypatch, generation, accept_changes):
    assert await migrate(monkeypatch, generation, accept_changes=accept_changes) == (True, None)


@pytest.mark.parametrize(("newer", "written"), [(0, True), (1, False)])
async def test_a_readable_object_is_written_unless_it_has_changed(monkeypatch, newer, written):
    stored = entry(KEY, JSON, revision=STORED.mod_revision + newer)
    assert await migrate(monkeypatch, 2, stored=stored) == (written, None)


async def test_a_conflict_without_a_change_does_not_count_as_migrated(monkeypatch):
    assert await migrate(monkeypatch, 1, fault=Conflict("denied")) == (True, "denied")


async def test_a_write_that_has_changed_an_object_ends_the_migration(monkeypatch):
    with pytest.raises(ExceptionGroup) as raised:
        await migrate(monkeypatch, 1, fault=ChangedByWrite("spec"))
    assert raised.group_contains(CommandFailed, match="has stopped")


async def test_a_failed_conversion_webhook_is_named_first(monkeypatch):
    cause = "conversion webhook for example.com/v1, Kind=Database failed: no answer"
    fault = Unavailable(f"get /x: StorageError: corrupt object, Code: 7: {cause}", status=500)
    assert (await migrate(monkeypatch, 1, fault=fault))[1] == f"the {cause}"


SILENCE = Unavailable("no answer")


@pytest.mark.parametrize(
    ("definition", "fault", "newer", "changed"),
    [
        (None, Forbidden("denied"), 0, 0),
        (None, Unavailable('failed calling webhook "a"'), 0, 0),
        (None, Conflict("denied"), 0, 0),
        (None, Conflict("modified"), 1, 1),
        (CrdVersions.from_crd({"metadata": {"generation": 1}}), None, 1, 1),
        (None, SILENCE, 0, 1),
    ],
)
async def test_an_object_that_may_have_a_newer_revision_is_told_from_a_refused_one(
    monkeypatch, definition, fault, newer, changed
):
    answer = None, SimpleNamespace(kvs=[entry(KEY, JSON, revision=1 + newer)])
    monkeypatch.setattr(object_writer, "read_crd", AsyncMock(return_value=definition))
    monkeypatch.setattr(object_writer, "ask_any_voter", AsyncMock(return_value=answer))
    monkeypatch.setattr(object_writer.CheckedWrite, "run", AsyncMock(side_effect=fault))
    monkeypatch.setattr("etcdmaint.rollout.migration.by_api._RETRY_FOR", 0)
    plane = SimpleNamespace(api=None, reporter=TERMINAL, scope=ScanOptions(Keyspace()))
    etcd = SimpleNamespace(cluster=None)
    writer = object_writer.ObjectWriter(plane, etcd, PODS, accept_changes=False)
    for _ in range(2):
        await writer.write([PendingValue(1, KEY, 1)])
        assert (writer.last_portion.replaced, writer.last_portion.maybe_newer) == (set(), changed)


@pytest.mark.parametrize(
    ("faults", "tried", "left"),
    [
        ([SILENCE] * 8, 4, 8),
        ([SILENCE, SILENCE, SILENCE, None] * 2, 8, 6),
        ([Forbidden("denied")] * 8, 8, 8),
        ([Unavailable('failed calling webhook "a"')] * 8, 8, 8),
    ],
)
async def test_only_four_unanswered_writes_in_a_row_end_the_attempts(
    monkeypatch, faults, tried, left
):
    run = AsyncMock(side_effect=faults)
    monkeypatch.setattr(object_writer.CheckedWrite, "run", run)
    monkeypatch.setattr("etcdmaint.rollout.migration.by_api._RETRY_FOR", 0)
    plane = SimpleNamespace(api=None, reporter=TERMINAL, scope=ScanOptions(Keyspace()))
    writer = object_writer.ObjectWriter(plane, None, PODS, accept_changes=False)
    await writer.write([PendingValue(1, b"/registry/pods/shop/%d" % n, 1) for n in range(8)])
    assert (run.call_count, writer.left.count) == (tried, left)
