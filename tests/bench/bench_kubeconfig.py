"""What reading a large kubeconfig costs, beside kubectl: `python -m tests.bench.bench_kubeconfig`.

The file has 50,000 clusters. Each program reads it, and prints the name of its current context.
"""

import statistics
import tempfile
from pathlib import Path

from tests.controlplane import build

from .bench_files import RUNS, cost
from .page import installations, table

HEAD = "current-context: a\ncontexts: [{name: a, context: {cluster: c0}}]\nclusters:\n"
CLUSTER = "- name: c{}\n  cluster:\n    server: https://127.0.0.1:1\n"
READ = """
import pathlib, sys
from etcdmaint.kube.auth.kubeconfig import read_context
print(read_context([pathlib.Path(sys.argv[1])]).name)
"""


def compare(path):
    kubectl = [build.program("kubectl"), "config", "current-context", f"--kubeconfig={path}"]
    commands = {name: [python, "-c", READ, path] for name, python in installations().items()}
    rows = []
    for name, command in ({"kubectl": kubectl} | commands).items():
        _, peaks, cpus = zip(*(cost(command) for _ in range(RUNS)), strict=True)
        rows.append((name, f"{statistics.median(cpus):.1f}", f"{max(peaks) / 1024:.0f}"))
    return table(("50,000 clusters", "CPU s", "peak MiB"), rows)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "config")
        file.write_text(HEAD + "".join(map(CLUSTER.format, range(50_000))))
        print(compare(file))
