"""The real stage: three members of etcd, a kube-apiserver on them, and two operator processes.

The quota is 32 MiB, and a second of the scene takes a sixth of one. The sizes and times of the default setup
and of the operator shrink likewise, but not the time that an RPC may take. A turn takes a moment here, so the
benchmark `bench_policy_in_a_burst` shows what a long one does. The members' Pods are only objects.
The run that is asked for afterwards is an EtcdDefrag: a policy would pause for minutes after a failed one.
"""

import asyncio
import contextlib
import json
import math
import random
import shutil
import socket
import subprocess
import threading
import time
from datetime import datetime

from etcdmaint.chart.connect.objects import NAME, NAMESPACE
from etcdmaint.cli.connect.objects import POLICY
from etcdmaint.rollout.by_command.control_plane import render_policy_file
from etcdmaint.storage.usage import file_bytes
from tests.cluster import objects
from tests.cluster.operators import OperatorProcess, grant_everywhere
from tests.controlplane import build, scale
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED, text
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import NotReady, Server, wait_until
from tests.etcd.commandline import patient
from tests.etcd.planting import plant
from tests.etcd.twins import CRITICAL, MIB, compaction_seconds, seconds_to_absorb
from tests.life import story
from tests.life.balancer import balancer
from tests.nameless import NAMELESS

QUOTA, FASTER = 32 * MIB, 6
_TROUBLE = (*UNANSWERED, ApiError, LookupError)
_CHORE_OBJECTS, _CHORE_VALUE = 60, 60_000
CONNECTION = objects.path_of("etcdconnections", NAMESPACE, NAME)
_RULE = POLICY["rule"] | {"freeSpaceAbove": "3200Ki", "minReclaim": "512Ki"}
_COMPRESSION = {
    "clusterRef": {"kind": "EtcdConnection", "name": NAME},
    "resources": [{"resources": ["configmaps"], "algorithm": "Deflate"}],
}
_OPERATOR = {
    "lease_duration": 23.0,
    "renew_deadline": 18.0,
    "retry_period": 4.0,
    "connection_intervals": {"interval": 5.0, "retry": 2.5, "refresh_members": 50.0},
    "timing": {
        "timeout_floor": 15.0,
        "lock_margin": 10.0,
        "longest_retry_interval": 2.5,
        "rpc_timeout": 5.0,
    },
}


def play(scene, folder, protected=None):
    """Play the scene, or its twin. Return the outcome and the log."""
    with contextlib.ExitStack() as stack:
        stage = RealStage(scene, folder, stack, with_product=protected is None)
        try:
            return asyncio.run(story.play(scene, stage, protected)), stage.log
        except BaseException:
            print(*stage.log, sep="\n")
            raise


def answer_to(question):
    """What the question returns, or None if a server does not answer."""
    with contextlib.suppress(*_TROUBLE):
        return question()


def insist(request, what):
    return wait_until(lambda: answer_to(request), what, 180, pause=0.3)


def has_joined(member):
    """A new member exits if the peer that it asks is blocked, and has not applied the change yet."""
    try:
        member.start(120)
    except NotReady as error:
        if "error validating peerURLs" not in str(error):
            raise
        return False
    return True


class Replica:
    def __init__(self, stage, name):
        self.name, self._step = name, stage.folder / f"{name}.clock"
        self.set_clock(0)
        # The chart gives the rights for compression only with that feature.
        user = "admin" if stage.scene.chore == "migration" else "operator"
        self.process = OperatorProcess(stage.folder, stage.plane, user=user, pod=name, **_OPERATOR)
        self._server = self.process.server
        self._server.arguments[-2] = "tests.life.operator_entry"
        self._server.env |= {"CLOCK_STEP": str(self._step), "FASTER": str(FASTER)}

    async def start(self):
        if not self._server.running:
            self._server.start()

    @property
    def leads(self):
        return (
            self._server.running and not self._server.paused and bool(answer_to(self.process.leads))
        )

    def kill(self):
        self._server.kill()

    async def stop(self):
        await asyncio.to_thread(self._server.stop, 60)

    def pause(self):
        if self._server.running:
            self._server.pause()

    def resume(self):
        self._server.resume()

    def set_clock(self, skew):
        (new := self._step.with_suffix(".new")).write_text(str(skew))
        new.replace(self._step)


class RealStage:
    quota = QUOTA
    advertise = None

    def __init__(self, scene, folder, stack, *, with_product):
        self.scene, self.folder, self._stack, self._with_product = (
            scene,
            folder,
            stack,
            with_product,
        )
        self.actions, self.replicas, self.refused, self.cut_short = story.Actions(), [], 0, False
        self._notes, self._written, self._strangers, self._runs = [], [], [], 0
        self._had_outage, self._over, self._closed = False, threading.Event(), threading.Event()
        self._began, self._hangs = time.time(), False

    def note(self, words):
        self._notes.append((time.time(), f"*** {words}"))

    def _records(self):
        for replica in self.replicas:
            for record in replica.process.records():
                yield datetime.fromisoformat(record["time"]).timestamp(), replica.name, record

    @property
    def log(self):
        said = [
            (at, f"{name}: {r['message']} {r.get('reason', '')} {r.get('error', '')}")
            for at, name, r in self._records()
            if r["logger"].startswith("etcdmaint")
        ]
        return [f"{at - self._began:6.1f} {words}" for at, words in sorted([*self._notes, *said])]

    # Time

    def now(self):
        return FASTER * (time.time() - self._began)

    async def sleep(self, seconds):
        await asyncio.sleep(seconds / FASTER)

    async def until(self, condition, seconds):
        """What should happen is given more time: the machine may be busy, and not every wait shrinks."""
        end = time.monotonic() + min(240, max(120, seconds / 2))
        while not await asyncio.to_thread(answer_to, condition):
            if time.monotonic() >= end:
                return False
            await asyncio.sleep(0.5)
        return True

    # The cluster

    async def start(self):
        scene, stack = self.scene, self._stack
        # etcdutl writes the data directory of its own release.
        version = "3.7" if any(each.kind == "restore" for each in scene.events) else scene.version
        options = {
            "version": version,
            "quota_backend_bytes": QUOTA,
            "election_ms": 2000,
            "heartbeat_ms": 200,
            "advertise": self.advertise,
        }
        if seconds := scene.compaction_seconds / FASTER:
            keys = scene.live * QUOTA / file_bytes(scene.value_size)
            options["extra_arguments"] = scale.slow(seconds, keys, QUOTA, version)
        self.etcd = stack.enter_context(EtcdCluster(self.folder / "etcd", **options))
        self._at_host, self._off = list(self.etcd.members), set()
        self._plant()
        self.plane = stack.enter_context(self._api_server())
        if self._with_product:
            self._install()
        self.live_bytes = self._compact_all()
        if scene.file > scene.live:
            self._leave_free_pages(scene.file * QUOTA - self.live_bytes)
        if self._with_product:
            self._connect()
        stack.callback(self._closed.set)

    def _plant(self):
        scene, letters = self.scene, random.Random(self.scene.seed)
        reports = []
        for number in range(_CHORE_OBJECTS * bool(scene.chore)):
            metadata = {"name": f"report-{number}", "namespace": "kube-public", "uid": f"u{number}"}
            data = {"text": letters.randbytes(_CHORE_VALUE // 2).hex()}
            report = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
            reports.append(
                (
                    b"/registry/configmaps/kube-public/report-%d" % number,
                    json.dumps(report).encode(),
                )
            )
        # The API server's own objects take about 1 MiB.
        rest = scene.live * QUOTA - MIB - len(reports) * file_bytes(_CHORE_VALUE)
        keys = range(int(rest / file_bytes(scene.value_size)))
        plant(
            self.etcd,
            [*reports, *((b"/app/objects/%d" % n, b"\xff" * scene.value_size) for n in keys)],
        )

    def _api_server(self):
        url = self._stack.enter_context(balancer(lambda: self._door().gateway.port))
        options = {"compaction_interval": f"{300 // FASTER}s", "etcd_urls": [url]}
        if self.scene.chore == "migration":
            (policy := self.folder / "compression.yaml").write_bytes(
                render_policy_file(_COMPRESSION).data
            )
            flags = ["--min-compatibility-version=1.38", f"--storage-compression-config={policy}"]
            options |= {"program": "kube-apiserver-1.38", "extra_arguments": flags}
        return ControlPlane(self.folder / "plane", etcd=self.etcd, **options)

    def _install(self):
        plane = self.plane
        plane.kubectl("apply", "--validate=false", f"--filename={objects.ROOT}/crds")
        grant_everywhere(plane, "operator", "default")
        for crd in objects.CRDS:
            plane.wait_established(crd)

    def _mirror_pods(self):
        """As the kubelets do, unless the Pod is there or etcd is full."""
        for member in self._at_host:
            with contextlib.suppress(*_TROUBLE):
                pod = story.etcd_pod(member.name, member.advertised[0])
                self.plane.api.request("POST", f"/api/v1/namespaces/{NAMESPACE}/pods", pod)

    def _connect(self):
        self._mirror_pods()
        urls = [each.advertised[0] for each in self.etcd.members]
        for _ in range(self.scene.silent):
            mute = self._stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
            urls.append(f"http://127.0.0.1:{mute.getsockname()[1]}")
        connection, _ = story.default_setup(urls)
        history = {"minHistory": f"{75 // FASTER}s", "minHistoryWhenCritical": f"{CRITICAL:g}s"}
        connection["quotaProtection"] = connection["quotaProtection"] | history
        objects.create(self.plane, NAMESPACE, "EtcdConnection", NAME, connection)
        self.replicas = [Replica(self, name) for name in ("heron", "ibis")]
        for replica in self.replicas:
            self._stack.callback(replica.process.stop)
            replica.process.server.start()
        for replica in self.replicas:
            wait_until(
                lambda r=replica: "Protected" in r.process.server.log_text(),
                "a replica protects",
                180,
                pause=0.3,
            )

    def _door(self):
        """A voter that runs."""
        return [each for each in list(self._at_host) if each.answers][0]  # noqa: RUF015  # an IndexError is trouble

    def _compact_all(self):
        """Return the bytes in use afterwards."""

        def compact():
            door = self._door().gateway
            door.compact(door.put(b"/app/commit", b""))
            # Only a commit updates the size, and a deletion is committed at once.
            for _ in range(3):
                door.put(b"/app/commit", b"")
                door.delete(b"/app/commit")
            return door.status().db_size_in_use

        return insist(compact, "a compaction")

    def _leave_free_pages(self, size):
        """As a burst and its compaction do. The file shows its growth late, so the writes are counted too."""
        value, door = b"\xff" * 100_000, self._door().gateway
        enough = insist(door.status, "a status").db_size_in_use + size - MIB // 2
        for _ in range(int(size / file_bytes(len(value)))):
            answer_to(lambda: door.put(b"/app/commit", value))
            if insist(door.status, "a status").db_size_in_use >= enough:
                break
        self._compact_all()

    def create_policy(self):
        objects.create(self.plane, NAMESPACE, "EtcdDefragPolicy", NAME, POLICY | {"rule": _RULE})

    async def begin(self):
        if self._with_product:
            self.create_policy()
        loop = asyncio.get_running_loop()

        def tell(*action):
            self.note(f"etcd: {action}")
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(self.actions.begins, *action)

        for watch in (self._watch_turns, self._watch_history):
            (thread := threading.Thread(target=watch, args=(tell,))).start()
            self._stack.callback(thread.join)
        self._stack.callback(self._over.set)

    def _watch_turns(self, tell):
        known = set()
        while any(each.during == "turn" for each in self.scene.events) and not self._over.wait(
            0.01
        ):
            for host, member in enumerate(list(self._at_host)):
                for copy in (
                    set(answer_to(lambda m=member: list(m.db_file.parent.glob("db.tmp.*"))) or ())
                    - known
                ):
                    known.add(copy)
                    tell("turn", 0.05 * FASTER, host)

    def _watch_history(self, tell):
        """Tell of compactions and outages, and read at the oldest revision that must still be there."""
        key, full = answer_to(lambda: self._door().gateway.get_value(b"compact_rev_key")), False
        while not self._over.wait(0.3):
            with contextlib.suppress(*_TROUBLE):
                door, was_full = self._door().gateway, full
                full = any("NOSPACE" in each for each in door.status(2).errors)
                self._had_outage |= full
                if full and not was_full:
                    tell("outage", 3 * FASTER)
                if key != (key := door.get_value(b"compact_rev_key")):
                    tell("compaction", 0.0)
                self._read_history(door)

    def _read_history(self, door):
        since = time.monotonic() - 0.9 * CRITICAL
        young, at = next((each for each in self._written if each[1] > since), (0, 0))
        try:
            door.post("/v3/kv/range", {"key": text(b"/app/"), "revision": max(0, young - 1)})
        except UNANSWERED as error:
            in_time = at > time.monotonic() - CRITICAL
            self.cut_short |= (
                "compacted" in str(error) and in_time and not (self.refused or self._had_outage)
            )

    def seconds_to_absorb(self):
        """By the slowest compaction so far. A shorter one than a second counts as half of one."""
        slowest = max(
            each for member in self.etcd.members for each in (0, *compaction_seconds(member))
        )
        return FASTER * seconds_to_absorb(max(0.5, slowest))

    async def write(self, rate, total):
        self.note(f"the load begins: {rate * FASTER / MIB:.1f} MiB a second")
        await asyncio.to_thread(self._write, rate * FASTER, total)
        self.note("the load has ended")

    def _write(self, rate, total):
        value = b"\xff" * (self.scene.written_size // 2)
        size = file_bytes(len(value))
        body = {"key": text(b"/app/hot"), "value": text(value)}
        for _ in range(math.ceil(total / size)):
            began = time.monotonic()
            try:
                answer = self._door().gateway.post("/v3/kv/put", body, 3)
                self._written.append((int(answer["header"]["revision"]), began))
            except _TROUBLE as error:
                self.refused += "space exceeded" in str(error)
            # The pauses are the load itself. A writer that is late does not catch up.
            if self._closed.wait(size / rate - (time.monotonic() - began)):
                return

    async def chore(self, kind):
        """A command that fails is not repeated."""
        words = ["storage", "purge", "configmaps", "--namespace=kube-public", "--rate=10"]
        if kind == "migration":
            words = ["compression", "migrate"]
            made = "StorageCompressionConfiguration", NAME, _COMPRESSION
            await asyncio.to_thread(answer_to, lambda: objects.create(self.plane, NAMESPACE, *made))
        words += [
            "--yes",
            "--history=5s",
            f"--connection={NAMESPACE}/{NAME}",
            f"--kubeconfig={self.plane.kubeconfig()}",
        ]
        with Server(
            kind, [*NAMELESS, "etcdmaint", *words], self.folder / "chore.log", patient()
        ) as command:
            ended = await self.until(lambda: not command.running, 300)
            self._hangs = not (ended or self.scene.events)
            self.note(
                f"the {kind} has {'ended' if ended else 'been interrupted'}: {command.log_text()[-600:]}"
            )

    # The events

    def replica(self, leads):
        ordered = sorted(self.replicas, key=lambda each: each.leads != leads)
        return ordered[0] if ordered else None

    def power_off(self, host):
        self._off.add(self._at_host[host].name)
        self._at_host[host].kill()

    async def power_on(self, host):
        await asyncio.to_thread(self._at_host[host].start, 120)
        self._off.clear()

    async def replace(self, host, *, stranger):
        await asyncio.to_thread(self._replace, host, stranger)

    def _replace(self, host, stranger):
        etcd, old = self.etcd, self._at_host[host]
        door = self._at_host[host - 1].gateway

        def listed(member):
            rows = door.post("/v3/cluster/member/list", {})["members"]
            return next((row for row in rows if member.peer_url in row["peerURLs"]), {})

        def change(verb, body):
            door.post(f"/v3/cluster/member/{verb}", body)

        self._off.add(old.name)
        insist(
            lambda: not (row := listed(old)) or change("remove", {"ID": row["ID"]}),
            "a member is removed",
        )
        old.kill()
        shutil.rmtree(old.data_dir)
        new = etcd._plan_member()
        self._off.add(new.name)
        insist(
            lambda: listed(new) or change("add", {"peerURLs": [new.peer_url], "isLearner": True}),
            "a learner is added",
        )
        etcd._give_arguments(
            new, "existing", [*(each for each in self._at_host if each is not old), new]
        )
        if stranger:
            etcd._give_arguments(old, "new", [old])
            old.server.arguments.append("--initial-cluster-token=stranger")
            old.start(120)
            self._strangers.append(old)
        wait_until(lambda: has_joined(new), "the learner has joined", 180, pause=0.3)
        insist(
            lambda: (
                not (row := listed(new)).get("isLearner") or change("promote", {"ID": row["ID"]})
            ),
            "it is promoted",
        )
        self._at_host[host] = new
        self._mirror_pods()
        self._off.clear()

    async def back_up(self):
        if any(each.kind == "restore" for each in self.scene.events) and not self.is_full():
            file = str(self.folder / "backup.db")
            await asyncio.to_thread(
                self.etcd.etcdctl, "snapshot", "save", file, member=self._door()
            )

    async def restore(self, *, bump):
        await asyncio.to_thread(self._restore, bump)
        # etcdutl derives the IDs from the peers' addresses. Whoever has restored another cluster connects it.
        if self.replicas and len(self.etcd.members) > len(self._at_host):
            await self.correct_endpoints()

    def _restore(self, bump):
        members = self._at_host
        self._off.update(each.name for each in members)
        self.plane.server.kill()
        for member in members:
            member.kill()
        self._written = []
        peers = ",".join(f"{each.name}={each.peer_url}" for each in members)
        for member in members:
            shutil.rmtree(member.data_dir)
            command = [build.program("etcdutl"), "snapshot", "restore", self.folder / "backup.db"]
            command += [
                f"--name={member.name}",
                f"--data-dir={member.data_dir}",
                f"--initial-cluster={peers}",
            ]
            command += [f"--initial-advertise-peer-urls={member.peer_url}"]
            command += ["--bump-revision=1000000000", "--mark-compacted"] * bump
            subprocess.run(command, check=True, capture_output=True, timeout=120)
        for member in members:
            member.server.start()
        for member in members:
            member.wait_serving(120)
        self._off.clear()
        self.plane.server.start()
        # It is not ready while it cannot write, and the load may have filled etcd again.
        wait_until(
            lambda: answer_to(self.conditions) is not None if self.replicas else True,
            "the API is back",
            180,
            pause=0.5,
        )

    async def correct_endpoints(self):
        change = {"spec": {"endpoints": sorted(each.client_url for each in self._at_host)}}
        await self.until(lambda: self.plane.api.request("PATCH", CONNECTION, change), 300)

    # What is asked afterwards

    def conditions(self):
        status = self.plane.api.request("GET", CONNECTION).get("status", {})
        return {each["type"]: each["status"] for each in status.get("conditions", ())}

    def _statuses(self):
        return {m.name: insist(m.status, "a status") for m in self._at_host if m.answers}

    def is_full(self):
        return any(
            s.db_size >= QUOTA or "NOSPACE" in str(s.errors) for s in self._statuses().values()
        )

    def is_idle(self):
        phases = {run.get("status", {}).get("phase") for run in objects.runs(self.plane, NAMESPACE)}
        return phases <= {"Complete", "Failed"}

    def dropped_all_since(self, moment):
        since = self._began + moment / FASTER
        return any(at > since and "on every member" in r["message"] for at, _, r in self._records())

    async def fragment(self):
        self._over.set()
        await asyncio.to_thread(self._compact_all)
        if len(self.due()) < len(self._statuses()):
            await asyncio.to_thread(self._leave_free_pages, QUOTA // 5)

    async def ask_for_run(self):
        self._mirror_pods()
        self._runs += 1
        options = {"name": f"asked-{self._runs}", "cluster": NAME, "rule": _RULE}
        await asyncio.to_thread(
            insist, lambda: objects.ask(self.plane, NAMESPACE, **options), "a run"
        )

    async def ask_no_more(self):
        pass

    def due(self):
        statuses = self._statuses().items()
        return [name for name, each in statuses if each.db_size - each.db_size_in_use > QUOTA // 8]

    async def fill(self):
        self._over.set()
        body = {"key": text(b"/app/hot"), "value": text(b"\xff" * 700_000)}

        def refused():
            try:
                self._door().gateway.post("/v3/kv/put", body)
            except _TROUBLE as error:
                return "space exceeded" in str(error)

        await asyncio.to_thread(wait_until, refused, "etcd is full", 120, 0.0)

    def died(self):
        gone = (each for each in self._at_host if not each.server.running)
        return [each.name for each in gone if each.name not in self._off]

    def complaints(self):
        found = [
            f"the operator logged: {r['message']}"
            for _, _, r in self._records()
            if r["level"] in ("error", "critical") and r["logger"].startswith("etcdmaint")
        ]
        found += [
            f"{each.name} has ended" for each in self.replicas if not each.process.server.running
        ]
        if any(each.status().revision > 1 or each.defrag_count() for each in self._strangers):
            found.append("another etcd was changed")
        found += [f"the {self.scene.chore} did not end"] * self._hangs
        return list(dict.fromkeys(found))
