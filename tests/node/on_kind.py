"""Follows docs/getting-started.md on a kind cluster of its own: `make test-kind`. Standard library only."""

import os
import subprocess
import tempfile

from tests.node.guide import GUIDE, commands

SECTIONS = ("On kind or minikube", "Connect", "Read the dry run", "End the trial", "Defragment")
LOGS = GUIDE.parents[1] / "build/test-logs/kind"


def main():
    name = f"etcdmaint-{os.getpid()}"
    with tempfile.TemporaryDirectory() as folder:
        os.environ.update(KUBECONFIG=f"{folder}/config", KIND_CLUSTER_NAME=name)
        try:
            for command in (each for section in SECTIONS for each in commands(section)):
                print(f"$ {command}", flush=True)
                subprocess.run(["sh", "-c", command], cwd=GUIDE.parents[1], check=True)
        except BaseException:
            subprocess.run(["kind", "export", "logs", f"--name={name}", LOGS], check=False)
            raise
        finally:
            subprocess.run(["kind", "delete", "cluster"], check=False)


if __name__ == "__main__":
    main()
