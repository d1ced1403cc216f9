"""Adds history, compact_rev_key and the role root to the fake etcd of the defragmentation tests."""

from dataclasses import dataclass, field, replace

from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.errors import FutureRevision, PermissionDenied, RevisionCompacted, SpaceExceeded
from etcdmaint.etcd.types import Header, KeyValue, PutOp, RangeResult, TxnResult
from tests.unit.defrag.interference import Scene, SceneCluster
from tests.unit.defrag.pretended import CLUSTER_ID, MIB, PretendedClient, Rival, now


@dataclass(eq=False)
class HistoryScene(Scene, Rival):
    """Its further calls are "election", a Txn on the key, and "probe", a Compact that is always refused."""

    compacted: int = 0
    compactions: list = field(default_factory=list)
    """The revisions that this process has asked for, also in vain."""
    compacts_until: float = 0.0
    live: int = 100 * MIB
    """What is in use once all history is dropped."""
    bulk_at: int = 0
    """The revision that has deleted a million keys."""
    root: bool = True

    @property
    def announced(self):
        return (
            int(self.world.keys[COMPACT_REV_KEY].value)
            if COMPACT_REV_KEY in self.world.keys
            else None
        )

    def announce(self, revision):
        """Write the key, as the winner of a round does."""
        world = self.world
        world.revision += 1
        version = world.keys[COMPACT_REV_KEY].version + 1 if COMPACT_REV_KEY in world.keys else 1
        world.keys[COMPACT_REV_KEY] = KeyValue(
            COMPACT_REV_KEY, b"%d" % revision, version, 1, world.revision
        )

    async def connect(self, *_, **__):
        return _Cluster(self)


class _Cluster(SceneCluster):
    def client(self, member_id):
        return _Client(self._process, self._world.members[member_id])

    async def metrics(self, member_id, timeout=5.0):
        return await super().metrics(member_id, timeout)


class _Client(PretendedClient):
    async def range(self, *keys, revision=0, timeout=None, **options):
        found = await super().range(*keys, revision=revision, timeout=timeout or 5.0, **options)
        if 0 < revision < self._process.compacted:
            raise RevisionCompacted("compacted")
        if options.get("count_only"):
            return replace(found, count=10**6 * (0 < revision < self._process.bulk_at))
        return found

    def watch(self, *_, **__):
        raise RevisionCompacted("compacted", compact_revision=self._process.compacted)

    async def hash_kv(self, *_, **__):
        raise FutureRevision("future") if self._process.root else PermissionDenied("no role")

    async def txn(self, compare, success, failure=(), *, timeout):
        if success[0].key != COMPACT_REV_KEY:
            return await super().txn(compare, success, timeout=timeout)
        world, (change,) = self._world, success

        def carry_out():
            if world.nospace and isinstance(change, PutOp):
                raise SpaceExceeded("NOSPACE")
            holds = all(
                getattr(world.keys.get(COMPACT_REV_KEY), c.target, 0) == c.operand for c in compare
            )
            if holds:
                assert isinstance(change, PutOp), "compact_rev_key was deleted"
                self._process.announce(int(change.value))
            header, key = Header(CLUSTER_ID, 1, world.revision), world.keys.get(COMPACT_REV_KEY)
            read = RangeResult(header, kvs=(key,) if key else ())
            return TxnResult(header, holds, responses=(read,) if failure and not holds else ())

        return await self._process.at("election", carry_out, sent=True)

    async def compact(self, revision, *, physical=False, timeout):
        scene = self._process
        if revision > 0:
            scene.compactions.append(revision)
        await scene.at("compact" if revision > 0 else "probe", lambda: None, sent=True)
        if not scene.root:
            raise PermissionDenied("no role")
        if physical:
            await scene.sleep(max(0, scene.compacts_until - now()))
        if revision <= scene.compacted:
            raise RevisionCompacted("compacted")
        if revision > self._world.revision:
            raise FutureRevision("future")
        assert now() >= scene.compacts_until - 1e-6, "the last compaction has not ended"
        scene.compacted, scene.compacts_until = revision, now() + 0.5
        if self._world.nospace:
            for member in self._world.members.values():
                member.in_use = scene.live
