"""Show the whole mission on real servers: a brake, a rescue, a compaction, an EtcdDefrag, and compression.

Run by `make demo`. It ends everything that it started, also on Ctrl-C. With KEEP=1 it stays until Ctrl-C, so
that a second terminal can look around. With KUBERNETES=1.38 the API server compresses, in place of a gateway.
Every figure is measured in the run, and the exit code is 0 only if etcd itself confirms each step.
"""

import os
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from scripts.demo import brake, compression, defrag, rescue
from scripts.demo.cluster import RELEASES, Cluster, running_cluster
from scripts.demo.story import DemoFailed, quote, say, step
from tests.controlplane import build
from tests.controlplane.gateway import GatewayError
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import NotReady

ROOT = Path(__file__).resolve().parents[2]
_FAILURES = (
    DemoFailed,
    ApiError,
    GatewayError,
    NotReady,
    TimeoutError,
    subprocess.TimeoutExpired,
    build.ProgramUnavailable,
)


def main() -> int:
    """Tell the story; 130 when interrupted."""

    def interrupted(*_: object) -> None:
        # A second one must not interrupt the tidying up.
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)
        raise KeyboardInterrupt

    kubernetes = os.environ.get("KUBERNETES") or "1.34"
    if kubernetes not in RELEASES:
        say(f"KUBERNETES is {kubernetes!r}: use {' or '.join(RELEASES)}.")
        return 2
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, interrupted)
    try:
        with tempfile.TemporaryDirectory(prefix="etcdmaint-demo-") as folder:
            tell(Path(folder), kubernetes, keep=os.environ.get("KEEP", "") not in ("", "0"))
    except KeyboardInterrupt:
        step("Interrupted. Everything that the demo started has ended.")
        return 130
    except subprocess.CalledProcessError as error:
        print(f"\nThe demo failed: {' '.join(error.cmd)}\n{error.stdout}{error.stderr}")
        return 1
    except _FAILURES as error:
        print(f"\nThe demo failed: {error}")
        return 1
    return 0


def tell(folder: Path, kubernetes: str, *, keep: bool) -> None:
    """Start the cluster, and take it through every part."""
    print(f"Data and logs lie in {folder} until the demo has ended.", flush=True)
    began = time.monotonic()
    with running_cluster(folder, kubernetes) as cluster:
        brake.brake_and_lift(cluster)
        rescue.fill_and_heal(cluster)
        defrag.compact(cluster)
        defrag.defragment(cluster)
        compression.compress(cluster)
        if keep:
            stay(cluster)
    step(f"Done in {time.monotonic() - began:.0f} s. Everything that the demo started has ended.")
    say("`make demo KEEP=1` leaves it running, so that you can look around.")
    if cluster.has_gateway:
        say("`make demo KUBERNETES=1.38` builds a kube-apiserver that compresses by itself.")


def stay(cluster: Cluster) -> None:
    """Leave everything up until Ctrl-C."""
    step("Everything stays up until Ctrl-C. In another terminal:")
    path = f"{build.program('kubectl').parent}:{ROOT / '.venv' / 'bin'}"
    for line in (
        f"cd {shlex.quote(str(ROOT))}",
        f"export KUBECONFIG={cluster.plane.kubeconfig()}",
        f"export PATH={shlex.quote(path)}:$PATH",
        f"export ETCDCTL_ENDPOINTS={','.join(cluster.etcd.client_urls)}",
        "kubectl get edf,etcdconnection",
        "kubectl describe etcdconnection demo   # its conditions, the incident and events",
        "kubectl apply -f examples/etcddefrag-dry-run.yaml",
        "etcdmaint status",
        "etcdmaint diagnose",
        f"tail -f {cluster.operator.log}",
    ):
        quote(line)
    while cluster.operator.running:
        time.sleep(0.5)
    raise DemoFailed(f"the operator has ended; its log is {cluster.operator.log}")


if __name__ == "__main__":
    sys.exit(main())
