"""Commands that read keys find Kubernetes below any prefix, and group other keys by subtree."""

import json
import uuid

import pytest

from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.prefixes import detect_keyspace
from tests.controlplane.etcd import EtcdCluster
from tests.etcd.commandline import PatientCommandLine, endpoints
from tests.etcd.planting import client_of, plant
from tests.resource_samples import sample
from tests.unit.compression import objects

pytestmark = pytest.mark.etcd

OTHERS = {b"/app/secrets/a/b": b'{"a":1}', b"/flat": b"1", b"vec/meta/segments/17/log": b"x"}


def kubernetes(prefix):
    return {
        prefix + b"acme.example/widgets/ci/w": b'{"apiVersion":"acme.example/v1","kind":"Widget"}',
        prefix + b"configmaps/ci/c": objects.protobuf(size=100),
    }


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with EtcdCluster(tmp_path_factory.mktemp("etcd"), size=1) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared):
    shared.members[0].gateway.delete(b"\0", b"\0")
    plant(shared, OTHERS.items())
    return shared


@pytest.mark.parametrize(
    ("planted", "roots"),
    [
        (b"", b"/registry/"),
        (b"/kubernetes.io/", b"/kubernetes.io/"),
        (b"/site/one/registry/", b"/site/one/registry/"),
        (b"/registry/ /tenant/", b"/registry/ /tenant/"),
        (b"/c/a/ /c/b/ /z/", b"/registry/ /c/a/ /c/b/ /z/"),
    ],
)
async def test_every_prefix_is_found_and_every_key_is_counted_once(cluster, planted, roots):
    for prefix in planted.split():
        plant(cluster, kubernetes(prefix).items())
    async with client_of(cluster) as client:
        found = await detect_keyspace(client, Keyspace())
        samples = await sample(client, ObjectReader(found))
    assert [each.root for each in (found, *found.tenants)] == roots.split()
    assert [each.values for each in samples] == [1] * (len(OTHERS) + 2 * len(planted.split()))


async def test_keys_without_folders_are_not_sampled_one_by_one(cluster):
    names = [str(uuid.uuid5(uuid.NAMESPACE_OID, str(n))).encode() for n in range(2000)]
    plant(cluster, [(key, b"1") for name in names for key in (name, b"/%b/a" % name)])
    async with client_of(cluster) as client:
        samples = await sample(client, ObjectReader(Keyspace()))
    assert sum(each.values for each in samples) == 4000 + len(OTHERS)
    assert len(samples) < 100


def test_commands_use_the_prefix_of_a_cluster_and_of_its_snapshot(
    cluster, capsys, monkeypatch, tmp_path
):
    etcdmaint = PatientCommandLine(capsys, monkeypatch)
    plant(cluster, kubernetes(b"/kubernetes.io/").items())
    cluster.etcdctl("snapshot", "save", str(tmp_path / "db"))

    def rows(*flags):
        found = json.loads(etcdmaint("storage", "scan", "-ojson", *flags).out)
        return {row["resource"] for row in found["resources"]}

    for source in (endpoints(cluster), f"--file={tmp_path / 'db'}"):
        assert etcdmaint("storage", "get", "cm/c", "-n", "ci", source).code == 0
        assert rows(source) > {"configmaps", "widgets.acme.example"}
        assert "configmaps" not in rows(source, "--storage-prefix=/registry")
        assert rows(source, "--resource=vec/meta/") == {"vec/meta/segments/"}
        assert rows(source, "--resource=vec/meta/", "--redact") == {"vec/…"}
