"""Which Secrets the Job marks as its own, and which of them an uninstall deletes. The API server is a fake."""

from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.names import CHART_MANAGER
from etcdmaint.chart.model import ChartRevision
from etcdmaint.chart.secrets import MADE_BY, delete_secrets, mark_secret
from etcdmaint.kube.client import Forbidden, Rejected
from etcdmaint.kube.resources import CONFIG_MAPS, FIELD_MANAGER, JOBS, SECRETS
from tests.unit.chart.fake_cluster import REVISION
from tests.unit.chart.history import Connection, patch
from tests.unit.kube.fakes import FakeApi

EARLIER, INSTALLED, LATER = (f"2026-01-01T00:00:0{second}Z" for second in range(3))
CA, CLIENT = "kube-etcd-ca", "kube-etcd-client"
BOTH = {"tls.caSecretRef.name": CA, "tls.clientCertSecretRef.name": CLIENT}


def put_secret(api, name, marked=False, writer=FIELD_MANAGER, created=LATER):
    metadata = {
        "name": name,
        "creationTimestamp": created,
        "annotations": {MADE_BY: CHART_MANAGER} if marked else {},
        "managedFields": [
            {"manager": writer, "fieldsV1": {"f:data": {}}},
            {"manager": "kubectl-label", "fieldsV1": {"f:metadata": {}}},
        ],
    }
    return api.put(SECRETS, {"metadata": metadata})


async def left_by_an_uninstall(api):
    await delete_secrets(api, Mock(), "ns", "x")
    return {each["metadata"]["name"] for each in await api.list(SECRETS, "ns")}


@pytest.mark.parametrize(
    ("secret", "new", "has_config_map", "stays"),
    [
        pytest.param({}, True, False, False, id="new"),
        pytest.param({}, False, True, False, id="by an earlier Job"),
        pytest.param({}, False, False, True, id="of unknown age"),
        pytest.param({"created": EARLIER}, False, True, True, id="by connect"),
        pytest.param({"writer": "kubectl-create"}, False, True, True, id="by kubectl"),
        pytest.param(
            {"created": EARLIER, "marked": True}, False, True, False, id="of an earlier release"
        ),
    ],
)
async def test_only_a_secret_that_a_job_has_created_is_deleted(secret, new, has_config_map, stays):
    api = FakeApi()
    if has_config_map:
        api.put(CONFIG_MAPS, {"metadata": {"name": "x-connect", "creationTimestamp": INSTALLED}})
    await mark_secret(api, put_secret(api, CLIENT, **secret), ChartRevision(**REVISION), new=new)
    assert bool(await left_by_an_uninstall(api)) is stays


async def test_a_secret_that_another_tool_has_taken_over_stays():
    api = FakeApi()
    put_secret(api, CLIENT, marked=True, writer="vault")
    assert await left_by_an_uninstall(api) == {CLIENT}


@pytest.mark.parametrize(
    ("account", "stays"), [("x-connector", False), ("new-x-connector", True), ("kafka", False)]
)
async def test_a_secret_stays_for_the_job_of_another_release(account, stays):
    api = FakeApi()
    put_secret(api, CLIENT, marked=True)
    metadata = {"name": "job", "labels": {"app.kubernetes.io/component": "connect"}}
    spec = {"template": {"spec": {"serviceAccountName": account}}}
    api.put(JOBS, {"metadata": metadata, "spec": spec})
    assert bool(await left_by_an_uninstall(api)) is stays


@pytest.mark.parametrize("refusal", [Forbidden, Rejected])
async def test_a_refused_deletion_does_not_fail_the_uninstall(refusal):
    api = FakeApi()
    for secret in (CA, CLIENT):
        put_secret(api, secret, marked=True)
    api.delete = AsyncMock(side_effect=refusal("a policy denies it"))
    assert await left_by_an_uninstall(api) == {CA, CLIENT}
    assert api.delete.await_count == 2


@pytest.mark.parametrize(
    ("name", "fields", "managers", "left"),
    [
        ("kube-etcd", BOTH, {CHART_MANAGER}, set()),
        ("kube-etcd-events", BOTH, {CHART_MANAGER}, set()),
        ("kube-etcd", BOTH, {CHART_MANAGER, FIELD_MANAGER}, set()),
        ("kube-etcd", BOTH, {FIELD_MANAGER}, {CA, CLIENT}),
        ("kube-etcd", BOTH, {CHART_MANAGER, "git"}, {CA, CLIENT}),
        ("copy", BOTH, {CHART_MANAGER}, {CA, CLIENT}),
        ("mine", {"tls.caSecretRef.name": CA}, {"git"}, {CA}),
        ("mine", {"auth.credentialsSecretRef.name": CLIENT}, {"git"}, {CLIENT}),
        ("mine", {"tls.caSecretRef.name": "other"}, {"git"}, set()),
    ],
)
async def test_a_secret_stays_for_a_connection_that_the_job_has_not_made(
    name, fields, managers, left
):
    api = FakeApi()
    for secret in (CA, CLIENT):
        put_secret(api, secret, marked=True)
    history = Connection(patch(fields))
    history.owners = dict.fromkeys(fields, managers)
    connection = history.stored() | {"kind": history.kind}
    connection["metadata"]["name"] = name
    api.put(ETCD_CONNECTIONS, connection)
    assert await left_by_an_uninstall(api) == left
