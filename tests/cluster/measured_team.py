"""A team whose control-plane host the chart's Jobs can measure."""

from ipaddress import ip_address

from etcdmaint.chart.connect import measure
from etcdmaint.host import addresses
from etcdmaint.kube.targets.host_record import ANNOTATION, parse_record
from tests.cluster.chart import of_kind
from tests.cluster.team import Team
from tests.etcd.proc import ADDRESS, write_proc

SECRET = "/api/v1/namespaces/kube-system/secrets/kube-etcd-ca"
MANIFEST = """
spec:
  containers:
  - command: [etcd, --data-dir=/var/lib/etcd, --snapshot-count=10000]
    resources: {limits: {memory: %s}}
"""


class MeasuredTeam(Team):
    """Its host has the member's address, manifest and data directory. The Jobs get their variables."""

    def __init__(self, plane, folder, etcdmaint, monkeypatch):
        super().__init__(plane, folder, etcdmaint)
        self._monkeypatch = monkeypatch
        write_proc(folder / "proc")
        monkeypatch.setattr(measure, "PROC", folder / "proc")
        monkeypatch.setattr(addresses, "_resolved", lambda _: {ip_address(ADDRESS)})
        for each in ("var/lib/etcd/member", "etc/kubernetes/manifests"):
            (folder / "host" / each).mkdir(parents=True)
        self.limit("200Mi")

    def limit(self, size):
        (self.folder / "host/etc/kubernetes/manifests/etcd.yaml").write_text(MANIFEST % size)

    def run(self, job):
        with self._monkeypatch.context() as patch:
            for each in job["spec"]["template"]["spec"]["containers"][0].get("env", ()):
                patch.setenv(each["name"], each["value"])
            return super().run(job)

    def renew(self):
        (cron,) = of_kind(self.manifests, "CronJob")
        said = self.run(cron["spec"]["jobTemplate"] | {"metadata": cron["metadata"]})
        assert said.code == 0, said.everything

    def memory(self):
        text = self.get(SECRET)["metadata"]["annotations"].get(ANNOTATION)
        return [each.memory >> 20 for each in parse_record(text).get("kube-etcd", {}).values()]
