"""A fake etcd for code that rewrites or deletes. A test sets its sizes, and writes between any two calls.

It is both the cluster's client and each member's. tests/etcd shows what a real etcd answers.
"""

import asyncio
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from typing import NamedTuple

from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.errors import MemberUnreachable, RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.types import (
    Alarm,
    AlarmKind,
    Header,
    KeyValue,
    Member,
    MemberList,
    MemberStatus,
    PutOp,
    RangeOp,
    RangeResult,
    TxnResult,
)
from tests.unit.members import figures

QUOTA = 10_000_000


class _Write(NamedTuple):
    revision: int
    at: float
    key: bytes
    old: KeyValue | None


class FakeEtcd(AbstractAsyncContextManager):
    """Each write adds to `in_use` and `file`. Only a compaction lowers `in_use`.

    These and `quota` are the figures of the tightest member.
    """

    cluster_id = 1
    endpoint = "http://etcd.invalid:2379"
    delete_unchanged = MemberClient.delete_unchanged
    members = tuple(Member(number, f"etcd-{number}") for number in (1, 2, 3))

    def __init__(self, time=lambda: 0.0):
        self._time, self._writes, self.compacted = time, [], 0
        self.entries, self.revision, self.quota = {}, 1, QUOTA
        self.in_use = self.file = self.peak = 0
        self.nospace, self.down = False, set()
        self.leases, self.compactions = set(), []
        """The revision of each compaction, and the age of that revision in whole seconds."""
        self.on_compaction = lambda: None
        self.lagging = None
        """The entries that a serializable read sees, if the member is behind."""
        self.before_txn = lambda operation: None
        self.deletions = []
        """The keys of each transaction of `delete_unchanged` that has succeeded."""
        self.before_deletion = self.after_deletion = lambda keys: None

    def fill(self, in_use, file=0):
        """Set the sizes, as shares of the quota."""
        self.in_use, self.file = int(in_use * QUOTA), int(max(in_use, file) * QUOTA)

    def write(self, key, value, lease=0):
        """Write a key, or delete it with None."""
        self.revision += 1
        old = self.entries.pop(key, None)
        if value is not None:
            version, created = (old.version, old.create_revision) if old else (0, self.revision)
            self.entries[key] = KeyValue(key, value, version + 1, created, self.revision, lease)
        self._writes.append(_Write(self.revision, self._time(), key, old))
        self.in_use += len(value or b"")
        self.file, self.peak = max(self.file, self.in_use), max(self.peak, self.in_use)

    def value(self, key):
        return self.entries[key].value if key in self.entries else None

    async def compact(self, revision, **_):
        if revision <= self.compacted:
            raise RevisionCompacted("compacted")
        dropped = [each for each in self._writes if self.compacted < each.revision <= revision]
        self.in_use -= sum(len(each.old.value) for each in dropped if each.old)
        self.compacted = revision
        self.compactions.append((revision, int(self._time() - dropped[-1].at)))
        self.on_compaction()

    def watch(self, *_, **__):
        """Only a watch that comes too late."""
        raise RevisionCompacted("compacted", compact_revision=self.compacted)

    async def __aexit__(self, *_):
        pass

    def client(self, _member_id):
        return self

    async def refresh(self):
        pass

    def clients_of_unmatched_seeds(self, _skip):
        return []

    async def member_list(self, **_):
        return MemberList(self._header, self.members)

    async def metrics(self, *_, **__):
        return None

    async def alarms(self, **_):
        return [Alarm(1, AlarmKind.NOSPACE)] * self.nospace

    async def statuses(self, *_):
        return {
            m.id: MemberUnreachable("down") if m.id in self.down else self._status(m.id)
            for m in self.members
        }

    def _status(self, member_id):
        size, in_use, quota, version = figures(member_id, self.file, self.in_use, self.quota)
        return MemberStatus(self._header, version, size, in_use, 1, 1, 1, 1, db_size_quota=quota)

    async def range(
        self, key, end=b"", *, limit=0, revision=0, keys_only=False, serializable=False, **_
    ):
        if 0 < revision < self.compacted:
            raise RevisionCompacted("compacted")
        entries = self.lagging if serializable and self.lagging else self.entries
        for write in reversed(self._writes[revision - 1 :]) if revision else ():
            entries = entries | {write.key: write.old}
        end = b"\xff" if end == b"\0" else end or key + b"\0"
        found = [kv for kv in sorted(filter(None, entries.values())) if key <= kv.key < end]
        kvs = tuple(kv._replace(value=b"") if keys_only else kv for kv in found[: limit or None])
        return RangeResult(self._header, kvs, len(kvs) < len(found), len(found))

    def after_first_key(self, prefix, action):
        """End the next page below the prefix after one key. Call `action` before the following page."""
        read = self.range

        async def first_page(key, end=b"", **flags):
            if not (key.startswith(prefix) and flags.get("bounded")):
                return await read(key, end, **flags)
            self.range = second_page
            return replace(await read(key, end, **flags | {"limit": 1}), more=True)

        async def second_page(key, end=b"", **flags):
            if end:
                self.range = read
                action()
            return await read(key, end, **flags)

        self.range = first_page

    async def put(self, key, value):
        self.write(key, value)

    async def delete_range(self, key):
        if key in self.entries:
            self.write(key, None)

    async def txn(self, compare, success, _failure=(), **_):
        change = success[0]
        if change.key != COMPACT_REV_KEY and not isinstance(change, RangeOp):
            self.before_txn(change)
        holds = all(getattr(self.entries.get(c.key), c.target, 0) == c.operand for c in compare)
        if holds and isinstance(change, RangeOp):
            return TxnResult(self._header, True, [await self.range(each.key) for each in success])
        if holds and isinstance(change, PutOp):
            self.write(change.key, change.value, change.lease)
        elif holds:
            self.write(change.key, None)
        return TxnResult(self._header, holds)

    async def unary(self, _rpc, request, _timeout):
        """The transaction of `delete_unchanged`. Its answer takes a millisecond."""
        keys = [each.request_delete_range.key for each in request.success]
        self.before_deletion(keys)
        revisions = {key: self.entries[key].mod_revision for key in keys if key in self.entries}
        holds = all(
            c.target == c.MOD and revisions.get(c.key, 0) == c.mod_revision for c in request.compare
        )
        answer = pb.TxnResponse(succeeded=holds)
        if holds:
            self.deletions.append(keys)
            for key in keys:
                self.write(key, None)
        for read in () if holds else request.failure:
            found = answer.responses.add().response_range
            if (key := read.request_range.key) in revisions:
                found.kvs.add(key=key, mod_revision=revisions[key])
        await asyncio.sleep(0.001)
        self.after_deletion(keys)
        return answer

    async def lease_grant(self, seconds):
        self.leases.add(lease := max(self.leases, default=0) + 1)
        return lease, seconds

    async def lease_revoke(self, lease):
        self.leases.remove(lease)
        for key in [kv.key for kv in self.entries.values() if kv.lease == lease]:
            self.write(key, None)

    @property
    def _header(self):
        return Header(1, 1, self.revision)
