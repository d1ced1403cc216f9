"""An API server that reads etcd directly must tell a release that reads frames. All servers are fakes."""

from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.handlers.compression import frames
from etcdmaint.kube import api_servers
from etcdmaint.kube._known_servers import KnownServers
from etcdmaint.kube.api_servers import Routes
from etcdmaint.kube.client import KubeError
from etcdmaint.rollout import _readers
from etcdmaint.rollout import routes as checking
from tests.unit.clock import FakeClock
from tests.unit.storage.fake_etcd import FakeEtcd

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


@pytest.mark.parametrize("direct", [False, True])
@pytest.mark.parametrize(
    ("leases", "dropped", "told"),
    [("ab", "", ""), ("ab", "kubeadm drops the flags", "kubeadm"), ("", "", "identity Lease")],
)
async def test_an_excused_bypass_hides_no_doubt(monkeypatch, direct, leases, dropped, told):
    known = KnownServers(("a", "b"), tuple(leases), (), ())
    monkeypatch.setattr(checking, "known_servers", AsyncMock(return_value=known))
    monkeypatch.setattr(checking, "dropped_by_upgrade", AsyncMock(return_value=dropped))
    monkeypatch.setattr(checking, "api_server_processes", AsyncMock())
    monkeypatch.setattr(api_servers, "served_resource", AsyncMock())
    monkeypatch.setattr(
        api_servers, "probes_seen", AsyncMock(side_effect=[99, 0 if direct else 99])
    )
    controller = Mock(_configurations=[], _api_servers_read_frames=AsyncMock(return_value=False))
    controller._deps.clock, controller._intervals.routes = FakeClock(), 600
    controller._deps.api.at = lambda address: AsyncMock(
        server_version=AsyncMock(return_value=NEW if address == "b" else OLD)
    )
    keys = Mock(stopped=["configmaps"], prefix="/registry")
    found = await frames.FrameController._readable(controller, Mock(), FakeEtcd(), keys)
    assert found["Readable"].status is not bool(told)
    if told:
        assert found["Readable"].message.count(told) == 1
