"""What gateways compress, for the controller of compression."""

from typing import Any

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import GatewaysStatus, StorageCompressionSpec
from tests.unit.api.compression_cases import entry

CONFIGMAPS = entry(resources=["configmaps"])
ETCD = {"clusterRef": {"name": "etcd", "kind": "EtcdConnection"}}
WITHOUT = CONFIGMAPS | ETCD


class Policies(dict[int, tuple[str, ...]]):
    """Stands for every `GatewayPublisher`: what gateways compress, by the ID of their etcd cluster."""

    prefix = "/registry"

    async def converge(
        self, cluster: Any, spec: StorageCompressionSpec, **_: Any
    ) -> tuple[Condition, GatewaysStatus]:
        assert spec.gateway is not None
        self[cluster.cluster_id] = spec.gateway.compress
        return Condition(True, "Converged", "they do"), GatewaysStatus(policy_revision=7)

    async def maintain_orphan_policy(self, cluster: Any) -> None:
        if not self.get(cluster.cluster_id):
            self.pop(cluster.cluster_id, None)
