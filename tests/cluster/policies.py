"""Creates and reads policies on a real API server."""

from datetime import UTC, datetime, timedelta
from typing import Any

from tests.cluster.objects import create, path_of
from tests.controlplane.apiserver import ControlPlane


def ask(plane: ControlPlane, namespace: str, name: str = "often", **spec: Any) -> dict[str, Any]:
    """Create a policy for the EtcdConnection `etcd`."""
    reference = {"name": "etcd", "kind": "EtcdConnection"}
    return create(plane, namespace, "EtcdDefragPolicy", name, {"clusterRef": reference, **spec})


def ask_overdue(plane: ControlPlane, namespace: str, name: str, **spec: Any) -> str:
    """Create a yearly policy whose tick passed half a year ago, with no operator there. Return that tick."""
    now = datetime.now(UTC)
    tick, last = now - timedelta(days=180), now - timedelta(days=365)
    ask(plane, namespace, name, schedule={"cron": f"0 0 1 {tick.month} *"}, **spec)
    plane.api.request(
        "PATCH",
        path_of("etcddefragpolicies", namespace, name) + "/status",
        {"status": {"lastScheduleTime": f"{last:%Y-%m-%dT%H:%M:%SZ}"}},
    )
    return f"{tick:%Y-%m}-01T00:00:00Z"


def policy(plane: ControlPlane, namespace: str, name: str = "often") -> dict[str, Any]:
    return plane.api.request("GET", path_of("etcddefragpolicies", namespace, name))
