"""One Event tells of a rescue, whichever replica records it. The API server is a fake."""

import asyncio

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.protection import Incident
from etcdmaint.handlers.protection import incidents
from etcdmaint.kube.client import Unavailable
from etcdmaint.kube.resources import ObjectRef
from tests.unit.handlers.etcds import World


class Replicas(World):
    def __init__(self):
        super().__init__()
        self.api.put(ETCD_CONNECTIONS, {"metadata": {"name": "etcd", "uid": "u"}, "spec": {}})
        ref, at = ObjectRef(ETCD_CONNECTIONS, "ns", "etcd", "u"), self.clock.now()
        self.rescue = Incident(type="NoSpace", first_seen_at=at, last_seen_at=at, action="Rescued.")
        self.one, self.other = (incidents.IncidentWriter(self.deps, ref) for _ in range(2))

    async def write(self, *writers):
        for writer in writers:
            self.clock.time += 100
            await writer.write((self.rescue,))
        return self.reasons


@pytest.fixture
async def replicas():
    return Replicas()


@pytest.mark.parametrize("applied", [True, False])
async def test_the_event_follows_a_patch_that_timed_out(replicas, monkeypatch, applied):
    patch_status = replicas.api.patch_status

    async def unanswered(*arguments):
        if applied:
            await patch_status(*arguments)
        await asyncio.Event().wait()

    with monkeypatch.context() as slow:
        slow.setattr(incidents, "_TIMEOUT_SECONDS", 0.05)
        slow.setattr(replicas.api, "patch_status", unanswered)
        assert await replicas.write(replicas.one) == []
    assert await replicas.write(replicas.one, replicas.other, replicas.one) == ["NoSpace"]


async def test_a_replica_whose_patch_was_refused_leaves_the_event_to_the_one_that_wrote(replicas):
    def refuse():
        raise Unavailable("etcdserver: mvcc: database space exceeded")

    allow, replicas.api.disturb = replicas.api.disturb, refuse
    assert await replicas.write(replicas.one) == []
    replicas.api.disturb = allow
    assert await replicas.write(replicas.other, replicas.one) == ["NoSpace"]
