"""One member of an etcd cluster, over one channel of its own.

Every call has a deadline and every failure is an `EtcdError` that says whether the call may have
been carried out. Nothing is retried but what etcd has refused before it began: a call with a token that is
no good, once, and one that a change of leader has dropped. This module must not know of other members.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Any

from etcdmaint import errors
from etcdmaint.etcd import messages
from etcdmaint.etcd._effect import NOT_LOGGED, logged_since
from etcdmaint.etcd.calls import Answers, Caller, MemberIdentity, Rpc, RpcObserver
from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.types import (
    Alarm,
    AlarmKind,
    Compare,
    DeleteResult,
    Header,
    KeyValue,
    KeyValueHash,
    MemberList,
    MemberStatus,
    Op,
    RangeResult,
    TxnResult,
    WatchBatch,
    format_id,
)

__all__ = ["MemberClient", "MemberIdentity", "RpcObserver"]

_RANGE = Rpc("/etcdserverpb.KV/Range", pb.RangeResponse, unary=True, log=NOT_LOGGED)
_RANGE_STREAM = Rpc("/etcdserverpb.KV/RangeStream", pb.RangeStreamResponse, log=NOT_LOGGED)
_PUT = Rpc("/etcdserverpb.KV/Put", pb.PutResponse, log=logged_since(3, 0))
_DELETE_RANGE = Rpc("/etcdserverpb.KV/DeleteRange", pb.DeleteRangeResponse, log=logged_since(3, 0))
# Not logged if both branches only read. Comparisons of a range or a lease came with 3.3.
_TXN = Rpc("/etcdserverpb.KV/Txn", pb.TxnResponse, log=logged_since(3, 3))
_QUICK_TXN = _TXN._replace(unary=True)
_COMPACT = Rpc("/etcdserverpb.KV/Compact", pb.CompactionResponse, log=logged_since(3, 0))
_WATCH = Rpc("/etcdserverpb.Watch/Watch", pb.WatchResponse, log=NOT_LOGGED)
_LEASE_GRANT = Rpc("/etcdserverpb.Lease/LeaseGrant", pb.LeaseGrantResponse, log=logged_since(3, 0))
_LEASE_REVOKE = Rpc(
    "/etcdserverpb.Lease/LeaseRevoke", pb.LeaseRevokeResponse, log=logged_since(3, 0)
)
# With lease checkpoints on, the leader can log a checkpoint of its own for it.
_LEASE_KEEP_ALIVE = Rpc(
    "/etcdserverpb.Lease/LeaseKeepAlive", pb.LeaseKeepAliveResponse, log=NOT_LOGGED
)
_LEASE_LEASES = Rpc("/etcdserverpb.Lease/LeaseLeases", pb.LeaseLeasesResponse, log=NOT_LOGGED)
_LEASE_TIME = Rpc(
    "/etcdserverpb.Lease/LeaseTimeToLive", pb.LeaseTimeToLiveResponse, unary=True, log=NOT_LOGGED
)
_MEMBER_LIST = Rpc(
    "/etcdserverpb.Cluster/MemberList", pb.MemberListResponse, unary=True, log=NOT_LOGGED
)
# A read of the alarms is logged too.
_ALARM = Rpc("/etcdserverpb.Maintenance/Alarm", pb.AlarmResponse, log=logged_since(3, 0))
_STATUS = Rpc("/etcdserverpb.Maintenance/Status", pb.StatusResponse, unary=True, log=NOT_LOGGED)
_DEFRAGMENT = Rpc("/etcdserverpb.Maintenance/Defragment", pb.DefragmentResponse, log=NOT_LOGGED)
# Its request is empty, and its answer has the first two fields of HashKV's.
_HASH = Rpc("/etcdserverpb.Maintenance/Hash", pb.HashKVResponse, log=NOT_LOGGED)
_HASH_KV = Rpc("/etcdserverpb.Maintenance/HashKV", pb.HashKVResponse, log=NOT_LOGGED)
# The new leader logs an empty entry, as after any election.
_MOVE_LEADER = Rpc("/etcdserverpb.Maintenance/MoveLeader", pb.MoveLeaderResponse, log=NOT_LOGGED)


class MemberClient(Caller):
    """The RPCs of one member."""

    # Maintenance

    async def status(self, *, timeout: float | None = None) -> MemberStatus:
        """Maintenance/Status. Blocks while the member defragments: a timeout is not "down"."""
        return messages.status(await self.unary(_STATUS, pb.StatusRequest(), timeout))

    async def defragment(
        self, timeout: float, *, last_check: Callable[[], None] = lambda: None
    ) -> None:
        """Maintenance/Defragment. It cannot be cancelled: a second call queues a second one.

        The member is first asked who it is. If that fails, or a log-in does, nothing was sent, which is what
        MemberUnreachable (or WrongMember) says. RPCTimeout and ConnectionLost mean that the member may still
        be defragmenting: `timeout` counts from the sending. `last_check` comes after all that takes time, and
        nothing is sent when it raises.
        """
        await self._change(_DEFRAGMENT, pb.DefragmentRequest(), timeout, last_check)

    async def move_leader(
        self,
        target_id: int,
        *,
        timeout: float | None = None,
        last_check: Callable[[], None] = lambda: None,
    ) -> None:
        """Maintenance/MoveLeader, which only the leader answers (else NotLeader).

        Raises BadTransferee for a learner and for an unknown member. A target that is dead makes it
        hang until the deadline, and the cluster take no writes for an election timeout. `last_check`
        as in `defragment`.
        """
        request = pb.MoveLeaderRequest(target_id=target_id)
        await self._change(_MOVE_LEADER, request, timeout, last_check)

    async def _change(
        self, rpc: Rpc, request: Any, timeout: float | None, last_check: Callable[[], None]
    ) -> None:
        for retried in (False, True):
            try:
                await self.status()
            except (errors.RPCTimeout, errors.ConnectionLost) as unknown:
                raise self.not_sent(rpc, unknown) from unknown
            last_check()
            try:
                await self.send_prepared(rpc, request, timeout)
                return
            except errors.TokenExpired:
                # Refused before it began; the next question brings a new token.
                if retried:
                    raise

    async def alarms(self, *, timeout: float | None = None) -> tuple[Alarm, ...]:
        """Maintenance/Alarm GET: all armed alarms of the cluster. It needs a quorum."""
        request = pb.AlarmRequest(action=pb.AlarmRequest.GET)
        return messages.alarms(await self._alarm(request, timeout))

    async def disarm(
        self, member_id: int, kind: AlarmKind, *, timeout: float | None = None
    ) -> None:
        """Maintenance/Alarm DEACTIVATE, of one member. An ID that raised none is a silent no-op."""
        request = pb.AlarmRequest(
            action=pb.AlarmRequest.DEACTIVATE,
            member_id=member_id,
            alarm=messages.alarm_type(kind),
        )
        await self._alarm(request, timeout)

    async def _alarm(self, request: Any, timeout: float | None) -> Any:
        def accept(answer: Any) -> None:
            if answer.header.cluster_id:
                self.verify(_ALARM, answer.header)

        answers, answer = await self.open(_ALARM, request, timeout, accept)
        answers.cancel()
        if not answer.header.cluster_id:
            # etcd 3.4 sends no header here, so another call has to prove who answers.
            await self.member_list(linearizable=False, timeout=timeout)
        return answer

    async def hash(self, *, timeout: float | None = None) -> int:
        """Maintenance/Hash. The member reads every page in use, while it serves. It cannot be cancelled."""
        return int((await self.unary(_HASH, pb.StatusRequest(), timeout)).hash)

    async def hash_kv(self, revision: int, *, timeout: float | None = None) -> KeyValueHash:
        """Maintenance/HashKV up to a revision. The member reads its whole file, and writes wait for it."""
        answer = await self.unary(_HASH_KV, pb.HashKVRequest(revision=revision), timeout)
        return KeyValueHash(answer.hash, answer.compact_revision)

    # Cluster

    async def member_list(
        self, *, linearizable: bool = True, timeout: float | None = None
    ) -> MemberList:
        """Cluster/MemberList. Not linearizable, it is answered at once even in a defragmentation."""
        request = pb.MemberListRequest(linearizable=linearizable)
        answer = await self.unary(_MEMBER_LIST, request, timeout)
        return MemberList(
            messages.header(answer.header), tuple(map(messages.member, answer.members))
        )

    # Keys

    async def range(
        self,
        key: bytes,
        range_end: bytes = b"",
        *,
        limit: int = 0,
        revision: int = 0,
        serializable: bool = False,
        keys_only: bool = False,
        count_only: bool = False,
        timeout: float | None = None,
        bounded: bool = False,
    ) -> RangeResult:
        r"""KV/Range: a key, or all from `key` up to but without `range_end` (`b"\0"`: no end).

        `revision` 0 is the newest, `limit` 0 is none. Serializable reads are answered by the member
        alone, perhaps stale, and by learners as well. `bounded`: raise MessageTooLarge beyond 32 MiB.
        Otherwise such a range is read in parts, between which a compaction can raise RevisionCompacted.
        """
        request = pb.RangeRequest(
            key=key,
            range_end=range_end,
            limit=limit,
            revision=revision,
            serializable=serializable,
            keys_only=keys_only,
            count_only=count_only,
        )
        timeout = self.read_timeout if timeout is None else timeout
        try:
            return messages.range_result(await self.unary(_RANGE, request, timeout))
        except errors.MessageTooLarge:
            if bounded or count_only:  # For a count, the request itself is too large.
                raise
        read = partial(self.range, serializable=serializable, keys_only=keys_only, timeout=timeout)
        whole = await read(key, range_end, revision=revision, count_only=True)
        keys, revision = min(limit or whole.count, whole.count), revision or whole.header.revision
        if half := keys // 2:
            first = await read(key, range_end, limit=half, revision=revision)
            behind = first.kvs[-1].key + b"\0"
            rest = await read(behind, range_end, limit=keys - half, revision=revision)
            return replace(whole, kvs=first.kvs + rest.kvs, more=rest.more)
        if range_end and limit != 1:
            # What was too large may have been deleted since.
            return replace(whole, kvs=(await read(key, range_end, limit=1, revision=revision)).kvs)
        return messages.range_result(await self._unary_unbounded(_RANGE, request, timeout))

    async def range_stream(
        self,
        key: bytes,
        range_end: bytes,
        *,
        revision: int = 0,
        serializable: bool = False,
        keys_only: bool = False,
        timeout: float | None = None,
        bounded: bool = False,
    ) -> AsyncGenerator[list[KeyValue]]:
        """KV/RangeStream, of etcd 3.7 (else RPCUnsupported): all of a range, some keys at a time.

        `timeout` is for each part. Close it (`aclosing`). `bounded`: raise MessageTooLarge for a part beyond
        32 MiB. Otherwise a new stream goes on with small parts. With `revision` 0, that can see later writes.
        """
        request = pb.RangeRequest(
            key=key,
            range_end=range_end,
            revision=revision,
            serializable=serializable,
            keys_only=keys_only,
        )
        while True:
            try:
                async with aclosing(self._parts(request, timeout)) as parts:
                    async for found in parts:
                        request.key = found[-1].key + b"\0"
                        yield found
                        del found
                return
            except errors.MessageTooLarge:
                if bounded:
                    raise
            # Even a first part may be too large, so one key is read alone.
            one = await self.range(
                request.key,
                range_end,
                limit=1,
                revision=revision,
                serializable=serializable,
                keys_only=keys_only,
                timeout=timeout,
            )
            if one.kvs:
                request.key = one.kvs[0].key + b"\0"
                yield list(one.kvs)
            if not one.more:
                return

    async def _parts(
        self, request: pb.RangeRequest, timeout: float | None
    ) -> AsyncGenerator[list[KeyValue]]:
        def accept(answer: Any) -> None:
            if answer.range_response.HasField("header"):
                self.verify(_RANGE_STREAM, answer.range_response.header)

        answers, answer = await self.open(_RANGE_STREAM, request, timeout, accept, endless=True)
        try:
            while True:
                # The last part alone has a header: without it, a proxy has cut the stream off.
                last = answer.range_response.HasField("header")
                found = messages.key_values(answer.range_response.kvs)
                del answer
                if found:
                    yield found
                del found
                answer = await answers.read(timeout or self.timeout)
                if answer is None:
                    if last:
                        return
                    raise self.fault(_RANGE_STREAM, "UNAVAILABLE")
        finally:
            answers.cancel()

    async def put(
        self, key: bytes, value: bytes, *, lease: int = 0, timeout: float | None = None
    ) -> Header:
        """KV/Put. The header has the revision at which the key was written."""
        request = pb.PutRequest(key=key, value=value, lease=lease)
        return messages.header((await self.unary(_PUT, request, timeout)).header)

    async def delete_range(
        self, key: bytes, range_end: bytes = b"", *, timeout: float | None = None
    ) -> DeleteResult:
        """KV/DeleteRange, with a range as in `range`."""
        request = pb.DeleteRangeRequest(key=key, range_end=range_end)
        answer = await self.unary(_DELETE_RANGE, request, timeout)
        return DeleteResult(messages.header(answer.header), answer.deleted)

    async def txn(
        self,
        compare: Sequence[Compare],
        success: Sequence[Op],
        failure: Sequence[Op] = (),
        *,
        timeout: float | None = None,
    ) -> TxnResult:
        """KV/Txn: if all comparisons hold, then `success`, else `failure`."""
        request = messages.txn_request(tuple(compare), tuple(success), tuple(failure))
        return messages.txn_result(await self.unary(_TXN, request, timeout))

    async def delete_unchanged(
        self, keys: Mapping[bytes, int], *, timeout: float | None = None
    ) -> dict[bytes, int]:
        """KV/Txn: delete all these keys in one revision if each was last written at its revision, else none.

        Returns the revisions of those that exist afterwards. Before etcd 3.4.20, and in 3.5.0 to 3.5.6, a
        member whose file has reached its quota raises SpaceExceeded, perhaps after it has deleted them.
        """
        answer = await self.unary(_QUICK_TXN, messages.deletion_request(keys), timeout)
        reads = () if answer.succeeded else answer.responses
        return {kv.key: kv.mod_revision for each in reads for kv in each.response_range.kvs}

    async def compact(
        self, revision: int, *, physical: bool = False, timeout: float | None = None
    ) -> Header:
        """KV/Compact. `physical` waits until the space is free, else only the history is cut off.

        Raises RevisionCompacted where it has already happened, FutureRevision beyond the newest.
        """
        request = pb.CompactionRequest(revision=revision, physical=physical)
        return messages.header((await self.unary(_COMPACT, request, timeout)).header)

    # Leases

    async def lease_grant(self, ttl: int, *, timeout: float | None = None) -> tuple[int, int]:
        """Lease/LeaseGrant for `ttl` seconds: the lease's ID, and the seconds that etcd gave."""
        answer = await self.unary(_LEASE_GRANT, pb.LeaseGrantRequest(ttl=ttl), timeout)
        return answer.id, answer.ttl

    async def lease_revoke(self, lease_id: int, *, timeout: float | None = None) -> None:
        """Lease/LeaseRevoke: its keys are deleted. LeaseNotFound where it is gone already."""
        await self.unary(_LEASE_REVOKE, pb.LeaseRevokeRequest(id=lease_id), timeout)

    async def lease_count(self, *, timeout: float | None = None) -> int:
        """Lease/LeaseLeases: how many leases the member has."""
        return len((await self.unary(_LEASE_LEASES, pb.LeaseLeasesRequest(), timeout)).leases)

    async def lease_ids(self, *, timeout: float | None = None) -> list[int]:
        """Lease/LeaseLeases: the IDs of all leases. The leader lists them in the order in which they end."""
        answer = await self.unary(_LEASE_LEASES, pb.LeaseLeasesRequest(), timeout)
        return [each.id for each in answer.leases]

    async def lease_time(
        self,
        lease_id: int,
        *,
        keys: bool = False,
        timeout: float | None = None,
        bounded: bool = False,
    ) -> tuple[int, int, list[bytes]]:
        """Lease/LeaseTimeToLive: the seconds granted (0 if it is gone), those left, and the `keys`.

        `bounded`: raise MessageTooLarge if the names of the keys take more than 2 MiB.
        """
        request = pb.LeaseTimeToLiveRequest(id=lease_id, keys=keys)
        try:
            answer = await self.unary(_LEASE_TIME, request, timeout)
        except errors.MessageTooLarge:
            if bounded:
                raise
            answer = await self._unary_unbounded(_LEASE_TIME, request, timeout)
        return answer.granted_ttl, answer.ttl, list(answer.keys)

    async def lease_keep_alive(self, lease_id: int, *, timeout: float | None = None) -> int:
        """Lease/LeaseKeepAlive, one beat: the seconds left. LeaseNotFound where it has expired."""
        request = pb.LeaseKeepAliveRequest(id=lease_id)
        answer = await self.unary(_LEASE_KEEP_ALIVE, request, timeout)
        if answer.ttl <= 0:
            raise errors.LeaseNotFound(
                f"LeaseKeepAlive at {self.endpoint}: lease {format_id(lease_id)} has expired",
                code="NOT_FOUND",
                endpoint=str(self.endpoint),
            )
        return int(answer.ttl)

    # Watch

    @asynccontextmanager
    async def watch(
        self,
        key: bytes,
        range_end: bytes = b"",
        *,
        start_revision: int = 0,
        fragment: bool = False,
        timeout: float | None = None,
    ) -> AsyncIterator[AsyncIterator[WatchBatch]]:
        """Watch/Watch of a range as in `range`, from `start_revision` on (0: from now on).

        It ends with an exception or when its caller leaves, never silently: it requires a leader, so a
        member cut off from the others ends it with NoLeader. `timeout` is for the start; there is none
        afterwards. RevisionCompacted (from here or from the iteration) has the `compact_revision`; to start
        again is the caller's part. With `fragment`, etcd splits a batch at about 2 MiB, even inside a revision.

        etcd loads all that was written since `start_revision`, of every key: see `storage._watch_cost`.
        """
        wanted = pb.WatchCreateRequest(
            key=key, range_end=range_end, start_revision=start_revision, fragment=fragment
        )
        answers, _ = await self.open(
            _WATCH,
            pb.WatchRequest(create_request=wanted),
            timeout,
            self._accept_watch,
            ("hasleader", "true"),
            endless=True,
        )
        try:
            async with aclosing(self._changes(answers)) as changes:
                yield changes
        finally:
            answers.cancel()

    async def _changes(self, answers: Answers) -> AsyncGenerator[WatchBatch]:
        while (answer := await answers.read()) is not None:
            yield messages.watch_batch(answer)
        raise self.fault(_WATCH, "UNAVAILABLE")

    def _accept_watch(self, answer: Any) -> None:
        self.verify(_WATCH, answer.header)
        if answer.compact_revision:
            raise errors.RevisionCompacted(
                f"the revision to watch from is gone, {answer.compact_revision} is the oldest left",
                code="OUT_OF_RANGE",
                compact_revision=answer.compact_revision,
            )
        if answer.canceled:
            raise self.fault(_WATCH, "UNKNOWN", answer.cancel_reason)
