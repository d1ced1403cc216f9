"""The virtual stage: two replicas of the real operator, with its real timings, over the models of this package.

The product is cut off from the world at its lowest seams: its clock, the call of an RPC, the reading of
/metrics, its HTTP session, and kopf. Its heartbeat and the vacancy of its Lease only feed probes and
metrics, and are left out. A migration is the product's loop of portions with a modelled writer. A purge is a
modelled client. Both use the product's compaction, without its scan for the pages that it would copy.
"""

import asyncio
import contextlib
import contextvars
import logging
import math
import os
import random
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest import mock

from etcdmaint import operator
from etcdmaint.chart.connect.objects import NAME, NAMESPACE
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.defrag.scheduling.schedule import jitter
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.endpoint import AddressMap, Endpoint
from etcdmaint.etcd.target import Target
from etcdmaint.handlers.process import kopf_loop
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.keyspace import Keyspace
from etcdmaint.kube.leases import LeaseTiming
from etcdmaint.protection.requested_compaction.stepping import compact_until_now
from etcdmaint.rollout.migration.by_api import defrag_manifest
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from tests.cluster.objects import CONNECTION_API, DEFRAG_API, path_of
from tests.life import story
from tests.life.virtual.api import Api, Failure
from tests.life.virtual.etcd import QUOTA, Etcd
from tests.life.virtual.loop import PROCESS, Process, VirtualLoop
from tests.life.virtual.rpc import Network
from tests.life.virtual.store import Block, Store, in_file
from tests.unit.rollout.portions import migrate_in_portions

_CRITICAL, _NOTICED_WITHIN = 10.0, 15.0
_TICK, _BACKGROUND = 0.5, 10.0
_CHORE_SHARE, _CHORE_HISTORY = 0.12, 30.0
_BEGINS_AT, _SCAN_RATE = 20.0, 20 << 20
# Its jitter is 5 s. With more, the policy would be created after the night's tick, and miss it.
_POLICY_UID = "00000000-0000-4000-8000-0000000000c1"
_CONNECTION = path_of("etcdconnections", NAMESPACE, NAME)
_POLICY = path_of("etcddefragpolicies", NAMESPACE, NAME)


def _value(size):
    """The product does not look into what is encrypted, which saves time."""
    return b"k8s:enc:aesgcm:v1:key:".ljust(size, b"x")


_CHORE_VALUE = _value(120_000)


def play(scene, protected=None, stage_type=None):
    """Play the scene, or its twin. Return the outcome and the log."""
    stage = (stage_type or VirtualStage)(scene, with_product=protected is None)

    async def main():
        try:
            return await story.play(scene, stage, protected)
        finally:
            for replica in stage.replicas:
                replica.kill()

    with stage.attached(), asyncio.Runner(loop_factory=VirtualLoop) as runner:
        try:
            return runner.run(main()), stage.log
        except BaseException:
            print(*stage.log, sep="\n")
            raise


class Replica:
    def __init__(self, stage, name):
        self._stage, self.name = stage, name
        self.process = self.operator = self._main = None
        self.skew = 0.0

    async def start(self):
        if self.process and not self.process.dead:
            return
        self.process = Process(self)
        self._main = self.process.run(self._run())

    async def _run(self):
        await asyncio.sleep(random.uniform(2, 4))
        access = SimpleNamespace(
            server="https://api.invalid",
            namespace="etcdmaint",
            login=None,
            configuration=SimpleNamespace(connection_pool_maxsize=1),
        )
        options = operator.OperatorOptions(lease_namespace="etcdmaint")
        with mock.patch.dict(os.environ, POD_NAME=self.name):
            self.operator = operator.Operator(options, access, LeaseTiming(), AddressMap())
        await self.operator.run()

    @property
    def leads(self):
        return bool(self.operator and not self.process.dead and self.operator._elector.leading)

    def kill(self):
        self.process.kill()
        self.operator = None

    async def stop(self):
        """As the kubelet does."""
        if self.operator:
            self.operator._asked_to_stop()
            await asyncio.wait([self._main], timeout=60)
        self.kill()

    def pause(self):
        self.process.paused = not self.process.dead

    def resume(self):
        self.process.resume()

    def set_clock(self, skew):
        self.skew = skew


class VirtualStage(logging.Handler):
    quota, etcd_type = QUOTA, Etcd

    def __init__(self, scene, *, with_product):
        super().__init__(logging.INFO)
        self.scene, self.actions, self.log, self._complaints = scene, story.Actions(), [], []
        self.replicas = [Replica(self, name) for name in ("heron", "ibis") if with_product]
        self.refused, self.cut_short, self._had_outage = 0, False, False
        self._dropped_all_at, self._dropped_up_to = -math.inf, None
        tick = datetime(2026, 1, 1, 3, tzinfo=UTC) + jitter(_POLICY_UID, 3600)
        self.epoch = tick.timestamp() - _BEGINS_AT - (scene.nightly or 12 * 3600)
        self.network, self._strangers, self._killed = Network(self.epoch), [], []
        self._ids = random.Random(scene.seed)

    # The seams

    @contextlib.contextmanager
    def attached(self):
        network, seed = self.network, random.Random.seed

        async def never(*_):
            await asyncio.Event().wait()

        seams = {
            "etcdmaint.clock.SystemClock.monotonic": lambda _: asyncio.get_running_loop().now,
            "etcdmaint.clock.SystemClock.now": lambda _: self._wall_clock(),
            "etcdmaint.etcd.transport.calls.RpcCaller.open": lambda *a, **k: network.open(*a, **k),
            "etcdmaint.etcd.transport.calls.RpcCaller.send_on_verified_channel": lambda *a: (
                network.send_on_verified_channel(*a)
            ),
            "etcdmaint.etcd.metrics_finder.read_metrics": network.read_metrics,
            "etcdmaint.kube.client.open_session": lambda *_, **__: self.api,
            "etcdmaint.observability.heartbeat.Heartbeat.run": never,
            "etcdmaint.observability.metrics.StateCollector": lambda _: None,
            "etcdmaint.operator.Operator._follow_vacancy": never,
            "etcdmaint.operator.metadata": SimpleNamespace(version=str),
            "etcdmaint.operator.register_login": lambda to, _, *given: setattr(
                to, "middlewares", given
            ),
            "kopf.spawn_tasks": self._spawn_watches,
            "random.Random.seed": lambda r, a=None: seed(r, random.random() if a is None else a),
        }
        logger, state = logging.getLogger("etcdmaint"), random.getstate()
        with contextlib.ExitStack() as stack:
            for name, new in seams.items():
                stack.enter_context(mock.patch(name, new))
            stack.enter_context(mock.patch.multiple(logger, handlers=[self], propagate=False))
            stack.callback(logger.setLevel, logger.level)
            stack.callback(random.setstate, state)
            logger.setLevel(logging.INFO)
            random.seed(self.scene.seed)
            yield

    def _wall_clock(self):
        skew = process.machine.skew if (process := PROCESS.get()) else 0.0
        return datetime.fromtimestamp(self.epoch + self.now() + skew, UTC)

    async def _spawn_watches(self, *, registry, stop_flag, **_):
        watches = [
            self.api.watch(
                f"/apis/{kind.group}/{kind.version}/{kind.any_name}", registry.middlewares, each.fn
            )
            for each in registry._watching.get_all_handlers()
            for kind in [each.selector]
        ]
        return [asyncio.create_task(each) for each in (stop_flag.wait(), *watches)]

    def emit(self, record):
        process = PROCESS.get()
        if process and process.dead:
            return
        about = {
            k: v
            for k, v in vars(record).items()
            if k in ("reason", "error", "member", "outcome", "phase", "why")
        }
        self.note(f"{process and process.machine.name}: {self.format(record)} {about or ''}")
        # No scene makes kopf fail. A restart lists everything, and so hides a watch that does not work.
        if record.levelno >= logging.ERROR or record.name == kopf_loop.log.name:
            self._complaints.append(f"the operator logged: {record.getMessage()}")

    def note(self, text):
        sizes = " ".join(
            f"{100 * m.in_use // QUOTA}/{100 * m.file // QUOTA}" if m.on else "off"
            for m in self.etcd.members
        )
        self.log.append(f"{self.now():7.1f} [{sizes}] {text}")

    # Time

    def now(self):
        return self._loop.now

    async def sleep(self, seconds):
        await asyncio.sleep(max(0, seconds))

    async def until(self, condition, seconds):
        end = self.now() + seconds
        while not condition():
            if self.now() >= end:
                return False
            await asyncio.sleep(5)
        return True

    # The cluster

    async def start(self):
        scene, self._loop = self.scene, asyncio.get_running_loop()
        self._context = contextvars.copy_context()
        reports = int(_CHORE_SHARE * QUOTA / in_file(len(_CHORE_VALUE))) * bool(scene.chore)
        rest = scene.live * QUOTA - reports * in_file(len(_CHORE_VALUE))
        value = _value(scene.value_size)
        store = Store(
            [
                Block(b"/registry/configmaps/apps/", 0, int(rest / in_file(len(value))), value),
                Block(b"/registry/example.com/reports/apps/", 0, reports, _CHORE_VALUE),
            ]
        )
        self._walk = scene.compaction_seconds / store.keys or scene.walk
        self._found(store, [(self._new_id(), f"host-{n}") for n in range(3)], self._new_id())
        self.live_bytes, self._hosts = self.etcd.members[0].in_use, 3
        self._founders = [(each.id, each.name) for each in self.etcd.members]
        self.api = Api(self.etcd, self.epoch)
        self._chores = [
            asyncio.create_task(each) for each in (self._hum(), self._compact_regularly())
        ]
        await asyncio.sleep(2)
        if self.replicas:
            deleted = [f"http://deleted-{n}.invalid:2379" for n in range(scene.silent)]
            connection, policy = story.default_setup(self._urls() + deleted)
            self._create(_CONNECTION, CONNECTION_API, "EtcdConnection", connection)
            self._create(_POLICY, DEFRAG_API, "EtcdDefragPolicy", policy, uid=_POLICY_UID)
        for replica in self.replicas:
            await replica.start()
        await asyncio.sleep(_BEGINS_AT - self.now())

    async def begin(self):
        for member in self.etcd.members:
            member.file = max(member.file, int(self.scene.file * QUOTA))

    def _new_id(self):
        return self._ids.getrandbits(63) + 1

    def _found(self, store, members, cluster_id):
        scene = self.scene
        self.etcd = self.etcd_type(
            store, cluster_id, scene.version, scene.disk, self._walk, self._context, self._begins
        )
        for member_id, name in members:
            self.network.hosts[f"{name}.invalid"] = self.etcd.add(member_id, name)
        for member in self.etcd.members:
            member.start()
        self._at_host = list(self.etcd.members)

    def _urls(self):
        return [each.url for each in self.etcd.members]

    def _create(self, path, version, kind, spec, **metadata):
        folder, _, name = path.rpartition("/")
        body = {
            "apiVersion": version,
            "kind": kind,
            "metadata": {"name": name, **metadata},
            "spec": spec,
        }
        self.api.serve("POST", folder, body)

    def _begins(self, action, seconds, member):
        store = self.etcd.store
        self.note(f"etcd: {action} {member.name if member else ''} ({seconds:.0f} s)")
        self._had_outage |= action == "outage"
        if action == "compaction":
            oldest = store.written_after(store.compacted - 1)
            self.cut_short |= not self._had_outage and self.now() - oldest < _CRITICAL - _TICK
            last = self.etcd.last_put.revision
            # Only the first compaction after the last write drops a client's history.
            if store.compacted >= last and last != self._dropped_up_to:
                self._dropped_all_at, self._dropped_up_to = self.now(), last
        self.actions.begins(
            action, seconds, self._at_host.index(member) if member in self._at_host else None
        )

    def _put(self, key, value, times, old_size=None):
        """Whether etcd took the writes; None if it did not answer."""
        if not (door := self.api.up and self.etcd.door):
            return None
        if value and self.etcd.refuses(door):
            return False
        self.etcd.rewrite(key, value, times, old_size)
        return True

    async def _hum(self):
        while True:
            await asyncio.sleep(_BACKGROUND)
            self._put(b"/registry/leases/kube-node-lease/node", _value(600), 10)

    async def _compact_regularly(self):
        """Take part in the election as kube-apiserver does."""
        version = revision = 0
        await asyncio.sleep(self.scene.regular)
        while True:
            etcd = self.etcd
            if etcd.door and self.api.up and not etcd.refuses(etcd.door):
                found = kv.version if (kv := etcd.store.get(COMPACT_REV_KEY)) else 0
                if found == version:
                    etcd.change([(COMPACT_REV_KEY, (b"%d" % revision, 0))])
                    if etcd.store.compacted < revision <= etcd.store.revision:
                        etcd.compact(revision)
                version, revision = found + (found == version), etcd.store.revision
            await asyncio.sleep(300)

    def seconds_to_absorb(self):
        """The divisor of the rule in docs/reference/quota-protection.md."""
        keys = self.etcd.store.keys + QUOTA / self.scene.written_size
        return (
            _CRITICAL + 2 * max(self.etcd.slowest_compaction, keys * self._walk) + _NOTICED_WITHIN
        )

    async def write(self, rate, total):
        value, done = _value(self.scene.written_size), 0
        for tick in range(1, 1 + int(total / rate / _TICK)):
            await asyncio.sleep(_TICK)
            due = int(tick * _TICK * rate / in_file(len(value)))
            if (
                due > done
                and self._put(b"/registry/example.com/states/apps/hot", value, due - done) is False
            ):
                self.refused += due - done
            done = due

    # The events

    def replica(self, leads):
        ordered = sorted(self.replicas, key=lambda each: each.leads != leads)
        return ordered[0] if ordered else None

    def power_off(self, host):
        self._at_host[host].stop()

    async def power_on(self, host):
        self._at_host[host].start()
        await asyncio.sleep(10)

    async def replace(self, host, *, stranger):
        etcd, old = self.etcd, self._at_host[host]
        etcd.remove(old)
        await asyncio.sleep(10)
        await self.until(lambda: etcd.door, 300)
        new = self._at_host[host] = etcd.add(self._new_id(), f"host-{self._hosts}")
        new.learner, self.network.hosts[f"{new.name}.invalid"] = True, new
        self._hosts += 1
        if stranger:
            scene = self.scene
            other = Etcd(
                Store([]), self._new_id(), scene.version, scene.disk, scene.walk, self._context
            )
            self.network.hosts[f"{old.name}.invalid"] = other.add(self._new_id(), old.name)
            other.members[0].start()
            self._strangers.append(other)
        await asyncio.sleep(15)
        await self.until(lambda: etcd.door, 300)
        new.copy_from(etcd.door)
        new.start()
        await asyncio.sleep(10)
        new.learner = False
        etcd.changed()

    async def back_up(self):
        etcd = self.etcd
        if etcd.door and not etcd.alarms:
            self._backup = etcd.store.copy(), dict(etcd.leases), etcd.door.file

    async def restore(self, *, bump):
        """etcdutl derives the IDs from the peers' addresses, so the first machines get their old ones."""
        old, (store, leases, file) = self.etcd, self._backup
        self.api.go_down()
        for member in old.members:
            member.stop()
        await asyncio.sleep(40)
        members, cluster_id = self._founders, old.id
        if {name for _, name in members} != {each.name for each in old.members}:
            members, cluster_id = [(self._new_id(), m.name) for m in self._at_host], self._new_id()
        store = store.copy()
        if bump:
            store.append(self.now() - 3600, 10**9, 0, 0, ())
            store.compacted = store.revision
        self._found(store, members, cluster_id)
        etcd, self._killed = self.etcd, [*self._killed, *old.killed]
        etcd.slowest_compaction, etcd.restored_at = old.slowest_compaction, store.revision
        etcd.index = len(members)
        for member in etcd.members:
            member.file = file
        for lease, (ttl, _) in leases.items():
            etcd.grant(ttl, lease)
        await asyncio.sleep(10)
        self.api.etcd, self.api.up = etcd, True
        if self.replicas and cluster_id != old.id:
            # Whoever has restored another cluster connects it.
            await self.correct_endpoints()

    async def correct_endpoints(self):
        self.api.serve("PATCH", _CONNECTION, {"spec": {"endpoints": sorted(self._urls())}})

    async def chore(self, kind):
        """A command that fails is not repeated."""
        seeds = tuple(map(Endpoint.parse, self._urls()))
        chore = _Chore(self, ConnectionOptions(Target(seeds=seeds)))

        async def nothing_is_copied(*_):
            await asyncio.sleep(self.live_bytes / _SCAN_RATE)
            return ValueSizes()

        try:
            with mock.patch(
                "etcdmaint.protection.requested_compaction.meter.CompactionMeter.read_neighbor_values",
                nothing_is_copied,
            ):
                async with asyncio.timeout(900):
                    await (chore.migrate() if kind == "migration" else chore.purge())
        except* (EtcdmaintError, Failure, TimeoutError) as errors:
            self.note(f"the {kind} has failed: {errors.exceptions[0]!r}")

    # What is asked afterwards

    def conditions(self):
        status = self.api.serve("GET", _CONNECTION).get("status", {})
        return {each["type"]: each["status"] for each in status.get("conditions", ())}

    def is_full(self):
        return bool(self.etcd.alarms) or any(m.on and m.file >= QUOTA for m in self.etcd.members)

    def is_idle(self):
        runs = self.api.serve("GET", path_of("etcddefrags", NAMESPACE))["items"]
        return all(each.get("status", {}).get("phase") in ("Complete", "Failed") for each in runs)

    def dropped_all_since(self, moment):
        return self._dropped_all_at > moment

    async def fragment(self):
        """Leave every file with free pages, as a burst and its compaction do."""
        etcd = self.etcd
        await self.until(lambda: etcd.door and not any(each.blocked for each in etcd.members), 300)
        self._had_outage = True
        if etcd.store.revision > etcd.store.compacted:
            etcd.compact(etcd.store.revision)
        await self.until(lambda: not any(each.queue for each in etcd.members if each.on), 300)
        for member in etcd.members:
            member.file = max(member.file, member.in_use + QUOTA // 5)

    async def ask_for_run(self):
        """A person has the policy make a run every minute."""
        schedule = {"cron": "* * * * *", "jitterSeconds": 0}
        await self.until(lambda: not self.is_full(), story.HEALS_WITHIN)
        self.api.serve("PATCH", _POLICY, {"spec": {"schedule": schedule}})

    def edit_policy(self, **spec):
        self.api.serve("PATCH", _POLICY, {"spec": spec})

    def due(self):
        return [m.name for m in self.etcd.members if m.file - m.in_use > QUOTA // 10]

    async def ask_no_more(self):
        schedule = story.default_setup(())[1]["schedule"]
        self.api.serve("PATCH", _POLICY, {"spec": {"schedule": schedule}})

    async def fill(self):
        value = _value(self.scene.written_size)
        while self._put(b"/registry/example.com/states/apps/hot", value, 100) is not False:  # noqa: ASYNC110  # a writer
            await asyncio.sleep(0.01)

    def died(self):
        return [*self._killed, *self.etcd.killed]

    def complaints(self):
        touched = any(
            each.index > 1 or each.members[0].defragmentations for each in self._strangers
        )
        found = {"another etcd was changed": touched, "the API was flooded": self.api.flooded}
        return [*dict.fromkeys(self._complaints), *(text for text, so in found.items() if so)]


class _Chore:
    """A writer for `migrate_in_portions`. Objects are written and deleted at 100 a second."""

    def __init__(self, stage, connection):
        self._stage, self._connection = stage, connection
        self._sampler = ValueSizeSampler(operator.SystemClock())
        self._block = stage.etcd.store.blocks[1]
        self._runs = 0

    async def migrate(self):
        block, size = self._block, len(_CHORE_VALUE) // 2
        await migrate_in_portions(
            [PendingValue(n, block[n], size) for n in range(len(block))], self
        )
        await self.compact()
        await self.defragment()

    async def purge(self):
        block = self._block
        while len(block) and block is self._stage.etcd.store.blocks[1]:
            await asyncio.sleep(1)
            number = min(100, len(block))
            if self._stage._put(block[0], None, number, len(block.value)):
                block.first += number
        await self.compact()

    async def usage(self):
        while True:
            await asyncio.sleep(1)
            with contextlib.suppress(EtcdmaintError):
                async with await self._connection.open() as cluster:
                    return await self._sampler.usage(cluster, None, Keyspace())

    async def write(self, values):
        for first in range(0, len(values), 100):
            await asyncio.sleep(1)
            some = values[first : first + 100]
            if self._block is not self._stage.etcd.store.blocks[1]:
                raise Failure(409, "the cluster was restored")
            if (
                self._stage._put(some[0].key, _value(some[0].size), len(some), len(_CHORE_VALUE))
                is False
            ):
                self._stage.refused += len(some)
                raise Failure(500, "database space exceeded")

    async def compact(self):
        await compact_until_now(self._connection, _CHORE_HISTORY)

    async def defragment(self):
        stage, self._runs = self._stage, self._runs + 1
        await stage.until(lambda: stage.api.up and stage.etcd.door, 300)
        cluster = story.default_setup(())[1]["clusterRef"]
        run = defrag_manifest({"name": f"migration-{self._runs}"}, cluster)
        stage.api.serve("POST", path_of("etcddefrags", NAMESPACE), run)
        await stage.until(stage.is_idle, 900)
