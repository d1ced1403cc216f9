"""`rescue` warns of the raft log before it asks. The etcd is a model."""

import re
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.cli.protection import log_warning
from etcdmaint.etcd import metrics_finder
from etcdmaint.etcd.raft_log import RaftLog
from tests.unit.cli.modelled_etcd import ModelledEtcd

GIB = 1 << 30
STOP_IT = "warning: stop the client that fills etcd first."
KEEP_IT_STOPPED = "keep the client that filled etcd stopped"


@pytest.fixture
def model(etcdmaint, monkeypatch):
    return ModelledEtcd(etcdmaint, monkeypatch)


@pytest.fixture
def show_log(model, monkeypatch):
    """Show a raft log of large entries: this one at the second member, and an empty one elsewhere."""
    monkeypatch.setattr(log_warning, "read_bytes_per_revision", AsyncMock(return_value=1 << 20))
    read = metrics_finder.read_metrics

    def show(log):
        async def read_with_log(*arguments, **options):
            page = await read(*arguments, **options)
            return replace(
                page, raft_log=log if page.server_id == model.members[1].id else RaftLog()
            )

        monkeypatch.setattr(metrics_finder, "read_metrics", read_with_log)

    return show


def test_a_person_is_warned_of_a_long_log_in_time_to_say_no(model, show_log):
    model.fill(1.01)
    show_log(RaftLog(5 * GIB, 5 * GIB, 5 * GIB))
    model.agrees = False
    said = model.run("rescue", "--volume-size=8Gi")
    assert f"{STOP_IT} If it fills etcd once more, member m2 could fill its volume" in said.err
    assert model.questions == 1
    assert not any(each.defragmentations for each in model.members)


@pytest.mark.parametrize("flags", [(), ("--yes",), ("--yes", "--output=json")], ids=" ".join)
def test_the_warning_refuses_nothing_and_is_repeated_at_the_end(model, show_log, flags):
    model.fill(1.01)
    show_log(RaftLog(5 * GIB, 5 * GIB, 5 * GIB))
    said = model.run("rescue", "--volume-size=8Gi", *flags)
    assert said.code == 0, said.everything
    assert KEEP_IT_STOPPED in said.err.partition(STOP_IT)[2]


def test_a_short_log_on_a_large_volume_brings_no_warning(model, show_log):
    model.fill(1.01)
    show_log(RaftLog(5 * GIB))
    said = model.run("rescue", "--volume-size=8Gi")
    assert said.code == 0, said.everything
    assert "warning" not in said.err
    assert KEEP_IT_STOPPED not in said.err


@pytest.mark.parametrize(
    ("command", "told"),
    [
        ("rescue", r"up to [\d.]+s \(less once history is dropped\)"),
        ("defrag --all --dry-run", r"about [\d.]+s"),
    ],
)
def test_a_duration_before_the_compaction_is_an_upper_bound(etcdmaint, monkeypatch, command, told):
    model = ModelledEtcd(etcdmaint, monkeypatch, size=1)
    model.fill(1.01)
    model.agrees = False
    said = " ".join(model.run(*command.split()).everything.split())
    assert re.search(f"is the only member, and does not answer for {told}", said), said
