"""Under which names `etcdmaint connect` writes or prints an etcd. The API server and etcd are fakes."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.chart.connect import facts
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.errors import InvalidInput
from etcdmaint.kube.resources import FIELD_MANAGER
from tests.controlplane.certificates import CertificateAuthority
from tests.unit.cli.fake_plane import FakePlane, key_of

URL = "https://app.invalid:2379"
OWN_NAME = "--name=kube-system/kube-etcd"


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.schema = AsyncMock()
    plane.apply = AsyncMock(side_effect=lambda _resource, _namespace, obj: obj)
    found = AsyncMock(return_value=facts.ConnectionFacts([URL]))
    monkeypatch.setattr("etcdmaint.chart.connect.plan.gather_facts", found)
    return plane


@pytest.fixture
def connect(plane, etcdmaint, tmp_path):
    authority = CertificateAuthority()
    authority.write(tmp_path)
    authority.issue("root", names=()).write(tmp_path, "client")
    files = {"cacert": "ca.crt", "cert": "client.crt", "key": "client.key"}
    access = [f"--{flag}={tmp_path / name}" for flag, name in files.items()]
    return lambda *words: etcdmaint("connect", f"--endpoints={URL}", *access, *words)


def become_an_applications_etcd(plane):
    plane.etcd.write(key_of("namespaces//kube-system"), None)


def applied(plane):
    return [call.args[2] for call in plane.apply.await_args_list]


def names(objects):
    return ["{namespace}/{name}".format(**each["metadata"]) for each in objects]


@pytest.mark.parametrize("words", [(), ("-ojson",), (OWN_NAME,), (OWN_NAME, "-ojson")])
def test_an_applications_etcd_never_gets_the_control_planes_name(plane, connect, words):
    become_an_applications_etcd(plane)
    said = connect("--protect", *words)
    assert (said.code, said.out, applied(plane)) == (1, "", [])
    assert "--name NAMESPACE/NAME" in said.err
    assert "-o yaml" not in said.err


def test_a_profile_does_not_vouch_for_typed_endpoints(plane, etcdmaint, tmp_path):
    pki = tmp_path / "etc/kubernetes/pki/etcd"
    authority = CertificateAuthority()
    authority.write(pki)
    authority.issue("root", names=()).write(pki, "healthcheck-client")
    words = ("connect", "--profile=kubeadm", f"--root={tmp_path}", "-ojson")
    typed = f"--endpoints={URL}"
    plane.become_another_cluster()
    assert names(json.loads(etcdmaint(*words, typed).out)["items"])[-1] == "kube-system/kube-etcd"
    become_an_applications_etcd(plane)
    said = etcdmaint(*words, typed)
    assert (said.code, said.out) == (1, "")
    assert names(json.loads(etcdmaint(*words).out)["items"])[-1] == "kube-system/kube-etcd"


def test_another_clusters_etcd_is_not_printed_as_this_ones(plane, connect):
    assert names(json.loads(connect("-ojson").out)["items"])[-1] == "kube-system/kube-etcd"
    plane.become_another_cluster()
    said = connect("-ojson")
    assert (said.code, said.out) == (1, "")
    assert "-o yaml" not in said.err


def test_without_a_kubeconfig_the_control_planes_name_must_be_typed(connect, monkeypatch):
    monkeypatch.setattr(KubernetesOptions, "api", Mock(side_effect=InvalidInput("", "none")))
    said = connect("-ojson")
    assert (said.code, said.out) == (1, "")
    assert "--name kube-system/kube-etcd -o yaml" in said.err
    objects = json.loads(connect(OWN_NAME, "-ojson").out)["items"]
    assert names(objects) == [f"kube-system/kube-etcd{end}" for end in ("-ca", "-client", "")]


@pytest.mark.parametrize("is_kubernetes", [False, True])
def test_all_objects_follow_the_name(plane, connect, is_kubernetes):
    plane.become_another_cluster() if is_kubernetes else become_an_applications_etcd(plane)
    said = connect("--name=shop/db", "--protect")
    _, _, connection, policy = objects = applied(plane)
    assert names(objects) == ["shop/db-ca", "shop/db-client", "shop/db", "shop/db"]
    assert connection["spec"]["tls"] == {
        "caSecretRef": {"name": "db-ca", "key": "ca.crt"},
        "clientCertSecretRef": {"name": "db-client"},
    }
    assert policy["spec"]["clusterRef"]["name"] == "db"
    assert ("kubernetesStorage" in connection["spec"]) is is_kubernetes
    assert ("If the application reads them" in said.err) is not is_kubernetes
    assert "secretNamespaces={kube-system,shop}" in said.err
    assert json.loads(connect("--name=shop/db", "--protect", "-ojson").out)["items"] == objects


@pytest.mark.parametrize(
    ("path", "manager", "endpoint", "is_written"),
    [
        ("secrets/shop/db-client", "cert-manager", URL, False),
        ("secrets/shop/db-client", FIELD_MANAGER, URL, True),
        ("etcdconnections/shop/db", FIELD_MANAGER, "https://other.invalid:2379", False),
        ("etcdconnections/shop/db", FIELD_MANAGER, URL, True),
    ],
)
def test_a_name_replaces_nothing_of_others(plane, connect, path, manager, endpoint, is_written):
    become_an_applications_etcd(plane)
    metadata = {"namespace": "shop", "name": "db", "managedFields": [{"manager": manager}]}
    plane.objects[path] = {"metadata": metadata, "spec": {"endpoints": [endpoint]}}
    said = connect("--name=shop/db")
    assert (said.code, len(applied(plane))) == ((0, 3) if is_written else (1, 0))
    assert ("Give another --name" in said.err) is not is_written


def test_the_control_planes_key_is_not_stored_under_another_name(plane, connect):
    said = connect("--name=shop/db")
    assert (said.code, applied(plane)) == (1, [])
    assert "Leave out --name" in said.err


@pytest.mark.parametrize("flag", ["--renew", "--values={}"])
def test_a_name_is_not_ignored(connect, flag):
    said = connect("--name=shop/db", flag)
    assert (said.code, "--name" in said.err) == (2, True)
