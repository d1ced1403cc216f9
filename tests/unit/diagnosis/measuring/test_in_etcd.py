"""When `diagnose` lets a deletion go past the API server. etcd is a fake; tests/cluster has a real one."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.diagnosis.measuring.in_etcd import with_deletion_in_etcd
from etcdmaint.keyspace import Keyspace
from etcdmaint.purge.candidates.kin import Subgroup
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.diagnosis.diagnosing import FULL
from tests.unit.storage.fake_etcd import FakeEtcd

EVENTS = ObjectGroup("events", "ci", "", "cron")
REPORTS = ObjectGroup("reports.example.com", "ci", "", "scanner")
DEFINITION = "apiextensions.k8s.io/customresourcedefinitions/reports.example.com"
DEFINED = {DEFINITION: {"spec": {"names": {"kind": "Report"}, "scope": "Namespaced"}}}


def before_now(time):
    return (datetime.now(UTC) - time).isoformat()


async def examined(most, objects, alarms=FULL):
    etcd = FakeEtcd(lambda: 0)
    for key, fields in objects.items():
        obj = {"apiVersion": "v1", "kind": "Any", "metadata": {"name": key}} | fields
        etcd.write(f"/registry/{key}".encode(), json.dumps(obj, default=before_now).encode())
    facts = DiagnosisFacts(members=(), alarms=alarms, largest_groups=(most,))
    return await with_deletion_in_etcd(facts, etcd, ObjectReader(Keyspace()))


def lease(name, seconds_ago):
    return {f"leases/kube-system/{name}": {"spec": {"renewTime": timedelta(seconds=seconds_ago)}}}


@pytest.mark.parametrize(
    ("objects", "is_down"),
    [
        (lease("apiserver-a", 90) | lease("apiserver-b", 3000), True),
        (lease("apiserver-a", 90) | lease("apiserver-b", 9), False),
        (lease("apiserver-a", 90) | lease("kube-scheduler", 1), False),
        pytest.param(lease("apiserver-a", 900) | {"masterleases/10.0.0.1": {}}, False, id="skew"),
        (lease("apiserver-a", 90) | {"leases/kube-system/apiserver-b": {"spec": 7}}, False),
        pytest.param({}, False, id="an etcd for Events"),
    ],
)
async def test_without_nospace_only_leases_that_are_not_renewed_lead_into_etcd(objects, is_down):
    facts = await examined(EVENTS, objects, alarms=frozenset())
    assert (facts.api_servers_down, bool(facts.deletable_in_etcd)) == (is_down, is_down)


async def test_leases_tell_nothing_under_nospace():
    assert not (await examined(EVENTS, lease("apiserver-a", 900))).api_servers_down


def webhook(operation, resource):
    rule = {"apiGroups": ["*"], "resources": [resource], "operations": [operation]}
    return {"validatingwebhookconfigurations/guard": {"webhooks": [{"name": "a", "rules": [rule]}]}}


@pytest.mark.parametrize(
    ("objects", "is_deletable"),
    [
        (DEFINED, True),
        pytest.param({}, False, id="an aggregated API"),
        (DEFINED | webhook("DELETE", "reports"), False),
        (DEFINED | webhook("CREATE", "reports"), True),
        (DEFINED | webhook("DELETE", "*"), True),
        (DEFINED | {"validatingwebhookconfigurations/guard": {"metadata": 7}}, False),
    ],
)
async def test_a_custom_resource_stays_with_its_hooks(objects, is_deletable):
    assert bool((await examined(REPORTS, objects)).deletable_in_etcd) is is_deletable


@pytest.mark.parametrize(
    ("most", "prefix"),
    [
        (ObjectGroup("pods", subgroup=Subgroup(90, finished_phases=("Failed",))), "/registry"),
        (ObjectGroup("/tenant/events"), "/tenant"),
        (ObjectGroup("pods", subgroup=Subgroup(90, owner="Deployment/web")), None),
        (ObjectGroup("services"), None),
    ],
)
async def test_a_resource_is_deletable_below_its_own_prefix(most, prefix):
    assert (await examined(most, {})).deletable_in_etcd.get(most.resource) == prefix
