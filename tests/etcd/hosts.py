"""A control-plane host: a folder with an installer's files, and real etcd with its listeners.

The files have the installer's real addresses. `routes` leads from each to a port on loopback; any other
address leads to a closed port. Only the first member's loopback listeners can be reached, as on its host.
"""

import os
import shutil
import subprocess
from contextlib import ExitStack

import yaml

from etcdmaint.etcd.endpoint import AddressMap, Endpoint
from tests.controlplane import build
from tests.controlplane.certificates import LOOPBACK
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import Gateway
from tests.controlplane.ports import Ports
from tests.controlplane.programs import named
from tests.controlplane.tls import ClusterTls

NODES = ("192.0.2.11", "192.0.2.12", "192.0.2.13")
NODE = NODES[0]
QUOTA = 8 << 20
MANIFESTS = "/etc/kubernetes/manifests"


class Host(ExitStack):
    def __init__(self, folder, monkeypatch, *, version="3.5", size=1):
        super().__init__()
        self.folder, self.root = folder, folder / "root"
        self.version, self.size = version, size
        self.tls = ClusterTls(folder / "tls", server_names=[*LOOPBACK, *NODES])
        self.clusters, self.routes = [], {}
        self._ports = self.enter_context(Ports())
        closed = self._ports.take()

        def resolve(_, endpoint):
            return Endpoint("127.0.0.1", self.routes.get(endpoint.target, closed), endpoint.secure)

        monkeypatch.setattr(AddressMap, "resolve", resolve)

    def path(self, name):
        return self.root / name.lstrip("/")

    def write(self, name, content):
        self.path(name).parent.mkdir(parents=True, exist_ok=True)
        self.path(name).write_text(content if isinstance(content, str) else yaml.safe_dump(content))

    def certificates(self, folder, *names):
        """Write the CA, the client's certificate and its key."""
        files = (self.tls.ca_file, self.tls.client_certificate_file, self.tls.client_key_file)
        for name, file in zip(names, files, strict=True):
            self.write(f"{folder}/{name}", file.read_text())

    def kubeadm(self, *phases, **configuration):
        """Run the real kubeadm. A dry run writes its files to one folder, with the real paths in them."""
        api = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
        init = {
            "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": NODE},
            "nodeRegistration": {"name": "cp1", "criSocket": f"unix://{self.folder}/none"},
        }
        cluster = {
            "kind": "ClusterConfiguration",
            "kubernetesVersion": named("kubeadm").version,
            "encryptionAlgorithm": "ECDSA-P256",
        }
        config, made = self.folder / "kubeadm.yaml", self.folder / "kubeadm"
        config.write_text(yaml.safe_dump_all([api | init, api | cluster | configuration]))
        made.mkdir()
        for phase in phases:
            words = ["init", "phase", *phase.split(), "--dry-run", f"--config={config}"]
            env = {**os.environ, "KUBEADM_INIT_DRYRUN_DIR": str(made)}
            done = subprocess.run(
                [build.program("kubeadm"), *words],
                env=env,
                capture_output=True,
                text=True,
                check=False,
            )
            assert done.returncode == 0, done.stderr
        for manifest in list(made.glob("*.yaml")):
            self.write(f"{MANIFESTS}/{manifest.name}", manifest.read_text())
            manifest.unlink()
        pki = self.path(configuration.get("certificatesDir", "/etc/kubernetes/pki"))
        shutil.copytree(made, pki, dirs_exist_ok=True)
        if (made / "etcd/server.crt").exists():
            for name, to in (("ca", "ca"), ("server", "server"), ("peer", "harness")):
                for ending in ("crt", "key"):
                    shutil.copy(made / f"etcd/{name}.{ending}", self.folder / f"tls/{to}.{ending}")

    def start(self, flags, *arguments):
        """Start etcd with the listeners and the quota in the first member's flags."""
        cluster = EtcdCluster(
            self.folder / f"etcd{len(self.clusters)}",
            size=self.size,
            version=self.version,
            tls=self.tls,
            quota_backend_bytes=flags["quota-backend-bytes"],
            advertise=lambda name, _: [
                flags["advertise-client-urls"].replace(NODE, NODES[int(name[-1])])
            ],
            extra_arguments=arguments,
        )
        for member, node in zip(cluster.members, NODES, strict=False):
            self._route(flags["listen-client-urls"], node, member.client_url)
            for flag in ("listen-metrics-urls", "listen-client-http-urls"):
                if urls := flags.get(flag):
                    real = f"{urls.partition(':')[0]}://127.0.0.1:{self._ports.take()}"
                    member.server.arguments.append(f"--{flag}={real}")
                    self._route(urls, node, real)
                    if flag == "listen-client-http-urls":
                        member.gateway = Gateway(real, self.tls.client_context())
        self.clusters.append(self.enter_context(cluster))
        return cluster

    def tunnels(self):
        """Forward a local port to each other member, as ssh -L does; the flag that lists all."""
        urls = self.clusters[0].client_urls[1:]
        for url in urls:
            self._route(url, NODE, url)
        return f"--endpoints=127.0.0.1:2379,{','.join(urls)}"

    def _route(self, urls, node, real):
        for url in map(Endpoint.parse, urls.split(",")):
            hosts = {NODE: [node], "127.0.0.1": ["127.0.0.1"]}.get(url.host, [node, "127.0.0.1"])
            for host in hosts:
                self.routes.setdefault(f"{host}:{url.port}", Endpoint.parse(real).port)


def static_pod(name, command, *, failures=8, labels=None, **container):
    probe = (
        {"livenessProbe": {"httpGet": {"port": 1}, "failureThreshold": failures}}
        if failures
        else {}
    )
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "kube-system", "labels": labels or {}},
        "spec": {"containers": [{"name": name, "command": command, **probe, **container}]},
    }
