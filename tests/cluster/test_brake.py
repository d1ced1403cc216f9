"""The admission policy for brakes and `etcdmaint brake`, on a real API server."""

import json
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from etcdmaint.api.brake import NEVER_BRAKED, Brake, BrakeScope
from tests.cluster import chart
from tests.cluster.flooding import BRAKES, OPERATOR, PATHS, REPORTS, Scene, body_of
from tests.cluster.operators import until
from tests.etcd.commandline import PatientCommandLine, endpoints
from tests.etcd.protecting import is_full

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    listed = f"--set=brake.resources={{{REPORTS},secrets}}"
    with Scene(tmp_path_factory.mktemp("brake"), 32 << 20, listed) as scene:
        yield scene


@pytest.fixture
def scene(cluster):
    yield cluster
    cluster.plane.api.request("DELETE", BRAKES)
    until(lambda: cluster.scanner.create(REPORTS) == 201, "no brake is in force")


@pytest.fixture
def command(capsys, monkeypatch):
    return PatientCommandLine(capsys, monkeypatch)


@pytest.fixture
def brake(scene, command):
    return lambda *words: command("brake", *words, scene.kubeconfig)


def wire(scope, seconds=300, **more):
    until = datetime.now(UTC) + timedelta(seconds=seconds)
    return Brake(scope.name, scope, until, **more).to_wire()


def test_a_brake_denies_only_new_objects_of_its_scope_and_says_how_to_lift_it(scene, brake):
    scanner = scene.scanner
    assert scanner.create(REPORTS, name="earlier") == 201
    earlier = json.loads(scanner.message)

    done = brake(REPORTS, "-n", "scanner", "--manager=scanner", "--reason=Ask the platform team.")

    assert done.code == 0, done
    (stored,) = scene.brakes()
    assert scanner.create(REPORTS) == 403
    assert (
        f"denies new {REPORTS} until {stored['spec']['until']}. Ask the platform team. An administrator can "
        f"lift it: kubectl delete etcdbrake {stored['metadata']['name']}"
    ) in scanner.message
    path = PATHS[REPORTS].format("scanner") + "/earlier"
    assert scanner.send("PUT", path, earlier | {"results": "changed"}) == 200
    assert scanner.send("DELETE", path) == 200
    assert scanner.create(REPORTS, "shop") == 201
    assert scanner.create(REPORTS, manager="another") == 201
    assert scanner.create("configmaps") == 201
    assert [row["state"] for row in json.loads(brake("-o", "json").out)["brakes"]] == ["InForce"]

    assert brake(REPORTS, "-n", "scanner", "--manager=scanner", "--for=3h").code == 0
    (extended,) = scene.brakes()
    assert extended["spec"]["until"] > stored["spec"]["until"]
    assert "There is no brake" in brake(REPORTS, "-n", "shop", "--lift").out
    assert "is lifted" in brake(REPORTS, "--lift").out
    assert scene.brakes() == []


def test_a_brake_by_user_covers_both_apis_for_events_and_spares_another_user(scene, brake):
    assert brake("ev", "--user=scanner").code == 0
    event = {
        "metadata": {"generateName": "e-"},
        "eventTime": "2026-01-01T00:00:00.000000Z",
        "regarding": {"namespace": "scanner"},
        "reportingController": "example.com/scan",
        **dict.fromkeys(("reportingInstance", "action", "reason"), "Scan"),
        "type": "Normal",
    }
    for client, status in ((scene.scanner, 403), (scene.shop, 201)):
        assert client.create("events") == status
        assert (
            client.send("POST", "/apis/events.k8s.io/v1/namespaces/scanner/events", event) == status
        )


def test_a_brake_ends_without_an_operator_whatever_time_the_client_states(scene, brake):
    assert brake(REPORTS, "-A").code == 0
    late = {"generateName": "late-", "creationTimestamp": "2999-01-01T00:00:00Z"}
    assert scene.scanner.create(REPORTS, **late) == 403
    soon = wire(BrakeScope(REPORTS), seconds=2)
    scene.plane.api.request("PATCH", f"{BRAKES}/{soon['metadata']['name']}", {"spec": soon["spec"]})

    until(lambda: scene.scanner.create(REPORTS) == 201, "the brake ends")

    assert datetime.now(UTC) >= datetime.fromisoformat(soon["spec"]["until"])
    assert "Ended" in brake().out


def test_no_brake_applies_to_what_a_cluster_needs(scene, brake):
    for resource in ("leases.coordination.k8s.io", "serviceaccounts", "etcdbrakes.etcdmaint.io"):
        scene.plane.api.request("POST", BRAKES, wire(BrakeScope(resource)))
    assert brake("configmaps", "-A").code == 0
    scanner, named = scene.scanner, {"metadata": {"generateName": "needed-"}}

    assert scanner.create("configmaps") == 403
    assert scanner.create("configmaps", name="kube-root-ca.crt") == 201
    assert scanner.create("configmaps", "kube-system") == scanner.create("configmaps", "sys") == 201
    assert scanner.send("POST", "/apis/coordination.k8s.io/v1/namespaces/shop/leases", named) == 201
    assert scanner.send("POST", "/api/v1/namespaces/shop/serviceaccounts", named) == 201


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        (["pods", "-A"], "a cluster needs them"),
        (["secrets", "-n", "kube-system"], "no brake applies in kube-system"),
        (["secrets", "-n", "sys"], "no brake applies in sys"),
        (["secrets"], "--all-namespaces"),
        (["things.example.com", "-A"], "not served"),
        (["pv", "-n", "shop"], "in no namespace"),
        (["secrets", "-n", "scaner"], "no Namespace 'scaner'"),
        (["secrets", "--user=system:serviceaccount:shop:nosuch"], "no ServiceAccount 'nosuch'"),
        (["secrets", "--user=USER"], "system:serviceaccount:NAMESPACE:NAME"),
        (["--lift"], "RESOURCE"),
    ],
)
def test_a_brake_that_would_deny_nothing_or_everyone_by_mistake_is_refused(
    scene, brake, words, cause
):
    done = brake(*words)
    assert (done.code, scene.brakes()) == (2, [])
    assert cause in done.err


def test_admission_keeps_the_operator_to_the_listed_resources_and_tenants_out(scene):
    operator, narrow = scene.client(OPERATOR), BrakeScope(REPORTS, "scanner")
    persons = wire(BrakeScope("secrets", "shop"))
    scene.plane.api.request("POST", BRAKES, persons)
    held = wire(narrow, automatic=True)
    held["metadata"]["finalizers"] = ["example.com/stay"]
    for refused in (
        wire(BrakeScope("jobs.batch", "scanner"), automatic=True),
        wire(BrakeScope(REPORTS), automatic=True),
        wire(BrakeScope("secrets", "scanner", manager="scanner"), automatic=True),
        wire(narrow, seconds=700, automatic=True),
        wire(narrow),
        held,
    ):
        assert operator.send("POST", BRAKES, refused) == 403, refused
        assert "etcdmaint-brake-limits" in operator.message
    assert operator.send("DELETE", f"{BRAKES}/{persons['metadata']['name']}") == 403
    assert operator.send("POST", BRAKES, wire(narrow, automatic=True)) == 201
    assert operator.send("PUT", f"{BRAKES}/{narrow.name}", json.loads(operator.message)) == 403
    assert operator.send("DELETE", f"{BRAKES}/{narrow.name}") == 200
    assert scene.scanner.send("POST", BRAKES, wire(narrow)) == 403


@pytest.mark.parametrize(
    ("value", "cause"),
    [
        ("brake.resources={pods}", "never braked"),
        ("brake.resources={roles.rbac.authorization.k8s.io}", "never braked"),
        ("brake.resources={jobs}", "such as jobs.batch"),
        ("brake.duration=30s", "from 1m to 24h"),
    ],
)
def test_the_chart_refuses_a_list_that_would_not_work(tmp_path, value, cause):
    assert (
        cause
        in chart.template(
            tmp_path, "--set=brake.enabled=true", f"--set={value}", check=False
        ).stderr
    )


def test_the_policy_and_the_advice_exclude_the_same_resources():
    excluded = yaml.safe_load((chart.CHART / "files/never-braked.yaml").read_text())
    assert excluded == {group: list(resources) for group, resources in NEVER_BRAKED.items()}


def test_a_rescue_with_a_brake_ends_above_90_percent_but_only_once(cluster, command):
    """It fills the etcd of this file, so it comes last."""
    scene = cluster
    etcd, rescue = scene.etcd, ("rescue", "--yes", endpoints(scene.etcd))
    with_brake = (*rescue, scene.kubeconfig, f"--brake={REPORTS}", "--brake-namespace=scanner")

    def fill_with_history():
        body = body_of("configmaps", "shop", 100_000, name="churn")
        scene.shop.send("POST", PATHS["configmaps"].format("shop"), body)
        while not is_full(etcd):
            body = body_of("configmaps", "shop", 100_000, name="churn")
            scene.shop.send("PUT", PATHS["configmaps"].format("shop") + "/churn", body)

    scene.fill_quickly(0.78)
    scene.fill(0.915)
    fill_with_history()
    assert (
        f"rescue --brake={REPORTS} --brake-namespace=scanner"
        in command("brake", REPORTS, "-n", "scanner", scene.kubeconfig).err
    )
    # The member forgets those bursts, which would count as the other clients' usual writes.
    etcd.members[0].kill()
    etcd.members[0].start()
    assert command(*rescue).code == 4

    done = command(*with_brake)

    assert done.code == 0, done
    assert etcd.members[0].status().db_size > 0.9 * scene.quota
    assert (scene.scanner.create(REPORTS), scene.shop.create(REPORTS, "shop")) == (403, 201)
    fill_with_history()
    assert (
        "rescue --brake=configmaps --brake-namespace=shop --brake-user=USER"
        in command("diagnose", endpoints(etcd)).out
    )
    again = command(*with_brake)
    assert again.code == 4
    assert "etcd has filled up under the brake" in again.out
    assert command("brake", REPORTS, "--lift", scene.kubeconfig).code == 0
    assert scene.brakes() == []
