"""Points an object that looks for the control plane's connection to that connection's namespace."""

from __future__ import annotations

from etcdmaint.kube.targets.probes import CONTROL_PLANE_NAMESPACE

HINT = f"; for the control plane's etcd, use the namespace {CONTROL_PLANE_NAMESPACE}"
CONNECTIONS = ("kube-etcd", "kube-etcd-events")
"""The names that `etcdmaint connect` gives."""


def namespace_hint(namespace: str, name: str) -> str:
    """Return what follows "there is no NAME", or "". It reads no other namespace, so it reveals nothing."""
    return HINT if name in CONNECTIONS and namespace != CONTROL_PLANE_NAMESPACE else ""
