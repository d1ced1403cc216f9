"""Three members of etcd in a StatefulSet on the node, in the shapes that charts have.

The node has no DNS. Each Pod gets a Service with a fixed address, and `hostAliases` give it the Pod's DNS name.
Commands on the node cannot resolve those names, as on a laptop.
"""

import json
import sys
from dataclasses import dataclass

from tests.controlplane.certificates import CertificateAuthority
from tests.controlplane.processes import wait_until
from tests.node.kubeadm import IMAGE
from tests.node.node import Node, is_ready

NAMESPACE = "apps"
WHERE = f"--namespace={NAMESPACE}"
PASSWORD = "a password of root"
_SCRIPT = {
    "exec": {"command": ["etcdctl", "endpoint", "health"]},
    "initialDelaySeconds": 60,
    "periodSeconds": 30,
    "timeoutSeconds": 10,
    "failureThreshold": 5,
}
_MILVUS = {"livenessProbe": _SCRIPT, "readinessProbe": _SCRIPT | {"periodSeconds": 20}}
_HEALTH = {"httpGet": {"path": "/health", "port": 2381}, "timeoutSeconds": 5}
_LEAVE = (
    "etcdctl member remove $(etcdctl member list | "
    "while IFS=, read id _ name _; do [ $name = $POD ] && echo $id; done)"
)
# What these shapes change in etcd's container. "startup" has the times of the chart of CloudPirates.
_CONTAINERS = {
    "together": _MILVUS,
    "apart": _MILVUS,
    "hook": _MILVUS | {"lifecycle": {"preStop": {"exec": {"command": ["/bin/sh", "-c", _LEAVE]}}}},
    "startup": {
        "startupProbe": _HEALTH | {"failureThreshold": 30},
        "livenessProbe": _HEALTH | {"initialDelaySeconds": 10},
        "readinessProbe": _HEALTH,
    },
}
SHAPES = ("password", "tls", "probe", "plain", *_CONTAINERS)


@dataclass
class EtcdSet:
    """`name` is one of SHAPES."""

    node: Node
    name: str
    quota: int = 32 << 20
    size: int = 3

    def __post_init__(self):
        self.flag = f"--statefulset={NAMESPACE}/{self.name}"
        self.names = [f"{self.name}-{index}" for index in range(self.size)]
        self.domain = f"{self.name}-headless.{NAMESPACE}.svc.cluster.local"
        self.addresses = [
            f"10.96.0.{100 + 10 * SHAPES.index(self.name) + i}" for i in range(self.size)
        ]
        self.aliases = [
            {"ip": address, "hostnames": [f"{name}.{self.domain}"]}
            for name, address in zip(self.names, self.addresses, strict=True)
        ]
        self.scheme = "https" if self.name == "tls" else "http"
        self.urls = [f"{self.scheme}://{each}:2379" for each in self.addresses]
        self.folder = self.node.folder / NAMESPACE / self.name

    def start(self):
        self.folder.mkdir(parents=True)
        around = [each for index in range(self.size) for each in self._around(index)]
        self.node.apply(_object("Namespace", NAMESPACE), *around, *self._workload())
        self.wait_until_ready()
        if self.name == "password":
            for words in (["user", "add", f"root:{PASSWORD}"], ["auth", "enable"]):
                self.etcdctl(*words)
        return self

    def pods(self):
        return self.node.get("pods", WHERE, f"--selector=app={self.name}")["items"]

    def wait_until_ready(self):
        def ready():
            pods = [each for each in self.pods() if "deletionTimestamp" not in each["metadata"]]
            return (
                sum(map(is_ready, pods)) == self.size
                and not self.etcdctl("endpoint", "health", check=False).returncode
            )

        wait_until(ready, f"the Pods of {self.name} are ready", 240.0, pause=1.0)

    def etcdmaint(self, *words, check=True):
        return self.node.run("etcdmaint", *words, self.flag, check=check, timeout=500.0)

    def etcdctl(self, *words, check=True):
        """It reaches the members at their Services, without any tunnel."""
        files = {"cacert": "ca.crt", "cert": "server.crt", "key": "server.key"}
        flags = {
            "password": [f"--user=root:{PASSWORD}"],
            "tls": [f"--{flag}={self.folder / file}" for flag, file in files.items()],
        }.get(self.name, [])
        flags += [
            f"--endpoints={','.join(self.urls)}",
            "--dial-timeout=10s",
            "--command-timeout=20s",
        ]
        return self.node.run("etcdctl", *flags, *words, check=check)

    def sizes(self):
        listed = json.loads(self.etcdctl("endpoint", "status", "--write-out=json").stdout)
        return [each["Status"]["dbSize"] for each in listed]

    def client(self, *words):
        """The command of tests/node/pod_client.py."""
        return (
            sys.executable,
            "-m",
            "tests.node.pod_client",
            str(self.folder),
            ",".join(self.urls),
            *map(str, words),
        )

    def fill(self, live, deleted):
        self.node.run(*self.client("fill", live, deleted), timeout=1200.0)

    def _around(self, index):
        name = self.names[index]
        service = {
            "clusterIP": self.addresses[index],
            "selector": {"statefulset.kubernetes.io/pod-name": name},
            "publishNotReadyAddresses": True,
            "ports": [{"name": "client", "port": 2379}, {"name": "peer", "port": 2380}],
        }
        # A size that is stated, and far below what the folder takes.
        volume = {
            "capacity": {"storage": "1Mi"},
            "accessModes": ["ReadWriteOnce"],
            "claimRef": {"namespace": NAMESPACE, "name": f"data-{name}"},
            "hostPath": {"path": str(self.folder / name), "type": "DirectoryOrCreate"},
        }
        return _object("Service", name, spec=service), _object(
            "PersistentVolume", name, spec=volume
        )

    def _workload(self):
        settings = {
            "name": "$(POD)",
            "data-dir": "/data/etcd",
            "listen-client-urls": f"{self.scheme}://0.0.0.0:2379",
            "listen-peer-urls": "http://0.0.0.0:2380",
            "listen-metrics-urls": "http://0.0.0.0:2381",
            "advertise-client-urls": f"{self.scheme}://$(POD).{self.domain}:2379",
            "initial-advertise-peer-urls": f"http://$(POD).{self.domain}:2380",
            "initial-cluster": ",".join(f"{n}=http://{n}.{self.domain}:2380" for n in self.names),
            "quota-backend-bytes": str(self.quota),
        }
        env = [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]
        secret, mounted = {}, {"secret": {"secretName": self.name}}
        probe = {"httpGet": {"path": "/livez", "port": 2381}, "timeoutSeconds": 5}
        liveness = {**probe, "periodSeconds": 30, "failureThreshold": 5}
        if self.name == "password":
            secret = {"root-password": PASSWORD, "username": "of the application"}
            mounted = {"projected": {"sources": [{"secret": {"name": self.name}}]}}
            settings["root-password-file"] = "/secrets/root-password"
            env += [
                {"name": f"ETCD_{k.upper().replace('-', '_')}", "value": v}
                for k, v in settings.items()
            ]
            settings = {}
        elif self.name == "tls":
            authority = CertificateAuthority()
            pair = authority.issue("etcd", names=[f"*.{self.domain}", "127.0.0.1", *self.addresses])
            files = (authority.write(self.folder), *pair.write(self.folder, "server"))
            secret = {f"etcd-{file.name}": file.read_text() for file in files}
            paths = (f"/secrets/{key}" for key in secret)
            settings |= dict(zip(("trusted-ca-file", "cert-file", "key-file"), paths, strict=True))
            settings["client-cert-auth"] = "true"
        elif self.name == "probe":
            probe["httpGet"]["path"] = "/health"
            liveness = {**probe, "initialDelaySeconds": 10, "periodSeconds": 10}
        mounts = {"programs": "/usr/local/bin", "data": "/data", "secrets": "/secrets"}
        # The image has no shell.
        shell = {"bin": "/bin", "lib": "/lib"} if self.name == "hook" else {}
        mounts |= shell
        container = {
            "name": "etcd",
            "image": IMAGE,
            "command": ["etcd", *(f"--{name}={value}" for name, value in settings.items())],
            "env": env,
            "resources": {"requests": {"cpu": "10m"}},
            "volumeMounts": [{"name": name, "mountPath": path} for name, path in mounts.items()],
            "livenessProbe": liveness,
            "readinessProbe": {**probe, "periodSeconds": 2},
            **_CONTAINERS.get(self.name, {}),
        }
        folders = {"programs": str(self.node.programs), **shell}
        programs = [{"name": name, "hostPath": {"path": path}} for name, path in folders.items()]
        pod = {
            "containers": [container],
            "hostAliases": self.aliases,
            "volumes": [*programs, {"name": "secrets", **mounted}],
        }
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
        spec = {
            "replicas": self.size,
            "serviceName": f"{self.name}-headless",
            "podManagementPolicy": "Parallel",
            "updateStrategy": {"type": "RollingUpdate"},
            "selector": {"matchLabels": {"app": self.name}},
            "template": {"metadata": {"labels": {"app": self.name}}, "spec": pod},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        }
        return (
            _object("Secret", self.name, stringData=secret),
            _object("StatefulSet", self.name, apiVersion="apps/v1", spec=spec),
        )


def _object(kind, name, **content):
    metadata = {"name": name, "namespace": NAMESPACE}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **content}
