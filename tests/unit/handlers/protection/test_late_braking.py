"""The search for a late brake, beside a rescue that drops the revisions which show the flood."""

from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.etcd.types import KeyValue
from etcdmaint.handlers.protection import late_braking
from etcdmaint.keyspace import Keyspace

FULL = {1: MemberSizes(100, 100, 100)}
JOBS = [KeyValue(b"/registry/jobs/ci/a-%d" % n, bytes(900), 1, n, n, 0) for n in range(2, 50)]


@pytest.mark.parametrize("installed", [True, False])
async def test_the_flood_is_still_known_if_the_api_answers_only_after_the_compaction(
    monkeypatch, installed
):
    brakes = Mock(is_installed=installed, read=AsyncMock(side_effect=[TimeoutError, None]))
    monkeypatch.setattr(late_braking, "AutomaticBrakes", lambda *_: brakes)
    search = late_braking.LateBraking(Mock(), Mock())
    for history in (JOBS, []):
        monkeypatch.setattr(late_braking, "read_changes", AsyncMock(return_value=(history, 50)))
        await search.offer(Mock(), Keyspace(), FULL, 0.0)
    judged = [call.args[0].resource for call in brakes.why_cannot_brake.call_args_list]
    assert judged == (["jobs.batch"] if installed else [])
