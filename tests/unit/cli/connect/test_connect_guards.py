"""What `etcdmaint connect` may overwrite. The API server and etcd are fakes."""

import base64
import json
from unittest.mock import AsyncMock

import pytest

from etcdmaint.chart.connect import facts, store
from etcdmaint.cli.connect.notes import print_protection
from etcdmaint.cli.connect.objects import with_protection
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.kube.client import NotFound
from etcdmaint.kube.resources import FIELD_MANAGER
from tests.controlplane.certificates import CertificateAuthority
from tests.unit.cli.fake_plane import FakePlane
from tests.unit.kube.fakes import FakeApi


class Applying(FakeApi):
    """It stores what is applied as it is, without merging."""

    async def apply(self, resource, _namespace, obj):
        self.writes.append(obj["metadata"]["name"])
        return self.put(resource, obj)


def holding(*objects):
    api = Applying()
    for each in objects:
        api.put(store.KINDS[each["kind"]], each)
    return api


def made(kind, name="etcd", **content):
    return {"kind": kind, "metadata": {"namespace": "ns", "name": name, "uid": name}, **content}


def secrets(ca, days):
    certificate = base64.b64encode(CertificateAuthority(days=days).certificate).decode()
    return [
        made("Secret", "ca", data={"ca.crt": ca}),
        made("Secret", "client", data={"tls.crt": certificate}),
    ]


@pytest.mark.parametrize(
    ("ca", "days", "used", "written"),
    [
        pytest.param("old", 30, "client", ["ca", "client"], id="renewed"),
        pytest.param("old", 10, "client", ["ca"], id="this host is not renewed yet"),
        pytest.param("new", 10, "client", ["ca", "client"], id="another CA"),
        pytest.param("old", 30, "own", ["ca"], id="another Secret is used"),
    ],
)
async def test_a_renewal_keeps_the_certificate_that_works_for_longer(ca, days, used, written):
    api = holding(*secrets("old", 20))
    tls = {"caSecretRef": {"name": "ca"}, "clientCertSecretRef": {"name": used}}
    await store.renew_secrets(api, TERMINAL, {"spec": {"tls": tls}}, secrets(ca, days))
    assert api.writes == written


async def test_an_existing_policy_is_not_written():
    api = holding(made("EtcdDefragPolicy", spec={"suspend": True}))
    await store.create_or_update(api, TERMINAL, made("EtcdDefragPolicy", spec={}))
    assert api.writes == []


@pytest.mark.parametrize(
    ("owner", "given", "applied"),
    [
        (FIELD_MANAGER, (), {"metricsPort": 1}),
        ("kubectl", (), {}),
        ("kubectl", ("metricsPort",), {"metricsPort": 2}),
    ],
)
async def test_an_existing_connection_keeps_its_settings_and_gets_no_new_powers(
    owner, given, applied
):
    before = made("EtcdConnection", spec={"metricsPort": 1})
    before["metadata"]["managedFields"] = [
        {"manager": owner, "operation": "Apply", "fieldsV1": {"f:spec": {"f:metricsPort": {}}}}
    ]
    spec = {
        "metricsPort": 2,
        "maxTurn": "1m",
        "controlPlane": {"renewDeadline": "10s", "enforce": True},
    }
    after, _ = await store.create_or_update(
        holding(before), TERMINAL, made("EtcdConnection", spec=spec), given=given
    )
    assert after["spec"] == applied | {"controlPlane": {"renewDeadline": "10s"}}


@pytest.mark.parametrize(
    ("flag", "fields"), [("--policy", set()), ("--protect", {"compaction", "quotaProtection"})]
)
def test_only_protect_lets_the_operator_drop_history(etcdmaint, monkeypatch, flag, fields):
    plane = FakePlane(etcdmaint, monkeypatch)
    monkeypatch.setattr(
        "etcdmaint.chart.connect.plan.gather_facts",
        AsyncMock(return_value=facts.ConnectionFacts([])),
    )
    said = plane.run("connect", flag, "-ojson")
    connection, policy = json.loads(said.out)["items"]
    assert ("NOT protected" in said.err) is (not fields)
    assert connection["spec"].keys() - {"endpoints", "kubernetesStorage"} == fields
    assert policy["kind"] == "EtcdDefragPolicy"


@pytest.mark.parametrize("spec", [{}, {"volumeSize": "8Gi"}])
def test_no_rescue_is_promised_while_the_volume_is_not_known(capsys, spec):
    print_protection(with_protection(made("EtcdConnection", spec=spec)), records={})
    said = " ".join(capsys.readouterr().err.split())
    assert ("If etcd is full, it drops all history" in said) is bool(spec)
    assert ("only once the size of its volume is known, it drops" in said) is not bool(spec)


@pytest.mark.parametrize("flag", ["--policy", "--protect", "--renew", "--values={}"])
@pytest.mark.parametrize(("is_own", "why"), [(False, "not proven"), (True, "the chart first")])
def test_nothing_is_stored_in_another_cluster_or_without_the_crd(
    etcdmaint, monkeypatch, flag, is_own, why
):
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.objects["etcdconnections/kube-system/kube-etcd"] = made("EtcdConnection", spec={})
    plane.schema, plane.apply = AsyncMock(side_effect=NotFound("no kind")), AsyncMock()
    plane.create = AsyncMock()  # the Event of a failed Job
    monkeypatch.setattr(KubernetesOptions, "access", AsyncMock())
    monkeypatch.setattr(
        "etcdmaint.chart.connect.plan.gather_facts",
        AsyncMock(return_value=facts.ConnectionFacts([])),
    )
    if not is_own:
        plane.become_another_cluster()
    said = plane.run("connect", flag)
    assert why in said.err
    assert (said.code, plane.apply.await_count) == (1, 0)
