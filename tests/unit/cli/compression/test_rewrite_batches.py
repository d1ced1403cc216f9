"""What the commands ask and do if etcd has no room for all values at once. The servers are fakes."""

import re
import sys
from unittest.mock import Mock

import pytest

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.cli import console
from etcdmaint.compression.frame import encode
from etcdmaint.defrag.locking.lock import LockValue
from etcdmaint.etcd.local.disk import LocalDisks, MeasuredDisk
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, POD, compress
from tests.unit.cli.fake_operator import FakeOperator, deflate, report
from tests.unit.cli.fake_plane import rates_of_exact_scans

ENABLE = "gateway", "enable", "configmaps"
DISABLE = "gateway", "disable", "configmaps"
KEYS = [KEY + b"%02d" % number for number in reversed(range(30))]


@pytest.fixture
def operator(etcdmaint, monkeypatch):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("configmaps"), gateway={"compress": ["configmaps"]})
    operator.reports = [report("Converged")]
    return operator


def store(etcd, value, file):
    """Store ConfigMaps between Pods that take 30 % of the quota."""
    for number, key in enumerate(KEYS):
        etcd.write(key, value)
        etcd.write(POD + b"%d" % number, BARE)
    compress(etcd, *["configmaps"] * (value == BARE))
    etcd.file = int(file * etcd.quota)


@pytest.mark.parametrize(
    ("command", "old", "new"),
    [(ENABLE, BARE, FRAME), (DISABLE, FRAME, BARE)],
    ids=["enable", "disable"],
)
@pytest.mark.parametrize(
    ("flags", "is_terminal", "answers", "defragments"),
    [
        (["--yes"], False, [], True),
        ([], True, [True] * 3, True),
        ([], True, [True, False], False),
        ([], False, [True] * 3, False),
    ],
    ids=["--yes", "agreed", "declined", "a script"],
)
def test_a_full_file_is_defragmented_only_with_consent(
    operator, monkeypatch, command, old, new, flags, is_terminal, answers, defragments
):
    store(operator.etcd, old, 0.945)
    monkeypatch.setattr(sys, "stdin", Mock(isatty=lambda: is_terminal))
    monkeypatch.setattr(console, "confirm", Mock(side_effect=answers))
    said = operator.run(*command, *flags)
    assert (said.code, "defragment" in operator.story) == (0 if defragments else 3, defragments)
    assert set(map(operator.etcd.value, KEYS)) == {new if defragments else old}
    assert ("`etcdmaint defrag --all`" in said.err) is not defragments


@pytest.mark.parametrize("disk", [MeasuredDisk(1000), MeasuredDisk(60_000_000, wal_bytes=1)])
def test_a_rewrite_does_not_fill_a_disk_that_ends_before_the_quota(operator, monkeypatch, disk):
    store(operator.etcd, FRAME, 0.5)
    monkeypatch.setattr(LocalDisks, "measure", lambda *_: disk)
    said = operator.run("storage", "rewrite", "--to=bare", "--yes")
    assert (said.code, set(map(operator.etcd.value, KEYS))) == (3, {FRAME})
    assert "enlarge the volume" in " ".join(said.err.split())


def test_the_way_back_waits_for_no_defragmentation_where_no_operator_may_run(operator):
    operator.objects.clear()
    store(operator.etcd, FRAME, 0.945)
    assert (operator.run(*DISABLE, "--yes").code, operator.story) == (3, [])


def test_storage_rewrite_goes_by_last_change_in_the_batches_that_it_has_named(operator):
    etcd = operator.etcd
    store(etcd, BARE, 0.83)
    said = operator.run("storage", "rewrite", "--to=framed", "--history=1m", "--yes")
    (batches,) = re.findall(r"This takes about (\d+) batches", said.err)
    assert int(batches) == pytest.approx(said.err.count("waiting for a compaction"), abs=1)
    before_the_second_batch, _ = said.err.split("At the pace so far", 1)
    assert before_the_second_batch.count("waiting for a compaction") == 2
    assert (said.code, "defragment" in operator.story) == (0, False)
    assert sorted(KEYS, key=lambda key: etcd.entries[key].mod_revision) == KEYS


@pytest.mark.parametrize(("form", "old"), [("framed", BARE), ("bare", FRAME)], ids=["in", "back"])
def test_storage_rewrite_reads_for_its_compactions_at_the_given_rate(
    operator, monkeypatch, form, old
):
    store(operator.etcd, old, 0.83)
    rates = rates_of_exact_scans(monkeypatch)
    operator.run("storage", "rewrite", f"--to={form}", "--limit-rate=100Ki", "--yes")
    assert rates == {100 << 10}


def test_the_estimate_and_the_questions_name_the_same_batches(operator):
    for number, key in enumerate(KEYS):
        operator.etcd.write(key, BARE)
        operator.etcd.write(b"/other/%d" % number, BARE)
    compress(operator.etcd, "configmaps")
    operator.etcd.fill(0.62, file=0.71)
    operator.plane.agrees = False
    commands = ("storage", "estimate"), ENABLE, ("compression", "migrate")
    for command in commands:
        assert "about 2 batches, each after a compaction" in operator.run(*command).everything


def test_no_batch_is_waited_for_once_the_policy_has_changed(operator):
    store(operator.etcd, BARE, 0.83)
    operator.etcd.on_compaction = lambda: compress(operator.etcd, "jobs.batch")
    assert operator.run(*ENABLE).err.count("waiting for a compaction") == 1


@pytest.mark.parametrize("earlier", [FRAME, BARE], ids=["beside another", "the first"])
def test_a_frame_that_is_written_during_the_question_is_found(operator, earlier):
    operator.etcd.write(KEYS[0], earlier)
    operator.plane.while_asking = lambda: operator.etcd.write(KEY, FRAME)
    assert (operator.run("storage", "rewrite", "--to=bare").code, operator.etcd.value(KEY)) == (
        0,
        BARE,
    )


def test_a_portion_waits_for_a_lock_that_was_taken_after_the_scan(operator):
    etcd = operator.etcd
    etcd.write(KEY, FRAME)
    lock = LockValue(holder="another", epoch="1").encode()
    operator.plane.while_asking = lambda: etcd.write(LOCK_KEY, lock)
    operator.plane.loop.call_later(60, etcd.write, LOCK_KEY, None)
    etcd.before_txn = lambda _: operator.story.append(etcd.value(LOCK_KEY))
    operator.run("storage", "rewrite", "--to=bare")
    assert operator.story == [None]


def test_the_estimate_counts_earlier_history_as_the_command_does(operator):
    for key in KEYS:
        operator.etcd.write(b"/other" + key, BARE)
    operator.etcd.write(KEY, BARE)
    operator.etcd.fill(0.35, file=0.8)
    assert "needs a compaction first" in operator.run("storage", "estimate", "--gateway").out
    operator.etcd.compacted = operator.etcd.revision
    assert "resources: fits" in operator.run("storage", "estimate", "--gateway").out


@pytest.mark.parametrize(("in_use", "refuses"), [(0.885, False), (0.892, True)])
def test_disable_refuses_before_its_question_if_only_the_bytes_fit(
    operator, monkeypatch, in_use, refuses
):
    """Their bytes are 0.6 % of the quota, and their pages 1.2 %."""
    for key in KEYS:
        operator.etcd.write(key, encode(b'{"a":"%s"}' % (b"x" * 2100)))
    operator.etcd.fill(in_use)
    monkeypatch.setattr(console, "confirm", Mock(return_value=False))
    said = operator.run(*DISABLE, "widgts.example.com")
    assert ("would then use" in said.err, console.confirm.called) == (refuses, not refuses)
    assert "no compressed value of widgts.example.com was found" in said.err
