"""The default policy beside a burst of writes: `python -m tests.bench.bench_policy_in_a_burst`.

Three members serve a kube-apiserver, and half of their quota is live keys of 1.2 KB. The operator has its own
timings, and the objects of `connect --protect`. A client rewrites a value of 250 KB. The burst takes the file
above 80 % of the quota, so the policy asks for a run. The other arm has no policy. ETCDMAINT_BEFORE adds an
arm with an earlier release. No peer does this job.
"""

import argparse
import asyncio
import contextlib
import tempfile
import threading
import time
from dataclasses import asdict
from pathlib import Path

from etcdmaint.chart.connect.objects import NAME, NAMESPACE
from etcdmaint.defrag.run import Timing
from tests.bench.bench_real_size import MIB, compactions, store_keys, write
from tests.bench.page import installations, table
from tests.cluster import objects
from tests.cluster.operators import OperatorProcess
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED
from tests.controlplane.processes import wait_until
from tests.etcd.protecting import defragmentations
from tests.life.story import default_setup

KEYS_A_MIB = 244
HEAD = (
    "",
    "MiB/s",
    "seconds",
    "a compaction, s",
    "largest file",
    "writes",
    "turns in the burst, s",
    "the policy's run",
)
_OWN_TIMINGS = {
    "timing": asdict(Timing()),
    "lease_duration": 137.0,
    "renew_deadline": 107.0,
    "retry_period": 26.0,
}


@contextlib.contextmanager
def largest_file(cluster):
    """Yield a list of the sizes seen. /metrics answers while a member is defragmented."""
    sizes, over = [0], threading.Event()

    def watch():
        while not over.wait(3):
            for member in cluster.members:
                with contextlib.suppress(*UNANSWERED):
                    sizes.append(member.metric("etcd_mvcc_db_total_size_in_bytes"))

    (thread := threading.Thread(target=watch)).start()
    try:
        yield sizes
    finally:
        over.set()
        thread.join()


def set_up(plane, quota, *, with_policy):
    objects.install_crds(plane)
    connection, policy = default_setup(plane.etcd.client_urls)
    objects.create(plane, NAMESPACE, "EtcdConnection", NAME, connection)
    if with_policy:
        # The defaults of 200Mi and 32Mi, at 2 GiB. No schedule is due in this time.
        sizes = {"freeSpaceAbove": str(quota * 200 // 2048), "minReclaim": str(quota // 64)}
        policy = policy | {"rule": policy["rule"] | sizes, "schedule": {"cron": "0 3 29 2 *"}}
        objects.create(plane, NAMESPACE, "EtcdDefragPolicy", NAME, policy)


def describe_run(plane, operator, seconds):
    """What became of the policy's first run, within so many seconds after the burst."""
    began = time.monotonic()

    def first():
        runs = sorted(objects.runs(plane, NAMESPACE), key=lambda run: run["metadata"]["name"])
        return runs[0].get("status", {}) if runs else {"phase": "none"}

    with contextlib.suppress(TimeoutError):
        over = ("Complete", "Failed", "none")
        wait_until(lambda: first().get("phase") in over, "the run ends", seconds, pause=2)
    if (status := first()).get("phase") == "none":
        return "none"
    deferred = (each for each in operator.records() if each.get("reason") == "DefragDeferred")
    waits = ", ".join(dict.fromkeys(each["message"].partition(":")[0] for each in deferred))
    return (
        f"{f'waited ({waits}); ' if waits else ''}{status.get('phase')} with "
        f"{status.get('defragmented', 0)} members, {time.monotonic() - began:.0f} s after the burst"
    )


def measure(name, python, given, folder, *, with_policy):
    quota = given.quota * MIB
    with contextlib.ExitStack() as stack:
        options = {"quota_backend_bytes": quota, "unsafe_no_fsync": False}
        cluster = stack.enter_context(EtcdCluster(folder / "etcd", **options))
        live = asyncio.run(store_keys(cluster.leader(), KEYS_A_MIB * given.quota))
        print(f"{name}: {live / quota:.0%} of {given.quota} MiB is live", flush=True)
        plane = stack.enter_context(ControlPlane(folder / "plane", etcd=cluster))
        set_up(plane, quota, with_policy=with_policy)
        operator = OperatorProcess(folder, plane, user="admin", python=python, **_OWN_TIMINGS)
        stack.enter_context(operator)
        wait_until(lambda: "The rescue is on" in operator.server.log_text(), "Protected", 120, 1)
        with largest_file(cluster) as sizes:
            rate = given.quota / given.quota_every
            load = asyncio.run(write(cluster.leader(), rate, given.seconds))
        ended = load.began + load.seconds
        turns = [(a.timestamp(), b.timestamp()) for a, b in defragmentations(cluster)]
        took = [b - a for spans in compactions(cluster) for a, b in spans if load.began < b < ended]
        run = describe_run(plane, operator, given.afterwards) if with_policy else ""
        for record in operator.records():
            if record.get("reason"):
                print(record["time"][11:19], record["reason"], record["message"][:200])
    writes = f"0 of {2 * load.writes} refused, {load.failed} failed"
    if load.full_at:
        writes = f"refused for {load.healed_at - load.full_at:.0f} s"
    row = [
        name,
        f"{load.rate:.1f}",
        f"{load.seconds:.0f}",
        f"{min(took):.0f} to {max(took):.0f}" if took else "none",
        f"{max(sizes) / quota:.0%}",
        writes,
        ", ".join(f"{b - a:.0f}" for a, b in turns if a < ended) or "none",
        run,
    ]
    print(row, flush=True)
    return row


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quota", type=int, default=2048, help="MiB")
    parser.add_argument("--quota-every", type=float, default=400, help="seconds to write a quota")
    parser.add_argument("--seconds", type=float, default=250, help="of the burst")
    parser.add_argument("--afterwards", type=float, default=180, help="seconds to wait for the run")
    parser.add_argument("--only", choices=["with", "without"], help="the policy")
    given, rows = parser.parse_args(), []
    pythons = installations()
    arms = [(f"{name}, with the policy", each, True) for name, each in pythons.items()]
    arms.append(("etcdmaint, without a policy", pythons["etcdmaint"], False))
    for name, python, with_policy in arms:
        if given.only in (None, "with" if with_policy else "without"):
            with tempfile.TemporaryDirectory() as folder:
                rows.append(measure(name, python, given, Path(folder), with_policy=with_policy))
    print(table(HEAD, rows))


if __name__ == "__main__":
    main()
