"""Runs `etcdmaint compact` as a process."""

import subprocess
import sys
from pathlib import Path

from tests.controlplane.etcd import EtcdCluster
from tests.etcd.commandline import patient

PROGRAM = Path(sys.executable).with_name("etcdmaint")


def command(cluster: EtcdCluster, *arguments: str) -> list[str]:
    return [str(PROGRAM), "--endpoints", cluster.client_urls[0], *arguments]


def run(cluster: EtcdCluster, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command(cluster, *arguments),
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
        env=patient(),
    )
