"""Write docs/images/report.png, the manual's picture of `etcdmaint diagnose --report`.

It fills a real etcd with generated objects, lets one
writer take it to its quota, and photographs the top of the report in Chromium.
"""

import contextlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests import browser
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import GatewayError
from tests.etcd.planting import plant
from tests.node import machine
from tests.unit.compression import objects

PICTURE = Path(__file__).resolve().parents[2] / "docs" / "images" / "report.png"
WIDTH, HEIGHT = 1000, 1436
QUOTA = 64 << 20

# The folder in etcd, the kind, the bytes of one object, and the number of objects in each namespace.
LIVE_DATA = (
    ("pods", "Pod", 7_000, {"shop": 500, "ci": 300, "monitoring": 120, "kube-system": 80}),
    ("secrets", "Secret", 30_000, {"shop": 90, "monitoring": 50, "ci": 30}),
    ("configmaps", "ConfigMap", 15_000, {"monitoring": 150, "shop": 60}),
    ("replicasets", "ReplicaSet", 3_000, {"shop": 400, "ci": 200}),
)


def live_objects() -> Iterator[tuple[bytes, bytes]]:
    """Yield the key and the value of each object of LIVE_DATA."""
    for folder, kind, size, counts in LIVE_DATA:
        for namespace, count in counts.items():
            for name in (f"{kind.lower()}-{number}" for number in range(count)):
                key = f"/registry/{folder}/{namespace}/{name}"
                yield key.encode(), objects.protobuf(name, size, kind=kind)


def fill_with_history(cluster: EtcdCluster) -> None:
    """Rewrite one ConfigMap until etcd refuses."""
    value = objects.protobuf("prices", 100_000, more=objects.managed("price-sync"))
    with contextlib.suppress(GatewayError):
        while True:
            cluster.members[0].gateway.put(b"/registry/configmaps/shop/prices", value)


def main() -> None:
    """Write the picture."""
    if (chromium := machine.browser()) is None:
        raise SystemExit("The picture needs Chromium or Chrome on the PATH.")
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        page = folder / "report.html"
        with EtcdCluster(folder / "etcd", size=1, quota_backend_bytes=QUOTA) as cluster:
            plant(cluster, live_objects())
            fill_with_history(cluster)
            diagnose = ["diagnose", f"--endpoints={cluster.client_urls[0]}", f"--report={page}"]
            subprocess.run([sys.executable, "-m", "etcdmaint", *diagnose], check=True, timeout=120)
        flags = (
            *browser.FLAGS,
            f"--user-data-dir={folder / 'profile'}",
            f"--window-size={WIDTH},{HEIGHT}",
            "--hide-scrollbars",
            "--disable-lcd-text",
            f"--screenshot={PICTURE}",
        )
        subprocess.run([chromium, *flags, page.as_uri()], check=True, timeout=200)


if __name__ == "__main__":
    main()
