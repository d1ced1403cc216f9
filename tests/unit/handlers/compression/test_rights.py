"""What the conditions say of a right that the operator lacks. etcd and the API servers are fakes."""

import itertools
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.kube.client import Forbidden, MaybeUnreadable, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS
from etcdmaint.rollout.servers import readers, routes
from tests.unit.clock import FakeClock
from tests.unit.handlers.compression.world import Api, World
from tests.unit.kube.api_servers.fakes import ApiServers, One

LIST_IT = "Add ns/policy-storage-compression to the chart's value compression.configMaps"


@pytest.mark.parametrize(
    ("kubeadm_config", "step"),
    [
        (Forbidden("no", status=403), "features.storageCompression=true"),
        (NotFound("none"), LIST_IT),
        (MaybeUnreadable("a frame", status=500), LIST_IT),
    ],
)
async def test_a_refused_config_map_is_named_with_the_value_that_grants_it(
    monkeypatch, kubeadm_config, step
):
    class Refusing(Api):
        async def get(self, resource, namespace, name, **how):
            if resource is not CONFIG_MAPS:
                return await super().get(resource, namespace, name, **how)
            refusal = Forbidden(f"cannot get {name}", status=403)
            raise kubeadm_config if name == "kubeadm-config" else refusal

    async with World(monkeypatch, Refusing()).running() as world:
        world.put()
        await world.until(lambda: world.said("Published") == ("False", "Forbidden"))
    conditions = world.api.objects[COMPRESSIONS.plural, "ns", "policy"]["status"]["conditions"]
    published, ready = (find_condition(conditions, kind) for kind in ("Published", "Ready"))
    assert "cannot get policy-storage-compression" in published["message"]
    assert step in published["message"]
    assert (ready["status"], step in ready["message"]) == ("False", True)
    assert world.maps == {}


@pytest.mark.parametrize("gateways", [[], [Mock()]], ids=["without gateways", "with one"])
async def test_frames_do_not_count_as_readable_while_their_probe_is_refused(monkeypatch, gateways):
    servers = ApiServers({"a": itertools.repeat(True)})
    servers.may_get = False
    monkeypatch.setattr(readers, "read_gateway_records", AsyncMock(return_value=gateways))
    monkeypatch.setattr(routes, "count_probes", AsyncMock(return_value=0))
    checker = routes.RouteChecker(servers, FakeClock(), "/registry", 600)
    found = await readers.probe_routes(checker, Mock(), ["configmaps"])
    condition = readers.readable_condition(found, old=["a:6443"])
    assert condition.status is None
    assert "right to get and list configmaps named etcdmaint-probe" in condition.message


async def test_a_refused_probe_hides_no_old_server_that_the_next_resource_shows(monkeypatch):
    servers = ApiServers({"a": itertools.repeat(False)})
    get = One.get

    async def refusing(self, resource, *rest):
        if resource.plural == "widgets":
            raise Forbidden("no")
        await get(self, resource, *rest)

    monkeypatch.setattr(One, "get", refusing)
    monkeypatch.setattr("etcdmaint.kube.api_servers.gateway_routes._COUNT_TIMEOUT_SECONDS", 0.05)
    monkeypatch.setattr(readers, "read_gateway_records", AsyncMock(return_value=[]))
    monkeypatch.setattr(routes, "count_probes", AsyncMock(return_value=0))
    monkeypatch.setattr(routes, "why_gateways_cannot_report", AsyncMock(return_value=""))
    checker = routes.RouteChecker(servers, FakeClock(), "/registry", 600)
    found = await readers.probe_routes(checker, Mock(), ["widgets.example.com", "configmaps"])
    assert readers.readable_condition(found, old=["a:6443"]).status is False
    assert "right to get and list widgets" in readers.readable_condition(found, old=[]).message


@pytest.mark.parametrize("hosts", ["a", "ab"], ids=["all answer", "one is down"])
async def test_under_an_alarm_only_the_first_resource_is_probed(monkeypatch, hosts):
    """Each probe takes seconds, and `diagnose` of a full etcd would run out of time."""
    servers = ApiServers({"a": itertools.repeat(False)}, hosts, hosts)
    count = AsyncMock(return_value=0)
    monkeypatch.setattr("etcdmaint.kube.api_servers.gateway_routes._COUNT_TIMEOUT_SECONDS", 0.05)
    monkeypatch.setattr(readers, "read_gateway_records", AsyncMock(return_value=[]))
    monkeypatch.setattr(routes, "count_probes", count)
    monkeypatch.setattr(routes, "why_gateways_cannot_report", AsyncMock(return_value="NOSPACE"))
    checker = routes.RouteChecker(servers, FakeClock(), "/registry", 600)
    found = await readers.probe_routes(checker, Mock(), ["configmaps", "widgets.example.com"])
    assert [each.fault for each in found.values()] == ["NOSPACE", "NOSPACE"]
    assert {"widgets" in call.args[-1] for call in count.call_args_list} == {False}
