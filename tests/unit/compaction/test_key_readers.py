"""A single compaction creates compact_rev_key only where Kubernetes may read it."""

from bisect import bisect_left
from dataclasses import dataclass, field

import pytest

from etcdmaint.compaction.election import COMPACT_REV_KEY, ElectionState, RoundResult, run_round
from etcdmaint.compaction.manual import ManualCompaction
from etcdmaint.errors import PermissionDenied, RPCTimeout
from etcdmaint.etcd.types import KeyValue, RangeResult

from .kv import InMemoryStore

HISTORY = ManualCompaction(timeout=1.0, limit=1.0)
MILVUS = ["by-dev/meta/session/id", "by-dev/kv/gid/timestamp"]
ROUTES = [f"/apisix/routes/{n}" for n in range(5000)]


@dataclass
class Store(InMemoryStore):
    keys: list[str] = field(default_factory=list)

    async def range(self, key, end=b"", *, limit=0, keys_only=False, timeout=None):
        if key == COMPACT_REV_KEY:
            return await super().range(key)
        assert (end, keys_only, 0 < limit <= 12) == (b"\0", True, True)
        self._fail("keys")
        keys = sorted(map(str.encode, self.keys))
        rest = keys[bisect_left(keys, key) :]
        kvs = tuple(KeyValue(each, b"", 1, 1, 1) for each in rest[:limit])
        return RangeResult(self.header, kvs, len(rest) > limit, len(rest))


@pytest.mark.parametrize(
    ("keys", "created"),
    [
        (MILVUS, False),
        ([f"by-dev/segments/{n}/binlog" for n in range(5000)], False),
        ([*ROUTES, "/apisix/services/1", "etcdmaint.io/lock"], False),
        (["/service/batman/members/pg0", "/service/batman/leader"], False),
        ([*(f"etcdmaint.io/ticket/{n}" for n in range(256)), "orchard/state"], False),
        (["registry/pods/default/a"], False),
        (["/registry/namespaces/kube-system"], True),
        (["/kubernetes.io/events/default/a.1"], True),
        (["/events/default/a.1"], True),
        (["/tenants/eu/a/example.com/widgets/default/a"], True),
        ([*ROUTES, *MILVUS, "/registry/minions/a"], True),
        # In doubt: all Events have expired, or the keys are too many to look through.
        (["etcdmaint.io/ticket/1"], True),
        ([f"/jobs/{n}/state" for n in range(5000)], True),
    ],
    ids=lambda each: each[-1] if isinstance(each, list) else None,
)
async def test_the_key_is_created_unless_the_keys_are_an_applications(keys, created):
    rescued, compacted = Store(revision=100, keys=keys), Store(revision=100, keys=keys)
    assert await HISTORY.publish(rescued, 90) is created
    held = await run_round(compacted, ElectionState(0, 90), once=True)
    assert (held.result, held.revision, compacted.compacted) == (RoundResult.WON, 90, 90)
    assert (rescued.version, compacted.version) == (created, created)


@pytest.mark.parametrize("fault", [PermissionDenied("no"), RPCTimeout("slow")])
async def test_it_is_created_if_the_keys_cannot_be_read(fault):
    store = Store(revision=100, keys=MILVUS, refuse={"keys": fault}.get)
    assert await HISTORY.publish(store, 90)


async def test_the_regular_election_creates_it_and_then_it_is_kept_current():
    store = Store(revision=100, keys=MILVUS)
    await run_round(store, ElectionState(0, 70))
    await run_round(store, ElectionState(1, 80), once=True)
    assert await HISTORY.publish(store, 90)
    assert (store.version, store.kv.value) == (3, b"90")


@pytest.mark.parametrize("change", ["another compactor", "restore", "NOSPACE"])
async def test_a_round_without_the_key_notices_what_any_round_does(change):
    store = Store(revision=50 if change == "restore" else 100, keys=MILVUS)
    store.nospace = change == "NOSPACE"
    if change == "another compactor":
        store.put(b"80")
    held = await run_round(store, ElectionState(0, 90), once=True)
    expected = (RoundResult.RAW, [(90, True)]) if store.nospace else (RoundResult.LOST, [])
    assert (held.result, store.compactions) == expected
