"""A team's release of the chart on a local control plane.

There is no node, so the test stands in for the kubelet: it runs each new Job's arguments, and the Deployment's,
with their own accounts.
"""

import json
from contextlib import contextmanager, nullcontext

import yaml

from tests.cluster.chart import CHART, helm, named, of_kind, template, wait_bound
from tests.cluster.objects import CRDS, path_of
from tests.cluster.replicas import Replica
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.certificates import LOOPBACK
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls
from tests.etcd.gateways import GatewayProcess

HOST = "cp.example"
CONNECTION = path_of("etcdconnections", "kube-system", "kube-etcd")
POLICY = path_of("etcddefragpolicies", "kube-system", "kube-etcd")
PROTECTED = {
    "compaction": {"interval": "5m"},
    "quotaProtection": {"earlyCompaction": True, "rescue": True},
}


@contextmanager
def reachable_plane(folder, quota=None, controllers=False, gateway=False):
    """A control plane whose etcd advertises an address that a Pod could reach."""
    tls = ClusterTls(folder / "tls", server_names=[*LOOPBACK, HOST])
    options = {"advertise": lambda _, url: [url.replace("127.0.0.1", HOST)], "tls": tls}
    (folder / "plane").mkdir()
    with (
        EtcdCluster(folder, size=1, quota_backend_bytes=quota, **options) as etcd,
        GatewayProcess(folder, etcd) if gateway else nullcontext() as relay,
        ControlPlane(
            folder / "plane",
            etcd=etcd,
            etcd_urls=relay.urls if relay else (),
            compaction_interval="0s",
            controllers=controllers,
        ) as plane,
    ):
        plane.api.create_namespace("sys")
        yield plane


def wait_schema(plane):
    """`connect` reads the schema of EtcdConnection, which is published after the kind is served."""
    schema = ("get", "--raw", "/openapi/v3" + CONNECTION.partition("/namespaces/")[0])
    wait_until(lambda: not plane.kubectl(*schema, check=False).returncode, "a schema", 120)


class Team:
    """Installs with Helm."""

    program = "helm"

    def __init__(self, plane, folder, etcdmaint):
        self.plane, self.folder, self.etcdmaint = plane, folder, etcdmaint
        self.manifests, self.history, self._ran = [], [], set()
        port = plane.etcd.client_urls[0].rpartition(":")[2]
        (folder / "map").write_text(f"{HOST}:{port} 127.0.0.1:{port}\n")
        self._map = f"--etcd-address-map={folder}/map"
        pki = folder / "host/etc/kubernetes/pki/etcd"
        plane.etcd.tls.authority.write(pki)
        plane.etcd.tls.authority.issue("root", names=(), days=300).write(pki, "healthcheck-client")

    def helm(self, *words):
        admin = self.plane.kubeconfig()
        return helm(
            *words, "--namespace=sys", folder=self.folder, kubeconfig=admin, program=self.program
        ).stdout

    def release(self, **connect):
        """Install or upgrade from a values file. Returns what the Job said."""
        file = self.folder / f"values-{len(self.history)}.yaml"
        file.write_text(yaml.safe_dump({"connect": {"profile": "kubeadm", **connect}}))
        self.history.append(f"--values={file}")
        return self.sync(self.history[-1])

    def sync(self, *flags, chart=CHART):
        self.helm("upgrade", "--install", "x", str(chart), *flags)
        return self.run_job(self.helm("get", "manifest", "x"))

    def rollback(self):
        self.helm("rollback", "x")
        return self.run_job(self.helm("get", "manifest", "x"))

    def uninstall(self):
        """test_chart_uninstall.py runs the hook."""
        self.helm("uninstall", "x", "--no-hooks")

    def job(self):
        (job,) = self.plane.api.request("GET", "/apis/batch/v1/jobs")["items"]
        return job

    def read(self, manifests):
        self.manifests = list(filter(None, yaml.load_all(manifests, yaml.CSafeLoader)))

    def run_job(self, manifests):
        self.read(manifests)
        job = self.job()
        assert job["metadata"]["uid"] not in self._ran, "the Job would not run again"
        self._ran.add(job["metadata"]["uid"])
        for crd in CRDS:
            self.plane.wait_established(crd)
        # Kubernetes would retry a Job that misses the schema.
        wait_schema(self.plane)
        said = self.run(job)
        assert said.code == 0, said.everything
        return said

    def run(self, job):
        words, user = self._pod(job)
        return self.connect(*words[1:], user=user)

    def connect(self, *flags, user="admin"):
        here = (f"--root={self.folder}/host", f"--endpoints={self.plane.etcd.client_urls[0]}")
        access = (self._map, f"--kubeconfig={self.plane.kubeconfig(user)}")
        return self.etcdmaint("connect", "--profile=kubeadm", *flags, *here, *access)

    def command(self, *words):
        """Run a command on the chart's connection, as an administrator."""
        access = (self._map, f"--kubeconfig={self.plane.kubeconfig()}")
        return self.etcdmaint(*words, "--connection=kube-system/kube-etcd", *access)

    @contextmanager
    def operator(self, address_map=None):
        words, user = self._pod(named(self.manifests, "Deployment", "x-etcdmaint"))
        replica = Replica(
            "pod-1", [*words, address_map or self._map], self.folder, self.plane.kubeconfig(user)
        )
        try:
            yield replica.start()
        finally:
            replica.end()

    def get(self, path):
        return self.plane.api.request("GET", path)

    def specs(self):
        """Those of all connections, and then of all policies."""
        lists = (self.get(path.rpartition("/")[0])["items"] for path in (CONNECTION, POLICY))
        return [each["spec"] for items in lists for each in items]

    def settings(self):
        """The connection's spec without what the host says."""
        found = ("endpoints", "tls", "kubernetesStorage")
        return {k: v for k, v in self.get(CONNECTION)["spec"].items() if k not in found}

    def _pod(self, workload):
        pod = workload["spec"]["template"]["spec"]
        wait_bound(self.plane, self.manifests, pod["serviceAccountName"])
        account = f"{workload['metadata']['namespace']}:{pod['serviceAccountName']}"
        return pod["containers"][0]["args"], f"system:serviceaccount:{account}"


class RenderingTeam(Team):
    """Applies rendered manifests on the server, and prunes by an inventory, as Flux does."""

    def sync(self, *flags):
        text = template(self.folder, "--no-hooks", *flags).stdout
        self.plane.kubectl("apply", "--server-side", "--field-manager=git", "-f-", stdin=text)
        self._prune(filter(None, yaml.load_all(text, yaml.CSafeLoader)))
        return self.run_job(text)

    def rollback(self):
        return self.sync(self.history[-2])

    def uninstall(self):
        self._prune(of_kind(self.manifests, "CustomResourceDefinition"))

    def _prune(self, wanted):
        names = {(each["kind"], each["metadata"]["name"]) for each in wanted}
        if gone := [m for m in self.manifests if (m["kind"], m["metadata"]["name"]) not in names]:
            self.plane.kubectl("delete", "-f-", stdin="\n".join(map(json.dumps, gone)))
