"""An API server that reads etcd directly must tell a release that reads frames. All servers are fakes."""

from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.handlers.compression import frames
from etcdmaint.kube.api_servers import Routes
from etcdmaint.kube.client import KubeError
from etcdmaint.rollout import _readers

OLD, NEW = ({"major": "1", "minor": str(n), "gitVersion": f"v1.{n}.0"} for n in (37, 38))


@pytest.mark.parametrize("published", [["a", "b"], ["a"]])
@pytest.mark.parametrize("answer", [OLD, NEW, KubeError("no answer")])
async def test_only_a_new_release_excuses_a_bypass(monkeypatch, published, answer):
    routes = {"configmaps": Routes(2, 1, "b is direct", bypassed=True, direct=("b",))}
    monkeypatch.setattr(frames, "probe", AsyncMock(return_value=routes))
    monkeypatch.setattr(_readers, "api_server_addresses", AsyncMock(return_value=published))
    controller = Mock(_configurations=[], _api_servers_read_frames=AsyncMock(return_value=False))
    controller._deps.api.at = lambda address: AsyncMock(
        server_version=AsyncMock(side_effect=[answer if address == "b" else OLD])
    )
    found = await frames.FrameController._readable(controller, Mock(), None, Mock(stopped=routes))
    assert found["Readable"].status is (answer is NEW)
