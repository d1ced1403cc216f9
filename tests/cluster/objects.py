"""Objects that tests apply, and what is read of them."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.kubeapi import ApiError

ROOT = Path(__file__).parents[2]
DEFRAG_API = "etcd-operator.cozystack.io/v1alpha2"
CONNECTION_API = "etcdmaint.io/v1alpha1"
CRDS = (
    "etcddefrags.etcd-operator.cozystack.io",
    "etcddefragpolicies.etcd-operator.cozystack.io",
    "etcdconnections.etcdmaint.io",
    "storagecompressionconfigurations.etcdmaint.io",
)
FOREIGN = ("etcdclusters", "etcdmembers", "etcdsnapshots")

ROOMY = {"volumeSize": "1Ti", "memorySize": "1Ti"}
"""Sizes of a host that limit no quota protection."""


def install_crds(plane: ControlPlane, *, cozystack: bool = False) -> None:
    """Install our CRDs, and Cozystack's if asked, and wait until they are served."""
    others = FOREIGN if cozystack else ()
    foreign = (f"--filename={ROOT}/tests/crds/{name}.yaml" for name in others)
    # Without validation, kubectl does not make the API server build its OpenAPI documents.
    plane.kubectl("apply", "--validate=false", f"--filename={ROOT}/crds", *foreign)
    for crd in (*CRDS, *(f"{name}.etcd-operator.cozystack.io" for name in others)):
        plane.wait_established(crd)


def crd_of(kind: str, group: str) -> dict[str, Any]:
    """The CRD of a namespaced kind whose version v1 accepts any content."""
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }


def path_of(plural: str, namespace: str, name: str = "") -> str:
    """The API path of an object of one of our kinds."""
    api = DEFRAG_API if plural.startswith("etcddefrag") else CONNECTION_API
    tail = f"/{name}" if name else ""
    return f"/apis/{api}/namespaces/{namespace}/{plural}{tail}"


def _manifest(kind: str, name: str, spec: Any, **metadata: Any) -> dict[str, Any]:
    return {
        "apiVersion": DEFRAG_API if kind.startswith("EtcdDefrag") else CONNECTION_API,
        "kind": kind,
        "metadata": {"name": name, **metadata},
        "spec": spec,
    }


def apply(plane: ControlPlane, namespace: str, kind: str, name: str, spec: Any) -> None:
    """Create or change an object of one of our kinds with `kubectl apply`, as a user does."""
    plane.apply(json.dumps(_manifest(kind, name, spec, namespace=namespace)))


def create(
    plane: ControlPlane, namespace: str, kind: str, name: str, spec: Any, **metadata: Any
) -> dict[str, Any]:
    """Create an object of one of our kinds."""
    plural = "etcddefragpolicies" if kind == "EtcdDefragPolicy" else f"{kind.lower()}s"
    body = _manifest(kind, name, spec, **metadata)
    return plane.api.request("POST", path_of(plural, namespace), body)


def connect(
    plane: ControlPlane,
    namespace: str,
    cluster: EtcdCluster | Sequence[str],
    *,
    name: str = "etcd",
    annotations: dict[str, str] | None = None,
    **spec: Any,
) -> dict[str, Any]:
    """Create an EtcdConnection to a cluster, or to these URLs.

    One with quota protection states sizes that limit nothing. A field that is None is left out.
    """
    urls = cluster.client_urls if isinstance(cluster, EtcdCluster) else list(cluster)
    spec = {"endpoints": urls, **(ROOMY if "quotaProtection" in spec else {}), **spec}
    spec = {field: value for field, value in spec.items() if value is not None}
    return create(plane, namespace, "EtcdConnection", name, spec, annotations=annotations or {})


def ask(
    plane: ControlPlane,
    namespace: str,
    *,
    name: str = "now",
    cluster: str = "etcd",
    kind: str = "EtcdConnection",
    annotations: dict[str, str] | None = None,
    **spec: Any,
) -> dict[str, Any]:
    """Create an EtcdDefrag; by default for every member."""
    spec = {"clusterRef": {"name": cluster, "kind": kind}, "rule": {"all": True}, **spec}
    return create(plane, namespace, "EtcdDefrag", name, spec, annotations=annotations or {})


def defrag(plane: ControlPlane, namespace: str, name: str = "now") -> dict[str, Any] | None:
    """An EtcdDefrag, None when it is not there."""
    try:
        return plane.api.request("GET", path_of("etcddefrags", namespace, name))
    except ApiError as error:
        if error.status == 404:
            return None
        raise


def status_of(plane: ControlPlane, namespace: str, name: str = "now") -> dict[str, Any]:
    """Its status, empty while there is none."""
    found = defrag(plane, namespace, name)
    return (found or {}).get("status") or {}


def phase_of(plane: ControlPlane, namespace: str, name: str = "now") -> str:
    """Its phase."""
    return str(status_of(plane, namespace, name).get("phase", ""))


def waits_for(plane: ControlPlane, namespace: str, name: str = "now") -> str:
    """The reason of a run's Progressing; "None" where there is none."""
    return str(condition(defrag(plane, namespace, name) or {}, "Progressing").get("reason"))


def condition(obj: dict[str, Any], kind: str) -> dict[str, Any]:
    """A condition of an object, empty while there is none."""
    for entry in obj.get("status", {}).get("conditions", ()):
        if entry["type"] == kind:
            return dict(entry)
    return {}


def events_of(plane: ControlPlane, namespace: str, name: str = "now") -> list[str]:
    """The reasons of the Events on an object, oldest first."""
    found = plane.api.request("GET", f"/api/v1/namespaces/{namespace}/events")
    mine = [e for e in found["items"] if e["involvedObject"]["name"] == name]
    mine.sort(
        key=lambda e: (e["metadata"]["creationTimestamp"], int(e["metadata"]["resourceVersion"]))
    )
    return [event["reason"] for event in mine]


def defragmentations(cluster: EtcdCluster) -> list[int]:
    """How many Defragment RPCs each member has carried out since it was started."""
    return [member.defrag_count() for member in cluster.members]


def runs(plane: ControlPlane, namespace: str) -> list[dict[str, Any]]:
    """All EtcdDefrags of a namespace."""
    return list(plane.api.request("GET", path_of("etcddefrags", namespace))["items"])
