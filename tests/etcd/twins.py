"""Draws a cluster and a load from a seed, and plays them on two real etcds: one protected, one not.

The scenes are small, so a compaction is made slow by small batches instead of by many keys.
"""

import contextlib
import math
import random
import re
import subprocess
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from etcdmaint.storage.usage import file_bytes
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED, GatewayError, text
from tests.controlplane.processes import wait_until
from tests.etcd.compacting import compacted_to
from tests.etcd.planting import plant
from tests.etcd.protecting import protect

MIB = 1 << 20
CRITICAL = 2.0
"""Seconds of history that must always be kept."""
NOTICED_WITHIN = 5.0
"""The 15 s of the published rule, at the shorter pause between samples of `protecting`."""
OPEN_WAL = 128_000_000
# gRPC's asyncio client does not support event loops in two threads at once.
_ONE_LOOP = threading.Lock()


@dataclass(frozen=True)
class Scene:
    """`live` and `history` are shares of the quota at the start. `pace` is the share of the published rule."""

    seed: int
    version: str
    quota: int
    live: float
    history: float
    live_sizes: tuple[int, ...]
    written_size: int
    load: str
    pace: float
    bursts: bool
    compaction_seconds: float
    keep: float
    snapshot: tuple[float, float] | None
    regular: float | None
    learner: bool
    user: str | None
    spare_disk: int | None
    copies: int

    @classmethod
    def draw(cls, seed):
        pick = random.Random(seed)

        def sometimes(chance, value):
            return value if pick.random() < chance else None

        load = pick.choice(["within", "within", "within", "beyond", "gentle", "gentle"])
        live = pick.uniform(0.3, 0.7) if load == "gentle" else pick.uniform(0.1, 0.65)
        spare_disk = sometimes(0.2, pick.choice([8, 40, 200]) * MIB)
        return cls(
            seed=seed,
            version=pick.choice(["3.7", "3.7", "3.6", "3.5", "3.5.21", "3.4"]),
            quota=(48 if spare_disk else pick.choice([24, 32, 48])) * MIB,
            live=live,
            history=pick.uniform(0.72, 0.82) - live if load == "gentle" else 0.0,
            live_sizes=pick.choice([(300,), (1200,), (6000,), (60_000,), (300, 100_000)]),
            written_size=pick.choice([1000, 20_000, 150_000]),
            load=load,
            pace=pick.uniform(1.5, 4) if load == "beyond" else pick.uniform(0.6, 1),
            bursts=pick.random() < 0.3,
            compaction_seconds=pick.choice([0, 0, 1.5, 4]),
            keep=pick.choice([4, 10, 60]),
            snapshot=sometimes(0.3, (pick.uniform(0, 0.9), pick.uniform(2, 6))),
            regular=sometimes(0.25, pick.uniform(12, 25)),
            learner=pick.random() < 0.1,
            user=sometimes(0.2, pick.choice(["root", "app"])),
            spare_disk=spare_disk,
            copies=pick.choice([1, 1, 2]),
        )

    @property
    def keys(self):
        mean = sum(map(file_bytes, self.live_sizes)) / len(self.live_sizes)
        return int(self.live * self.quota / mean)

    @property
    def volume(self):
        return self.spare_disk and self.quota + OPEN_WAL + self.spare_disk

    @property
    def has_obstacle(self):
        """Whether protection may say that it cannot act."""
        return self.learner or self.user == "app" or (self.spare_disk or math.inf) < 200 * MIB


@dataclass
class Outcome:
    """What a client saw of one etcd. `cut_short`: less history than allowed was left before any outage."""

    refused: int = 0
    alive: bool = True
    cut_short: bool = False
    compacted: int = 0
    last_written: int = 0
    written_at: list[tuple[int, float]] = field(default_factory=list, repr=False)


@dataclass
class Played:
    protected: Outcome
    twin: Outcome
    promised: bool
    healed: bool
    within_rule: bool
    log: str = field(repr=False)


def play(scene, folder):
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(2) as pool:
        clusters = [_start(scene, folder / name, stack) for name in ("protected", "twin")]
        guarded = clusters[0]
        took = max(pool.map(lambda cluster: _prepare(scene, cluster), clusters))
        free = 0.9 * scene.quota - _in_use(guarded)
        # Some more is allowed for a machine that is busier during the load than before it.
        needed = seconds_to_absorb(1.2 * max(took, scene.compaction_seconds))
        rate = scene.pace * free / needed
        total = scene.quota - _in_use(guarded) + 0.5 * scene.quota
        if scene.load == "gentle":
            total = 0.1 * scene.quota
            rate = total / 12
        guards = [stack.enter_context(_protect(scene, guarded)) for _ in range(scene.copies)]
        promised = all(
            wait_until(lambda g=g: _claim(g), "a claim", 120, pause=0.3) == "yes" for g in guards
        )
        outcomes = list(pool.map(lambda cluster: _load(scene, cluster, rate, total), clusters))
        if running := guarded.members[0].server.running:
            outcomes[0].compacted = compacted_to(guarded.members[0])

        def is_over():
            in_vain = any("History was dropped" in each.log_text() for each in guards)
            return (in_vain and not promised) or not guarded.members[0].status().errors

        # A rescue that was not promised may be under way too.
        if running and (promised or outcomes[0].compacted >= outcomes[0].last_written):
            with contextlib.suppress(TimeoutError):
                wait_until(is_over, "the rescue is over", 90, pause=0.5)
        for cluster, outcome in zip(clusters, outcomes, strict=True):
            outcome.alive = all(member.server.running for member in cluster.members)
        slowest = max([took, *compaction_seconds(guarded.members[0])])
        # The rule says nothing about the time while a snapshot is read.
        needed = math.inf if scene.snapshot else seconds_to_absorb(slowest)
        return Played(
            *outcomes,
            promised=promised,
            healed=outcomes[0].alive and not guarded.members[0].status().errors,
            within_rule=scene.load == "within" and rate * needed <= free,
            log="\n".join(each.log_text() for each in guards),
        )


def seconds_to_absorb(compaction):
    """The divisor of the rule in docs/reference/quota-protection.md."""
    return CRITICAL + 2 * compaction + NOTICED_WITHIN


def on_volume(size, folder, stack):
    """Return the `data_dirs` of one member on a volume. Where nobody may mount one, its size is only stated."""
    (disk := folder / "disk").mkdir(parents=True)
    mount = ["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", disk]
    if not size or subprocess.run(mount, capture_output=True, check=False).returncode:
        return {}
    stack.callback(subprocess.run, ["umount", disk], check=True)
    return {0: disk / "data"}


def _start(scene, folder, stack):
    arguments, data_dirs = ["--bcrypt-cost=4"], on_volume(scene.volume, folder, stack)
    if scene.compaction_seconds:
        flag = "--" if scene.version in ("3.6", "3.7") else "--experimental-"
        walked = scene.keys + 0.3 * scene.quota / file_bytes(scene.written_size)
        batch = max(2, int(walked * 0.011 / scene.compaction_seconds))
        arguments.append(f"{flag}compaction-batch-limit={batch}")
    options = {"version": scene.version, "quota_backend_bytes": scene.quota, "data_dirs": data_dirs}
    return stack.enter_context(EtcdCluster(folder, size=1, extra_arguments=arguments, **options))


def _prepare(scene, cluster):
    """Store the live data, with old revisions between it. Return the seconds of one compaction."""
    if scene.learner:
        cluster.add_member()
    old, values = scene.history * scene.quota / file_bytes(700) / scene.keys, []
    for number in range(scene.keys):
        size = scene.live_sizes[number % len(scene.live_sizes)]
        values.append((b"/app/objects/%d" % number, b"x" * size))
        renewed = range(int(number * old), int((number + 1) * old))
        values += [(b"/app/leases/%d" % (each % 100), b"y" * 700) for each in renewed]
    with _ONE_LOOP:
        plant(cluster, values)
    door, began = cluster.members[0].gateway, time.monotonic()
    if not scene.history:
        body = {"revision": door.status().revision, "physical": True}
        door.post("/v3/kv/compaction", body, timeout=120)
    took = time.monotonic() - began
    if scene.user:
        cluster.enable_auth("root", {"app": ("app", ["writer"])})
    return took


def _in_use(cluster):
    door = cluster.members[0].gateway
    for _ in range(2):  # a deletion is committed at once, and only a commit updates the size
        door.put(b"/app/commit", b"")
        door.delete(b"/app/commit")
    return door.status().db_size_in_use


def _protect(scene, cluster):
    words = [f"--keep={scene.keep}s", f"--keep-when-critical={CRITICAL}s"]
    if scene.user:
        words += [f"--user={scene.user}:{scene.user}", "--allow-plaintext-password"]
    if scene.volume:
        words.append(f"--volume-size={scene.volume}")
    return protect(cluster, "--listen-address=127.0.0.1:0", *words)


def _claim(guard):
    """Whether it says that it can act: "yes" or "no", and None before it says."""
    if not (port := re.search(r"port=(\d+)", guard.log_text())):
        return None
    with urllib.request.urlopen(f"http://127.0.0.1:{port[1]}/metrics") as page:
        ready = re.search(
            rb"^etcdmaint_quota_protection_ready{(.*)} (\d)", page.read(), re.MULTILINE
        )
    return None if not ready or b"Starting" in ready[1] else ["no", "yes"][int(ready[2])]


def compaction_seconds(member):
    """Those of a second or more, by its log."""
    took = r'finished scheduled compaction.*?"?took"?:? ?"?([\d.]+)s'
    return map(float, re.findall(took, member.log_text()))


def _load(scene, cluster, rate, total):
    """Write `total` bytes of the file, at no more than `rate` a second."""
    member, outcome, done = cluster.members[0], Outcome(), threading.Event()
    batch = max(1, 20_000 // scene.written_size)
    size = batch * file_bytes(scene.written_size + 12)
    value, writes = b"z" * scene.written_size, math.ceil(total / size)
    keys = [b"/app/hot/%d" % n for n in range(batch)]
    with BulkWriter(member.gateway) as writer, ThreadPoolExecutor(3) as pool:
        helpers = [pool.submit(_follow_history, member, outcome, done)]
        if scene.regular:
            helpers.append(pool.submit(_compact_regularly, member, scene.regular, done))
        for number in range(writes):
            if scene.snapshot and number == int(scene.snapshot[0] * writes):
                helpers.append(pool.submit(_read_snapshot, cluster, scene, done))
            began = time.monotonic()
            try:
                outcome.last_written = writer.put(keys, value, timeout=10.0)
                outcome.written_at.append((outcome.last_written, began))
            except UNANSWERED as error:
                outcome.refused += isinstance(error, GatewayError) and "space" in error.message
            # The pauses are the load itself. A writer that is late does not catch up.
            rest = 3.0 if scene.bursts and number % (writes // 4) == writes // 8 else 0.0
            time.sleep(max(0.0, size / rate + rest - (time.monotonic() - began)))
        done.set()
        for each in helpers:
            each.result()
    return outcome


def _follow_history(member, outcome, done):
    """Read again and again at the oldest revision that must still be there."""
    while not done.wait(0.25):
        since = time.monotonic() - 0.9 * CRITICAL
        young = next((revision for revision, at in outcome.written_at if at > since), None)
        try:
            member.gateway.post(
                "/v3/kv/range", {"key": text(b"/app/"), "revision": (young or 1) - 1}
            )
        except UNANSWERED as error:
            in_time = any(
                at > time.monotonic() - CRITICAL for r, at in outcome.written_at if r == young
            )
            outcome.cut_short |= "compacted" in str(error) and in_time and not outcome.refused


def _compact_regularly(member, interval, done):
    """Take part in the election as kube-apiserver does."""
    key, version, revision = text(b"compact_rev_key"), 0, 0
    while not done.wait(interval):
        with contextlib.suppress(*UNANSWERED):
            swap = {
                "compare": [{"key": key, "target": "VERSION", "version": version}],
                "success": [{"requestPut": {"key": key, "value": text(b"%d" % revision)}}],
                "failure": [{"requestRange": {"key": key}}],
            }
            answer = member.gateway.post("/v3/kv/txn", swap)
            older, revision = revision, int(answer["header"]["revision"])
            if not answer.get("succeeded"):
                version = int(answer["responses"][0]["response_range"]["kvs"][0]["version"])
                continue
            version += 1
            if older:
                member.gateway.compact(older, physical=False)


def _read_snapshot(cluster, scene, done):
    member, began = cluster.members[0], time.monotonic()
    # A smaller file fits into the buffers on the way, and holds nothing.
    with contextlib.suppress(*UNANSWERED):
        if member.status().db_size > 8 * MIB:
            with cluster.hold_snapshot(member):
                done.wait(began + scene.snapshot[1] - time.monotonic())
