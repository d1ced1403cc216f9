"""`etcdmaint storage purge`, and a scan of the API server's own figures, against a real kube-apiserver."""

import json
import shlex
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
import yaml

from etcdmaint.cli import console
from etcdmaint.kube.client import KubeApi
from etcdmaint.purge.deletion import room
from tests.cluster.operators import wait_allowed
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.processes import wait_until
from tests.controlplane.quota import fill_exactly
from tests.controlplane.scale import unscaled
from tests.diagnosing import Diagnose
from tests.etcd.commandline import PatientCommandLine, endpoints
from tests.etcd.planting import plant
from tests.unit.cli.commandline import Said, one_sentence
from tests.unit.compression.encryption.files import document, entry, keyed

pytestmark = pytest.mark.cluster


def purge(etcdmaint: PatientCommandLine, plane: ControlPlane, *arguments: str) -> Said:
    flags = (endpoints(plane.etcd), f"--kubeconfig={plane.kubeconfig()}")
    return etcdmaint("storage", "purge", *arguments, *flags)


def create(plane: ControlPlane, namespace: str, number: int, **metadata: object) -> None:
    """So many ConfigMaps, by one client."""
    documents = [
        {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "data": {"key": "value"},
            "metadata": {
                "name": f"{metadata.get('prefix', 'c')}-{each}",
                "namespace": namespace,
                "labels": metadata.get("labels", {}),
                "finalizers": metadata.get("finalizers", []),
            },
        }
        for each in range(number)
    ]
    plane.kubectl("create", "-f", "-", stdin=yaml.safe_dump_all(documents))


def names(plane: ControlPlane, namespace: str) -> set[str]:
    found = plane.api.request("GET", f"/api/v1/namespaces/{namespace}/configmaps")
    return {
        item["metadata"]["name"]
        for item in found["items"]
        if item["metadata"]["name"] != "kube-root-ca.crt"
    }


def test_objects_are_counted_first_and_then_deleted(
    control_plane: ControlPlane, namespace: str, etcdmaint: PatientCommandLine
) -> None:
    create(control_plane, namespace, 10, labels={"app": "old"})
    create(control_plane, namespace, 5, prefix="kept")
    selection = ("configmaps", "-n", namespace, "-l", "app=old")
    said = purge(etcdmaint, control_plane, *selection, "--dry-run")
    assert said.out.startswith("10 configmaps would be deleted. Nothing was changed.\n")
    assert "Age: 10 under an hour." in said.out
    said = purge(etcdmaint, control_plane, *selection)
    assert said.code == 1, "no terminal, and so no yes"
    assert len(names(control_plane, namespace)) == 15
    said = purge(etcdmaint, control_plane, *selection, "--yes", "-o", "json")
    assert said.code == 0, said.everything
    found = json.loads(said.out)
    assert (found["matched"], found["deleted"], found["failed"]) == (10, 10, {})
    assert names(control_plane, namespace) == {f"kept-{number}" for number in range(5)}


def test_age_and_writer_are_read_from_the_objects(
    control_plane: ControlPlane, namespace: str, etcdmaint: PatientCommandLine
) -> None:
    create(control_plane, namespace, 3)

    def matched(*more: str) -> int:
        said = purge(
            etcdmaint, control_plane, "cm", "-n", namespace, "--dry-run", "-o", "json", *more
        )
        assert said.code == 0, said.everything
        return int(json.loads(said.out)["matched"])

    assert matched("--writer=kubectl-create") == 3
    assert matched("--writer=somebody") == 0
    assert matched("--older-than=1h") == 0
    wait_until(lambda: matched("--older-than=1s", "-l", "!app") >= 3, "they are a second old", 20.0)


def test_what_has_finalizers_or_has_changed_stays(
    control_plane: ControlPlane,
    namespace: str,
    etcdmaint: PatientCommandLine,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    create(control_plane, namespace, 2, finalizers=["example.com/keep"])
    create(control_plane, namespace, 1, prefix="changed")

    async def delete(api, ref, real=KubeApi.delete, **options):
        if ref.name == "changed-0":
            await api.merge(ref, {"metadata": {"labels": {"needed": "yes"}}})
        return await real(api, ref, **options)

    monkeypatch.setattr(KubeApi, "delete", delete)
    said = purge(etcdmaint, control_plane, "cm", "-n", namespace, "-l", "!app", "--yes")
    assert said.code == 0, said.everything
    assert "2 are being deleted, waiting for finalizers" in said.out
    assert "No space comes back until they are removed." in said.out
    assert "finalizers: example.com/keep (2)" in said.out
    assert "1 was changed meanwhile, and not deleted." in said.out
    assert names(control_plane, namespace) == {"c-0", "c-1", "changed-0"}
    for name in ("c-0", "c-1"):
        patch = '{"metadata":{"finalizers":null}}'
        control_plane.kubectl("patch", "cm", name, "-n", namespace, "--type=merge", "-p", patch)


def test_what_is_written_after_the_count_stays(
    control_plane: ControlPlane,
    namespace: str,
    etcdmaint: PatientCommandLine,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Whoever says yes has read a number, and means those."""
    create(control_plane, namespace, 4)

    def agreed(question: str) -> bool:
        create(control_plane, namespace, 3, prefix="later")
        control_plane.kubectl("label", "cm", "c-1", "-n", namespace, "needed=yes")
        control_plane.kubectl("delete", "cm", "c-2", "-n", namespace)
        create(control_plane, namespace, 3, prefix="c-2")
        return True

    monkeypatch.setattr(console, "confirm", agreed)
    said = purge(etcdmaint, control_plane, "cm", "-n", namespace, "-l", "!app")
    assert said.code == 0, said.everything
    assert "1 was changed meanwhile, and not deleted." in said.out
    assert {"c-1", "later-0", "later-2", "c-2-0"} <= names(control_plane, namespace)
    assert not {"c-0", "c-3"} & names(control_plane, namespace)


def test_objects_that_the_api_server_returns_are_deleted_all_the_same(
    control_plane: ControlPlane, namespace: str, etcdmaint: PatientCommandLine
) -> None:
    for number in range(2):
        control_plane.kubectl("create", "serviceaccount", f"s-{number}", "-n", namespace)
    said = purge(etcdmaint, control_plane, "sa", "-n", namespace, "--yes", "-o", "json")
    found = json.loads(said.out)
    assert found["deleted"] == found["matched"] >= 2, found


def test_keys_of_another_prefix_are_refused(
    control_plane: ControlPlane, etcdmaint: PatientCommandLine
) -> None:
    """Several clusters can share an etcd: names of one mean nothing to the API server of another."""
    said = purge(etcdmaint, control_plane, "cm", "-A", "--storage-prefix=/tenant", "--yes")
    assert said.code == 1
    assert "no key /tenant/namespaces/kube-system" in one_sentence(said)


@pytest.mark.parametrize(
    "arguments", [("clusterroles", "-n", "default"), ("cm", "--writer="), ("cm", "-l", "a!=b c=d")]
)
def test_a_condition_that_means_nothing_is_refused(
    control_plane: ControlPlane, etcdmaint: PatientCommandLine, arguments: tuple[str, ...]
) -> None:
    """An empty variable of a script must not choose every object."""
    said = purge(etcdmaint, control_plane, *arguments, "--yes")
    assert said.code == 2, said.everything


@pytest.mark.parametrize("resource", ["namespaces", "no", "crd", "apiServerIPInfo"])
def test_what_takes_others_with_it_is_refused(
    control_plane: ControlPlane, etcdmaint: PatientCommandLine, resource: str
) -> None:
    said = purge(etcdmaint, control_plane, resource, "--yes")
    assert said.code == 2
    assert "cannot be purged" in one_sentence(said) or "no resource" in one_sentence(said)


def test_another_etcd_is_refused(
    control_plane: ControlPlane,
    etcdmaint: PatientCommandLine,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    other = etcd_cluster_factory(size=1)
    said = etcdmaint(
        *("storage", "purge", "events", "--yes", endpoints(other)),
        f"--kubeconfig={control_plane.kubeconfig()}",
    )
    assert said.code == 1
    assert "not proven" in one_sentence(said)


class TestWithThreeMembersAndAnEtcdForEvents:
    @pytest.fixture(scope="class")
    @staticmethod
    def servers(
        tmp_path_factory: pytest.TempPathFactory,
    ) -> Iterator[tuple[ControlPlane, EtcdCluster]]:
        folder = tmp_path_factory.mktemp("purge")
        with (
            EtcdCluster(folder / "main", size=3) as etcd,
            EtcdCluster(folder / "events", size=1) as events,
        ):
            override = f"--etcd-servers-overrides=/events#{events.client_urls[0]}"
            with ControlPlane(folder, etcd=etcd, extra_arguments=[override]) as plane:
                yield plane, events

    def test_events_in_an_etcd_of_their_own_are_purged(self, servers, etcdmaint) -> None:
        """Large clusters keep Events apart; that etcd has nothing else to prove whose it is."""
        plane, events = servers
        event = {"metadata": {"name": "e"}, "involvedObject": {"namespace": "default"}}
        event |= {"source": {"component": "acme"}}
        plane.api.request("POST", "/api/v1/namespaces/default/events", event)
        flags = (endpoints(events), f"--kubeconfig={plane.kubeconfig()}")
        said = etcdmaint("storage", "purge", "events", "--writer=acme", "--yes", *flags)
        assert "1 of 1 object of events was deleted" in said.out, said.everything

    def test_pods_are_deleted_while_a_member_is_down(self, servers, etcdmaint) -> None:
        plane, _ = servers
        pod = {"metadata": {"name": "a"}, "spec": {"containers": [{"name": "c", "image": "x"}]}}
        plane.api.request("POST", "/api/v1/namespaces/default/pods", pod)
        plane.etcd.followers()[0].stop()
        said = purge(etcdmaint, plane, "pods", "-A", "--yes")
        assert said.code == 0, said.everything
        assert "1 of 1 object of pods was deleted" in said.out
        assert said.err.count("Its room is not checked") == 1


def test_the_advice_of_diagnose_leads_from_a_full_etcd_to_one_that_works(
    tmp_path: Path,
    etcdmaint: PatientCommandLine,
    diagnose: Diagnose,
    etcd_cluster_factory: EtcdClusterFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=16 << 20)
    with ControlPlane(tmp_path, etcd=etcd) as plane:
        monkeypatch.setenv("KUBECONFIG", str(plane.kubeconfig()))
        path = "/api/v1/namespaces/default/events"

        def report(source: str) -> dict:
            event = {
                "metadata": {"generateName": "e-"},
                "involvedObject": {"namespace": "default"},
                "source": {"component": source},
                "message": "m" * 100_000,
            }
            return plane.api.request("POST", f"{path}?fieldManager={source}", event)

        report("before")
        fill_exactly(etcd, lambda _: report("acme"))
        full = diagnose(endpoints(etcd))
        commands = [shlex.split(command)[1:] for command in full.commands]
        assert [words[0] for words in commands] == ["storage", "rescue"], full.screen
        for words in commands:
            said = etcdmaint(*words, "--yes")
            assert said.code == 0, said.everything
        report("after")
        left = {each["source"].get("component") for each in plane.api.request("GET", path)["items"]}
        assert left & {"before", "acme", "after"} == {"before", "after"}
        checks = diagnose(endpoints(etcd)).checks
        assert (checks["Alarms"], checks["Space"]) == ("passed", "passed")


def test_encrypted_objects_are_counted_and_a_full_etcd_is_not_filled_further(
    tmp_path: Path, etcdmaint: PatientCommandLine, etcd_cluster_factory: EtcdClusterFactory
) -> None:
    quota = 12 << 20
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=quota)
    member = etcd.leader()
    (keys := tmp_path / "keys.json").write_bytes(document(entry([keyed("aesgcm", "k")], "secrets")))
    with ControlPlane(tmp_path / "plane", etcd=etcd, encryption_config=keys) as plane:

        def store(plural: str, name: str, size: int = 0, **metadata: object) -> None:
            body = {"metadata": {"name": name, **metadata}, "data": {"a": "abcd" * (size // 4)}}
            plane.api.request("POST", f"/api/v1/namespaces/default/{plural}", body)

        def purged(*arguments: str) -> tuple[Said, dict]:
            said = purge(
                etcdmaint, plane, *arguments, "-ndefault", "--yes", "-ojson", "--rate=1000"
            )
            return said, json.loads(said.out)

        store("secrets", "labelled", labels={"owner": "helm"})
        store("secrets", "plain")
        said, result = purged("secrets", "-l", "owner=helm")
        assert (said.code, result["matched"], result["encrypted"]) == (13, 0, 2)
        assert "--encryption-config" in said.err
        said, result = purged("secrets", "-l", "owner=helm", f"--encryption-config={keys}")
        assert (said.code, result["deleted"], result["encrypted"]) == (0, 1, 0)

        held = ["example.com/hold"]
        store("secrets", "held", finalizers=held)
        store("configmaps", "plain")
        store("configmaps", "spare", labels={"spare": "yes"})
        number = fill_exactly(
            etcd, lambda each: store("configmaps", f"c-{each}", 100_000, finalizers=held), 0.5
        )

        # Under NOSPACE, whether the value can be read or not.
        etcd.leader().gateway.post(
            "/v3/maintenance/alarm",
            {"action": "ACTIVATE", "memberID": str(member.status().member_id), "alarm": "NOSPACE"},
        )
        for plural, blocked in (("secrets", 1), ("configmaps", number)):
            said, result = purged(plural, *(["-l", "!spare"] if plural == "configmaps" else []))
            ((reason, count),) = result["failed"].items()
            assert (said.code, result["deleted"], count) == (1, 1, blocked)
            assert "Raise --quota-backend-bytes" in reason
        said = purge(etcdmaint, plane, "configmaps", "-ndefault", "--yes")
        assert said.everything.count("Raise --quota-backend-bytes") == 1
        etcd.etcdctl("alarm", "disarm")

        said, result = purged("configmaps")
        ((reason, count),) = result["failed"].items()
        assert (said.code, result["waiting"], count) == (1, 0, number)
        assert "--history" in reason
        said, result = purged("configmaps", "--history=1s")
        assert (said.code, result["waiting"]) == (0, number), said.everything
        assert member.status().db_size < 0.95 * quota


def test_a_compaction_during_a_purge_copies_few_of_the_objects_that_are_left(
    tmp_path, etcdmaint, etcd_cluster_factory
):
    quota, path = 16 << 20, "/api/v1/namespaces/default/configmaps"
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=quota, extra_arguments=unscaled())
    member = etcd.leader()
    with ControlPlane(tmp_path, etcd=etcd) as plane:
        body = {"metadata": {"generateName": "c-"}, "data": {"a": "x" * 50_000}}
        for _ in range(int(0.7 * quota / 51_200)):
            plane.api.request("POST", path, body)
        member.gateway.compact(before := member.status().revision)
        etcd.etcdctl("defrag", "--command-timeout=60s")
        said = purge(etcdmaint, plane, "cm", "-ndefault", "--yes", "--rate=1000")
        assert said.code == 0, said.everything
        # As the regular compactor does, five minutes after the first half.
        member.gateway.compact((before + member.status().revision) // 2)
        assert member.status().db_size < 0.9 * quota


@pytest.mark.timeout(900)
@pytest.mark.parametrize("version", ["3.7", "3.6.5"])
def test_objects_with_finalizers_are_purged_from_an_etcd_without_headroom(
    version: str,
    tmp_path: Path,
    etcdmaint: PatientCommandLine,
    etcd_cluster_factory: EtcdClusterFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # No batch limit scales the copy of a single leaf, which must be a small part of the last few percent.
    quota, path = 64 << 20, "/api/v1/namespaces/default/configmaps"
    etcd = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=quota)
    member = etcd.leader()
    with ControlPlane(tmp_path, etcd=etcd) as plane:
        metadata = {"generateName": "c-", "labels": {"a": "b"}, "finalizers": ["example.com/hold"]}
        # As the regular compactor would. So near the quota, each revision of the start-up can cost a step.
        member.gateway.compact(member.status().revision)
        others = (0.8 * quota - member.status().db_size) // 61_440
        plant(etcd, [(b"/other/%d" % n, b"x" * 60_000) for n in range(int(others))])
        body = {"metadata": metadata, "data": {"a": "x" * 30_000}}
        fill_exactly(etcd, lambda _: plane.api.request("POST", path, body), 0.925)
        arguments = ("cm", "-ndefault", "-la=b", "--yes", "--rate=1000", "--history=1s")

        with monkeypatch.context() as impatient:
            impatient.setattr(room, "_REMOVAL_PATIENCE_SECONDS", 0.5)
            said = purge(etcdmaint, plane, *arguments)
        assert said.code == 1, said.everything
        assert "Check that the controller of their finalizers runs" in said.out

        def remove_finalizers() -> None:
            """Stand in for their controller. Raises if etcd refuses a write."""
            is_last = False
            while not is_last:
                # The API server ends a watch whose reader falls behind, so this one lists.
                is_last = ended.wait(0.2)
                connection, headers = plane.api.connection()
                only = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
                connection.request(
                    "GET", f"{path}?labelSelector=a", headers={**headers, "Accept": only}
                )
                with closing(connection), connection.getresponse() as listed:
                    found = [each["metadata"] for each in json.load(listed)["items"] or ()]
                for name in (each["name"] for each in found if "deletionTimestamp" in each):
                    released = plane.api.request("GET", f"{path}/{name}")
                    released["metadata"]["finalizers"] = []
                    plane.api.request("PUT", f"{path}/{name}", released)

        ended = threading.Event()
        with ThreadPoolExecutor() as pool:
            controller = pool.submit(remove_finalizers)
            try:
                said = purge(etcdmaint, plane, *arguments)
            finally:
                ended.set()
            controller.result()
        assert said.code == 0, said.everything
        assert not plane.api.request("GET", f"{path}?labelSelector=a")["items"]
        assert "`etcdmaint defrag`" in said.err
        assert said.err.count("waiting for a compaction") < 8, "the portions grow"
        assert member.status().db_size < 0.99 * quota
        plane.api.request("POST", path, {"metadata": {"name": "no-alarm"}})


def test_owners_are_deleted_only_as_fast_as_etcd_has_room_for_their_pods(
    tmp_path: Path,
    etcdmaint: PatientCommandLine,
    etcd_cluster_factory: EtcdClusterFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    quota = 12 << 20
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=quota)
    member = etcd.leader()
    jobs, pods = "/apis/batch/v1/namespaces/default/jobs", "/api/v1/namespaces/default/pods"
    spec = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "x"}]}
    with ControlPlane(tmp_path, etcd=etcd, controllers=True) as plane:
        plane.kubectl("create", "serviceaccount", "default", check=False)

        def create_job_and_pod(number: int) -> None:
            name = f"j-{number}"
            job = {
                "metadata": {"name": name},
                "spec": {"suspend": True, "template": {"spec": spec}},
            }
            uid = plane.api.request("POST", jobs, job)["metadata"]["uid"]
            owner = {"apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": uid}
            metadata = {
                "name": name,
                "ownerReferences": [owner],
                "annotations": {"a": "x" * 100_000},
            }
            plane.api.request("POST", pods, {"metadata": metadata, "spec": spec})

        number = fill_exactly(etcd, create_job_and_pod, 0.55)
        said = purge(etcdmaint, plane, "jobs", "-A", "--yes")
        assert said.code == 1, said.everything
        assert f"{number} could not be deleted: etcd has no room" in said.out
        asked = []
        monkeypatch.setattr(console, "confirm", lambda question: asked.append(question) is None)
        said = purge(etcdmaint, plane, "jobs", "-A", "--history=1s")
        assert said.code == 0, said.everything
        assert asked[0].startswith("Delete them? It takes at least ")
        assert asked[0].endswith("after a wait of 1s")
        wait_until(lambda: not plane.api.request("GET", pods)["items"], "the Pods are gone", 120.0)
        assert member.status().db_size < 0.95 * quota


def test_who_may_not_delete_is_told_at_once(
    control_plane: ControlPlane, namespace: str, etcdmaint: PatientCommandLine
) -> None:
    """As in the operator's Pod, whose account may read, and no more."""
    # More than the refusals after which it ends, and the requests that are under way then.
    create(control_plane, namespace, 60)
    control_plane.kubectl(
        *(
            "create",
            "clusterrolebinding",
            f"{namespace}-view",
            "--clusterrole=view",
            "--user=reader",
        )
    )
    reading = {"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]}
    wait_allowed(control_plane, "reader", reading)
    said = etcdmaint(
        *("storage", "purge", "cm", "-n", namespace, "--yes", "--rate=1000"),
        *(endpoints(control_plane.etcd), f"--kubeconfig={control_plane.kubeconfig('reader')}"),
    )
    assert said.code == 1
    # A busy machine gets to print its progress first.
    (error,) = (line for line in said.err.splitlines() if not line.startswith("tried "))
    assert 'User "reader" cannot delete resource "configmaps"' in error
    assert len(names(control_plane, namespace)) >= 60


def test_where_etcd_is_out_of_reach_the_api_server_tells_what_it_knows(
    control_plane: ControlPlane, etcdmaint: PatientCommandLine
) -> None:
    flags = ("--from-apiserver", f"--kubeconfig={control_plane.kubeconfig()}")

    def counted() -> dict:
        said = etcdmaint("storage", "scan", *flags, "-o", "json")
        if said.code:
            return {}
        rows = {row["resource"]: row for row in json.loads(said.out)["resources"]}
        row: dict = rows.get("clusterroles.rbac.authorization.k8s.io", {"values": 0})
        return row if row["values"] >= 7 and row["bytes"] else {}

    # It counts once a minute. These objects are as old as the server, so it has usually done so.
    wait_until(counted, "the API server has counted", 150.0)
    said = etcdmaint("storage", "scan", *flags)
    assert "These are the API server's own figures" in said.out
    assert "The database's file has" in said.out
    said = etcdmaint("storage", "scan", *flags, "--by=namespace")
    assert said.code == 2
    assert "cannot be used with --from-apiserver" in one_sentence(said)
