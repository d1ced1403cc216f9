"""A stand-in for Cozystack's etcd-operator, which the tests cannot depend on.

It writes to the Kubernetes API what was read in that operator's source (commit a18378e), one step at a time.
It does not connect to etcd.
"""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from tests.cluster.objects import DEFRAG_API, path_of
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.kubeapi import ApiError


def lease() -> dict[str, Any]:
    """Its leader Lease, fresh for longer than a test takes."""
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": "aa20b3a9.etcd-operator.cozystack.io"},
        "spec": {
            "holderIdentity": "manager-0",
            "leaseDurationSeconds": 900,
            "renewTime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ"),
        },
    }


class OtherOperator:
    """Works in one namespace."""

    def __init__(self, plane: ControlPlane, namespace: str) -> None:
        self._api = plane.api
        self._namespace = namespace

    def hold_lease(self) -> None:
        """Every release does, also v0.5.4, which has no controller for EtcdDefrags."""
        path = f"/apis/coordination.k8s.io/v1/namespaces/{self._namespace}/leases"
        self._api.request("POST", path, lease())

    def reconcile(self, name: str, members: Sequence[str]) -> dict[str, Any]:
        """Replace the status of a run as after its first member; the object as it is then.

        Only the name in clusterRef counts. Without an EtcdCluster of that name, the run fails.
        """
        path = path_of("etcddefrags", self._namespace, name)
        obj = self._api.request("GET", path)
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        checked = {"type": "DefragChecked", "message": "", "lastTransitionTime": now}
        if self._has_cluster(obj["spec"]["clusterRef"]["name"]):
            rows = [{"name": each, "outcome": "Pending"} for each in members]
            rows[0]["outcome"] = "Defragmented"
            status = {"phase": "Running", "startedAt": now, "members": rows, "defragmented": 1}
            checked |= {"status": "True", "reason": "Running"}
        else:
            status = {"phase": "Failed", "completedAt": now}
            checked |= {"status": "False", "reason": "ClusterNotFound"}
        obj["status"] = {**status, "conditions": [checked]}
        try:
            return self._api.request("PUT", f"{path}/status?fieldManager=manager", obj)
        except ApiError as error:
            if error.status != 409:
                raise
            return self.reconcile(name, members)

    def schedule(self, name: str) -> dict[str, Any]:
        """Replace the status of a policy with no run due (commit 3a12f97); the object as it is then."""
        path = path_of("etcddefragpolicies", self._namespace, name)
        obj = self._api.request("GET", path)
        active = {"type": "Active", "status": "True", "reason": "Scheduled", "message": ""}
        obj["status"] = {"conditions": [{**active, "lastTransitionTime": "2026-01-01T00:00:00Z"}]}
        return self._api.request("PUT", f"{path}/status?fieldManager=manager", obj)

    def _has_cluster(self, name: str) -> bool:
        path = f"/apis/{DEFRAG_API}/namespaces/{self._namespace}/etcdclusters"
        return any(
            each["metadata"]["name"] == name for each in self._api.request("GET", path)["items"]
        )
