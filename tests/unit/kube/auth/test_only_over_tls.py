"""Credentials go only to an https:// API server, as with kubectl."""

import json
import ssl
from contextlib import asynccontextmanager
from pathlib import Path

import kopf
import pytest
from aiohttp import web

from etcdmaint.errors import KubeError
from etcdmaint.handlers.process import kopf_setup
from etcdmaint.kube.auth.access import load_access
from etcdmaint.kube.client import KubeApi
from etcdmaint.kube.pods.port_forward import PortForward
from etcdmaint.kube.resources import SECRETS
from tests.controlplane.certificates import CertificateAuthority

TOKEN = {"token": "secret"}
PLUGIN = {"apiVersion": "client.authentication.k8s.io/v1", "command": "/no/such/plugin"}


@asynccontextmanager
async def serving(folder, scheme, status=200, body=None):
    """Yield the URL of a server, and the Authorization header of each request that it gets."""
    headers = []

    async def answer(request):
        headers.append(request.headers.get("Authorization"))
        return web.json_response(body or {}, status=status)

    context = None
    if scheme == "https":
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*CertificateAuthority().issue("api").write(folder, "api"))
    app = web.Application()
    app.router.add_get("/{path:.*}", answer)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
    try:
        yield f"{scheme}://127.0.0.1:{runner.addresses[0][1]}", headers
    finally:
        await runner.cleanup()


async def access_of(folder, server, user):
    config = {
        "clusters": [
            {"name": "c", "cluster": {"server": server, "insecure-skip-tls-verify": True}}
        ],
        "users": [{"name": "u", "user": user}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "x",
    }
    (folder / "config").write_text(json.dumps(config))
    return await load_access(str(folder / "config"))


async def as_a_command(access):
    api = KubeApi(access)
    await api.get(SECRETS, "ns", "name")
    await api.close()


async def as_kopf(access):
    registry = kopf.OperatorRegistry()
    kopf_setup.register_login(registry, access)
    (handler,) = registry._activities.get_all_handlers()
    async with (await handler.fn()).aiohttp_session as session:
        await session.get(access.server)


async def as_a_tunnel(access):
    forward = PortForward(access, "ns", "etcd-0", 2379, Path("unused"))
    with pytest.raises(KubeError, match="no WebSocket"):
        await forward.open()
    await forward.close()


@pytest.mark.parametrize("ask", [as_a_command, as_kopf, as_a_tunnel])
@pytest.mark.parametrize(
    ("scheme", "header"), [("https", "Bearer secret"), ("http", None), ("HTTP", None)]
)
async def test_a_token_is_sent_only_over_tls(tmp_path, ask, scheme, header):
    async with serving(tmp_path, scheme) as (url, headers):
        await ask(await access_of(tmp_path, url, TOKEN))
    assert headers == [header]


@pytest.mark.parametrize(
    "user",
    [
        {"username": "me", "password": "secret"},
        {"tokenFile": "/no/such/file"},
        {"exec": PLUGIN},
        {"auth-provider": {"name": "oidc", "config": {"id-token": "e30.e30.c2ln"}}},
    ],
    ids=lambda user: next(iter(user)),
)
async def test_without_tls_no_credential_is_read_or_sent(tmp_path, user):
    async with serving(tmp_path, "http") as (url, headers):
        await as_a_command(await access_of(tmp_path, url, user))
    assert headers == [None]


@pytest.mark.parametrize(
    ("scheme", "status", "message", "is_explained"),
    [
        ("http", 401, "Unauthorized", True),
        ("http", 403, 'User "system:anonymous" cannot get resource "secrets"', True),
        ("http", 403, 'User "proxy" cannot get resource "secrets"', False),
        ("https", 401, "Unauthorized", False),
    ],
)
async def test_a_refusal_says_that_the_token_was_held_back(
    tmp_path, scheme, status, message, is_explained
):
    async with serving(tmp_path, scheme, status, {"message": message}) as (url, _):
        api = KubeApi(await access_of(tmp_path, url, TOKEN))
        with pytest.raises(KubeError, match=message) as refusal:
            await api.get(SECRETS, "ns", "name")
        await api.close()
    assert ("only to an https:// server" in str(refusal.value)) == is_explained


async def test_the_token_of_one_server_does_not_go_to_another_without_tls(tmp_path):
    access = await access_of(tmp_path, "https://api.invalid", TOKEN)
    async with serving(tmp_path, "http") as (url, headers):
        await as_a_command(access.for_server(url))
    assert headers == [None]
