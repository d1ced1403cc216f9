"""Secrets: what is wrong is said with the Secret and the key, and never with what they hold."""

import base64
from pathlib import Path
from typing import Any

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.errors import CredentialsUnavailable
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.resources import SECRETS
from etcdmaint.kube.targets.clusters import TargetFinder
from etcdmaint.kube.targets.credentials import SecretData, make_login, make_tls, read_secret
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.targets.objects import AUTHORITY, CA, PAIR, secret

OTHER = AUTHORITY.issue("other")


async def test_a_secret_is_decoded_as_the_api_has_it() -> None:
    api = FakeApi()
    data = {"password": base64.b64encode(b"pw\n").decode(), "odd": "%%%"}
    api.put(SECRETS, {"metadata": {"name": "s"}, "data": data})
    found = await read_secret(api, "ns", "s", advice_if_denied="")
    assert found.text("password") == "pw"
    with pytest.raises(CredentialsUnavailable, match="key odd: is empty"):
        found.require("odd")
    assert "pw" not in repr(found)


async def test_a_secret_that_is_not_there_is_named() -> None:
    with pytest.raises(CredentialsUnavailable, match="Secret ns/gone does not exist"):
        await read_secret(FakeApi(), "ns", "gone", advice_if_denied="")


@pytest.mark.parametrize(("status", "raised"), [(403, CredentialsUnavailable), (401, Forbidden)])
async def test_who_is_not_known_for_a_moment_does_not_blame_the_secret(
    status: int, raised: type[Exception]
) -> None:
    """A 401 in passing must not end a connection that works."""

    class Refusing(FakeApi):
        async def get(self, *_: Any, **__: Any) -> dict[str, Any]:
            raise Forbidden("no", status=status)

    with pytest.raises(raised):
        await read_secret(Refusing(), "ns", "s", advice_if_denied="")  # a stand-in of its shape


def test_a_bundle_and_a_pair_make_tls() -> None:
    identity = secret(tls_crt=PAIR.certificate, tls_key=PAIR.key)
    tls = make_tls(CA, client_secret=identity, server_name="etcd.example")
    assert tls.certificate == PAIR.certificate
    assert tls.server_name == "etcd.example"
    assert make_tls(CA, client_secret=secret(ca_crt=b"ignored")).certificate is None


@pytest.mark.parametrize(
    ("authority", "identity", "told"),
    [
        (secret(), None, "key ca.crt: is missing"),
        (secret(ca_crt=b""), None, "key ca.crt: is empty"),
        (secret(ca_crt=b"hush"), None, "key ca.crt: holds no PEM certificate"),
        (
            secret(
                ca_crt=b"-----BEGIN CERTIFICATE-----\nhush\n-----END CERTIFICATE-----\n",
            ),
            None,
            "key ca.crt: holds a damaged certificate",
        ),
        (CA, secret(tls_crt=PAIR.certificate), "key tls.key: is missing"),
        (CA, secret(tls_key=PAIR.key), "key tls.crt: is missing"),
        (CA, secret(tls_crt=b"hush", tls_key=PAIR.key), "key tls.crt: holds no PEM certificate"),
        (
            CA,
            secret(tls_crt=PAIR.certificate, tls_key=b"hush"),
            "key tls.key: holds no PEM private",
        ),
        (CA, secret(tls_crt=PAIR.certificate, tls_key=OTHER.key), "key tls.key: does not belong"),
    ],
)
def test_what_is_wrong_is_said_with_secret_and_key(
    authority: SecretData, identity: SecretData | None, told: str
) -> None:
    with pytest.raises(CredentialsUnavailable) as refused:
        make_tls(authority, client_secret=identity)
    assert told in str(refused.value)
    assert "Secret ns/s" in str(refused.value)
    assert "hush" not in str(refused.value)


def test_a_login_is_root_unless_it_says_otherwise() -> None:
    assert make_login(secret(password=b"p")).user == "root"
    assert make_login(secret(username=b"backup\n", password=b"p")).user == "backup"
    assert make_login(secret(username=b"ignored", password=b"p"), user="root").user == "root"


@pytest.mark.parametrize(
    "data", [{}, {"password": b""}, {"password": b"\n"}, {"password": b"\xff\xfe"}]
)
def test_a_password_that_is_none_is_refused(data: dict[str, bytes]) -> None:
    with pytest.raises(CredentialsUnavailable, match="key password"):
        make_login(secret(**data))


def test_keys_never_touch_the_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """By a memory file."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    make_tls(CA, client_secret=secret(tls_crt=PAIR.certificate, tls_key=PAIR.key))
    assert list(tmp_path.iterdir()) == []


async def test_the_operator_is_told_the_missing_right_and_the_charts_value():
    refusal = 'User "operator" cannot get resource "secrets" in API group "" in the namespace "ns"'

    class Refusing(FakeApi):
        async def get(self, resource, *names):
            if resource == SECRETS:
                raise Forbidden(f"GET /api/v1/namespaces/ns/secrets/ca: {refusal}", status=403)
            return await super().get(resource, *names)

    api = Refusing()
    spec = {"endpoints": ["https://etcd.invalid"], "tls": {"caSecretRef": {"name": "ca"}}}
    metadata = {"name": "etcd", "creationTimestamp": "2026-01-01T00:00:00Z"}
    api.put(ETCD_CONNECTIONS, {"metadata": metadata, "spec": spec})
    with pytest.raises(CredentialsUnavailable) as refused:
        await TargetFinder(api, AddressMap()).find(
            "ns", ClusterRef(name="etcd", kind="EtcdConnection")
        )
    assert str(refused.value).startswith(f"Secret ns/ca may not be read: {refusal}. ")
    assert "add ns to the Helm chart's value secretNamespaces" in str(refused.value)
