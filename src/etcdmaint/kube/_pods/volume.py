"""Finds the size of the members' data volumes, if their claims stand for disks of that size."""

from __future__ import annotations

import re
from collections.abc import Sequence

from etcdmaint.api.containers import Json
from etcdmaint.api.names import Resource
from etcdmaint.api.objects import part_of
from etcdmaint.errors import KubeError
from etcdmaint.kube._pods.pod import EtcdPod
from etcdmaint.kube._pods.reader import NamespaceReader
from etcdmaint.quantities import parse_bytes

CLAIMS = Resource("", "v1", "persistentvolumeclaims", "PersistentVolumeClaim")
VOLUMES = Resource("", "v1", "persistentvolumes", "PersistentVolume", namespaced=False)
_DISKS = {"csi", "awsElasticBlockStore", "azureDisk", "gcePersistentDisk"}
# Such CSI drivers hand out a folder, and repeat the size that was asked for.
_FOLDER_DRIVER = re.compile(r"\b(host-?path|local-?path|nfs|efs|smb|nasplugin|gcsfuse|juicefs)\b")


def data_volume(pod: EtcdPod) -> Json:
    """Return the volume of etcd's data directory; empty if none is known."""
    return pod.mounted(pod.settings.get("data-dir", ""))[0]


async def volume_size(reader: NamespaceReader, pods: Sequence[EtcdPod]) -> tuple[int | None, str]:
    """Return the bytes of the smallest volume and its claim, or None and the reason."""
    sizes = {}
    for pod in pods:
        if not (name := part_of(data_volume(pod), "persistentVolumeClaim").get("claimName")):
            if "data-dir" not in pod.settings:
                return None, "the Pod names no data directory"
            return None, "the data directory is on no claim"
        try:
            claim = await reader.get(CLAIMS, name)
            if not (size := part_of(claim, "status", "capacity").get("storage")):
                return None, f"claim {name} is not bound"
            spec = part_of(await reader.get(VOLUMES, claim["spec"]["volumeName"]), "spec")
        except KubeError as error:
            return None, str(error)
        is_folder = _FOLDER_DRIVER.search(part_of(spec, "csi").get("driver", ""))
        is_share = "ReadWriteMany" in spec.get("accessModes", ())
        if is_folder or is_share or _DISKS.isdisjoint(spec) or name in sizes:
            return None, f"claim {name} states {size}, but may share its disk"
        sizes[name] = parse_bytes(size, f"claim {name}")
    return min((size, f"claim {name}") for name, size in sizes.items())
