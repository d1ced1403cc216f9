"""With the same kubeconfig, kubectl, the commands and kopf are the same user to a real API server."""

import asyncio
import base64
import contextlib
import json
import os
import subprocess
import time

import aiohttp
import kopf
import pytest
import yaml

from etcdmaint.api.names import Resource
from etcdmaint.errors import EtcdmaintError
from etcdmaint.handlers.process.kopf_setup import register_login
from etcdmaint.kube.auth import login
from etcdmaint.kube.auth.access import load_access
from etcdmaint.kube.client import KubeApi
from tests.cluster.forward_proxy import forward_proxy
from tests.controlplane import build

pytestmark = pytest.mark.cluster

REVIEWS = Resource("authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", False)
REVIEW = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
V1 = "client.authentication.k8s.io/v1"
TOKEN = {"token": "@TOKEN"}
FILES = {"client-certificate": "pair.crt", "client-key": "pair.key"}
# Only the proxy knows this server.
HIDDEN = {"server": "https://api.invalid", "tls-server-name": "localhost"}


def plugin(script, **more):
    fields = {"apiVersion": V1, "command": "./plugin", "interactiveMode": "Never"}
    return {"exec": {**fields, "args": [script], **more}}


class Lab:
    """Two kubeconfig files in different folders: the first has the cluster, the second the user."""

    def __init__(self, plane, folder, proxy):
        self.plane, self.proxy, self.home = plane, proxy, folder / "user"
        self.files = [folder / "empty", folder / "config", self.home / "config"]
        self.files[0].touch()
        self.token = json.loads(plane.kubeconfig().read_text())["users"][0]["user"]["token"]
        plane.authority.write(folder)
        self.issue("alice")
        self.answer("token.json", token=self.token)
        (self.home / "token").write_text(f"{self.token}\r\n")
        (self.home / "plugin").write_text('#!/bin/sh\ncd "${0%/*}"; echo >>runs; eval "$1"\n')
        (self.home / "plugin").chmod(0o700)

    def answer(self, file, **status):
        (self.home / file).write_text(
            json.dumps({"apiVersion": V1, "kind": "ExecCredential", "status": status})
        )

    def issue(self, name, **status):
        pair = self.plane.authority.issue(name)
        pair.write(self.home, "pair")
        self.answer(
            "pair.json",
            clientCertificateData=pair.certificate.decode(),
            clientKeyData=pair.key.decode(),
            **status,
        )
        return {
            "client-certificate-data": base64.b64encode(pair.certificate).decode(),
            "client-key-data": base64.b64encode(pair.key).decode(),
        }

    def write(self, user, cluster=(), current="x"):
        cluster = {"server": self.plane.url, "certificate-authority": "ca.crt", **dict(cluster)}
        first = {
            "current-context": current,
            "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
            "clusters": [{"name": "c", "cluster": cluster}],
        }
        second = {
            "current-context": "overruled",
            "clusters": [{"name": "c", "cluster": {"server": "overruled"}}],
            "users": [{"name": "u", "user": user}],
        }
        for file, content in zip(self.files[1:], (first, second), strict=True):
            text = (
                yaml.safe_dump(content).replace("@TOKEN", self.token).replace("@PROXY", self.proxy)
            )
            file.write_text(text, encoding="utf-8-sig", newline="\r\n")

    def kubectl(self):
        command = [build.program("kubectl"), "create", f"--raw={REVIEWS.path()}", "-f-"]
        done = subprocess.run(
            command, input=json.dumps(REVIEW), capture_output=True, text=True, check=False
        )
        return None if done.returncode else json.loads(done.stdout)["status"]["userInfo"]

    @property
    def runs(self):
        return len((self.home / "runs").read_text())


@pytest.fixture(scope="module")
def tunnel(control_plane):
    with forward_proxy(control_plane.port) as address:
        yield address


@pytest.fixture
def lab(control_plane, tmp_path, tunnel, monkeypatch):
    made = Lab(control_plane, tmp_path, tunnel)
    for name in [each for each in os.environ if each.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, made.files)))
    return made


async def kopf_session(access):
    registry = kopf.OperatorRegistry()
    register_login(registry, access)
    (handler,) = registry._activities.get_all_handlers()
    return (await handler.fn()).aiohttp_session


@contextlib.asynccontextmanager
async def clients():
    """Yield a function that asks the API server who both clients are."""
    access = await load_access()
    api = KubeApi(access, timeout=60)

    async def whoami():
        ours = (await api.create(REVIEWS, "", REVIEW))["status"]
        response = await session.post(access.server + REVIEWS.path(), json=REVIEW)
        assert (await response.json())["status"] == ours
        return ours["userInfo"]

    async with await kopf_session(access) as session:
        try:
            yield whoami
        finally:
            await api.close()


@pytest.mark.parametrize(
    ("user", "cluster", "name"),
    [
        (TOKEN, {"disable-compression": True, "unknown": 1}, "admin"),
        ({"tokenFile": "token"}, {}, "admin"),
        ({"tokenFile": "token", "token": "stale"}, {}, "admin"),
        ({"tokenFile": "missing", **TOKEN}, {}, "admin"),
        (FILES, {}, "alice"),
        ({**TOKEN, "as": "nobody"}, {}, "nobody"),
        (
            {
                **TOKEN,
                "as": "zoë",
                "as-uid": "7",
                "as-groups": ["a", "b"],
                "as-user-extra": {"example.com/x": ["1", "2"]},
            },
            {},
            "zoë",
        ),
        (plugin("cat token.json", env=None), {}, "admin"),
        (plugin("cat $F", env=[{"name": "F", "value": "pair.json"}]), {}, "alice"),
        ({**plugin("cat token.json"), "as": "nobody"}, {}, "nobody"),
        ({**plugin("cat pair.json"), **TOKEN}, {}, "admin"),
        ({**plugin("exit 1"), **FILES}, {}, "alice"),
        (TOKEN, {"tls-server-name": "localhost"}, "admin"),
        (TOKEN, {"certificate-authority": None, "insecure-skip-tls-verify": True}, "admin"),
        (FILES, {**HIDDEN, "proxy-url": "http://me:hush@@PROXY"}, "alice"),
        (FILES, {**HIDDEN, "proxy-url": "socks5://me:hush@@PROXY"}, "alice"),
    ],
)
async def test_we_are_the_user_that_kubectl_is(lab, user, cluster, name):
    lab.write(user, cluster)
    async with clients() as whoami:
        found = await whoami()
    assert found["username"] == name
    assert found == lab.kubectl()


@pytest.mark.parametrize(
    ("user", "cluster", "cause"),
    [
        ({**TOKEN, "as-groups": ["a"]}, {}, "as-groups needs `as`"),
        ({**TOKEN, "as": ["nobody"]}, {}, "as: .*string"),
        ({**FILES, "as": "admin"}, {}, "impersonate"),
        ({**TOKEN, "username": "u", "password": "hush"}, {}, "token and username"),
        ({"token": "hush\nhush"}, {}, "line break"),
        ({"token": "hush"}, {}, "Unauthorized"),
        ({"client-certificate": "pair.crt"}, {}, "client-key"),
        ({"auth-provider": {"name": "azure"}}, {}, "'azure' is not supported"),
        (plugin("exit 3"), {}, "exit code 3"),
        (plugin("echo hush"), {}, "valid ExecCredential"),
        (plugin("", command="./none", installHint="Get it."), {}, "cannot be run.*Get it"),
        (plugin("cat token.json", interactiveMode="Always"), {}, "not a terminal"),
        (plugin("cat token.json", apiVersion=f"{V1}beta1"), {}, "v1beta1"),
        (plugin("cat token.json", apiVersion=f"{V1}alpha1"), {}, "exec.apiVersion"),
        (TOKEN, {"tls-server-name": "other"}, "not valid for 'other'"),
        (TOKEN, {"certificate-authority": None}, "certificate verify failed"),
        (TOKEN, {"certificate-authority": "user/token"}, "no PEM"),
        (TOKEN, {"insecure-skip-tls-verify": True}, "cannot both be set"),
        (TOKEN, {"proxy-url": "ftp://me:hush@@PROXY"}, "proxy-url"),
        (TOKEN, {"proxy-url": "http://you:hush@@PROXY"}, "407"),
        (TOKEN, {"proxy-url": "socks5://you:hush@@PROXY"}, "SOCKS"),
    ],
)
async def test_what_fails_with_kubectl_fails_by_name(lab, user, cluster, cause):
    lab.write(user, cluster)
    with pytest.raises(EtcdmaintError, match=cause) as refused:
        async with clients() as whoami:
            await whoami()
    assert "hush" not in str(refused.value)
    assert lab.kubectl() is None


@pytest.mark.parametrize("scheme", ["http", "socks5"])
async def test_a_proxy_that_refuses_is_an_error_that_kopf_outlives(lab, scheme):
    lab.write(TOKEN, {"proxy-url": f"{scheme}://you:hush@@PROXY"})
    async with await kopf_session(await load_access()) as session:
        with pytest.raises(aiohttp.ClientConnectionError):
            await session.get(lab.plane.url)


@pytest.mark.parametrize(("cluster", "user"), [(HIDDEN, "me"), ({}, "refused")])
async def test_https_proxy_is_used_except_for_loopback(lab, monkeypatch, cluster, user):
    lab.write(TOKEN, cluster)
    monkeypatch.setenv("HTTPS_PROXY", f"http://{user}:hush@{lab.proxy}")
    async with clients() as whoami:
        assert await whoami() == lab.kubectl()


async def test_a_plugin_is_told_what_kubectl_tells_it_and_its_prompt_is_shown(lab, capfd):
    script = "printenv KUBERNETES_EXEC_INFO >>info; echo Enter-1234 >&2; cat token.json"
    extension = {"name": "client.authentication.k8s.io/exec", "extension": {"audience": "a"}}
    lab.write(
        plugin(script, provideClusterInfo=True),
        {"tls-server-name": "localhost", "extensions": [extension]},
    )
    await load_access()
    assert "Enter-1234" in capfd.readouterr().err
    assert lab.kubectl()
    ours, theirs = map(json.loads, (lab.home / "info").read_text().strip().splitlines())
    assert ours == theirs


async def test_a_renewed_certificate_file_is_used_once_its_key_matches(lab):
    lab.write(FILES)
    async with clients() as whoami:
        (lab.home / "pair.crt").write_bytes(lab.plane.authority.issue("half").certificate)
        assert (await whoami())["username"] == "alice"
        lab.issue("bob")
        assert (await whoami())["username"] == "bob"


async def test_a_plugin_runs_again_when_its_credentials_expire(lab):
    lab.issue("alice", expirationTimestamp="2001-01-01T00:00:00Z")
    lab.write(plugin("cat pair.json"))
    async with clients() as whoami:
        lab.issue("bob", expirationTimestamp="2101-01-01T00:00:00Z")
        found = await asyncio.gather(*(whoami() for _ in range(5)))
    assert ({each["username"] for each in found}, lab.runs) == ({"bob"}, 2)


@pytest.mark.parametrize("user", [plugin("cat token.json"), {"tokenFile": "token"}])
async def test_a_rejected_token_is_replaced_and_the_request_succeeds(lab, user):
    lab.answer("token.json", token="revoked")
    (lab.home / "token").write_text("revoked")
    lab.write(user)
    async with clients() as whoami:
        lab.answer("token.json", token=lab.token)
        (lab.home / "token").write_text(lab.token)
        found = await asyncio.gather(*(whoami() for _ in range(5)))
    assert {each["username"] for each in found} == {"admin"}


async def test_a_rewritten_kubeconfig_renews_credentials_and_nothing_else(lab, monkeypatch):
    async def after(minutes):
        monkeypatch.setattr(login, "monotonic", lambda: time.monotonic() + 61 * minutes)
        return (await whoami())["username"]

    lab.write(lab.issue("alice"))
    async with clients() as whoami:
        assert await after(0) == "alice"
        lab.write(lab.issue("bob"), current="another")
        assert await after(1) == "bob"
        lab.write(TOKEN, {"server": f"{lab.plane.url}/another"})
        assert await after(2) == "bob"
        lab.write({**TOKEN, "as": "nobody"})
        assert await after(3) == "bob"
        lab.files[2].write_text("{")
        assert await after(4) == "bob"
