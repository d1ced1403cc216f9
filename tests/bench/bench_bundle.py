"""The start of the bundle beside that of a virtual environment, in CPU time. The two take turns."""

import os
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from scripts.distribution import bundle
from tests.controlplane.etcd import EtcdCluster

from .page import table

RUNS = 15


def cpu_seconds(command: list[str | Path]) -> float:
    """The user and system time of the whole process."""
    # The first run writes the virtual environment's byte code.
    variables = os.environ | {"PYTHONDONTWRITEBYTECODE": ""}
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, env=variables)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    """Print the table."""
    programs = (Path(sys.executable).with_name("etcdmaint"), bundle.tree() / "bin/etcdmaint")
    rows = []
    with tempfile.TemporaryDirectory() as folder, EtcdCluster(Path(folder)) as cluster:
        for words in (["status", "--endpoints=" + ",".join(cluster.client_urls)], ["--help"]):
            runs = [[cpu_seconds([each, *words]) for each in programs] for _ in range(RUNS + 1)]
            venv, bundled = map(statistics.median, zip(*runs[1:], strict=True))
            milliseconds = (f"{venv * 1000:.0f}", f"{bundled * 1000:.0f}")
            rows.append([words[0], *milliseconds, f"{bundled / venv:.2f}"])
    print(table(["command", f"venv, median of {RUNS}, CPU ms", "bundle, CPU ms", "ratio"], rows))


if __name__ == "__main__":
    main()
