"""A fake API server for the chart's Job."""

from unittest.mock import Mock

from etcdmaint.chart.fields import flatten, nest
from etcdmaint.chart.job import apply_values
from etcdmaint.chart.model import ChartValues
from etcdmaint.chart.off import turn_off
from etcdmaint.chart.plan import EtcdObjects
from etcdmaint.chart.writes import KINDS
from etcdmaint.kube.client import Conflict, Forbidden, Rejected
from etcdmaint.kube.resources import CONFIG_MAPS, DEPLOYMENTS, JOBS
from tests.unit.chart.history import Connection, Policy
from tests.unit.kube.fakes import FakeApi, merged

REVISION = {"namespace": "ns", "name": "x", "hash": "new"}


def made(history, name="main"):
    header = {"apiVersion": "etcdmaint.io/v1alpha1", "kind": history.kind}
    spec = nest(history.preset | (history.found or {}))
    return header | {"metadata": {"namespace": "ns", "name": name}, "spec": spec}


class Cluster(FakeApi):
    """`applied` has what the Job has applied, by kind and name. The CRDs reject the kinds in `invalid`."""

    def __init__(self, *histories):
        super().__init__()
        self.applied, self.invalid = {}, ()
        for each in histories:
            self.add(each)

    def add(self, history, name="main"):
        self.put(KINDS[history.kind], merged(made(history, name) | {"spec": {}}, history.stored()))

    def release(self, config_map, deployment, jobs):
        self.put(CONFIG_MAPS, {"metadata": {"name": "x-connect"}, "data": {"hash": config_map}})
        labels = {"etcdmaint.io/connect-hash": deployment}
        self.put(DEPLOYMENTS, {"metadata": {"name": "x", "labels": labels}})
        spec = {"template": {"spec": {"serviceAccountName": "x-connector"}}}
        for number in range(jobs):
            self.put(JOBS, {"metadata": {"namespace": "kube-system", "name": number}, "spec": spec})

    async def create(self, *_):
        return {"status": {"userInfo": {"username": "system:serviceaccount:ns:x-connector"}}}

    async def get(self, resource, namespace, name):
        if resource.kind in self.forbidden:
            raise Forbidden("no")
        return await super().get(resource, namespace, name)

    async def merge(self, ref, change, *, dry_run=False):
        if ref.resource.kind in self.invalid:
            raise Rejected("the CRD rejects it")
        return {} if dry_run else await super().merge(ref, change)

    async def apply(self, resource, namespace, body, *, manager="", dry_run=False):
        name, version = body["metadata"]["name"], body["metadata"].get("resourceVersion")
        if resource.kind in self.invalid:
            raise Rejected("the CRD rejects it")
        if not dry_run:
            self.disturb()
            if (
                version
                and version != self._find(resource, namespace, name)["metadata"]["resourceVersion"]
            ):
                raise Conflict("changed")
            self.writes.append(("apply", name, body))
            self.applied[resource.kind, name] = flatten(body.get("spec", {}))
        return {"spec": {}} | body

    async def run(self, events_id=None, **values):
        main, events = (
            EtcdObjects(made(Connection, name), made(Policy, name), {}, cluster_id)
            for name, cluster_id in (("main", 7), ("events", events_id))
        )
        await apply_values(self, Mock(), ChartValues(**{"policy": True} | values), main, events)

    async def turn_off(self):
        objects = [made(Connection), made(Policy), made(Policy, "events")]
        await turn_off(self, Mock(), ChartValues(policy=True, mode="off"), objects)


CONNECTION, POLICY = (Connection.kind, "main"), (Policy.kind, "main")
