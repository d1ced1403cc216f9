"""How long the operator takes to migrate twenty small resources that no client writes to.

kube-apiserver 1.38, kube-controller-manager, and the operator with its own intervals.
"""

import tempfile
import time
from pathlib import Path

from tests.cluster.compressing import OBJECT, PATHS, compressing, realistic
from tests.cluster.objects import create
from tests.cluster.storing import WIDGETS
from tests.controlplane.etcd import EtcdCluster

RESOURCES = 20


def main():
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(Path(folder) / "etcd", size=1) as etcd,
        compressing(Path(folder), etcd, intervals={}, controllers=True) as it,
    ):
        groups = [f"g{number}.example.com" for number in range(RESOURCES)]
        it.plane.apply("\n---\n".join(WIDGETS.replace("example.com", each) for each in groups))
        for count, group in enumerate(groups, start=1):
            it.plane.wait_established(f"widgets.{group}")
            for number in range(count):
                widget = realistic("widgets", number, 6000) | {"apiVersion": f"{group}/v1"}
                it.request("POST", PATHS["widgets"].replace("example.com", group), widget)
        spec = {
            "clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"},
            "resources": [{"resources": ["*.*"], "algorithm": "Deflate"}],
        }
        create(it.plane, "kube-system", "StorageCompressionConfiguration", "kube-etcd", spec)
        it.etcdmaint("compression", "install", "--yes")
        it.wait("Ready", "Ready")
        it.request("PATCH", OBJECT, {"spec": {"migration": {"enabled": True}}})
        began, migration = time.monotonic(), {}
        while migration.get("phase") in (None, "Waiting", "Migrating"):
            time.sleep(1.0)
            before, migration = migration, it.request("GET", OBJECT)["status"].get("migration", {})
            if migration != before:
                took = time.monotonic() - began
                print(f"{took:4.0f} s", migration.get("progress"), migration.get("message"))


if __name__ == "__main__":
    main()
