"""Finds the liveness probes of etcd and of the API server beside it in their Pods (D25)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from etcdmaint.api.objects import part_of
from etcdmaint.defrag.turn_limit import Probe, Probes

_ADVERTISED = "kubeadm.kubernetes.io/etcd.advertise-client-urls"

Json = Mapping[str, Any]


def pod_probes(pod: Json) -> Probes:
    """The probe of an etcd that runs in a Pod of its own."""
    return Probes(found=tuple(_liveness(pod, "etcd")))


def control_plane_probes(pods: Collection[Json], client_urls: Collection[str]) -> Probes:
    """The probes on the node of the etcd member that advertises one of these URLs.

    Unknown where kubeadm runs no such member.
    """
    for pod in pods:
        if _component(pod) == "etcd" and not _advertised(pod).isdisjoint(client_urls):
            break
    else:
        return Probes()
    node = part_of(pod, "spec").get("nodeName")
    servers = [
        other
        for other in pods
        if _component(other) == "kube-apiserver" and part_of(other, "spec").get("nodeName") == node
    ]
    found = [*_liveness(pod, "etcd")]
    for server in servers:
        found += _liveness(server, "kube-apiserver")
    return Probes(found=tuple(found), api_server=bool(servers))


def _component(pod: Json) -> object:
    return part_of(pod, "metadata", "labels").get("component")


def _advertised(pod: Json) -> set[str]:
    urls = part_of(pod, "metadata", "annotations").get(_ADVERTISED)
    return set(str(urls or "").split(","))


def _liveness(pod: Json, container: str) -> Iterable[Probe]:
    metadata = part_of(pod, "metadata")
    for each in part_of(pod, "spec").get("containers") or ():
        probe = part_of(each, "livenessProbe")
        if each.get("name") == container and probe:
            yield Probe(
                owner=f"Pod {metadata.get('namespace')}/{metadata.get('name')}",
                # As the API server fills them in.
                period=int(probe.get("periodSeconds") or 10),
                failures=int(probe.get("failureThreshold") or 3),
                connects_only="tcpSocket" in probe,
            )
