"""`etcdmaint storage get` against real etcd."""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdmaint.compression import frame
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.etcd.commandline import endpoints, patient
from tests.unit.cli.commandline import CommandLine, one_sentence
from tests.unit.compression import objects

pytestmark = pytest.mark.etcd

SECRET = objects.protobuf("s", size=300, kind="Secret")
KEYS = {
    b"/registry/configmaps/default/plain": objects.protobuf("plain", size=40),
    b"/registry/configmaps/default/framed": frame.encode(objects.protobuf("framed", size=3000)),
    b"/registry/pods/default/p": objects.protobuf("p", kind="Pod"),
    b"/registry/example.com/widgets/default/w": objects.JSON,
    b"/registry/secrets/default/s": SECRET,
    b"/registry/secrets/default/e": b"k8s:enc:aesgcm:v1:k:xxxx",
    b"/registry/configmaps/default/checksum": objects.DAMAGED_CHECKSUM,
    b"/registry/configmaps/default/newer": objects.NEWER,
    b"/registry/configmaps/default/malformed": objects.MALFORMED,
    b"/registry/configmaps/default/empty": b"",
    b"/registry/configmaps/default/hostile": b'{"kind":"A\\u001b[2J","metadata":{}}',
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdCluster]:
    with EtcdCluster(tmp_path_factory.mktemp("get"), size=1) as started:
        for key, value in KEYS.items():
            started.members[0].gateway.put(key, value)
        yield started


def get(etcdmaint: CommandLine, cluster: EtcdCluster, *arguments: str, code: int = 0) -> dict:
    said = etcdmaint("storage", "get", endpoints(cluster), "-o", "json", *arguments)
    assert said.code == code, said.everything
    found: dict = json.loads(said.out)
    return found


@pytest.mark.parametrize(
    "target",
    [
        ("configmaps", "plain", "-n", "default"),
        ("cm", "plain"),
        ("configmap/plain",),
        ("/registry/configmaps/default/plain",),
    ],
    ids=" ".join,
)
def test_a_known_kind_comes_out_as_kubectl_would_show_it(
    cluster: EtcdCluster, etcdmaint: CommandLine, target: tuple[str, ...]
) -> None:
    found = get(etcdmaint, cluster, *target)
    assert found["kind"] == "ConfigMap"
    assert found["metadata"] == {"name": "plain", "namespace": "default", "uid": "u"}
    assert found["data"] == {"key": ("some words again " * 3)[:40]}


def test_a_frame_is_taken_off(cluster: EtcdCluster, etcdmaint: CommandLine) -> None:
    assert get(etcdmaint, cluster, "configmaps", "framed", "-n", "default")["metadata"]["name"] == (
        "framed"
    )


def test_other_kinds_come_out_by_number_and_custom_ones_as_they_are(
    cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    assert get(etcdmaint, cluster, "pods", "p", "-n", "default")["metadata"]["name"] == "p"
    assert get(etcdmaint, cluster, "widgets.example.com", "w", "-n", "default") == json.loads(
        objects.JSON
    )


def test_a_secret_is_shown_only_to_those_who_insist(
    cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    for extra in ((), ("--history",), ("--raw",)):
        said = etcdmaint(
            "storage", "get", endpoints(cluster), "secrets", "s", "--namespace=default", *extra
        )
        assert "some words" not in said.everything
        assert "--show-secrets" in said.everything
    shown = get(etcdmaint, cluster, "secrets", "s", "-n", "default", "--show-secrets")
    assert shown["data"]["key"]


@pytest.mark.parametrize(
    ("resource", "name", "code"),
    [
        ("configmaps", "checksum", 10),
        ("configmaps", "empty", 10),
        ("configmaps", "newer", 11),
        ("configmaps", "malformed", 12),
        ("secrets", "e", 13),
    ],
)
def test_what_cannot_be_read_is_told_by_its_exit_code(
    cluster: EtcdCluster, etcdmaint: CommandLine, resource: str, name: str, code: int
) -> None:
    found = get(etcdmaint, cluster, resource, name, "-n", "default", code=code)
    assert (found["exitCode"], found["object"]) == (code, None)


def test_what_is_not_there_is_told(cluster: EtcdCluster, etcdmaint: CommandLine) -> None:
    for target in (("/registry/nothing",), ("pods", "none", "-n", "x"), ("nodes",)):
        said = etcdmaint("storage", "get", endpoints(cluster), *target)
        assert said.code == 14
        assert "does not exist" in one_sentence(said)
    said = etcdmaint("storage", "get", endpoints(cluster), "nonsense", "x")
    assert said.code == 2


def test_a_list_names_keys_and_forms(cluster: EtcdCluster, etcdmaint: CommandLine) -> None:
    said = etcdmaint("storage", "get", endpoints(cluster), "cm")
    assert said.code == 0
    names = ["checksum", "empty", "framed", "hostile", "malformed", "newer", "plain"]
    lines = [line.split()[0] for line in said.out.splitlines()]
    assert lines == ["NAME", *(f"default/{name}" for name in names)]
    assert "deflate frame" in said.out
    found = get(etcdmaint, cluster, "configmaps", "-n", "default")
    assert [(each["name"], each["form"]) for each in found["items"]][:2] == [
        ("checksum", "checksum mismatch"),
        ("empty", "empty"),
    ]
    assert found["total"] == len(names)


def test_nothing_steers_the_terminal(cluster: EtcdCluster, etcdmaint: CommandLine) -> None:
    for style in ("yaml", "json"):
        said = etcdmaint(
            "storage",
            "get",
            endpoints(cluster),
            "-o",
            style,
            "configmaps",
            "hostile",
            "--namespace=default",
        )
        assert "\x1b" not in said.everything


def test_raw_is_what_etcd_has(cluster: EtcdCluster) -> None:
    command = [sys.executable, "-m", "etcdmaint", "storage", "get", endpoints(cluster), "--raw"]
    for key in (b"/registry/configmaps/default/framed", b"/registry/secrets/default/e"):
        said = subprocess.run(
            [*command, key.decode()], capture_output=True, check=True, env=patient()
        )
        assert said.stdout == KEYS[key]


def test_history_is_every_revision_that_is_left(
    etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine
) -> None:
    cluster = etcd_cluster_factory(size=3)
    gateway = cluster.leader().gateway
    key = b"/registry/configmaps/default/h"
    revisions = [
        gateway.put(key, objects.protobuf(f"h{number}", size=number)) for number in range(5)
    ]
    said = etcdmaint(
        "storage", "get", endpoints(cluster), "--output=json", "--history", key.decode()
    )
    found = json.loads(said.out)["items"]
    assert [each["revision"] for each in found] == revisions[::-1]
    assert [each["object"]["metadata"]["name"] for each in found] == ["h4", "h3", "h2", "h1", "h0"]
    gateway.compact(revisions[2])
    said = etcdmaint(
        "storage", "get", endpoints(cluster), "--output=json", "--history", key.decode()
    )
    assert [each["revision"] for each in json.loads(said.out)["items"]] == revisions[:1:-1]
    leader = cluster.leader()
    for member in cluster.members:
        if member is not leader:
            member.pause()
    try:
        said = etcdmaint(
            "storage",
            "get",
            endpoints(cluster),
            "--output=json",
            key.decode(),
            "--dial-timeout=3s",
            "--command-timeout=2s",
        )
    finally:
        for member in cluster.members:
            member.resume()
    assert said.out, said.err
    assert json.loads(said.out)["metadata"]["name"] == "h4"
    assert "alone, which may be behind" in said.err


def test_what_was_deleted_is_in_its_history(
    etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine
) -> None:
    """Until it is compacted away: the way back from a `kubectl delete` too many."""
    cluster = etcd_cluster_factory(size=1)
    gateway = cluster.members[0].gateway
    key = "/registry/configmaps/default/gone"
    gateway.put(key.encode(), objects.protobuf("gone", size=10))
    for number in range(20):
        gateway.put(b"/registry/other", b"%d" % number)
    cluster.etcdctl("del", key)
    deleted = gateway.put(b"/registry/other", b"x") - 1
    said = etcdmaint("storage", "get", endpoints(cluster), key)
    assert said.code == 14
    assert "--history shows deleted objects" in one_sentence(said)
    found = get(etcdmaint, cluster, "--history", key)["items"]
    assert (found[0]["revision"], found[0]["form"]) == (deleted, "deleted")
    assert found[1]["object"]["metadata"]["name"] == "gone"


def test_it_needs_nothing_of_kubernetes(cluster: EtcdCluster, tmp_path: Path) -> None:
    code = (
        "import sys; from etcdmaint.cli.app import run; run(sys.argv[1:]);"
        "sys.exit(bool({'kopf', 'kubernetes', 'pydantic', 'aiohttp'} & set(sys.modules)))"
    )
    for command in (
        ["scan"],
        ["estimate"],
        ["get", "configmaps"],
        ["--help"],
        ["validate", str(tmp_path / "none")],
    ):
        where = [] if command[0] in ("--help", "validate") else [endpoints(cluster)]
        said = subprocess.run(
            [sys.executable, "-c", code, "storage", command[0], *where, *command[1:]],
            capture_output=True,
            text=True,
            env=patient(),
        )
        assert said.returncode == 0, (command, said.stderr)


def test_the_layers_of_a_key_are_told(cluster: EtcdCluster, etcdmaint: CommandLine) -> None:
    """In a table; and its bytes are what `decode` takes."""
    said = etcdmaint("storage", "get", endpoints(cluster), "cm/framed", "-o", "table")
    assert [line.split()[0] for line in said.out.splitlines()[:3]] == ["LAYER", "frame", "protobuf"]
    assert "algorithm=deflate" in said.out
    assert "kind: ConfigMap" in said.out


def test_without_a_namespace_it_looks_where_kubectl_would(
    cluster: EtcdCluster, etcdmaint: CommandLine
) -> None:
    assert get(etcdmaint, cluster, "configmaps", "plain")["metadata"]["name"] == "plain"
    missing = etcdmaint("storage", "get", endpoints(cluster), "pods", "web-0")
    assert "/registry/pods/default/web-0 does not exist; use --namespace" in one_sentence(missing)


def test_a_key_of_another_program_needs_no_leading_slash(cluster, etcdmaint) -> None:
    cluster.members[0].gateway.put(b"app/meta/1", b'{"rows":7}')
    assert "rows: 7" in etcdmaint("storage", "get", endpoints(cluster), "app/meta/1").out
    assert "not a resource" in etcdmaint("storage", "get", endpoints(cluster), "pdos/web").err
