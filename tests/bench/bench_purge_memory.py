"""The memory of `storage purge`: `python -m tests.bench.bench_purge_memory [EVENTS]`.

The Events leave etcd so little room that they are deleted in portions. The command holds all of them before
it deletes one, so it is ended after its first thousand. ETCDMAINT_BEFORE adds an earlier release.
"""

import asyncio
import json
import random
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from etcdmaint.etcd.types import PutOp
from tests.bench.bench_real_size import MIB, client_of
from tests.bench.page import installations, table
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until

QUOTA_AN_EVENT = 1150


def event(pick):
    name = f"worker-7d9f8c6b5d-{pick.randrange(20_000):05x}.18a2{pick.getrandbits(48):012x}"
    body = {"apiVersion": "v1", "kind": "Event", "metadata": {"name": name, "namespace": "default"}}
    body |= {"involvedObject": {"namespace": "default"}, "message": "x" * 560}
    return PutOp(f"/registry/events/default/{name}".encode(), json.dumps(body).encode())


async def store(member, events):
    pick = random.Random(1)
    async with client_of(member) as client:
        for _ in range(events // 125):
            await client.txn([], [event(pick) for _ in range(125)])


def purge(python, member, plane):
    words = [
        python,
        "-m",
        "etcdmaint",
        "storage",
        "purge",
        "events",
        "--namespace=default",
        "--yes",
    ]
    words += ["--history=10s", f"--endpoints={member.client_url}"]
    words += [f"--kubeconfig={plane.kubeconfig()}"]
    began = time.monotonic()

    def has_deleted():
        assert command.poll() is None, "the purge has ended"
        return member.metric("etcd_mvcc_delete_total") > 1000

    with subprocess.Popen(words) as command:
        try:
            wait_until(has_deleted, "the purge deletes", 3600, pause=2)
            peak = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{command.pid}/status").read_text())
        finally:
            command.kill()
    return [str(int(peak[1]) >> 10), f"{time.monotonic() - began:.0f}"]


def measure(python, events):
    quota = events * QUOTA_AN_EVENT
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(Path(folder, "etcd"), size=1, quota_backend_bytes=quota) as etcd,
        ControlPlane(Path(folder, "plane"), etcd=etcd) as plane,
    ):
        (member,) = etcd.members
        asyncio.run(store(member, events))
        full = f"{member.status().db_size / quota:.0%} of {quota // MIB} MiB"
        return [full, *purge(python, member, plane)]


if __name__ == "__main__":
    count = int(sys.argv[1]) if sys.argv[1:] else 2_000_000
    rows = [[name, *measure(python, count)] for name, python in installations().items()]
    print(table([f"{count} Events", "file", "peak MiB", "seconds"], rows))
