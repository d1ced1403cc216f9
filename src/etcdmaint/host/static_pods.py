"""Reads the liveness probes of etcd and the API server from the static Pods of a control-plane host (D25).

These are the files from which the kubelet starts both, so they can be read while the API server is away.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path
from typing import Any

from etcdmaint.defrag.turn_limit import Probes
from etcdmaint.errors import InvalidInput
from etcdmaint.files import read_whole

MANIFESTS = Path("/etc/kubernetes/manifests")


def read_probes(client_urls: Collection[str], folder: Path = MANIFESTS) -> Probes:
    """Return the probes if this host runs the member that advertises one of these URLs; else unknown ones."""
    pods = read_pods(folder)
    if not pods:
        return Probes()
    from etcdmaint.defrag.probes import control_plane_probes

    try:
        return control_plane_probes(pods, client_urls)
    except (AttributeError, TypeError, ValueError):
        # No manifest that a kubelet would start.
        return Probes()


def read_pods(folder: Path) -> list[dict[str, Any]]:
    """Read the static Pods of this host; none where it has none, or they may not be read."""
    try:
        return [pod for path in sorted(folder.glob("*.yaml")) if (pod := _read(path))]
    except OSError:
        return []


def _read(path: Path) -> dict[str, Any] | None:
    import yaml

    try:
        pod = yaml.safe_load(read_whole(path, field=str(path)))
    except (InvalidInput, RecursionError, yaml.YAMLError):
        return None
    return pod if isinstance(pod, dict) else None
