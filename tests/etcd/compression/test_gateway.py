"""A gateway in front of real etcds, with etcd's own client."""

import asyncio
import base64
import json
import os
import random
import re
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Self

import pytest

from etcdmaint.compression.frame import encode, is_framed
from etcdmaint.errors import ConnectionLost, EtcdError, MemberUnreachable, SpaceExceeded
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.types import PutOp
from tests.controlplane import build
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.gateway import text
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls
from tests.etcd.gateways import GatewayProcess, policy, publish
from tests.sampling import soak

pytestmark = pytest.mark.etcd

VALUE = json.dumps({"kind": "ConfigMap", "data": {str(n): "a word or two" for n in range(300)}})
KEY = "/registry/configmaps/default/a"
LARGE = "x" * 1_600_000
COMMANDS = (
    ("put", KEY, VALUE),
    ("put", "/registry/pods/default/a", VALUE),
    ("get", KEY),
    ("get", KEY, "--write-out=json"),
    ("get", "/registry", "--prefix", "--keys-only"),
    ("get", "/registry", "--prefix", "--count-only", "--write-out=fields"),
    ("get", "/registry", "--prefix", "--limit=1", "--write-out=json"),
    ("get", "/registry", "--prefix", "--sort-by=MODIFY", "--order=DESCEND", "--write-out=json"),
    ("get", KEY, "--rev=999999"),
    ("get", ""),
    ("txn", f'mod("{KEY}") = "0"\n\nput {KEY} new\n\nget {KEY}\n\n'),
    (
        "txn",
        f'version("{KEY}") > "0"\n\nput {KEY} "{VALUE.replace(chr(34), chr(92) + chr(34))}"\n\nget {KEY}\n\n',
    ),
    ("get", KEY, "--write-out=json"),
    ("put", KEY, "b", "--prev-kv", "--write-out=json"),
    ("put", KEY, VALUE, "--lease=123"),
    ("put", "/registry/configmaps/default/large", LARGE),
    ("watch", KEY, "--rev=1", "--prev-kv", "--write-out=json"),
    ("compaction", "4"),
    ("compaction", "4"),
    ("get", KEY, "--rev=2"),
    ("watch", KEY, "--rev=1"),
    ("del", "/registry", "--prefix", "--prev-kv", "--write-out=json"),
    ("lease", "revoke", "123"),
    ("lease", "timetolive", "123", "--keys"),
    ("alarm", "list"),
    ("role", "get", "nobody"),
    ("user", "add", "a:b"),
    ("user", "get", "a", "--write-out=json"),
    ("member", "remove", "abc"),
    ("move-leader", "abc"),
    ("downgrade", "validate", "1.2"),
)
_OWN = re.compile(
    r'"(cluster_id|member_id|raft_term|ID|MemberID)":\d+|"(Cluster|Member)ID" : \d+|[0-9a-f]{15,16}|'
    r"127\.0\.0\.1:\d+"
)


def ask(cluster: EtcdCluster, url: str, *words: str) -> tuple[int, str, str]:
    """Run etcdctl at this address; what it says, but for what differs between two clusters."""
    stdin = None
    if words[0] == "txn":
        words, stdin = ("txn", "--write-out=json"), words[1]
    if words[-1] == LARGE:
        # More than a command line may have.
        words, stdin = words[:-1], LARGE
    tls = cluster.tls.etcdctl_arguments() if cluster.tls else []
    program = str(build.program("etcdctl"))
    if words[0] == "watch":
        # It never ends by itself where there is nothing wrong.
        words = (*words, "--", "sh", "-c", "kill $PPID")
    done = subprocess.run(
        [program, f"--endpoints={url}", *tls, "--command-timeout=10s", *words],
        input=stdin,
        capture_output=True,
        text=True,
        timeout=60,
    )
    errors = [line for line in done.stderr.splitlines() if not line.startswith('{"level"')]
    return done.returncode, _OWN.sub("", done.stdout), _OWN.sub("", "\n".join(errors))


@pytest.fixture(params=["3.7 with TLS", *soak("3.5", "3.6", "3.7")])
def clusters(
    request: pytest.FixtureRequest, etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> list[EtcdCluster]:
    """Two that are alike."""
    version, _, tls = request.param.partition(" ")
    return [
        etcd_cluster_factory(
            size=1, version=version, tls=ClusterTls(tmp_path / str(n)) if tls else None
        )
        for n in range(2)
    ]


def test_every_answer_is_the_one_that_etcd_gives(
    clusters: list[EtcdCluster], tmp_path: Path
) -> None:
    """Equal answers, codes and texts, while what is stored is compressed."""
    direct, behind = clusters
    for cluster in clusters:
        revision = publish(cluster, policy("configmaps"))
    with GatewayProcess(tmp_path, behind) as gateway:
        gateway.follow(revision)
        own, other = (cluster.leader().gateway for cluster in clusters)
        # It keeps a record in etcd: the other one is brought to the same revision.
        wait_until(lambda: gateway.record(behind).policy_revision == revision, "its record")
        while own.status().revision < other.status().revision:
            own.put(b"/etcdmaint.io/x", b"")
        for words in COMMANDS:
            expected = ask(direct, direct.client_urls[0], *words)
            assert ask(behind, gateway.urls[0], *words) == expected, words[:2]
            if words == COMMANDS[11]:
                stored = behind.leader().gateway.get_value(KEY.encode())
                assert stored == encode(VALUE.encode())
        assert not [
            line for line in gateway.server.log_text().splitlines() if '"level": "error"' in line
        ]


class Writers:
    """Clients that write through a gateway for as long as the test wants, each its own keys.

    A write whose answer was lost may have happened once, and never twice: the version of its key tells.
    """

    def __init__(self, url: str, count: int = 6) -> None:
        self.acknowledged = dict.fromkeys(range(count), 0)
        self.unknown = dict.fromkeys(range(count), 0)
        self._endpoint = Endpoint.parse(url)
        self._tasks: list[asyncio.Task[None]] = []

    @staticmethod
    def key(number: int) -> bytes:
        return f"/registry/configmaps/default/{number}".encode()

    async def __aenter__(self) -> Self:
        self._tasks = [asyncio.create_task(self._write(number)) for number in self.acknowledged]
        return self

    async def __aexit__(self, *_: object) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _write(self, number: int) -> None:
        async with MemberClient(self._endpoint, Access(), timeout=5.0) as client:
            while True:
                value = f'{{"kind":"ConfigMap","n":{self.acknowledged[number]},"x":"{"y" * 4000}"}}'
                # A Put with a condition, as API servers write.
                sent = asyncio.ensure_future(
                    client.txn([], [PutOp(self.key(number), value.encode())])
                )
                try:
                    await asyncio.shield(sent)
                except asyncio.CancelledError:
                    self.unknown[number] += 1
                    sent.cancel()
                    raise
                except MemberUnreachable:
                    await asyncio.sleep(0.01)
                except EtcdError:
                    self.unknown[number] += 1
                else:
                    self.acknowledged[number] += 1

    async def reach(self, more: int) -> None:
        """Wait until every writer has written so often more."""
        goal = {number: count + more for number, count in self.acknowledged.items()}

        def reached() -> bool:
            return all(self.acknowledged[number] >= count for number, count in goal.items())

        await asyncio.to_thread(wait_until, reached, "more writes", 60.0)

    def check(self, cluster: EtcdCluster) -> None:
        """Nothing that was acknowledged is lost, and nothing was written twice."""
        for number, version in self.written(cluster).items():
            count = self.acknowledged[number]
            assert count <= version <= count + self.unknown[number]

    def written(self, cluster: EtcdCluster) -> dict[int, int]:
        """How many writes of each etcd has carried out."""
        door = cluster.leader().gateway
        return {
            number: int(
                door.post("/v3/kv/range", {"key": text(self.key(number))})["kvs"][0]["version"]
            )
            for number in self.acknowledged
        }


@pytest.mark.parametrize("rounds", [1, *soak(3)])
async def test_writes_survive_a_gateway_that_is_killed_or_leaves(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path, rounds: int
) -> None:
    """SIGKILL loses answers, never writes; SIGTERM loses nothing."""
    cluster = etcd_cluster_factory(size=1)
    revision = publish(cluster, policy("configmaps"))
    with GatewayProcess(tmp_path, cluster) as gateway:
        gateway.follow(revision)
        async with Writers(gateway.urls[0]) as writers:
            for _ in range(rounds):
                await writers.reach(20)
                await asyncio.to_thread(gateway.server.stop)
                await asyncio.to_thread(
                    wait_until,
                    lambda: writers.written(cluster) == writers.acknowledged,
                    "every write is acknowledged",
                    10.0,
                )
                await asyncio.to_thread(gateway.start)
            for _ in range(rounds):
                await writers.reach(20)
                gateway.server.kill()
                await asyncio.to_thread(gateway.start)
            await writers.reach(20)
        writers.check(cluster)
        stored = cluster.leader().gateway.get_value(writers.key(0))
        assert is_framed(stored or b"")


async def test_a_paused_gateway_writes_no_frame_under_a_policy_that_is_no_more(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """A request that waited in it, and one that comes before the news of the policy."""
    cluster = etcd_cluster_factory(size=1)
    revision = publish(cluster, policy("configmaps"))
    with GatewayProcess(tmp_path, cluster) as gateway:
        gateway.follow(revision)
        async with Writers(gateway.urls[0]) as writers:
            await writers.reach(5)
            gateway.server.pause()
            last = publish(cluster, policy("secrets"))
            before = cluster.leader().status().revision
            gateway.server.resume()
            await writers.reach(20)
            gateway.follow(last)
        writers.check(cluster)
        history = cluster.leader().gateway
        for revision in range(before + 1, history.status().revision + 1):
            for number in writers.acknowledged:
                body = {"key": text(writers.key(number)), "revision": revision}
                (found,) = history.post("/v3/kv/range", body)["kvs"]
                if int(found["mod_revision"]) == revision:
                    assert not is_framed(base64.b64decode(found["value"]))


async def test_a_policy_from_before_a_restore_is_none_when_its_revision_comes_again(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """A paused gateway goes by one that the restored etcd never had."""
    cluster = etcd_cluster_factory(size=1)
    member = cluster.leader()
    with GatewayProcess(tmp_path, cluster) as gateway:
        revision = max(publish(cluster, policy("configmaps")) for _ in range(10))
        gateway.follow(revision)
        gateway.server.pause()
        member.kill()
        shutil.rmtree(member.data_dir)
        member.start()
        while publish(cluster, policy(verify=["configmaps"])) < revision:
            pass
        gateway.server.resume()
        async with Writers(gateway.urls[0]) as writers:
            await writers.reach(5)
        door = cluster.leader().gateway
        for at in range(revision + 1, door.status().revision + 1):
            found = door.post("/v3/kv/range", {"key": text(writers.key(0)), "revision": at})
            assert not is_framed(base64.b64decode(found.get("kvs", [{"value": ""}])[0]["value"]))


@pytest.mark.parametrize("version", ["3.7", "3.5.21"])
async def test_compressed_values_count_towards_the_quota(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path, version: str
) -> None:
    """Also on releases that do not count what lies in a transaction within another one."""
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=8 << 20)
    revision = publish(cluster, policy("configmaps"))
    with GatewayProcess(tmp_path, cluster) as gateway:
        gateway.follow(revision)
        async with MemberClient(Endpoint.parse(gateway.urls[0]), Access()) as client:

            async def fill() -> None:
                # The refusal is the subject. etcd notices that it is full only at its next commit.
                for number in range(150):
                    value = b"{" + base64.b64encode(random.randbytes(500_000))
                    await client.txn([], [PutOp(Writers.key(number), value)])

            with pytest.raises(SpaceExceeded):
                await fill()
    assert is_framed(cluster.leader().gateway.get_value(Writers.key(0)) or b"")


async def test_a_member_that_is_away_is_told_at_once(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """Both connections end together, so that a client can turn to another member."""
    cluster = etcd_cluster_factory(size=3)
    with GatewayProcess(tmp_path, cluster) as gateway:
        members = zip(gateway.urls, cluster.members, strict=True)
        url, member = next(each for each in members if each[1] is not cluster.leader())
        async with MemberClient(Endpoint.parse(url), Access()) as client:
            await client.range(b"a")
            async with client.watch(b"a") as changes:
                member.kill()
                with pytest.raises((ConnectionLost, MemberUnreachable)):
                    async with asyncio.timeout(5):
                        await anext(aiter(changes))
            # This call may still be sent on the connection that is closing. It must not time out.
            with pytest.raises((ConnectionLost, MemberUnreachable)):
                await client.range(b"a", timeout=1)
            member.start()
            async with asyncio.timeout(30):
                while True:
                    with suppress(EtcdError):
                        await client.range(b"a", timeout=1)
                        break


async def test_a_socket_is_for_its_owner_alone(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    cluster = etcd_cluster_factory(size=1)
    path = tmp_path / "gateway.sock"
    gateway = GatewayProcess(tmp_path, cluster, arguments=[f"--listen=unix://{path}"])
    with gateway:
        for _ in range(2):
            assert path.stat().st_mode & 0o777 == 0o600
            done = cluster.etcdctl("--endpoints", f"unix://{path}", "put", "a", "b")
            assert done.stdout == "OK\n"
            gateway.server.kill()
            # Over what the earlier process has left.
            gateway.start()


def test_values_are_written_back_with_nothing_but_python_and_etcdctl(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """Should this project vanish."""
    cluster = etcd_cluster_factory(size=1)
    door, plain = cluster.leader().gateway, {}
    for number in range(230):
        key = f"/registry/configmaps/default/{number:03}".encode()
        plain[key] = VALUE.encode() + bytes([number, 0, 10, 34, 92])
        # Several pages of keys. Each frame costs a process of etcdctl.
        door.put(key, plain[key] if number % 10 else encode(plain[key]))
    damaged = b"/registry/configmaps/default/100"
    door.put(damaged, encode(plain.pop(damaged))[:-1])
    etcdctl = build.program("etcdctl")
    environment = {
        "PATH": f"{etcdctl.parent}:{os.environ['PATH']}",
        "ETCDCTL_ENDPOINTS": cluster.client_urls[0],
    }
    script = Path(__file__).parents[3] / "scripts" / "unframe"
    done = subprocess.run(
        [sys.executable, "-I", script], env=environment, capture_output=True, text=True, timeout=120
    )
    assert done.stdout == "22 values written back, 1 left\n"
    assert damaged.decode() in done.stderr
    for key, value in plain.items():
        assert door.get_value(key) == value
