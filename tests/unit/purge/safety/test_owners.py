"""An owner counts as gone only if etcd shows that. The etcd here is a dictionary."""

import json

import pytest

from etcdmaint.etcd.types import KeyValue, RangeResult
from etcdmaint.keyspace import Keyspace
from etcdmaint.purge.definitions import CustomResources
from etcdmaint.purge.safety.disposable import ObjectionReason
from etcdmaint.purge.safety.relatives import OwnersAndDependents
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.purge.safety.objects import stored

DEFINITION = b"/registry/apiextensions.k8s.io/customresourcedefinitions/charts.a.io"
CHART = b"/registry/a.io/charts/shop/o"
JOB = b"/registry/jobs/shop/o"
DEFINED = {DEFINITION: json.dumps({"spec": {"names": {"kind": "Chart"}}}).encode()}
READABLE = json.dumps({"metadata": {"name": "o"}}).encode()
ENCRYPTED = b"k8s:enc:aescbc:v1:key1:" + bytes(32)

CUSTOM_OWNERS = [
    pytest.param(DEFINED, None, id="gone"),
    pytest.param(DEFINED | {CHART: READABLE}, ObjectionReason.CONTROLLED, id="there"),
    pytest.param(DEFINED | {CHART: ENCRYPTED}, ObjectionReason.OWNER_UNREADABLE, id="encrypted"),
    pytest.param(DEFINED | {CHART: b"{"}, ObjectionReason.OWNER_UNREADABLE, id="damaged"),
    pytest.param(
        {DEFINITION: ENCRYPTED}, ObjectionReason.OWNER_UNREADABLE, id="encrypted definition"
    ),
    pytest.param({}, ObjectionReason.OWNER_UNREADABLE, id="defined elsewhere"),
]


def reading(values):
    async def read(key, range_end=b"", **_):
        keys = [each for each in sorted(values) if each == key or key <= each < range_end]
        return RangeResult(None, tuple(KeyValue(each, values[each], 1, 1, 1) for each in keys))

    return read


async def why_a_finished_pod_stays(owner, values):
    relatives = OwnersAndDependents(
        "Pod", "shop", ObjectReader(Keyspace()), reading(values), namespaced=True, creator=""
    )
    (found,) = await relatives.objections([stored("pods", owner=owner)], in_etcd=False)
    return found and found.reason


@pytest.mark.parametrize(("values", "why"), CUSTOM_OWNERS)
async def test_a_pod_is_disposable_only_if_its_custom_owner_is_known_to_be_gone(values, why):
    assert await why_a_finished_pod_stays("a.io/Chart", values) is why


@pytest.mark.parametrize(
    ("values", "why"),
    [({}, None), ({JOB: READABLE}, None), ({JOB: ENCRYPTED}, ObjectionReason.OWNER_UNREADABLE)],
)
async def test_a_job_that_cannot_be_read_keeps_its_pod(values, why):
    """A custom resource may own that Job."""
    assert await why_a_finished_pod_stays("batch/Job", values) is why


@pytest.mark.parametrize(("values", "why"), CUSTOM_OWNERS)
async def test_a_custom_owner_that_may_exist_counts_as_at_work(values, why):
    at, outline = stored("pods", owner="a.io/Chart")
    at_work = await CustomResources(
        reading(values), ObjectReader(Keyspace())
    ).with_running_controller([(at, outline)])
    assert at_work == ({at} if why else set())
