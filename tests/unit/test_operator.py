"""What the operator needs of its own process, and what it must not need."""

import asyncio
import os
import resource
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from aiohttp import web

from etcdmaint.cli.app import ensure_home
from etcdmaint.defrag.locking.lock import process_holder
from etcdmaint.file_limit import raise_file_limit
from tests.nameless import NAMELESS, unknown

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]


@pytest.fixture
def hard_limit() -> Iterator[int]:
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(256, before[1]), before[1]))
    yield before[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, before)


def test_the_soft_limit_of_open_files_does_not_limit_the_clusters(hard_limit: int) -> None:
    """A container's soft limit of 1024 files is reached with a few hundred clusters."""
    raise_file_limit()
    assert resource.getrlimit(resource.RLIMIT_NOFILE) == (hard_limit, hard_limit)


def test_a_limit_that_the_system_does_not_take_is_left(
    hard_limit: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(kind: int, limits: tuple[int, int]) -> None:
        raise ValueError("not allowed to raise maximum limit")

    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    with monkeypatch.context() as patched:
        patched.setattr(resource, "setrlimit", refuse)
        raise_file_limit()
    assert resource.getrlimit(resource.RLIMIT_NOFILE) == before


class LeaseServer:
    """An API server that has nothing but the Lease, and says when kopf has begun to ask it."""

    def __init__(self) -> None:
        self.kopf_asked = asyncio.Event()
        self._lease: dict[str, Any] | None = None

    async def answer(self, request: web.Request) -> web.Response:
        if "/leases" in request.path:
            if request.method != "GET":
                self._lease = await request.json()
                self._lease["metadata"] |= {"uid": "1", "resourceVersion": "1"}
            if self._lease is not None:
                return web.json_response(self._lease)
        # Nobody else asks which kinds there are.
        if request.path in ("/api", "/apis"):
            self.kopf_asked.set()
            return web.json_response({"versions": [], "groups": []})
        return web.json_response({"message": "nothing here"}, status=404)


async def test_the_operator_works_for_a_user_without_a_name_or_a_home(tmp_path: Path) -> None:
    """The image's user is 65532, which no /etc/passwd has: kopf ended the leader at its start."""
    server = LeaseServer()
    app = web.Application()
    app.router.add_route("*", "/{tail:.*}", server.answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    kubeconfig = tmp_path / "config"
    here = {"server": f"http://127.0.0.1:{runner.addresses[0][1]}"}
    kubeconfig.write_text(
        yaml.safe_dump(
            {
                "clusters": [{"name": "c", "cluster": here}],
                "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
                "users": [{"name": "u", "user": {"token": "t"}}],
                "current-context": "x",
            }
        )
    )
    arguments = ("operator", f"--kubeconfig={kubeconfig}", "--listen-address=127.0.0.1:0")
    process = await asyncio.create_subprocess_exec(
        *NAMELESS, "etcdmaint", *arguments, cwd=ROOT, stderr=subprocess.PIPE
    )
    try:
        said = asyncio.create_task(process.communicate())
        asked = asyncio.create_task(server.kopf_asked.wait())
        await asyncio.wait([said, asked], return_when=asyncio.FIRST_COMPLETED, timeout=120)
        if not said.done():
            process.send_signal(signal.SIGTERM)
        _, log = await said
        assert server.kopf_asked.is_set(), log.decode()
        assert process.returncode == 0, log.decode()
    finally:
        if process.returncode is None:
            process.kill()
        await runner.cleanup()


def test_the_operator_loads_no_synchronous_http_client(tmp_path: Path) -> None:
    """The Kubernetes client would bring them, for 7 MiB."""
    command = [sys.executable, "-Ximporttime", "-m", "etcdmaint", "operator"]
    ended = subprocess.run(
        [*command, f"--kubeconfig={tmp_path}/missing"], capture_output=True, text=True, check=False
    )
    loaded = {line.rpartition("|")[2].strip() for line in ended.stderr.splitlines()}
    assert "etcdmaint.operator" in loaded
    assert not loaded & {"requests", "oauthlib", "websocket"}


def test_a_user_without_a_name_has_a_home_all_the_same(monkeypatch: pytest.MonkeyPatch) -> None:
    """Without HOME, Python raises where somebody asks for it, and libraries ask when they are imported."""
    monkeypatch.setattr("pwd.getpwuid", unknown)
    monkeypatch.setenv("HOME", "/somewhere")
    ensure_home()
    assert Path.home() == Path("/somewhere")
    monkeypatch.delenv("HOME")
    ensure_home()
    assert Path.home() == Path("/")


def test_the_holder_of_a_lock_is_a_number_where_the_user_has_no_name(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """`kubectl exec deploy/etcdmaint -- etcdmaint defrag` is such a user."""
    monkeypatch.setattr("pwd.getpwuid", unknown)
    for name in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.delenv(name, raising=False)
    assert process_holder().startswith(f"{os.getuid()}@")
