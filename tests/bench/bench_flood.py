"""Floods at real size, to the end of their runbook: `python -m tests.bench.bench_flood [SCENE]...`.

etcd has a quota of 2 GiB and half a million small objects. The operator has the objects of `connect --protect`.
One account creates large objects through kube-apiserver, while another renews the Leases of 100 nodes. No
person acts until that history is compacted. Then Flood.md is followed. No peer does this job.
"""

import asyncio
import contextlib
import itertools
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import NamedTuple

from etcdmaint.defrag.run import Timing
from etcdmaint.etcd.types import PutOp, prefix_end
from tests.bench.bench_real_size import GIB, client_of
from tests.bench.page import table
from tests.cluster import objects
from tests.cluster.flooding import REPORTS, Scene, repeating
from tests.controlplane.gateway import UNANSWERED
from tests.controlplane.kubeapi import ApiError
from tests.etcd.compacting import compacted_to
from tests.life.story import default_setup
from tests.node.guide import commands

QUOTA, KEYS, NODES, WRITERS = 2 * GIB, 500_000, 100, 3
LEASES = "/apis/coordination.k8s.io/v1/namespaces/shop/leases"
RUNBOOK = Path(__file__).parents[2] / "docs" / "runbooks" / "Flood.md"
# Seconds: for which a run goes on after another client was first refused, and at most.
AFTER_REFUSAL, LONGEST = 30, 1800


class Writer(NamedTuple):
    """`rate` objects of `size` bytes a second, until the share `ends_at` of the quota is in use."""

    size: int
    rate: float
    ends_at: float = 2.0
    listed: bool = True


SCENES = {
    "200KB": Writer(200_000, 30),
    "1MB": Writer(1_000_000, 6),
    "import": Writer(1_000_000, 3.5, ends_at=0.75),
    "unbraked": Writer(200_000, 30, listed=False),
}


class OldCluster(Scene):
    """Its etcd has far more revisions than keys."""

    def prepare_etcd(self):
        asyncio.run(store_objects(self.etcd.members[0]))
        self.etcd.members[0].stop()
        file = (self.etcd.members[0].data_dir / "member/snap/db").rename(self.folder / "db")
        self.etcd.restore(file, "--skip-hash-check", "--bump-revision=50000000", "--mark-compacted")
        self.etcd.wait_healthy()


async def store_objects(member):
    """They are of a resource that is not served, which spares the API server's cache."""
    batches, key = iter(range(0, KEYS, 125)), b"/registry/example.com/items/team-%d/item-%d"

    async def store():
        for first in batches:
            puts = [PutOp(key % (first % 499, first + n), b"x" * 1000) for n in range(125)]
            await client.txn([], puts)

    async with client_of(member) as client:
        await asyncio.gather(*(store() for _ in range(4)))


async def count_reports(member):
    prefix = b"/registry/example.com/reports/scanner/"
    async with client_of(member) as client:
        return (await client.range(prefix, prefix_end(prefix), count_only=True)).count


def start_operator(scene):
    connection, policy = default_setup(scene.etcd.client_urls)
    policy = policy | {"clusterRef": {"kind": "EtcdConnection", "name": "etcd"}}
    objects.create(scene.plane, "kube-system", "EtcdConnection", "etcd", connection)
    objects.create(scene.plane, "kube-system", "EtcdDefragPolicy", "etcd", policy)
    lease = {"lease_duration": 137.0, "renew_deadline": 107.0, "retry_period": 26.0}
    scene.enter_context(scene.operator(**lease, timing=asdict(Timing())))
    scene.wait_protected()


def start_bystanders(scene):
    """Return the outcomes of their writes, which go on being counted."""
    nodes, names, outcomes = scene.client("shop"), itertools.cycle(range(NODES)), Counter()
    nodes.headers["Content-Type"] = "application/merge-patch+json"
    for name in range(NODES):
        assert scene.shop.send("POST", LEASES, {"metadata": {"name": f"n{name}"}}) == 201

    def count(client, status):
        failure = "timed out" if "timed out" in client.message else "refused"
        outcomes["stored" if status in (200, 201) else failure] += 1

    def renew():
        spec = {"spec": {"holderIdentity": str(time.time())}}
        count(nodes, nodes.send("PATCH", f"{LEASES}/n{next(names)}", spec))

    def create():
        count(scene.shop, scene.shop.create("configmaps"))
        count(scene.shop, scene.shop.create(REPORTS, "shop"))

    scene.enter_context(repeating(renew, NODES / 10))
    scene.enter_context(repeating(create, 0.5))
    return outcomes


def is_compacted(member, revision):
    if compacted_to(member) < revision:
        return False
    begun, ended = (
        member.metric(f"etcd_debugging_mvcc_{name}_duration_milliseconds_count")
        for name in ("index_compaction_pause", "db_compaction_total")
    )
    return begun == ended


def unattended(scene, writer, outcomes):
    """Play the flood until its history is compacted or etcd is full. Return the cells about that."""
    (member,), clients = scene.etcd.members, [scene.client("scanner") for _ in range(WRITERS)]
    began, end, seen, last, peak, compacted = time.monotonic(), LONGEST, {}, 0, 0, 0
    with contextlib.ExitStack() as writing:
        for client in clients:
            create = partial(client.create, REPORTS, size=writer.size)
            writing.enter_context(repeating(create, writer.rate / WRITERS))
        # The metrics show a compaction's revision a moment before they count it as begun.
        while (now := time.monotonic() - began) < end and compacted < 3:
            time.sleep(1)
            try:
                compacted = compacted + 1 if last and is_compacted(member, last) else 0
                status, reason = member.status(), scene.protected().get("reason")
            except (*UNANSWERED, ApiError) as error:  # the only member is being defragmented
                print(f"{now:.0f} s: {error!r}", file=sys.stderr)
                continue
            peak, in_use = max(peak, status.db_size), status.db_size_in_use / QUOTA
            if outcomes["refused"]:
                reason, end = "refused", min(end, now + AFTER_REFUSAL)
            if reason not in seen:
                seen[reason] = f"{now:.0f} s, at {in_use:.0%}"
                print(reason, seen[reason], file=sys.stderr)
            if not last and (in_use >= writer.ends_at or all(c.answers[403] for c in clients)):
                writing.close()
                last = status.revision + WRITERS
                if in_use < writer.ends_at:
                    writing.enter_context(repeating(create, 1))  # it backs off, and keeps trying
    created = sum(client.answers[201] for client in clients)
    return [
        *(seen.get(reason, "never") for reason in ("LiveDataGrows", "Braked", "refused")),
        f"{now:.0f} s" if compacted else "never",
        f"{peak / QUOTA:.0%}",
        f"{max(0, created - asyncio.run(count_reports(member)))} of {created}",
    ]


def follow_runbook(scene):
    """Run the commands that change something, with etcd's address for the profile of a kubeadm host."""
    page = RUNBOOK.read_text().replace("RESOURCE", REPORTS).replace("NAMESPACE", "scanner")
    page = page.replace("--profile kubeadm", f"--endpoints {scene.etcd.client_urls[0]}")
    page = page.replace(" --dry-run", "")  # The namespace has only the flood's objects.
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    env = os.environ | {"KUBECONFIG": str(scene.plane.kubeconfig()), "PATH": path}
    began = time.monotonic()
    for step in ("4. Delete the objects", "5. Make etcd small", "6. Lift the brake"):
        for command in commands(step, page):
            words = ["sh", "-xc", command]
            done = subprocess.run(words, input=b"y\n", stdout=sys.stderr, env=env, check=False)
            if done.returncode:
                return f"exit code {done.returncode} in step {step[0]}"
    file = scene.etcd.members[0].status().db_size
    return f"{file / QUOTA:.0%}, in {time.monotonic() - began:.0f} s"


def measure(name):
    writer = SCENES[name]
    values = [f"--set=brake.resources={{{REPORTS}}}"] if writer.listed else []
    with tempfile.TemporaryDirectory() as folder, OldCluster(Path(folder), QUOTA, *values) as scene:
        print(f"{name}: {KEYS} objects take {scene.in_use():.0%}", file=sys.stderr)
        start_operator(scene)
        outcomes = start_bystanders(scene)
        cells = unattended(scene, writer, outcomes)
        print(cells, outcomes, file=sys.stderr)
        file = "" if outcomes["refused"] else follow_runbook(scene)
        refused = f"{outcomes['refused']} of {outcomes.total()}"
        return [name, *cells, file, refused, str(outcomes["timed out"])]


if __name__ == "__main__":
    head = ["scene", "told after", "braked after", "full after", "compacted after", "largest file"]
    head += ["objects lost", "file after the runbook", "other writes refused", "timed out"]
    print(table(head, [measure(name) for name in sys.argv[1:] or SCENES]))
