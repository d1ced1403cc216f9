"""Hosts on one machine, each with its own network, name, /etc and /var/lib, which the real kubeadm fills."""

import os
import shutil
import subprocess

import yaml

from tests.controlplane import build
from tests.controlplane.processes import Server

BRIDGE = "10.78.0.1"
PKI = "/etc/kubernetes/pki"
ADMIN = "/etc/kubernetes/super-admin.conf"
_KUBEADM = "kubeadm.k8s.io/v1beta4"


def ip(words):
    subprocess.run(["ip", *words.split()], check=True)


def make_network():
    """Call it in a network namespace of the benchmark's own."""
    ip("link set lo up")
    ip("link add name lan address 02:00:00:00:00:01 up type bridge")
    ip(f"address add {BRIDGE}/24 dev lan")


class Host:
    def __init__(self, folder, number):
        self.name, self.address = f"cp{number}", f"10.78.0.1{number}"
        self.folder = folder / self.name
        self.kubernetes = self.folder / "etc" / "kubernetes"
        self.data = self.folder / "lib" / "etcd"
        (self.kubernetes / "pki" / "etcd").mkdir(parents=True)
        self.data.parent.mkdir()
        (self.folder / "etc" / "hosts").write_text("127.0.0.1 localhost\n")
        script = (
            f"hostname {self.name}; mount -t tmpfs run /run; mount --bind lib /var/lib; "
            "mount --bind etc /etc; touch made; exec sleep infinity"
        )
        command = ["unshare", "--mount", "--net", "--uts", "sh", "-ec", script]
        self.namespaces = Server(self.name, command, self.folder / "host.log", cwd=self.folder)
        self.namespaces.start().wait_until((self.folder / "made").exists, "made")
        pid = self.namespaces.pid
        self.enter = ["nsenter", f"--target={pid}", "--mount", "--net", "--uts"]
        self.environment = {"PATH": os.environ["PATH"], "KUBECONFIG": ADMIN, "GOGC": "300"}
        ip(f"link add {self.name} up master lan type veth peer name eth0 netns {pid}")
        for words in ("link set lo up", "link set eth0 up", f"a add {self.address}/24 dev eth0"):
            self.run("ip", *words.split())
        self.run("ip", "route", "add", "default", "via", BRIDGE)

    def run(self, *words, check=True, stdin=""):
        done = subprocess.run(
            [*self.enter, *map(str, words)],
            env=self.environment,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=900,
            check=False,
            # Linux shares the CPU among sessions, and the clients' threads would starve it.
            start_new_session=True,
        )
        assert not (check and done.returncode), f"{words}: {done.stdout}{done.stderr}"
        return done

    def plug(self, *, connected):
        """An unplugged host answers nothing, not even with a reset."""
        ip(f"link set {self.name} {'master lan' if connected else 'nomaster'}")

    def configure(self, first, settings):
        """Have kubeadm write certificates, kubeconfigs and manifests, with the CAs of the first host."""
        if self is not first:
            for pattern in ("ca.*", "sa.*", "front-proxy-ca.*", "etcd/ca.*"):
                for file in (first.kubernetes / "pki").glob(pattern):
                    shutil.copy(file, self.kubernetes / file.relative_to(first.kubernetes))
        own = {
            "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": self.address},
            "nodeRegistration": {"name": self.name, "criSocket": "unix:///run/none.sock"},
        }
        cluster = {"kind": "ClusterConfiguration", **settings}
        file = self.folder / "kubeadm.yaml"
        file.write_text(yaml.safe_dump_all({"apiVersion": _KUBEADM, **d} for d in (own, cluster)))
        for phase in ("certs all", "kubeconfig all", "etcd local", "control-plane all"):
            self.run(build.program("kubeadm"), "init", "phase", *phase.split(), f"--config={file}")

    def flags(self, program):
        pod = yaml.safe_load((self.kubernetes / "manifests" / f"{program}.yaml").read_text())
        return pod["spec"]["containers"][0]["command"][1:]
