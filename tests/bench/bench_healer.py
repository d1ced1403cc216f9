"""Strikes a healer at every change that it makes to a real etcd: `python -m tests.bench.bench_healer`.

Each trial asserts that no two members were defragmented at once, that no acknowledged write is lost, and that
another copy heals the cluster. The takeover time is shortened to some seconds.
"""

import itertools
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.bench.page import table
from tests.controlplane.etcd import EtcdCluster
from tests.etcd.protecting import QUOTA, heal_through


def trials(signal):
    for step in itertools.count(1):
        with (
            tempfile.TemporaryDirectory() as folder,
            EtcdCluster(Path(folder), quota_backend_bytes=QUOTA) as cluster,
        ):
            if not heal_through(cluster, f"{signal}:any:{step}"):
                break
        print(signal, step, flush=True)
    return [signal, str(step - 1)]


if __name__ == "__main__":
    with ThreadPoolExecutor() as pool:
        print(table(("signal", "steps, all healed"), pool.map(trials, ("SIGKILL", "SIGSTOP"))))
