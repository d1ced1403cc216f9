"""`etcdmaint storage export` against a real etcd and its snapshot: selection, history and refusals."""

import json
import stat
from types import SimpleNamespace

import pytest
import yaml

from tests.controlplane.etcd import EtcdCluster
from tests.etcd.commandline import endpoints
from tests.unit.cli.commandline import one_sentence
from tests.unit.compression import objects
from tests.unit.compression.objects import field
from tests.unit.objects.envelopes import stored

pytestmark = pytest.mark.etcd

UNREADABLE = {
    "damaged": ("configmaps", objects.DAMAGED_CHECKSUM, 10),
    "invalid": ("configmaps", b'{"apiVersion":"v1","kind":"ConfigMap","metadata":[]}', 10),
    "field": ("configmaps", stored("ConfigMap", field(99, b"new")), 11),
    "kind": ("novelties", stored("Novelty"), 11),
    "encrypted": ("configmaps", b"k8s:enc:aesgcm:v1:k:xxxx", 13),
}


@pytest.fixture(scope="module")
def etcd(tmp_path_factory):
    folder = tmp_path_factory.mktemp("export")
    with EtcdCluster(folder / "etcd", size=1) as cluster:
        gateway = cluster.members[0].gateway

        def put(key, kind="ConfigMap", **meta):
            value = {
                "apiVersion": "v1",
                "kind": kind,
                "metadata": {"name": key.split("/")[-1], **meta},
            }
            return gateway.put(f"/registry/{key}".encode(), json.dumps(value).encode())

        for namespace, (resource, value, _) in UNREADABLE.items():
            put(f"configmaps/{namespace}/good")
            gateway.put(f"/registry/{resource}/{namespace}/x".encode(), value)
        put("namespaces/shop", "Namespace")
        put("configmaps/shop/a", labels={"app": "web"})
        put("configmaps/shop/owned", ownerReferences=[{"controller": True}])
        put("configmaps/shop-2/neighbour")
        put("secrets/shop/s", "Secret")
        put("leases/shop/lease", "Lease")
        put("clusterroles/..\x1b:role", "ClusterRole")
        put("namespaces/gone", "Namespace")
        compacted = put("configmaps/gone/early")
        gateway.compact(compacted)
        gateway.delete(b"/registry/configmaps/gone/early")
        put("configmaps/gone/late")
        put("namespaces/gone", "Namespace", deletionTimestamp="2026-01-01T00:00:00Z")
        gateway.delete(b"/registry/configmaps/gone/late")
        gateway.delete(b"/registry/namespaces/gone")
        put("namespaces/gone", "Namespace")
        put("configmaps/twice/c", labels={"life": "earlier"})
        for _ in range(5):
            put("configmaps/other/c")
        gateway.delete(b"/registry/configmaps/twice/c")
        put("configmaps/other/c")
        put("configmaps/twice/c", labels={"life": "last"})
        gateway.delete(b"/registry/configmaps/twice/c")
        # A search that goes back 1, 2, 4 and 8 revisions meets only the earlier life.
        put("configmaps/other/c")
        put("configmaps/other/c")
        cluster.etcdctl("snapshot", "save", str(folder / "snapshot.db"))
        yield SimpleNamespace(
            live=endpoints(cluster), file=folder / "snapshot.db", compacted=compacted
        )


@pytest.fixture(params=["live", "file"])
def export(request, etcd, etcdmaint):
    source = etcd.live if request.param == "live" else f"--file={etcd.file}"
    return lambda words: etcdmaint("storage", "export", source, *words.split())


def names(said):
    return " ".join(each["metadata"]["name"] for each in yaml.safe_load_all(said.out))


@pytest.mark.parametrize(
    ("words", "exported"),
    [
        ("-n shop", "shop a"),
        ("-n shop --include=owned,generated", "shop a owned lease"),
        ("-n shop -n shop-2 cm --no-dependencies", "a neighbour"),
        ("-n shop -n shop-2 -l app=web", "a"),
        ("cm/owned leases", "owned lease"),
        ("cm/owned leases --dependencies", "shop owned lease"),
        ("-n shop cm,clusterroles,", "a ..\x1b:role"),
        ("-n gone", "gone"),
        ("-n gone --before-deletion ns/gone", "gone late"),
        ("-n gone --before-deletion cm/early", "gone early"),
    ],
)
def test_the_selected_objects_are_exported_after_their_namespace(export, words, exported):
    said = export(words)
    assert (said.code, names(said)) == (0, exported), said.err


def test_an_object_that_was_created_twice_has_its_last_content(export):
    said = export("-n twice cm/c --before-deletion=cm/c")
    assert yaml.safe_load(said.out)["metadata"]["labels"] == {"life": "last"}


def test_only_a_revision_that_is_left_is_exported(export, etcd):
    assert names(export(f"-n gone --revision={etcd.compacted}")) == "gone early"
    assert "is compacted" in one_sentence(export(f"-n gone --revision={etcd.compacted - 1}"))
    assert "does not exist" in one_sentence(export("-n gone --revision=999"))
    assert "no revision from before" in one_sentence(export("-n shop --before-deletion=ns/shop"))


@pytest.mark.parametrize("namespace", UNREADABLE)
def test_an_incomplete_export_is_written_only_by_force(export, namespace):
    resource, _, code = UNREADABLE[namespace]
    refused, forced = export(f"-n {namespace}"), export(f"-n {namespace} --force")
    assert (refused.code, refused.out) == (code, "")
    assert (forced.code, names(forced)) == (code, "good x" if namespace == "field" else "good")
    assert f"/registry/{resource}/{namespace}/x: " in forced.err
    assert "fieldsNotKnown" not in forced.out


@pytest.mark.parametrize("words", ["-n absent", "cm/a cm/absent", "secrets"])
def test_finding_nothing_is_not_a_success(export, words):
    said = export(words)
    assert (said.code, said.out) == (14, "")


def test_secrets_are_written_only_on_request_and_to_private_files(export, tmp_path):
    assert "left out secrets (1)" in export("-n shop").err
    assert "--output-dir" in one_sentence(export("-n shop --include=secrets"))
    words = f"secrets,clusterroles --include=secrets --output-dir={tmp_path}/out"
    said = export(words)
    assert (said.code, said.out) == (0, "")
    assert {path.name: stat.S_IMODE(path.stat().st_mode) for path in tmp_path.rglob("*")} == {
        "out": 0o700,
        "1_secrets_shop_s.yaml": 0o600,
        "2_clusterroles_..--role.yaml": 0o600,
    }
    assert "is not empty" in one_sentence(export(words))


def test_a_damaged_file_is_exported_only_by_force(etcdmaint, etcd, tmp_path):
    (changed := tmp_path / "changed.db").write_bytes(
        etcd.file.read_bytes().replace(b'"web"', b'"wet"')
    )
    command = ("storage", "export", f"--file={changed}", "-nshop")
    refused, forced = etcdmaint(*command), etcdmaint(*command, "--force")
    assert (refused.code, refused.out, "--force" in refused.err) == (10, "", True)
    assert (forced.code, names(forced), "checksum" in forced.err) == (10, "shop a", True)


@pytest.mark.parametrize(
    "words",
    [
        "",
        "cm/",
        "nonsense",
        "-A -n a",
        "-A --include=all",
        "-A --before-deletion=ns",
        "-l a>",
        "-A --revision=0",
    ],
)
def test_wrong_usage_is_one_sentence(etcdmaint, etcd, words):
    said = etcdmaint("storage", "export", f"--file={etcd.file}", *words.split())
    assert said.code == 2, one_sentence(said)
    one_sentence(said)


def test_a_type_or_namespace_without_objects_is_named(export):
    said = export("-n shop -n shpo cm,secrets,certificate.cert-manager.io")
    assert (said.code, names(said)) == (0, "a")
    assert "found nothing for: certificate.cert-manager.io, namespace shpo\n" in said.err
    assert "found nothing" not in export("-n shop cm").err


@pytest.mark.parametrize("words", ["-n gone", "-n gone cm --no-dependencies"])
def test_a_namespace_that_is_being_deleted_is_pointed_out(export, etcd, words):
    advice = "--before-deletion=namespaces/gone"
    assert advice in export(f"{words} --revision={etcd.compacted + 3}").err
    assert advice not in export(f"{words} {advice}").err


def test_a_history_says_why_a_revision_has_no_object(etcdmaint, etcd):
    said = etcdmaint("storage", "get", f"--file={etcd.file}", "cm/x", "-nencrypted", "--history")
    assert (said.code, "--encryption-config" in said.err) == (13, True)


def test_a_failed_backup_is_named_beside_the_choices(etcdmaint, etcd, tmp_path):
    for number, content in enumerate([etcd.file.read_bytes()] * 2 + [b""]):
        (tmp_path / f"etcd-snapshot-node-{number}").write_bytes(content)
    said = etcdmaint("storage", "export", f"--file={tmp_path}", "-A")
    assert (said.code, "etcd-snapshot-node-2 is no database" in said.err) == (2, True)


def test_the_objects_of_openshift_itself_are_not_lost_in_silence(etcdmaint, tmp_path):
    with EtcdCluster(tmp_path / "etcd", size=1) as cluster:
        for key, kind in {
            b"/kubernetes.io/configmaps/shop/x": "ConfigMap",
            b"/kubernetes.io/podsecuritypolicy/x": "PodSecurityPolicy",
            b"/openshift.io/routes/other/x": "Route",
            b"/openshift.io/routes/shop/x": "Route",
        }.items():
            cluster.members[0].gateway.put(key, stored(kind))
        cluster.etcdctl("snapshot", "save", str(tmp_path / "snapshot.db"))
        for source in (f"--file={tmp_path}/snapshot.db", endpoints(cluster)):
            said = etcdmaint("storage", "export", source, "-nshop", "--force")
            assert (said.code, names(said)) == (11, "x"), said.err
            assert "/openshift.io/routes/shop/x: " in said.err
            assert "other" not in said.err
            assert etcdmaint("storage", "export", source, "-nshop", "cm").code == 0
