"""What early compaction does to clients that lag: `python -m tests.bench.bench_lagging`.

kube-apiserver runs on an etcd with the default progress interval of ten minutes. A controller writes a whole
quota every two minutes. Then clients resume watches at revisions of several ages, and etcd restarts.
"""

import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests.bench.page import table
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import Server
from tests.etcd.compacting import compacted_to, read_key

QUOTA, SECONDS = 128 << 20, 200


def cache_builds(plane):
    page = plane.kubectl("get", "--raw=/metrics").stdout
    return sum(
        map(
            int,
            re.findall(
                r"^apiserver_watch_cache_initializations_total\S* (\d+)", page, re.MULTILINE
            ),
        )
    )


def resumes(plane, revision):
    path = (
        f"/api/v1/namespaces/default/configmaps?watch=1&timeoutSeconds=1&resourceVersion={revision}"
    )
    return (
        '"code":410'
        not in plane.kubectl("get", f"--raw={path}&fieldSelector=metadata.name=none").stdout
    )


def main(folder):
    with (
        EtcdCluster(folder / "etcd", size=1, quota_backend_bytes=QUOTA) as etcd,
        ControlPlane(folder / "plane", etcd=etcd) as plane,
    ):
        (member,) = etcd.members
        protect = [
            sys.executable,
            "-m",
            "etcdmaint",
            "protect",
            "--keep=75s",
            "--keep-when-critical=10s",
        ]
        writer = [sys.executable, "-m", "tests.node.writer", str(QUOTA / 120), str(SECONDS)]
        with (
            Server(
                "protect", [*protect, f"--endpoints={member.client_url}"], folder / "protect.log"
            ),
            subprocess.Popen(
                writer, env={**os.environ, "KUBECONFIG": str(plane.kubeconfig())}
            ) as writing,
        ):
            past, before = [], cache_builds(plane)
            while writing.poll() is None:
                past.append((time.monotonic(), read_key(member).head))
                time.sleep(1)
        rows = []
        for age in (10, 60, 70, 120):
            revision = max(found for at, found in past if past[-1][0] - at >= age)
            works = (revision >= compacted_to(member), resumes(plane, revision))
            rows.append([f"{age} s", *("resumes" if each else "must list again" for each in works)])
        print(table(("a watch that is behind by", "at etcd", "at kube-apiserver"), rows))
        print(
            f"\nEarly compactions: {read_key(member).version}; file: {member.status().db_size / QUOTA:.0%}"
        )
        print(f"Watch caches rebuilt: {cache_builds(plane) - before} of {before}")
        member.kill()
        member.start()
        plane.wait_ready()
        time.sleep(15)
        print(f"… 15 s after a restart of etcd: {cache_builds(plane) - before}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        main(Path(name))
