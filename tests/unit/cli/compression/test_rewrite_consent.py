"""What a rewrite does if etcd is not as it was at the question. The servers are fakes."""

import sys
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.errors import PermissionDenied, SpaceExceeded
from etcdmaint.etcd.target import Target
from etcdmaint.rollout.by_command.unfinished import UnfinishedMark
from tests.unit.cli.compressed_pods import BARE, KEY, compress
from tests.unit.cli.fake_operator import FakeOperator, deflate, report
from tests.unit.storage.fake_etcd import FakeEtcd


def test_a_question_that_named_no_defragmentation_allows_none(etcdmaint, monkeypatch):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("configmaps"), gateway={"compress": ["configmaps"]})
    operator.reports = [report("Converged")]
    operator.etcd.write(KEY, BARE)
    compress(operator.etcd, "configmaps")
    operator.plane.while_asking = lambda: operator.etcd.fill(0.3, file=0.96)
    monkeypatch.setattr(sys, "stdin", Mock(isatty=lambda: True))
    said = operator.run("gateway", "enable", "configmaps")
    assert (said.code, "defragment" in operator.story) == (3, False)
    assert "`etcdmaint defrag --all`" in said.err


@pytest.mark.parametrize("refusal", [PermissionDenied, SpaceExceeded])
async def test_a_refused_mark_stops_no_rewrite(monkeypatch, refusal):
    etcd = FakeEtcd()
    etcd.put = AsyncMock(side_effect=refusal("refused"))
    monkeypatch.setattr(ConnectionOptions, "open", AsyncMock(return_value=etcd))
    mark = UnfinishedMark(ConnectionOptions(Target(seeds=())), "gateway")
    await mark.write()
    assert (etcd.put.await_count, await mark.exists()) == (1, False)
