"""No revision that a real API server has made goes to a wrong writer, and only a loop is chosen for a brake.

All shapes write side by side, once for each release. The API server's answers tell the true writers.
"""

import asyncio
import contextlib
import itertools
import math
import time
from typing import NamedTuple
from unittest import mock

import pytest

from etcdmaint.api.custom_resources.brake import SPARED_MANAGERS
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Access
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.scan import ALL_KEYS
from etcdmaint.storage.writes.loops import looping_writer
from etcdmaint.storage.writes.rewrites import judged_updates
from etcdmaint.storage.writes.stamps import StampReader
from etcdmaint.storage.writes.update_reader import sampled_writes
from tests.cluster.write_shapes import KUBERNETES, SHAPES, UPDATES
from tests.cluster.writing import Clients, define_prices, mutating_webhook
from tests.controlplane import apiserver
from tests.controlplane.processes import wait_until
from tests.life.virtual.managed_fields import StoredObject

pytestmark = pytest.mark.cluster

WITH_CBOR = "kube-apiserver-1.38"
PROGRAMS = "kube-apiserver-1.34", "kube-apiserver-1.30", WITH_CBOR
WITHOUT_CONTROLLERS = [name for name, shape in SHAPES.items() if not shape.needs_controllers]
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
# So many revisions are sampled together, and judged in a small sample.
FEW = 12


class Written(NamedTuple):
    """`writes` are what the product makes of a shape's revisions. `truth` is by object and version."""

    writes: list
    truth: dict


class Run(NamedTuple):
    plane: apiserver.ControlPlane
    shapes: dict
    values: dict
    """The last stored value of each shape."""


def wait_for_stamps_to_advance(seconds):
    later = int(time.time()) + seconds
    wait_until(lambda: time.time() >= later, "the clock has advanced")


def write(plane, connection, names):
    """Return the clients of each shape, and the first and the last revision of their updates."""
    clients = {name: Clients(plane, connection, name.replace("_", "-")) for name in names}
    steps = [SHAPES[name].write(each) for name, each in clients.items()]
    wait_for_stamps_to_advance(2)
    for each in clients.values():
        for earlier_write in each.prelude:
            earlier_write()

    def renew_lease(step):
        renewal = {"spec": {"leaseTransitions": step + 1}}
        renewed = plane.api.request("PATCH", f"{LEASES}/clock", renewal)
        return int(renewed["metadata"]["resourceVersion"])

    plane.api.request("POST", LEASES, {"metadata": {"name": "clock"}})
    revisions = []
    for step in range(UPDATES):
        revisions.append(renew_lease(step))
        wait_for_stamps_to_advance(step in (UPDATES // 3, 2 * UPDATES // 3))
        for each in steps:
            next(each)
    return clients, revisions[0], renew_lease(UPDATES)


async def changes_between(member, first, last):
    changes = []
    async with member.watch(*ALL_KEYS, start_revision=first, fragment=True) as batches:
        async for batch in batches:
            changes += [event.kv for event in batch.events]
            if changes and changes[-1].mod_revision >= last:
                break
    return changes


async def judge(plane, clients, first, last):
    reader, shapes, values = ObjectReader(Keyspace()), {}, {}
    stamps = StampReader(reader)
    async with MemberClient(
        Endpoint.parse(plane.etcd.client_urls[0]), Access(), timeout=60
    ) as member:
        changes = await changes_between(member, first, last)
        for each in changes:
            stamps.note(each)
        for name, shape in clients.items():
            own = [each for each in changes if f"/{shape.namespace}/".encode() in each.key]
            truth = {
                (each.key.rpartition(b"/")[2].decode(), each.version): shape.truth.get(
                    each.mod_revision, KUBERNETES
                )
                for each in own
            }
            shapes[name], values[name] = Written([], truth), own[-1].value
            for sample in itertools.batched(own, FEW, strict=False):
                writes = await sampled_writes(member, sample, reader, stamps, timeout=60)
                shapes[name].writes.extend(writes)
    return Run(plane, shapes, values)


@pytest.fixture(scope="module")
def run(request, tmp_path_factory):
    program = request.param
    has_cbor = program == WITH_CBOR
    with (
        mock.patch.object(apiserver, "CONTROLLERS", ("deployment-controller",)),
        apiserver.ControlPlane(
            tmp_path_factory.mktemp("who-writes"),
            program=program,
            controllers=not has_cbor,
            compaction_interval="0",
            extra_arguments=["--feature-gates=CBORServingAndStorage=true"] * has_cbor,
        ) as plane,
    ):
        define_prices(plane)
        connection = plane.api.connection()
        names = WITHOUT_CONTROLLERS if program == WITH_CBOR else SHAPES
        with (
            contextlib.closing(connection[0]),
            mutating_webhook(plane, Clients(plane, connection, "probe")),
        ):
            written = write(plane, connection, list(names))
        # A slow machine must not shorten the sample.
        with mock.patch("etcdmaint.storage.writes.update_reader._SECONDS", math.inf):
            judged = asyncio.run(judge(plane, *written))
        yield judged


def braked(writes):
    writer = looping_writer(writes)
    return writer.manager if writer and not SPARED_MANAGERS.fullmatch(writer.manager) else None


def check_shape(run, name):
    (writes, truth), expected = run.shapes[name], SHAPES[name].braked
    assert len(truth) >= UPDATES - 1
    wrong = [
        (each.update.version, each.author.manager, true_writer)
        for each in judged_updates(writes)
        if (true_writer := truth[each.update.object.name, each.update.version])
        != each.author.manager
    ]
    assert wrong == []
    assert braked(writes) in expected
    in_small_samples = {braked(writes[first : first + FEW]) for first in range(len(writes) - FEW)}
    assert in_small_samples <= {*expected, None}


# With both in one mark, pytest would order the cases by shape, and start new servers for each.
@pytest.mark.parametrize("name", WITHOUT_CONTROLLERS)
@pytest.mark.parametrize("run", PROGRAMS, indirect=True, scope="module")
def test_only_the_true_writer_is_named_and_only_a_loop_is_braked(run, name):
    check_shape(run, name)


@pytest.mark.parametrize("name", [name for name in SHAPES if name not in WITHOUT_CONTROLLERS])
@pytest.mark.parametrize("run", PROGRAMS[:2], indirect=True, scope="module")
def test_that_holds_beside_the_answers_of_the_controller_manager(run, name):
    check_shape(run, name)


@pytest.mark.parametrize("run", [WITH_CBOR], indirect=True, scope="module")
def test_the_custom_resources_of_those_shapes_were_stored_as_cbor(run):
    assert run.values["a_custom_resource"].startswith(b"\xd9\xd9\xf7")


@pytest.mark.parametrize("run", PROGRAMS[:1], indirect=True, scope="module")
def test_the_virtual_api_server_moves_fields_as_the_real_one_does(run):
    def without_clock(entries):
        dated = [each | {"time": "time" in each} for each in entries]
        return sorted(dated, key=lambda each: (each["manager"], each.get("subresource", "")))

    connection = run.plane.api.connection()
    with contextlib.closing(connection[0]):
        it = Clients(run.plane, connection, "model")
        path = it.price(mode="new", replicas=1)
        model = StoredObject("example.com/v1", "Price")
        model = model.updated("deployer", "now", {"spec.mode": "new", "spec.replicas": 1})
        for manager, field, value, subresource in [
            ("catalog", "status.seen", 1, "status"),
            ("syncer", "spec.mode", "syncer", ""),
            ("tuner", "spec.mode", "syncer", ""),
            ("tuner", "spec.mode", "tuner", ""),
            ("tuner", "status.seen", 2, "status"),
            ("auditor", "metadata.annotations.audit", "1", ""),
            ("scaler", "spec.replicas", 2, "scale"),
            ("stripper", "spec.mode", None, ""),
        ]:
            patch = value
            for step in reversed(field.split(".")):
                patch = {step: patch}
            it.patch(manager, f"{path}/{subresource}".rstrip("/"), patch)
            model = model.updated(manager, "now", {field: value}, subresource)
            real = run.plane.api.request("GET", path)["metadata"]["managedFields"]
            assert without_clock(model.managed_fields) == without_clock(real), (manager, field)
