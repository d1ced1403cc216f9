"""What the operator costs: `python -m tests.bench.bench_operator`.

Ready time, resident memory with many objects, CPU time at rest, and writes a run. 200 etcds do not fit on
one machine: a stand-in answers for them (see `standin`), and eight real ones are measured beside it.
"""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from etcdmaint.defrag.run import Timing
from etcdmaint.operator import OperatorOptions
from tests.cluster.objects import DEFRAG_API, ask, connect, create, install_crds, path_of
from tests.cluster.operators import QUICK, OperatorProcess, grant_everywhere
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until

from .page import table

REST = 60.0
TICK = os.sysconf("SC_CLK_TCK")
LEASE = ("lease_duration", "renew_deadline", "retry_period")


@contextmanager
def standins(count: int) -> Iterator[list[str]]:
    """The URLs of so many stand-ins."""
    command = [sys.executable, "-m", "tests.bench.standin", str(count)]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    try:
        assert process.stdout is not None
        urls = []
        for line in process.stdout:
            if line.strip() == "ready":
                break
            urls.append(line.strip())
        yield urls
    finally:
        process.kill()
        process.wait()


def resident(pid: int) -> float:
    """MiB."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) / 1024
    raise AssertionError(line)


def cpu_seconds(pid: int) -> float:
    """User and system time so far."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICK


def make_runs(plane: ControlPlane, namespace: str, count: int, connections: int) -> None:
    """Create paused EtcdDefrags, which stay Pending."""
    paused = {"etcdmaint.io/paused": "true"}
    for number in range(count):
        cluster = f"etcd-{number % connections}"
        ask(plane, namespace, name=f"run-{number}", cluster=cluster, annotations=paused)


def measure(folder: Path, urls: list[str], runs: int, what: str) -> list[str]:
    """One operator with these connections and so many unfinished runs."""
    folder.mkdir()
    with ExitStack() as stack:
        plane = stack.enter_context(ControlPlane(folder / "plane"))
        install_crds(plane)
        grant_everywhere(plane, "operator", "default")
        plane.api.create_namespace("bench")
        for number, url in enumerate(urls):
            connect(plane, "bench", [url], name=f"etcd-{number}")
        began = time.monotonic()
        # The timings that people have, not those that tests shrink.
        usual = {name: getattr(Timing(), name) for name in QUICK}
        lease = {name: getattr(OperatorOptions(), name) for name in LEASE}
        operator = OperatorProcess(folder, plane, timing=usual, **lease)
        stack.callback(operator.kill)
        operator.start()
        operator.wait_leading()
        ready = time.monotonic() - began

        def measured() -> bool:
            items = plane.api.request("GET", path_of("etcdconnections", "bench"))["items"]
            return all(item.get("status", {}).get("members") for item in items)

        wait_until(measured, "every connection is measured", timeout=300.0, pause=1.0)
        pid = operator.server.pid
        before = cpu_seconds(pid)
        time.sleep(REST)
        share = (cpu_seconds(pid) - before) / REST
        make_runs(plane, "bench", runs, len(urls))

        def waiting() -> bool:
            assert operator.server.running, "the operator ended; its log says why"
            items = plane.api.request("GET", path_of("etcddefrags", "bench"))["items"]
            return all(item.get("status", {}).get("phase") == "Pending" for item in items)

        wait_until(waiting, "every run waits", timeout=600.0, pause=1.0)
        memory = resident(pid)
    return [what, str(runs), f"{ready:.1f}", f"{memory:.0f}", f"{share * 100:.2f}"]


def plant_policies(plane: ControlPlane, policies: int, runs: int) -> None:
    """Nightly policies, and runs of theirs that are over, each with three members."""
    members = [
        {
            "name": f"etcd-{number}",
            "memberID": f"{number:016x}",
            "role": "follower",
            "outcome": "Defragmented",
            "dbSizeBefore": 1_288_490_188,
            "dbSizeAfter": 220_200_960,
            "startedAt": "2026-12-01T03:00:01Z",
            "finishedAt": "2026-12-01T03:00:09Z",
        }
        for number in range(3)
    ]
    conditions = [
        {
            "type": kind,
            "status": "True",
            "reason": "Complete",
            "message": "3 members are defragmented, and 3.0 GiB are reclaimed.",
            "lastTransitionTime": "2026-12-01T03:00:30Z",
        }
        for kind in ("Complete", "Progressing", "Ready")
    ]
    status = {
        "phase": "Complete",
        "startedAt": "2026-12-01T03:00:00Z",
        "completedAt": "2026-12-01T03:00:30Z",
        "members": members,
        "conditions": conditions,
    }
    reference = {"name": "etcd-0", "kind": "EtcdConnection"}

    spec = {"clusterRef": reference, "rule": {"fragmentationAbove": "45%"}}
    nightly = {**spec, "schedule": {"cron": "0 3 * * *", "jitterSeconds": 3600}}
    owners = [
        create(plane, "bench", "EtcdDefragPolicy", f"policy-{n}", nightly) for n in range(policies)
    ]
    for number in range(runs):
        owner = owners[number % policies]
        reference_to_owner = {
            "apiVersion": DEFRAG_API,
            "kind": "EtcdDefragPolicy",
            "name": owner["metadata"]["name"],
            "uid": owner["metadata"]["uid"],
            "controller": True,
        }
        name = f"{owner['metadata']['name']}-{number}"
        create(plane, "bench", "EtcdDefrag", name, spec, ownerReferences=[reference_to_owner])
        path = path_of("etcddefrags", "bench", name)
        plane.api.request("PATCH", f"{path}/status", {"status": status})


def measure_policies(folder: Path, url: str, policies: int, runs: int) -> list[str]:
    """One operator that starts beside so many policies and finished runs, and then has nothing to do."""
    folder.mkdir()
    with ControlPlane(folder / "plane") as plane:
        install_crds(plane)
        grant_everywhere(plane, "operator", "default")
        plane.api.create_namespace("bench")
        connect(plane, "bench", [url], name="etcd-0")
        if policies:
            plant_policies(plane, policies, runs)
        usual = {name: getattr(Timing(), name) for name in QUICK}
        with OperatorProcess(folder, plane, timing=usual, list_interval=20.0) as operator:

            def known() -> bool:
                scheduled = operator.metric('etcdmaint_policies{reason="Scheduled"}') or 0
                over = operator.metric('etcdmaint_runs{operation="defragment",phase="Complete"}')
                return scheduled == policies and over == runs

            wait_until(known, "everything is known", timeout=600.0, pause=1.0)
            time.sleep(REST)  # three lists, and a scrape as Prometheus makes it
            operator.metrics()
            return [str(policies), str(runs), f"{resident(operator.server.pid):.0f}"]


def main() -> None:
    """Print the tables."""
    rows = []
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        real = []
        for number in range(8):
            cluster = EtcdCluster(folder / f"etcd-{number}", size=1)
            cluster.folder.mkdir()
            stack.enter_context(cluster)
            real += cluster.client_urls
        rows.append(measure(folder / "real", real, 100, "8 real etcds"))
        print(rows[-1], file=sys.stderr, flush=True)
        for count, runs in ((8, 100), (20, 100), (200, 1000)):
            with standins(count) as urls:
                rows.append(measure(folder / f"s{count}", urls, runs, f"{count} stand-ins"))
                print(rows[-1], file=sys.stderr, flush=True)
    with tempfile.TemporaryDirectory() as name, standins(1) as (url,):
        policies = [
            measure_policies(Path(name) / f"p{count}", url, count, 5 * count) for count in (0, 200)
        ]
    print(table(["EtcdDefragPolicies", "finished EtcdDefrags", "resident MiB"], policies))
    print()
    head = ["connections", "unfinished EtcdDefrags", "ready s", "resident MiB", "CPU at rest %"]
    print(table(head, rows))


if __name__ == "__main__":
    main()
