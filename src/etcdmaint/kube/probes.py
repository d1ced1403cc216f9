"""The liveness probes of etcd and of the API server beside it, read from their Pods (D25).

The API server's Pods and the static manifests on a control-plane host are read alike: by the operator, by
a command line that was given an EtcdConnection, and by one on such a host, which needs no Kubernetes client.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from etcdmaint.defrag.probes import Json as Json
from etcdmaint.defrag.probes import control_plane_probes as control_plane_probes
from etcdmaint.defrag.probes import pod_probes as pod_probes
from etcdmaint.defrag.turn_limit import Probes
from etcdmaint.kube.resources import PODS

if TYPE_CHECKING:
    from etcdmaint.defrag.run import Target
    from etcdmaint.etcd.cluster import ClusterClient
    from etcdmaint.etcd.types import Member
    from etcdmaint.kube.client import KubeApi

CONTROL_PLANE_NAMESPACE = "kube-system"
_CONTROL_PLANE_PODS = "tier=control-plane,component in (etcd,kube-apiserver)"
"""The label selector of what kubeadm runs beside an etcd member."""


async def read_control_plane_probes(
    api: KubeApi, target: Target, cluster: ClusterClient, member: Member, *, timeout: float
) -> Probes:
    """The probes on the member's node; unknown where kubeadm does not run it, or for another API server.

    `timeout` (seconds) is for each request to etcd. Raises KubeError and EtcdError.
    """
    from etcdmaint.kube.cluster_identity import unproven_reason

    pods = await api.list(PODS, CONTROL_PLANE_NAMESPACE, labels=_CONTROL_PLANE_PODS)
    found = control_plane_probes(pods, member.client_urls)
    if found.found is None:
        return found
    # Another Kubernetes cluster's etcd may have the same address.
    unproven = await unproven_reason(cluster, api, target.kubernetes_prefix, timeout=timeout)
    return Probes() if unproven else found
