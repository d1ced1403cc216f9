"""Following and editing the StorageCompressionConfiguration from the command line."""

from contextlib import aclosing
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.errors import CommandFailed
from etcdmaint.kube.client import Forbidden, Unavailable
from etcdmaint.rollout.by_command import compression_object
from etcdmaint.rollout.by_command.compression_object import CompressionObject

OBJECT = {
    "metadata": {"namespace": "kube-system", "name": "a", "creationTimestamp": ""},
    "spec": {"clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"}, "resources": []},
}


async def test_a_denial_is_waited_out_only_as_long_as_an_api_server_starts(monkeypatch):
    monkeypatch.setattr(compression_object, "_POLL_SECONDS", 0.001)
    monkeypatch.setattr(compression_object, "_API_SERVER_START_SECONDS", 0.0015)
    api, denial = AsyncMock(), Forbidden("no")
    api.get.side_effect = [Unavailable("away"), denial, OBJECT, denial, denial]
    async with aclosing(
        CompressionObject(api, None, TERMINAL).newest(COMPRESSIONS, OBJECT)
    ) as seen:
        assert [await anext(seen) for _ in range(4)] == [None, None, OBJECT, None]
        with pytest.raises(Forbidden):
            await anext(seen)


async def test_a_policy_that_was_written_during_the_question_is_not_replaced():
    api = AsyncMock()
    api.list.return_value = [OBJECT]
    with pytest.raises(CommandFailed, match="another client has changed"):
        await CompressionObject(api, None, TERMINAL).replace_spec(
            None, {"migration": {"enabled": True}}
        )
    api.replace.assert_not_called()
