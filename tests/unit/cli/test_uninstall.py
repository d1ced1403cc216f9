"""When the uninstall Job acts, and what it leaves, on a fake API server and the virtual clock."""

import copy

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.names import CHART_MANAGER, FINALIZER
from etcdmaint.api.object_name import ObjectName
from etcdmaint.chart.secrets import MADE_BY
from etcdmaint.chart.uninstall.leftovers import mark_connections_unknown, release_lease
from etcdmaint.cli.commands import finalizers
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.resources import DEPLOYMENTS, JOBS, LEASES, PODS, SECRETS, ObjectRef
from tests.unit.kube.fakes import FakeApi

EARLIER, NOW, LATER = (f"2026-01-01T00:00:0{second}Z" for second in range(3))
NAME = ObjectName("ns", "x")
RENDERED = {"name": "x", "creationTimestamp": EARLIER}
RELEASED = RENDERED | {"annotations": {"meta.helm.sh/release-name": "x"}}
TERMINATING = RELEASED | {"deletionTimestamp": NOW}
NEW = RELEASED | {"creationTimestamp": LATER}
POST = {"helm.sh/hook": "post-delete"}
OLD_CHART = {"helm.sh/hook": "pre-delete"}
PRE = OLD_CHART | {"argocd.argoproj.io/hook": "PostDelete"}
ARGO = "argocd-application-controller"
FREED, NO_HOOK, STAYS = "1 EtcdDefrag freed", "is not the hook", "is not being deleted"


class Scene(FakeApi):
    """A fake cluster with the Job, an unfinished run, a protected connection and a held Lease."""

    def __init__(self, manager="helm", hook=POST, deployment=None):
        super().__init__()
        self.scaled = False
        entries = [
            {"manager": manager, "fieldsV1": {"f:spec": {"f:template": {}}}},
            {"manager": "kubectl-label", "fieldsV1": {"f:metadata": {}}},
        ]
        job = {"name": "x", "creationTimestamp": NOW, "annotations": hook, "managedFields": entries}
        self.put(JOBS, {"metadata": job})
        if deployment:
            self.put(DEPLOYMENTS, {"metadata": dict(deployment)})
        self.put(ETCD_DEFRAGS, {"metadata": {"name": "x", "finalizers": [FINALIZER]}})
        self.put(LEASES, {"metadata": {"name": "x"}, "spec": {"holderIdentity": "pod"}})
        conditions = [
            {"type": kind, "status": "True"} for kind in ("Ready", "Protected", "EndpointsOutdated")
        ]
        status = {"protected": "True", "conditions": conditions, "members": [{"name": "a"}]}
        self.put(ETCD_CONNECTIONS, {"metadata": {"name": "x"}, "spec": {}, "status": status})

    def the(self, resource):
        return self.objects[resource.plural, "ns", "x"]

    async def merge(self, ref, change, subresource=""):
        if subresource == "scale":
            self.scaled = True
            return {}
        return await super().merge(ref, change)

    async def run(self, job=NAME):
        return await finalizers._uninstall(self, self.clock, NAME, NAME, job, ("ns",), 90)


@pytest.mark.parametrize(
    ("manager", "hook", "deployment", "said", "scaled"),
    [
        ("helm", POST, None, FREED, False),
        ("helm-controller", POST, TERMINATING, FREED, False),
        ("helm", POST, RELEASED, STAYS, False),
        ("helm", POST, NEW, STAYS, False),
        ("helm", PRE, RELEASED, FREED, True),
        ("helm", PRE, RELEASED | {"creationTimestamp": NOW}, FREED, True),
        ("helm", PRE, NEW, "installed after this Job", False),
        ("fleetagent", PRE, RELEASED, FREED, True),
        ("fleetagent", PRE, None, FREED, True),
        (ARGO, POST, RENDERED, STAYS, False),
        (ARGO, POST, None, FREED, False),
        (ARGO, PRE, RENDERED, STAYS, False),
        (ARGO, PRE, None, FREED, False),
        (ARGO, OLD_CHART, RENDERED, FREED, True),
        ("helm", PRE, RENDERED, NO_HOOK, False),
        ("Terraform", PRE, RENDERED, NO_HOOK, False),
        ("kubectl-client-side-apply", PRE, RELEASED, NO_HOOK, False),
        ("kubectl", POST, None, NO_HOOK, False),
        ("kustomize-controller", PRE, RELEASED, NO_HOOK, False),
    ],
)
async def test_the_job_acts_only_for_an_uninstall(manager, hook, deployment, said, scaled):
    scene = Scene(manager, hook, deployment)
    assert said in await scene.run()
    assert scene.scaled is scaled
    assert len(scene.writes) == (3 if said == FREED else 0)


@pytest.mark.parametrize(
    ("manager", "hook", "deployment", "stays"),
    [
        ("helm", POST, None, False),
        ("helm", PRE, RELEASED, False),
        (ARGO, POST, None, False),
        ("helm", POST, NEW, True),
        (ARGO, POST, RENDERED, True),
        ("kustomize-controller", POST, None, True),
    ],
)
async def test_only_an_uninstall_deletes_the_key(manager, hook, deployment, stays):
    scene = Scene(manager, hook | {"etcdmaint.io/secrets-namespace": "ns"}, deployment)
    scene.put(
        SECRETS, {"metadata": {"name": "kube-etcd-client", "annotations": {MADE_BY: CHART_MANAGER}}}
    )
    await scene.run()
    assert bool(await scene.list(SECRETS, "ns")) is stays


async def test_without_a_job_the_command_stops_the_operator():
    scene = Scene(deployment=RENDERED)
    assert FREED in await scene.run(job=None)
    assert scene.scaled
    assert scene.the(ETCD_CONNECTIONS)["status"]["protected"] == "Unknown"


async def test_an_install_that_comes_while_the_job_waits_is_left_alone(monkeypatch):
    scene = Scene()
    scene.put(PODS, {"metadata": {"name": "pod"}})

    async def install(_seconds):
        del scene.objects["pods", "ns", "pod"]
        scene.put(DEPLOYMENTS, {"metadata": dict(NEW)})

    monkeypatch.setattr(scene.clock, "sleep", install)
    assert STAYS in await scene.run()
    assert scene.writes == []


async def test_a_pod_on_a_host_that_is_down_keeps_the_lease_and_holds_up_nothing_else():
    scene = Scene()
    scene.put(PODS, {"metadata": {"name": "pod"}})
    assert FREED in await scene.run()
    assert scene.the(LEASES)["spec"]["holderIdentity"] == "pod"
    assert scene.the(ETCD_CONNECTIONS)["status"]["protected"] == "Unknown"


async def test_a_lease_that_changes_meanwhile_is_not_freed():
    scene = Scene()
    scene.disturb = lambda: scene.put(LEASES, scene.the(LEASES))
    await release_lease(scene, ObjectRef(LEASES, "ns", "x"))
    assert scene.the(LEASES)["spec"]["holderIdentity"] == "pod"


async def test_the_rights_of_an_earlier_chart_are_enough_for_the_finalizers(capsys):
    scene = Scene(hook=OLD_CHART, deployment=RELEASED)

    def only_the_first_write():
        if scene.writes:
            raise Forbidden("no")

    scene.disturb = only_the_first_write
    assert FREED in await scene.run()
    assert capsys.readouterr().err.count("warning: ") == 2


@pytest.mark.parametrize(("before", "after"), [("True", "Unknown"), ("Off", "Off")])
async def test_only_what_the_operator_kept_up_to_date_becomes_unknown(before, after):
    scene = Scene()
    connection = scene.the(ETCD_CONNECTIONS)
    connection["status"]["protected"] = before
    other = {"metadata": {"name": "other", "namespace": "other"}}
    scene.put(ETCD_CONNECTIONS, copy.deepcopy(connection) | other)
    scene.put(ETCD_CONNECTIONS, {"metadata": {"name": "new"}, "status": {"observedGeneration": -1}})
    scene.disturb = lambda: scene.conflicts or scene.put(ETCD_CONNECTIONS, connection)
    for _ in range(2):
        await mark_connections_unknown(scene, ["ns"])
    status = connection["status"]
    assert (status["protected"], status["members"]) == (after, [{"name": "a"}])
    assert [each["status"] for each in status["conditions"]] == ["Unknown", "Unknown", "True"]
    assert [name for _, name, _ in scene.writes] == ["x"]


@pytest.mark.parametrize(("manager", "said"), [("kubectl", NO_HOOK), (ARGO, STAYS)])
async def test_a_second_manager_of_the_job_does_not_make_it_a_hook_of_helm(manager, said):
    scene = Scene(manager, PRE, RELEASED)
    entries = scene.the(JOBS)["metadata"]["managedFields"]
    entries.append(entries[0] | {"manager": "a-queue"})
    assert said in await scene.run()
    assert (scene.scaled, scene.writes) == (False, [])
