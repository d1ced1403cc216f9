"""The first process of a node: it has mounts, network and process numbers of its own.

Started by `node.py` in fresh namespaces. All that it mounts, routes and starts ends with it, and
the machine around it sees nothing of it. It prepares the host that a kubelet expects, and then does
what systemd would: it starts containerd, kubelet and kube-proxy, and starts again what ends.
"""

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from tests.node.kubeadm import ADDRESSES, DATA_DIR, IMAGE, NODE, PKI
from tests.node.machine import CGROUPS, CNI, has_cgroup_v2

_CONTAINERD = "/run/containerd/containerd.sock"
_PODS = "10.244.0.0/24"
_RESTART_SECONDS = 1.0
# The node's share of the processors, in times the default. A real node has them to itself; here other tests
# run beside it, and probes count seconds. Much more would starve their servers while three API servers start.
_WEIGHT = 4


def main(folder: Path, cgroup: str, back_off: str) -> None:
    """Become the node whose files are in the folder. Does not return."""
    _mounts(folder)
    _network()
    _cgroups(cgroup)
    config = _configuration(folder, cgroup, back_off)
    running: dict[int, tuple[str, list[str]]] = {}

    def start(name: str, command: list[str]) -> None:
        with (folder / "log" / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        running[process.pid] = (name, command)

    start("containerd", ["containerd", "--config", str(config / "containerd.toml")])
    _import_image(folder / "pause.tar")
    programs = folder / "programs"
    start(
        "kubelet",
        [
            str(programs / "kubelet"),
            f"--config={config / 'kubelet.json'}",
            "--kubeconfig=/etc/kubernetes/kubelet.conf",
            f"--hostname-override={NODE}",
            f"--node-ip={ADDRESSES[0]}",
        ],
    )
    start("kube-proxy", [str(programs / "kube-proxy"), f"--config={config / 'proxy.json'}"])
    while True:
        # Orphans of containers end here too.
        ended, _ = os.wait()
        if ended in running:
            time.sleep(_RESTART_SECONDS)
            start(*running.pop(ended))


def _run(*command: str) -> None:
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL)


def _mounts(folder: Path) -> None:
    """Private versions of the folders that a node writes to."""
    _run("mount", "--make-rprivate", "/")
    for place in ("etc", "var"):
        upper, work = folder / place, folder / f"{place}.work"
        upper.mkdir()
        work.mkdir()
        layers = f"lowerdir=/{place},upperdir={upper},workdir={work}"
        _run("mount", "-t", "overlay", "overlay", "-o", layers, f"/{place}")
    _run("mount", "-t", "tmpfs", "tmpfs", "/run")
    for inside, outside in (
        ("/etc/kubernetes", "kubernetes"),
        ("/var/lib/kubelet", "kubelet"),
        (str(DATA_DIR), "etcd/0"),
    ):
        Path(inside).mkdir(exist_ok=True)
        (folder / outside).mkdir(exist_ok=True)
        _run("mount", "--bind", str(folder / outside), inside)
    _run("mount", "--make-rshared", "/")


def _network() -> None:
    """One end of a pair has the node's addresses; nothing leads outside."""
    _run("ip", "link", "set", "lo", "up")
    _run("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "outside")
    _run("ip", "link", "set", "outside", "up")
    for address in ADDRESSES:
        _run("ip", "address", "add", f"{address}/24", "dev", "eth0")
    _run("ip", "link", "set", "eth0", "up")
    _run("ip", "route", "add", "default", "via", "10.0.0.1", "dev", "eth0")
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def _cgroups(name: str) -> None:
    """The group that all Pods are in, made before the kubelet asks for it."""
    if has_cgroup_v2():
        (CGROUPS / name).mkdir()
        controllers = (CGROUPS / "cgroup.controllers").read_text().split()
        for group in (CGROUPS, CGROUPS / name):
            (group / "cgroup.subtree_control").write_text(" ".join(f"+{c}" for c in controllers))
        (CGROUPS / name / "cpu.weight").write_text(str(_WEIGHT * 100))
        return
    for hierarchy in CGROUPS.iterdir():
        if hierarchy.name != "unified":
            (hierarchy / name).mkdir(exist_ok=True)
    # A new group has no processor and no memory node until it is given some.
    for given in ("cpuset.cpus", "cpuset.mems"):
        here = CGROUPS / "cpuset"
        (here / name / given).write_text((here / given).read_text())
    (CGROUPS / "cpu" / name / "cpu.shares").write_text(str(_WEIGHT * 1024))


def _configuration(folder: Path, cgroup: str, back_off: str) -> Path:
    config = folder / "config"
    config.mkdir()
    (config / "cni").mkdir()
    # JSON is TOML's poorer relative: containerd wants the real one.
    (config / "containerd.toml").write_text(f"""
version = 2
root = "{folder}/containerd"
[grpc]
  address = "{_CONTAINERD}"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{IMAGE}"
  restrict_oom_score_adj = true
  tolerate_missing_hugetlb_controller = true
  disable_hugetlb_controller = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "{CNI}"
    conf_dir = "{config}/cni"
""")
    network = {
        "cniVersion": "1.0.0",
        "name": "pods",
        "plugins": [
            {
                "type": "bridge",
                "bridge": "cni0",
                "isGateway": True,
                "ipMasq": True,
                "hairpinMode": True,
                "ipam": {
                    "type": "host-local",
                    "ranges": [[{"subnet": _PODS}]],
                    "routes": [{"dst": "0.0.0.0/0"}],
                },
            }
        ],
    }
    _write(config / "cni" / "10-pods.conflist", network)
    _write(config / "kubelet.json", _kubelet(cgroup, back_off))
    proxy = {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        "clientConnection": {"kubeconfig": "/etc/kubernetes/proxy.conf"},
        "hostnameOverride": NODE,
        "clusterCIDR": _PODS,
        "mode": "iptables",
        # Without the module br_netfilter, a Pod's answer would cross the bridge with an untranslated address.
        "iptables": {"masqueradeAll": True},
        # The machine's limits are not ours to change.
        "conntrack": {
            "maxPerCore": 0,
            "tcpEstablishedTimeout": "0s",
            "tcpCloseWaitTimeout": "0s",
        },
    }
    _write(config / "proxy.json", proxy)
    return config


def _kubelet(cgroup: str, back_off: str) -> dict[str, Any]:
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        # It may not raise limits, as in a user namespace. The second gate is for crashLoopBackOff.
        "featureGates": {"KubeletInUserNamespace": True, "KubeletCrashLoopBackOffMax": True},
        "failCgroupV1": False,
        "cgroupDriver": "cgroupfs",
        "cgroupRoot": f"/{cgroup}",
        "failSwapOn": False,
        "containerRuntimeEndpoint": f"unix://{_CONTAINERD}",
        "staticPodPath": "/etc/kubernetes/manifests",
        # The controller manager exits in several stories; the default back-off grows to five minutes.
        "crashLoopBackOff": {"maxContainerRestartPeriod": back_off} if back_off else {},
        # A mirror Pod that could not be written while the API server restarted waits for this.
        "syncFrequency": "10s",
        "authentication": {
            "anonymous": {"enabled": False},
            "webhook": {"enabled": True},
            "x509": {"clientCAFile": f"{PKI}/ca.crt"},
        },
        "authorization": {"mode": "Webhook"},
        "tlsCertFile": f"{PKI}/kubelet.crt",
        "tlsPrivateKeyFile": f"{PKI}/kubelet.key",
        "resolvConf": "",
        "clusterDomain": "cluster.local",
        # The disk is the machine's: how full it is says nothing about this node.
        "evictionHard": {"memory.available": "100Mi", "nodefs.available": "1%"},
        "imageGCHighThresholdPercent": 100,
        "imageGCLowThresholdPercent": 99,
    }


def _import_image(archive: Path) -> None:
    """Without the image that holds Pods open, the kubelet would ask a registry for it."""
    command = [
        "ctr",
        f"--address={_CONTAINERD}",
        "--namespace=k8s.io",
        "images",
        "import",
        str(archive),
    ]
    while subprocess.run(command, check=False, capture_output=True).returncode != 0:
        time.sleep(0.1)


def _write(path: Path, content: dict[str, Any]) -> None:
    path.write_text(json.dumps(content, indent=2))


if __name__ == "__main__":
    assert shutil.which("containerd")
    main(Path(sys.argv[1]), *sys.argv[2:])
