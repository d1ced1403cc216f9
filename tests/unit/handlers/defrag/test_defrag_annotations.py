"""A dry run and a pause, from the annotation to the calls that reach etcd. API server and etcd are fakes."""

import copy
from functools import partial
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.defrag.runner import Runner
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.handlers.defrag import controller as handler
from etcdmaint.handlers.defrag.environment import DefragEnvironment
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.handlers.runtime.run_status import read_run_state
from etcdmaint.kube.targets.clusters import TargetFinder
from tests.unit.defrag.interference import Scene
from tests.unit.defrag.pretended import timeless
from tests.unit.handlers.authority import authority_of
from tests.unit.kube.fakes import FakeApi

DRY_RUN, PAUSED = "etcdmaint.io/dry-run", "etcdmaint.io/paused"


class Operator(Scene):
    """The real handler and the real run, with one EtcdDefrag and its EtcdConnection."""

    def __init__(self):
        super().__init__()
        self.api = FakeApi(self)
        for resource, spec in (
            (ETCD_CONNECTIONS, {"endpoints": ["http://etcd.invalid:2379"]}),
            (ETCD_DEFRAGS, {"clusterRef": {"kind": "EtcdConnection", "name": "a"}}),
        ):
            metadata = {"name": "a", "creationTimestamp": "2026-01-01T00:00:00Z"}
            self.api.put(resource, {"metadata": metadata, "spec": spec})

    def stored(self, resource):
        return self.api.objects[resource.plural, "ns", "a"]

    @property
    def state(self):
        return read_run_state(self.stored(ETCD_DEFRAGS))

    def annotate(self, resource, name):
        self.stored(resource)["metadata"]["annotations"] = {name: "true"}

    def reconcile(self):
        authority = authority_of(self.api, self)
        authority.check_run = AsyncMock()  # it reads the installed CRDs
        deps = ControllerDependencies(
            api=self.api,
            clusters=TargetFinder(self.api, AddressMap()),
            events=Mock(),
            leadership=self,
            clock=self,
            coexistence=authority,
        )

        async def main():
            controller = handler.DefragController(deps)
            await controller.reconcile(
                controller.on_update(copy.deepcopy(self.stored(ETCD_DEFRAGS)))
            )

        timeless(main())


@pytest.fixture
def operator(monkeypatch):
    operator = Operator()
    monkeypatch.setattr(handler, "Runner", partial(Runner, connect=operator.connect))
    monkeypatch.setattr(DefragEnvironment, "probes", operator.probes)
    return operator


def test_without_an_annotation_every_member_is_defragmented(operator):
    operator.reconcile()
    assert operator.writes.count("defragment") == 3


@pytest.mark.parametrize("by", ["annotation", "spec"])
def test_a_dry_run_only_reads(operator, by):
    if by == "spec":
        operator.stored(ETCD_DEFRAGS)["spec"]["dryRun"] = True
    else:
        operator.annotate(ETCD_DEFRAGS, DRY_RUN)
    operator.reconcile()
    assert operator.writes == []
    assert [row.reason for row in operator.state.rows] == ["WouldDefragment"] * 3


def test_a_run_that_waits_can_still_be_made_a_dry_run(operator):
    operator.turn_unhealthy()

    def change():
        operator.annotate(ETCD_DEFRAGS, DRY_RUN)
        operator.shown.clear()

    operator.before("status", change, when=lambda: operator.monotonic() > 5, takes=2.0)
    operator.reconcile()
    operator.reconcile()
    assert "defragment" not in operator.writes
    assert [row.reason for row in operator.state.rows] == ["WouldDefragment"] * 3


@pytest.mark.parametrize("resource", [ETCD_CONNECTIONS, ETCD_DEFRAGS], ids=lambda r: r.kind)
def test_a_pause_on_either_object_keeps_the_run_from_etcd(operator, resource):
    operator.annotate(resource, PAUSED)
    operator.reconcile()
    assert operator.writes == []
    assert PAUSED in operator.state.message
