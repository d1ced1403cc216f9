"""The finalizers of other clients stay. The API server is a fake."""

import pytest

from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.names import FINALIZER
from etcdmaint.kube.finalizer import set_finalizer
from etcdmaint.kube.resources import ObjectRef
from tests.unit.kube.fakes import FakeApi

RUN = ObjectRef(ETCD_DEFRAGS, "ns", "run")


@pytest.mark.parametrize(("before", "after"), [([], [FINALIZER]), ([FINALIZER], [])])
async def test_another_finalizer_stays_even_if_it_is_added_meanwhile(before, after):
    api = FakeApi()

    def store(*others):
        api.put(ETCD_DEFRAGS, {"metadata": {"name": "run", "finalizers": [*others, *before]}})
        api.disturb = lambda: None

    store("early")
    api.disturb = lambda: store("early", "late")
    assert await set_finalizer(api, RUN, present=bool(after))
    stored = await api.get(ETCD_DEFRAGS, "ns", "run")
    assert stored["metadata"]["finalizers"] == ["early", "late", *after]
