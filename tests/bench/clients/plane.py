"""Three control planes with stacked etcd, with or without the proxy of examples/haproxy.yaml.

A thread stands in for the kubelets: it counts each exit, and starts the program again after 10 s. Beside
Kubernetes' own controllers, each host has two controller managers with a Lease of their own. They stand for
operators with one replica: one has the default deadline of 10 s, and the patient one waits for 40 s.
"""

import base64
import contextlib
import http.client
import os
import re
import ssl
import sys
import threading
import time
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import yaml

from tests.controlplane import build, haproxy
from tests.controlplane.etcd import VERSIONS
from tests.controlplane.kubeapi import ApiError, KubeApi
from tests.controlplane.processes import Server, wait_until

from .hosts import ADMIN, PKI, Host, make_network

UNANSWERED = (ApiError, OSError, http.client.HTTPException)
ETCDMAINT = Path(sys.executable).with_name("etcdmaint")
CONTROLLERS = ("kube-controller-manager", "kube-scheduler", "operator")
_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
_BACK_OFF = 10.0


@dataclass(frozen=True)
class Setup:
    proxy: bool
    etcd: str
    progress: str
    quota: int
    snapshot: Path | None = None
    """What the members begin with. With it, they use fsync."""


def eventually(holds, what, seconds=300.0):
    def asked():
        with contextlib.suppress(*UNANSWERED):
            return holds()

    return wait_until(asked, what, seconds, pause=0.5)


class Plane:
    def __init__(self, folder, setup):
        make_network()
        self.folder, self.setup, self.block = folder, setup, 0
        self.hosts = [Host(folder, number) for number in (1, 2, 3)]
        self.first = self.hosts[0]
        self.programs, self.exits, self.apis = {}, [], {}
        self.away = set()
        """The hosts to which a load balancer would send nothing."""
        self._held, self._lock, self._ended = set(), threading.RLock(), threading.Event()

    def start_etcd(self, block):
        self.block = block
        peers = ",".join(f"{host.name}=https://{host.address}:2380" for host in self.hosts)
        for host in self.hosts:
            host.configure(self.first, self._settings(peers))
            if self.setup.snapshot:
                own = (
                    f"--name={host.name}",
                    f"--initial-advertise-peer-urls=https://{host.address}:2380",
                )
                restore = (build.program("etcdutl"), "snapshot", "restore", self.setup.snapshot)
                host.run(*restore, *own, f"--initial-cluster={peers}", "--data-dir=/var/lib/etcd")
        for host in self.hosts:
            self.start(host, "etcd", *self._etcd_command(host))
        self.wait_for_etcd()

    def start_proxy(self, host):
        others = [each.address for each in self.hosts if each is not host]
        (host.kubernetes / "manifests" / "haproxy.yaml").write_text(haproxy.manifest(others))
        self.start(host, "haproxy", *haproxy.command(others), variables=haproxy.environment())

    def start_kubernetes(self):
        admin = (self.first.kubernetes / "super-admin.conf").read_text()
        user, pair = yaml.safe_load(admin)["users"][0]["user"], self.folder / "admin.pem"
        parts = (user[f"client-{part}-data"] for part in ("certificate", "key"))
        pair.write_bytes(b"".join(map(base64.b64decode, parts)))
        context = ssl.create_default_context(cafile=self.first.kubernetes / "pki" / "ca.crt")
        context.load_cert_chain(pair)
        for host in self.hosts:
            self.apis[host] = KubeApi(f"https://{host.address}:6443", "", context)
            if self.setup.proxy:
                self.start_proxy(host)
            self._start_from_manifest(host, "kube-apiserver")
        threading.Thread(target=self._restart_what_exits, daemon=True).start()
        for host in self.hosts:
            eventually(lambda host=host: self.apis[host].ready(10), "a ready API server")
            self._start_from_manifest(host, "kube-controller-manager")
            self._start_from_manifest(host, "kube-scheduler")
            manager = (build.program("kube-controller-manager"), f"--kubeconfig={ADMIN}")
            patience = ("--leader-elect-renew-deadline=40s", "--leader-elect-lease-duration=60s")
            for name, times in (("operator", ()), ("patient", patience)):
                lease = f"--leader-elect-resource-name={name}-{host.name}"
                self.start(
                    host, name, *manager, "--secure-port=0", "--controllers=ttl", lease, *times
                )

    def start(self, host, name, *words, variables=None):
        log, environment = host.folder / f"{name}.log", host.environment | (variables or {})
        with self._lock:
            self.programs[host, name] = Server(
                name, [*host.enter, *words], log, environment
            ).start()

    @contextlib.contextmanager
    def stopped(self, host, *names, grace=0.0):
        """These programs of a host, or all of them, do not run within the `with`. That counts as no exit."""
        keys = {key for key in self.programs if key[0] is host and (key[1] in names or not names)}
        with self._lock:
            self._held |= keys
        for key in keys:
            self.programs[key].stop(grace) if grace else self.programs[key].kill()
        yield
        with self._lock:
            for key in keys:
                self.programs[key].start()
            self._held -= keys

    def set_block(self, seconds):
        """Restart the members, so that each defragmentation lasts that much longer."""
        if seconds != self.block:
            self.block = seconds
            for host in self.hosts:
                with self.stopped(host, "etcd"):
                    self.programs[host, "etcd"].arguments = [*host.enter, *self._etcd_command(host)]
            self.wait_for_etcd()

    def etcdctl(self, *words, at=None, **options):
        urls = ",".join(f"https://{host.address}:2379" for host in ([at] if at else self.hosts))
        client = f"{PKI}/etcd/healthcheck-client"
        tls = (f"--cacert={PKI}/etcd/ca.crt", f"--cert={client}.crt", f"--key={client}.key")
        return self.first.run(
            build.program("etcdctl"), f"--endpoints={urls}", *tls, *words, **options
        )

    def etcdmaint(self, *words):
        return self.first.run(ETCDMAINT, *words, "--profile=kubeadm")

    def wait_for_etcd(self):
        eventually(lambda: not self.etcdctl("endpoint", "health", check=False).returncode, "etcd")

    def wait_until_calm(self):
        """Every program runs, every API server is ready, and all eight Leases were just renewed."""

        def calm():
            leases = self.apis[self.first].request("GET", _LEASES)["items"]
            renewed = [
                each
                for each in leases
                if each["metadata"]["name"].startswith((*CONTROLLERS, "patient"))
                and datetime.fromisoformat(each["spec"]["renewTime"]).timestamp() > time.time() - 4
            ]
            with self._lock:
                running = all(each.running for each in self.programs.values())
            return running and len(renewed) == 8 and all(a.ready(10) for a in self.apis.values())

        eventually(calm, "a calm control plane")

    def lists(self, host):
        """How often the watch caches of an API server have listed their resources."""
        connection, headers = self.apis[host].connection()
        with contextlib.closing(connection):
            connection.request("GET", "/metrics", headers=headers)
            page = connection.getresponse().read().decode()
        counted = r"(?m)^apiserver_watch_cache_initializations_total\S* (\d+)"
        return sum(map(int, re.findall(counted, page)))

    def end(self):
        with self._lock:
            self._ended.set()
            for server in (*self.programs.values(), *(host.namespaces for host in self.hosts)):
                server.kill()

    def _settings(self, peers):
        def extra(flags):
            return {"extraArgs": [{"name": k, "value": str(v)} for k, v in flags.items()]}

        etcd = {
            "initial-cluster": peers,
            "quota-backend-bytes": self.setup.quota,
            "watch-progress-notify-interval": self.setup.progress,
            "unsafe-no-fsync": "false" if self.setup.snapshot else "true",
        }
        return {
            "kubernetesVersion": f"v{build.named('kubeadm').version}",
            "etcd": {"local": extra(etcd)},
            "apiServer": extra({"etcd-servers": haproxy.URL} if self.setup.proxy else {}),
            "controllerManager": extra({"controllers": "ttl"}),
        }

    def _etcd_command(self, host):
        flags = host.flags("etcd")
        if self.setup.etcd.startswith("3.5"):
            older = {
                "--watch-progress": "--experimental-watch-progress",
                "--feature-gates=InitialCorruptCheck": "--experimental-initial-corrupt-check",
            }
            for new, old in older.items():
                flags = [flag.replace(new, old) for flag in flags]
        # A defragmentation ends by renaming its copy, while it holds all locks.
        delay = [
            *("strace", "-D", "-f", "-qq", "--seccomp-bpf", f"--output={os.devnull}"),
            *("--trace-path=/var/lib/etcd/member/snap/db", "--trace=/^rename"),
            f"--inject=/^rename:delay_enter={self.block}s",
        ]
        # Go's signals would each stop a thread for strace.
        delayed = ["env", "GODEBUG=asyncpreemptoff=1", *delay] if self.block else []
        return [*delayed, str(build.program(VERSIONS[self.setup.etcd])), *flags]

    def _start_from_manifest(self, host, name):
        self.start(host, name, build.program(f"{name}-1.34"), *host.flags(name))

    def _restart_what_exits(self):
        due = {}
        while not self._ended.wait(0.5):
            with self._lock:
                for key, server in self.programs.items():
                    if self._ended.is_set() or key in self._held or server.running:
                        due.pop(key, None)
                    elif key not in due:
                        due[key] = time.monotonic() + _BACK_OFF
                        self.exits.append(key[1])
                    elif time.monotonic() > due[key]:
                        server.kill()
                        server.start()
