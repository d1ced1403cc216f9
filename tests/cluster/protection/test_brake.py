"""The admission policy for brakes and `etcdmaint brake`, on a real API server."""

import asyncio
import json
import shlex
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from etcdmaint.api.custom_resources.brake import NEVER_BRAKED, Brake, BrakeScope
from etcdmaint.handlers.protection.ended_brakes import count_ended
from etcdmaint.kube.auth.access import load_access
from etcdmaint.kube.client import KubeApi
from etcdmaint.protection.brakes.objects import delete_if_ended
from tests.cluster import chart
from tests.cluster.flooding import BRAKES, OPERATOR, PATHS, REPORTS, Scene
from tests.cluster.operators import until
from tests.etcd.commandline import PatientCommandLine, endpoints

pytestmark = pytest.mark.cluster

LISTED = f"--set=brake.resources={{{REPORTS},secrets}}"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Scene(tmp_path_factory.mktemp("brake"), 32 << 20, LISTED) as scene:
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


def names(scene):
    return {each["metadata"]["name"] for each in scene.brakes()}


def asked(scene, user, function, *arguments, **options):
    async def ask():
        api = KubeApi(await load_access(str(scene.plane.kubeconfig(user)), ""), **options)
        try:
            return await function(api, *arguments)
        finally:
            await api.close()

    return asyncio.run(ask())


def warnings_for(scene, spec, **metadata):
    manifest = wire(BrakeScope(REPORTS))
    manifest["spec"] |= spec
    manifest["metadata"] |= metadata
    words = ("create", "--dry-run=server", "--filename=-")
    return scene.plane.kubectl(*words, stdin=json.dumps(manifest)).stderr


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


def test_the_printed_command_lifts_only_the_brake_that_it_was_printed_for(scene, brake, command):
    scope = BrakeScope(REPORTS, "scanner")
    automatic = wire(scope, automatic=True)
    automatic["metadata"]["name"] = "auto-reports"
    narrower = wire(BrakeScope(REPORTS, "scanner", user="shop"))
    for each in (automatic, narrower):
        scene.plane.api.request("POST", BRAKES, each)
    before = names(scene)
    said = json.loads(brake(REPORTS, "-n", "scanner", "-o", "json").out)["messages"]
    _, *words = shlex.split(said[1].removeprefix("To lift it earlier: "))
    assert scene.kubeconfig in words

    done = command(*words)

    assert names(scene) == before
    assert "EtcdBrake auto-reports still denies" in done.out
    assert f"There is no EtcdBrake {scope.name}" in command(*words).out
    assert names(scene) == before


def test_ended_brakes_are_counted_by_the_operator_and_deleted_by_a_person(scene, brake):
    ended = [wire(BrakeScope(REPORTS, f"team-{number}"), -60) for number in range(2)]
    in_force = wire(BrakeScope(REPORTS, "shop"))
    operators = wire(BrakeScope(REPORTS, "scanner"), -60, automatic=True)
    for each in (*ended, in_force, operators):
        scene.plane.api.request("POST", BRAKES, each)

    assert asked(scene, OPERATOR, count_ended) == 2
    answers = []
    assert asked(scene, "shop", count_ended, observe=lambda *seen: answers.append(seen[2])) == 0
    assert answers == [201], "without the right, it sends no request that is refused"
    for offer in (brake(), brake(REPORTS, "-n", "shop")):
        assert "2 EtcdBrakes have ended" in offer.err
        assert "etcdmaint brake --delete-ended" in offer.err
    assert brake("--delete-ended", "--dry-run").out.count("would be deleted") == 2
    assert len(names(scene)) == 4
    assert not asked(scene, "admin", delete_if_ended, in_force["metadata"]["name"])

    assert brake("--delete-ended").out.count("is deleted") == 2

    assert names(scene) == {each["metadata"]["name"] for each in (in_force, operators)}
    assert asked(scene, OPERATOR, count_ended) == 0
    assert brake().err == ""


def test_kubectl_warns_of_a_brake_that_denies_more_than_it_seems_to(scene):
    everyone = "denies every client, in all namespaces"
    until(lambda: everyone in warnings_for(scene, {}, namespace="scanner"), "it warns")
    assert everyone in warnings_for(scene, {"namespace": None})
    assert "rollback" in warnings_for(scene, {"resource": "secrets", "namespace": "shop"})
    assert warnings_for(scene, {"resource": "secrets", "user": "shop"}) == ""
    assert warnings_for(scene, {"namespace": "shop"}) == ""


def test_a_brake_on_secrets_blocks_a_helm_rollback_and_says_so_before(scene, brake, tmp_path):
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: empty, version: 1.0.0}")

    def helm(*words):
        where = {"folder": tmp_path / "home", "kubeconfig": scene.plane.kubeconfig()}
        return chart.helm(*words, "--namespace=shop", check=False, **where)

    assert helm("install", "app", str(tmp_path)).returncode == 0
    assert "helm rollback" in brake("secrets", "-n", "shop", "--dry-run").err
    assert "helm" not in brake("secrets", "-n", "shop", "--user=shop").err
    assert helm("rollback", "app", "1").returncode == 0
    assert "helm rollback" in brake("secrets", "-n", "shop").err
    assert "An EtcdBrake keeps" in helm("rollback", "app", "1").stderr


def test_a_policy_that_is_kept_to_named_resources_brakes_those_and_no_other(scene, brake):
    def install(*values):
        manifests = chart.rendered(scene.folder, "--set=brake.enabled=true", LISTED, *values)
        policies = chart.of_kind(manifests, "ValidatingAdmissionPolicy")
        scene.plane.apply("\n---\n".join(map(json.dumps, policies)))

    stored = wire(BrakeScope("configmaps", "scanner"))
    scene.plane.api.request("POST", BRAKES, stored)
    until(lambda: scene.scanner.create("configmaps") == 403, "the brake is in force")
    install("--set=brake.policyResources={events}")
    try:
        until(lambda: scene.scanner.create("configmaps") == 201, "the policy is narrowed")
        assert "NotEnforced" in brake().out
        # No denial of the dry run says that it is in force.
        assert scene.client("admin").send("POST", f"{BRAKES}?dryRun=All", stored) == 409
        until(lambda: "denies nothing" in warnings_for(scene, {"resource": "services"}), "it warns")
        refused = brake("configmaps", "-n", "shop")
        assert (refused.code, "brake.policyResources" in refused.err) == (2, True)
        for resource in ("events", REPORTS):
            assert brake(resource, "-n", "scanner").code == 0
            assert scene.scanner.create(resource) == 403
    finally:
        install()
        until(lambda: scene.scanner.create("configmaps") == 403, "the policy covers all again")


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
        (["secrets", "-A", "--name=mine"], "needs --lift"),
        (["secrets", "--delete-ended"], "cannot be given with a RESOURCE"),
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
        ("brake.policyResources={jobs}", "brake.policyResources: jobs is no core resource"),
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


def test_a_rescue_with_a_brake_ends_above_90_percent_but_only_once(cluster, command, diagnose):
    """It fills the etcd of this file, so it comes last."""
    scene = cluster
    etcd, rescue = scene.etcd, ("rescue", "--yes", endpoints(scene.etcd))
    with_brake = (*rescue, scene.kubeconfig, f"--brake={REPORTS}", "--brake-namespace=scanner")

    scene.fill_quickly(0.78)
    scene.fill(0.915)
    scene.fill_with_history()
    assert (
        f"rescue --brake={REPORTS} --brake-namespace=scanner"
        in command("brake", REPORTS, "-n", "scanner", scene.kubeconfig).err
    )
    assert command(*rescue).code == 4

    done = command(*with_brake)

    assert done.code == 0, done
    assert etcd.members[0].status().db_size > 0.9 * scene.quota
    assert (scene.scanner.create(REPORTS), scene.shop.create(REPORTS, "shop")) == (403, 201)
    scene.fill_with_history()
    advice = "rescue --brake=configmaps --brake-namespace=shop --brake-user=USER"
    assert advice in diagnose(endpoints(etcd)).screen
    again = command(*with_brake)
    assert again.code == 4
    assert "etcd has filled up under the brake" in again.out
    assert command("brake", REPORTS, "--lift", scene.kubeconfig).code == 0
    assert scene.brakes() == []
