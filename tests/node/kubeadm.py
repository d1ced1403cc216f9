"""What kubeadm would have written into /etc/kubernetes, for three control planes on one node.

Every member of etcd, and the API server beside it, has an address of its own: 10.0.0.11 to 13 for
others, 127.0.0.1 to 3 for itself, with kubeadm's ports. So certificates, paths, flags and probes are
those of a real cluster, and the commands of the documentation work as they are printed. Only the
names of the Pods have a number more than kubeadm's.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.controlplane.certificates import CertificateAuthority, signing_key
from tests.controlplane.kubeconfig import User, write_kubeconfig
from tests.controlplane.scale import scaled

NODE = "node1"
ADDRESSES = ("10.0.0.11", "10.0.0.12", "10.0.0.13")
PKI = Path("/etc/kubernetes/pki")
DATA_DIR = Path("/var/lib/etcd")
"""Every member's in its container. The first member's is that on the node too, where the chart measures it."""
IMAGE = "localhost/pause:1"

_SERVICES = "10.96.0.0/16"
_YEAR = 365
# As kubeadm asks for them: whoever asks for little gets little where others are busy.
_CPU = {
    "etcd": "100m",
    "kube-apiserver": "250m",
    "kube-controller-manager": "200m",
    "kube-scheduler": "100m",
}
Manifest = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Probe:
    """A liveness probe's numbers, and the grace that a Pod has after SIGTERM: kubeadm's, all."""

    failure_threshold: int = 8
    timeout_seconds: int = 15
    period_seconds: int = 10
    grace_seconds: int = 30


FRAGILE = Probe(failure_threshold=3, timeout_seconds=2, period_seconds=1, grace_seconds=1)
"""Gives a member up after seconds and not after two minutes."""
_STARTUP = Probe(failure_threshold=250, period_seconds=1)
"""Allows as long as kubeadm's, but sees a started server up to 20 s earlier."""


def write_credentials(folder: Path) -> None:
    """Write the CAs, the certificates and the kubeconfigs below the folder that is /etc/kubernetes."""
    pki = folder / "pki"
    cluster, etcd = (
        CertificateAuthority("kubernetes", _YEAR),
        CertificateAuthority("etcd-ca", _YEAR),
    )
    # With their keys, so that certificates can be renewed as on a real host.
    cluster.pair.write(pki, "ca")
    etcd.pair.write(pki / "etcd", "ca")
    own = ("localhost", NODE, "127.0.0.1", "127.0.0.2", "127.0.0.3", *ADDRESSES)
    service = "kubernetes.default.svc"
    names = (
        *own,
        "kubernetes",
        "kubernetes.default",
        service,
        f"{service}.cluster.local",
        "10.96.0.1",
    )
    masters = ("system:masters",)
    for authority, name, common_name, sans, groups in (
        (cluster, "apiserver", "kube-apiserver", names, ()),
        (cluster, "apiserver-kubelet-client", "kube-apiserver-kubelet-client", (), masters),
        (cluster, "kubelet", f"system:node:{NODE}", own, ("system:nodes",)),
        (etcd, "apiserver-etcd-client", "kube-apiserver-etcd-client", (), ()),
        (etcd, "etcd/server", NODE, own, ()),
        (etcd, "etcd/peer", NODE, own, ()),
        (etcd, "etcd/healthcheck-client", "kube-etcd-healthcheck-client", (), ()),
    ):
        pair = authority.issue(common_name, names=sans, organizations=groups, days=_YEAR)
        pair.write(pki, name)
    public, private = signing_key().write(pki, "sa")
    public.rename(pki / "sa.pub")
    private.chmod(0o600)
    url = f"https://{ADDRESSES[0]}:6443"
    for file, name, groups in (
        ("admin", "kubernetes-admin", masters),
        ("kubelet", f"system:node:{NODE}", ("system:nodes",)),
        ("controller-manager", "system:kube-controller-manager", ()),
        ("scheduler", "system:kube-scheduler", ()),
        ("proxy", "system:kube-proxy", ()),
    ):
        pair = cluster.issue(name, names=(), organizations=groups, days=_YEAR)
        user = User(name, groups, certificate=pair)
        write_kubeconfig(folder / f"{file}.conf", url, cluster.certificate, user)


def write_manifests(
    folder: Path, programs: Path, data: Path, etcd_flags: Sequence[str], size: int = len(ADDRESSES)
) -> None:
    """Write the static Pods of `size` control planes; `programs` has their binaries, `data` etcd's."""
    for index in range(size):
        write_manifest(folder, etcd(index, programs, data, flags=etcd_flags, size=size))
        write_manifest(folder, api_server(index, programs))
    write_manifest(folder, controller_manager(programs))
    write_manifest(folder, scheduler(programs))


def write_manifest(folder: Path, manifest: Manifest) -> None:
    """Put one manifest where the kubelet looks, at once and whole."""
    manifests = folder / "manifests"
    manifests.mkdir(exist_ok=True)
    # The first host's files have kubeadm's names, which the chart mounts.
    name = f"{manifest['metadata']['name'].removesuffix('-0')}.yaml"
    # Not beside it: the kubelet would start a half-written file, or both.
    fresh = folder / name
    fresh.write_text(json.dumps(manifest, indent=2))  # JSON is YAML
    fresh.rename(manifests / name)


def etcd(
    index: int,
    programs: Path,
    data: Path,
    liveness: Probe | None = None,
    flags: Sequence[str] = (),
    *,
    size: int = len(ADDRESSES),
) -> Manifest:
    """One member of etcd; `flags` are extraArgs in kubeadm's configuration."""
    address, local = ADDRESSES[index], _local(index)
    members = ",".join(f"etcd-{i}=https://{each}:2380" for i, each in enumerate(ADDRESSES[:size]))
    liveness = liveness or Probe()
    pod = _pod(
        f"etcd-{index}",
        "etcd",
        programs,
        [
            "etcd",
            f"--name=etcd-{index}",
            f"--listen-client-urls=https://{local}:2379,https://{address}:2379",
            f"--advertise-client-urls=https://{address}:2379",
            f"--listen-peer-urls=https://{address}:2380",
            f"--initial-advertise-peer-urls=https://{address}:2380",
            f"--initial-cluster={members}",
            "--initial-cluster-state=new",
            f"--data-dir={DATA_DIR}",
            f"--cert-file={PKI}/etcd/server.crt",
            f"--key-file={PKI}/etcd/server.key",
            f"--trusted-ca-file={PKI}/etcd/ca.crt",
            "--client-cert-auth=true",
            f"--peer-cert-file={PKI}/etcd/peer.crt",
            f"--peer-key-file={PKI}/etcd/peer.key",
            f"--peer-trusted-ca-file={PKI}/etcd/ca.crt",
            "--peer-client-cert-auth=true",
            "--snapshot-count=10000",
            f"--listen-metrics-urls=http://{local}:2381",
            "--feature-gates=InitialCorruptCheck=true",
            "--watch-progress-notify-interval=5s",
            *flags,
            *scaled(flags),
        ],
        {str(DATA_DIR): data / str(index) if index else DATA_DIR, str(PKI / "etcd"): PKI / "etcd"},
        livenessProbe=_probe(local, 2381, "/livez", "HTTP", liveness, initialDelaySeconds=10),
        readinessProbe=_probe(local, 2381, "/readyz", "HTTP", Probe(3, period_seconds=1)),
        startupProbe=_probe(local, 2381, "/readyz", "HTTP", _STARTUP),
    )
    url = f"https://{address}:2379"
    pod["metadata"]["annotations"] = {"kubeadm.kubernetes.io/etcd.advertise-client-urls": url}
    pod["spec"]["terminationGracePeriodSeconds"] = liveness.grace_seconds
    return pod


def api_server(index: int, programs: Path, etcd_flags: Sequence[str] = ()) -> Manifest:
    """The API server beside a member of etcd: it talks to that member alone, if no flags say otherwise."""
    address = ADDRESSES[index]
    etcd_flags = etcd_flags or (f"--etcd-servers=https://{_local(index)}:2379",)
    pod = _pod(
        f"kube-apiserver-{index}",
        "kube-apiserver",
        programs,
        [
            "kube-apiserver",
            f"--advertise-address={address}",
            f"--bind-address={address}",
            "--allow-privileged=true",
            "--authorization-mode=Node,RBAC",
            f"--client-ca-file={PKI}/ca.crt",
            "--enable-admission-plugins=NodeRestriction",
            f"--etcd-cafile={PKI}/etcd/ca.crt",
            f"--etcd-certfile={PKI}/apiserver-etcd-client.crt",
            f"--etcd-keyfile={PKI}/apiserver-etcd-client.key",
            *etcd_flags,
            f"--kubelet-certificate-authority={PKI}/ca.crt",
            f"--kubelet-client-certificate={PKI}/apiserver-kubelet-client.crt",
            f"--kubelet-client-key={PKI}/apiserver-kubelet-client.key",
            "--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname",
            "--secure-port=6443",
            "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
            f"--service-account-key-file={PKI}/sa.pub",
            f"--service-account-signing-key-file={PKI}/sa.key",
            f"--service-cluster-ip-range={_SERVICES}",
            f"--tls-cert-file={PKI}/apiserver.crt",
            f"--tls-private-key-file={PKI}/apiserver.key",
        ],
        {str(PKI): PKI},
        livenessProbe=_probe(address, 6443, "/livez", "HTTPS", Probe(), initialDelaySeconds=10),
        readinessProbe=_probe(address, 6443, "/readyz", "HTTPS", Probe(3, period_seconds=1)),
        startupProbe=_probe(address, 6443, "/livez", "HTTPS", _STARTUP),
    )
    url = f"{address}:6443"
    pod["metadata"]["annotations"] = {
        "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": url
    }
    # With open watches it does not end by itself, and would use all of kubeadm's 30 s.
    pod["spec"]["terminationGracePeriodSeconds"] = 3
    return pod


def controller_manager(programs: Path) -> Manifest:
    """All controllers, once. It exits when the first API server does not renew its Lease for 10 s."""
    return _client_of_the_api(
        programs,
        "controller-manager",
        _probe("127.0.0.1", 10257, "/healthz", "HTTPS", Probe(), initialDelaySeconds=10),
        "--leader-elect=true",
        f"--root-ca-file={PKI}/ca.crt",
        f"--service-account-private-key-file={PKI}/sa.key",
        "--use-service-account-credentials=true",
    )


def scheduler(programs: Path) -> Manifest:
    """The scheduler, once."""
    probe = _probe("127.0.0.1", 10259, "/livez", "HTTPS", Probe(), initialDelaySeconds=10)
    return _client_of_the_api(programs, "scheduler", probe, "--leader-elect=false")


def _client_of_the_api(
    programs: Path, name: str, liveness: dict[str, Any], *arguments: str
) -> Manifest:
    """A program of Kubernetes that works by way of the API server alone."""
    component, kubernetes = f"kube-{name}", Path("/etc/kubernetes")
    config = kubernetes / f"{name}.conf"
    command = [
        component,
        f"--kubeconfig={config}",
        f"--authentication-kubeconfig={config}",
        f"--authorization-kubeconfig={config}",
        "--bind-address=127.0.0.1",
        *arguments,
    ]
    mounts = {str(kubernetes): kubernetes}
    return _pod(component, component, programs, command, mounts, livenessProbe=liveness)


def on_host(index: int, text: str) -> str:
    """What a file or a flag for the loopback address says on the host of this number."""
    return re.sub(r"127\.0\.0\.\d", _local(index), text)


def _local(index: int) -> str:
    return f"127.0.0.{index + 1}"


def _pod(
    name: str,
    component: str,
    programs: Path,
    command: list[str],
    mounts: dict[str, Path],
    **probes: Any,
) -> Manifest:
    volumes = {"/usr/local/bin": programs, **mounts}
    container = {
        "name": component,
        "image": IMAGE,
        "imagePullPolicy": "IfNotPresent",
        "command": command,
        # Fewer garbage collections: the whole control plane shares the machine with other tests.
        "env": [{"name": "GOGC", "value": "400"}],
        "resources": {"requests": {"cpu": _CPU[component]}},
        "volumeMounts": [
            {"name": f"volume-{number}", "mountPath": path} for number, path in enumerate(volumes)
        ],
        **probes,
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": "kube-system",
            "labels": {"component": component, "tier": "control-plane"},
        },
        "spec": {
            "hostNetwork": True,
            "priorityClassName": "system-node-critical",
            "securityContext": {"seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [container],
            "volumes": [
                {"name": f"volume-{number}", "hostPath": {"path": str(path)}}
                for number, path in enumerate(volumes.values())
            ],
        },
    }


def _probe(
    host: str, port: int, path: str, scheme: str, numbers: Probe, **more: int
) -> dict[str, Any]:
    return {
        "httpGet": {"host": host, "port": port, "path": path, "scheme": scheme},
        "failureThreshold": numbers.failure_threshold,
        "timeoutSeconds": numbers.timeout_seconds,
        "periodSeconds": numbers.period_seconds,
        **more,
    }
