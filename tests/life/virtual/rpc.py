"""Stands for gRPC and the network: it takes the calls of the product's etcd client to the modelled members.

A host that is off drops packets. Requests are etcd's own messages; answers only have their fields.
"""

# ruff: noqa: N802  # the methods have the names of the RPCs

import asyncio
import math
import operator
from types import SimpleNamespace as Message

from etcdmaint.errors import MemberUnreachable, RPCTimeout
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.reachability import UnreachableReason
from tests.life.virtual.etcd import QUOTA, wait
from tests.life.virtual.loop import PROCESS

_RELEASES = {"3.7": "3.7.3", "3.6": "3.6.16", "3.5": "3.5.35"}
_COMMIT, _KEEPALIVE, _RAFT_TIMEOUT = 0.002, 20.0, 7.0
_LOCAL = {"Status", "Defragment", "Hash", "HashKV", "LeaseLeases"}
_PROPOSALS = {"Put", "Txn", "DeleteRange", "Compact", "LeaseGrant", "LeaseRevoke", "MoveLeader"}
_FIELDS = {
    pb.Compare.VERSION: "version",
    pb.Compare.CREATE: "create_revision",
    pb.Compare.MOD: "mod_revision",
    pb.Compare.VALUE: "value",
    pb.Compare.LEASE: "lease",
}
_RELATIONS = (operator.eq, operator.gt, operator.lt, operator.ne)
_NO_DOWNGRADE = Message(enabled=False)


class Refusal(Exception):
    """gRPC's code, and etcd's text."""


def _no_space():
    return Refusal("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")


class Network:
    """`hosts` are the members by their host names. `epoch` is the Unix time at which the loop began."""

    def __init__(self, epoch):
        self.hosts, self.epoch = {}, epoch

    async def open(self, caller, rpc, request, timeout=None, accept=None, *_, **__):
        """Stands for `Caller.open`."""
        seconds = caller.timeout if timeout is None else timeout
        loop = asyncio.get_running_loop()
        call = _Call(caller, rpc, seconds, loop.now + seconds)
        if (process := PROCESS.get()) and process.dead:
            raise asyncio.CancelledError
        await self._connect(call, loop.now)
        # As `Caller.open` does, ask who answers before the first write on a connection.
        is_verified = getattr(caller, "verified_link", None) == caller.link
        if rpc.log.enters and caller.identity and not is_verified:
            await caller.member_list(linearizable=False, timeout=seconds)
        try:
            answer = await call.serve(request)
        except Refusal as refusal:
            raise caller.call_failed_error(rpc, *refusal.args, seconds=seconds) from None
        call.accept = accept
        if accept:
            accept(answer)
        else:
            caller.verify_sender(rpc, answer.header)
            caller.verified_link = call.member, call.boot
        return call, answer

    async def send_on_verified_channel(self, caller, rpc, request, timeout):
        await self.open(caller, rpc, request, timeout, lambda _: None)

    async def _connect(self, call, now):
        caller = call.caller
        if caller._connection.closed:
            raise caller.not_sent_error(call.rpc, "this client is closed")
        call.member, call.boot = getattr(caller, "link", (None, 0))
        if call.member and call.broken_at() > now:
            return
        member = self.hosts.get(caller.endpoint.host)
        if not (member and member.on):
            seconds = min(call.seconds, caller.timeout)
            await asyncio.sleep(seconds)
            raise MemberUnreachable(
                f"{caller.endpoint}: no connection within {seconds:.2g} s",
                code="UNAVAILABLE",
                endpoint=str(caller.endpoint),
                unreachable_reason=UnreachableReason.CONNECT_TIMEOUT,
            )
        call.member, call.boot = caller.link = member, member.boot

    async def read_metrics(self, endpoint, _, *, timeout=5.0, kept_connections=None):
        member = self.hosts.get(endpoint.host)
        if not (member and member.on):
            await asyncio.sleep(timeout)
            raise RPCTimeout(f"/metrics at {endpoint}: no answer within {timeout:g} s")
        etcd, first = member.etcd, member.first_entry
        return MemberMetrics(
            defrag_count=member.defragmentations,
            defrag_inflight=int(member.blocked),
            process_start_unix_time=round(self.epoch + member.started_at, 2),
            quota=QUOTA,
            snapshot_streams=0,
            raft_snapshots_in_flight=0,
            server_id=member.id,
            compacted_revision=etcd.store.compacted,
            db_size_in_use=member.in_use,
            db_size=member.file,
            put_bytes=max(0, member.added - first.added),
            puts=etcd.store.revision - first.revision,
            keys=etcd.store.keys,
            compactions=member.compactions,
            compactions_begun=member.compactions + bool(member.queue),
            compaction_seconds=member.compaction_seconds,
            has_leader=etcd.leader is not None,
            active_peer_ids=frozenset(
                each.id for each in etcd.members if each.on and each is not member
            ),
        )


class _Call:
    """One RPC, and what follows its first answer."""

    def __init__(self, caller, rpc, seconds, deadline):
        self.caller, self.rpc, self.seconds, self.deadline = caller, rpc, seconds, deadline

    def cancel(self):
        pass

    def broken_at(self):
        """When the client knows that its connection is gone."""
        member = self.member
        if member.boot != self.boot:
            return -math.inf
        return math.inf if member.on else member.off_at + _KEEPALIVE

    async def until(self, condition, deadline=math.inf, *others):
        """Wait until the member runs and the condition holds. False at the server's own `deadline`."""
        member, loop = self.member, self.member.etcd.loop
        while not (member.on and member.boot == self.boot and condition()):
            if loop.now >= self.broken_at():
                raise Refusal("UNAVAILABLE", "Stream removed (ping timeout)")
            if loop.now >= self.deadline:
                raise Refusal("DEADLINE_EXCEEDED", "")
            if member.on and loop.now >= deadline:
                return False
            ends = self.deadline, self.broken_at(), deadline if member.on else math.inf
            await wait((member.etcd.waiters, *others), min(ends))
        return True

    async def serve(self, request):
        member, etcd, method = self.member, self.member.etcd, self.rpc.method
        local = method in _LOCAL or (method == "Range" and request.serializable)
        if member.learner and member.on and not (local and method in ("Status", "Range")):
            raise Refusal("FAILED_PRECONDITION", "etcdserver: rpc not supported for learner")
        if method in _PROPOSALS:
            await asyncio.sleep(_COMMIT)
        if method == "MemberList" and not request.linearizable:
            await self.until(lambda: True)
        elif not (member.serves and member.boot == self.boot and etcd.leader):
            await self.until(lambda: member.serves)
            end = etcd.loop.now + _RAFT_TIMEOUT
            if not (local or await self.until(lambda: member.serves and etcd.leader, end)):
                raise Refusal("UNAVAILABLE", "etcdserver: request timed out")
        if etcd.leases:
            etcd.expire_leases()
        answer = getattr(self, method)(request)
        answer = await answer if asyncio.iscoroutine(answer) else answer
        answer.header = self.header()
        return answer

    def header(self):
        member, etcd = self.member, self.member.etcd
        revision = etcd.store.revision
        return Message(
            cluster_id=etcd.id, member_id=member.id, revision=revision, raft_term=etcd.term
        )

    def Status(self, _):
        member, etcd = self.member, self.member.etcd
        errors = [f"memberID:{each} alarm:NOSPACE " for each in sorted(etcd.alarms)]
        return Message(
            version=_RELEASES[etcd.version],
            db_size=member.file,
            db_size_in_use=member.in_use,
            db_size_quota=0 if etcd.version == "3.5" else QUOTA,
            leader=etcd.leader.id if etcd.leader else 0,
            raft_index=etcd.index,
            raft_applied_index=etcd.index,
            raft_term=etcd.term,
            errors=errors if etcd.leader else ["etcdserver: no leader", *errors],
            is_learner=member.learner,
            storage_version="",
            downgrade_info=_NO_DOWNGRADE,
        )

    def MemberList(self, _):
        return Message(
            members=[
                Message(
                    id=each.id,
                    name=each.name if each.boot else "",
                    peer_urls=[each.url.replace("2379", "2380")],
                    client_urls=[each.url] if each.boot else [],
                    is_learner=each.learner,
                )
                for each in self.member.etcd.members
            ]
        )

    def Alarm(self, request):
        alarms = self.member.etcd.alarms
        if request.action == pb.AlarmRequest.DEACTIVATE:
            alarms.discard(request.member_id)
        return Message(
            alarms=[Message(member_id=each, alarm=pb.NOSPACE) for each in sorted(alarms)]
        )

    async def Defragment(self, _):
        member = self.member
        member.defragment()
        before = member.defragmentations
        await self.until(lambda: member.defragmentations > before)
        return Message()

    def MoveLeader(self, request):
        etcd = self.member.etcd
        if etcd.leader is not self.member:
            raise Refusal("FAILED_PRECONDITION", "etcdserver: not leader")
        target = next(
            (m for m in etcd.members if m.id == request.target_id and not m.learner), None
        )
        if target is None:
            raise Refusal("FAILED_PRECONDITION", "etcdserver: bad leader transferee")
        if not target.on:
            return self.until(lambda: False)
        etcd.lead(target)
        return Message()

    def _require(self, revision):
        store = self.member.etcd.store
        if revision > store.revision:
            raise Refusal(
                "OUT_OF_RANGE", "etcdserver: mvcc: required revision is a future revision"
            )
        if revision and revision < store.compacted:
            raise Refusal("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted")

    def Hash(self, _):
        return Message(hash=1)

    def HashKV(self, request):
        self._require(request.revision)
        return Message(hash=1, compact_revision=self.member.etcd.store.compacted)

    def Range(self, request):
        self._require(request.revision)
        limit = 1 if request.count_only else request.limit
        store = self.member.etcd.store
        kvs, count = store.range(request.key, request.range_end, limit, request.revision)
        if request.count_only:
            return Message(kvs=[], more=False, count=count)
        if request.keys_only:
            kvs = [kv._replace(value=b"") for kv in kvs]
        return Message(kvs=kvs, more=count > len(kvs), count=count)

    def Put(self, request):
        self.Txn(pb.TxnRequest(success=[pb.RequestOp(request_put=request)]))
        return Message()

    def DeleteRange(self, request):
        answer = self.Txn(pb.TxnRequest(success=[pb.RequestOp(request_delete_range=request)]))
        return answer.responses[0].response_delete_range

    def Txn(self, request):
        etcd = self.member.etcd
        puts = any(op.HasField("request_put") for op in (*request.success, *request.failure))
        if puts and etcd.refuses(self.member):
            raise _no_space()
        succeeded, changes, results = all(map(self._holds, request.compare)), [], []
        for op in request.success if succeeded else request.failure:
            kind = op.WhichOneof("request")
            asked, result = getattr(op, kind), Message()
            if kind == "request_put":
                if asked.lease:
                    self._lease(asked.lease)
                changes.append((asked.key, (asked.value, asked.lease)))
            elif kind == "request_range":
                result = self.Range(asked)
            else:
                found, result.deleted = etcd.store.range(asked.key, asked.range_end)
                changes += ((kv.key, None) for kv in found)
            results.append((kind.replace("request", "response"), result))
        etcd.change(changes)
        responses = []
        for kind, result in results:
            result.header = self.header()
            responses.append(Message(WhichOneof=lambda _, kind=kind: kind, **{kind: result}))
        return Message(succeeded=succeeded, responses=responses)

    def _holds(self, compare):
        name = _FIELDS[compare.target]
        found = self.member.etcd.store.range(compare.key, compare.range_end)[0]
        values = [getattr(kv, name) for kv in found] or [None if name == "value" else 0]
        return all(_RELATIONS[compare.result](each, getattr(compare, name)) for each in values)

    async def Compact(self, request):
        member, etcd = self.member, self.member.etcd
        self._require(max(0, request.revision))
        if new := request.revision > etcd.store.compacted:
            etcd.compact(request.revision)
        if request.physical:
            last = etcd.store.compacted
            await self.until(lambda: member.serves and member.freed_to >= last)
        if not new:
            raise Refusal("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted")
        return Message()

    def _lease(self, lease):
        if lease not in self.member.etcd.leases:
            raise Refusal("NOT_FOUND", "etcdserver: requested lease not found")
        return lease

    def LeaseGrant(self, request):
        if self.member.etcd.refuses(self.member):
            raise _no_space()
        return Message(id=self.member.etcd.grant(request.ttl), ttl=request.ttl)

    def LeaseRevoke(self, request):
        self.member.etcd.revoke(self._lease(request.id))
        return Message()

    def LeaseLeases(self, _):
        leases = self.member.etcd.leases
        return Message(leases=[Message(id=i) for i in sorted(leases, key=lambda i: leases[i][1])])

    def LeaseTimeToLive(self, request):
        etcd = self.member.etcd
        ttl, end = etcd.leases.get(request.id, (0, etcd.loop.now - 1))
        keys = etcd.keys_of(request.id) if request.keys else []
        return Message(granted_ttl=ttl, ttl=int(end - etcd.loop.now), keys=keys)

    async def LeaseKeepAlive(self, request):
        etcd = self.member.etcd
        await self.until(lambda: etcd.leader and etcd.leader.serves)
        etcd.expire_leases()
        ttl, _ = etcd.leases.get(request.id, (0, 0))
        if ttl:
            etcd.grant(ttl, request.id)
        return Message(ttl=ttl)

    def Watch(self, request):
        store, self.watched = self.member.etcd.store, request.create_request
        self.next = self.watched.start_revision or store.revision + 1
        self.too_late = store.compacted if self.next < store.compacted else 0
        return Message(compact_revision=0, canceled=False, events=[])

    async def read(self, _=None):
        """The next answer of a watch. Only that of a single key is woken by later writes."""
        member, etcd, watched = self.member, self.member.etcd, self.watched
        self.deadline, found = math.inf, []

        def news():
            if member.serves and not self.too_late:
                found[:] = etcd.store.changes(self.next, watched.key, watched.range_end)
            return found or self.too_late or not etcd.leader

        try:
            await self.until(news, math.inf, etcd.watchers.setdefault(watched.key, []))
            if not etcd.leader:
                raise Refusal("UNAVAILABLE", "etcdserver: no leader")
        except Refusal as refusal:
            raise self.caller.call_failed_error(self.rpc, *refusal.args) from None
        self.next = etcd.store.revision + 1
        answer = Message(
            header=self.header(),
            compact_revision=self.too_late,
            canceled=bool(self.too_late),
            events=[Message(type=int(not kv.version), kv=kv) for kv in found],
            fragment=False,
        )
        self.accept(answer)
        return answer
