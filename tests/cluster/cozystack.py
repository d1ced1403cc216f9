"""The objects of Cozystack's etcd operator, for a real etcd."""

from pathlib import Path
from typing import Any

from tests.cluster.objects import DEFRAG_API
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory


class Cozystack:
    """Objects as the other operator would have written them, for a cluster that really runs."""

    def __init__(
        self, plane: ControlPlane, namespace: str, factory: EtcdClusterFactory, **options: Any
    ) -> None:
        self.plane = plane
        self.namespace = namespace
        self.names = [f"etcd-{suffix}" for suffix in ("abcde", "fghij", "klmno")]
        self._scope = f"/apis/{DEFRAG_API}/namespaces/{namespace}"
        self.etcd: EtcdCluster = factory(advertise=self._advertised, **options)
        header = self.etcd.members[0].gateway.post("/v3/maintenance/status", {})["header"]
        self.cluster_id = f"{int(header['cluster_id']):016x}"
        self._create()

    def host(self, index: int) -> str:
        # The first member was adopted and lives under another headless Service.
        service = "etcd-headless" if index == 0 else "etcd"
        return f"{self.names[index]}.{service}.{self.namespace}.svc"

    def _advertised(self, name: str, url: str) -> list[str]:
        return [f"http://{self.host(int(name.rpartition('-')[2]))}:2379"]

    def address_map(self, folder: Path) -> str:
        file = folder / "addresses"
        file.write_text(
            "".join(
                f"{self.host(i)}:2379 {member.client_url.removeprefix('http://')}\n"
                for i, member in enumerate(self.etcd.members)
            )
        )
        return str(file)

    def post(self, plural: str, body: dict[str, Any]) -> dict[str, Any]:
        status = body.pop("status", None)
        made = self.plane.api.request("POST", f"{self._scope}/{plural}", body)
        if status is not None:
            self.patch(plural, body["metadata"]["name"], {"status": status}, "/status")
        return made

    def patch(self, plural: str, name: str, body: dict[str, Any], tail: str = "") -> None:
        path = f"{self._scope}/{plural}/{name}{tail}"
        self.plane.api.request("PATCH", path, body)

    def _create(self) -> None:
        made = self.post(
            "etcdclusters",
            {
                "apiVersion": DEFRAG_API,
                "kind": "EtcdCluster",
                "metadata": {"name": "etcd"},
                "spec": {"replicas": 3, "version": "3.7.3", "storage": {"size": "8Gi"}},
                "status": {
                    "clusterID": self.cluster_id,
                    "clusterToken": "token",
                    "observed": {"replicas": 3, "storage": {"size": "8Gi"}},
                },
            },
        )
        owner = {
            "apiVersion": DEFRAG_API,
            "kind": "EtcdCluster",
            "name": "etcd",
            "uid": made["metadata"]["uid"],
            "controller": True,
        }
        for index, (name, member) in enumerate(zip(self.names, self.etcd.members, strict=True)):
            key = "etcd-operator.cozystack.io/headless-service-name"
            self.post(
                "etcdmembers",
                {
                    "apiVersion": DEFRAG_API,
                    "kind": "EtcdMember",
                    "metadata": {
                        "name": name,
                        "labels": {"etcd-operator.cozystack.io/cluster": "etcd"},
                        "annotations": {key: "etcd-headless"} if index == 0 else {},
                        "ownerReferences": [owner],
                    },
                    "spec": {"clusterName": "etcd", "options": {"quotaBackendBytes": 1 << 30}},
                    "status": {"memberID": f"{member.id:016x}", "isVoter": True, "podName": name},
                },
            )
