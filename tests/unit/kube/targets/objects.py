"""The objects from which a target is read."""

from typing import Any

from etcdmaint.kube.targets.credentials import SecretData
from tests.controlplane.certificates import CertificateAuthority


def cluster(**changes: Any) -> dict[str, Any]:
    base: dict[str, Any] = {
        "metadata": {"name": "c", "namespace": "n", "uid": "u"},
        "spec": {"replicas": 3},
        "status": {"clusterID": "1f", "clusterToken": "t", "observed": {"replicas": 3}},
    }
    for key, value in changes.items():
        part = base
        *path, last = key.split("__")
        for step in path:
            part = part.setdefault(step, {})
        part[last] = value
    return base


def member(name: str, number: int = 0, **changes: Any) -> dict[str, Any]:
    base: dict[str, Any] = {
        "metadata": {"name": name, "ownerReferences": [{"uid": "u", "controller": True}]},
        "spec": {"clusterName": "c"},
        "status": {"memberID": f"{number:016x}"} if number else {},
    }
    for key, value in changes.items():
        part = base
        *path, last = key.split("__")
        for step in path:
            part = part.setdefault(step, {})
        part[last] = value
    return base


AUTHORITY = CertificateAuthority("test")
PAIR = AUTHORITY.issue("client")


def secret(**data: bytes) -> SecretData:
    return SecretData("ns", "s", {key.replace("_", "."): value for key, value in data.items()})


CA = secret(ca_crt=AUTHORITY.certificate)

URL = "https://10.0.0.11:2379"


def pod(component: str, node: str | None = "a", urls: str = URL, **probe: Any) -> dict[str, Any]:
    annotations = {"kubeadm.kubernetes.io/etcd.advertise-client-urls": urls}
    metadata = {
        "name": f"{component}-{node}" if node else component,
        "namespace": "kube-system",
        "labels": {"component": component, "tier": "control-plane"},
        **({"annotations": annotations} if component == "etcd" else {}),
    }
    check = {"httpGet": {"path": "/livez", "port": 2381}, **probe}
    container = {"name": component, "image": component, "livenessProbe": check}
    spec = {"containers": [container], **({"nodeName": node} if node else {})}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
