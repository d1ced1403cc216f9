"""An etcd in a StatefulSet, through the real API server, kubelet and containerd."""

import json
import re
from contextlib import ExitStack
from datetime import UTC, datetime

import pytest

from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.defrag.member.stored_turns import TURNS_KEY, encode
from tests.controlplane.processes import wait_until
from tests.node import steps
from tests.node.node import ROOT
from tests.node.statefulsets import NAMESPACE, PASSWORD, WHERE, EtcdSet
from tests.node.steps import MIB

pytestmark = [pytest.mark.node, pytest.mark.timeout(900)]

SHAPES = ("password", "tls", "probe")
OPERATOR = ("etcdmaint", f"--namespace={steps.NAMESPACE}")
GUIDE = (ROOT / "docs" / "how-to" / "etcd-in-pods.md").read_text()


@pytest.fixture(scope="module")
def sets(connected):
    connected.wait_for_controllers()
    made = {shape: EtcdSet(connected, shape) for shape in SHAPES}
    try:
        yield {shape: each.start() for shape, each in made.items()}
    finally:
        connected.run("kubectl", "delete", "namespace", NAMESPACE, timeout=300.0)
        volumes = (name for each in made.values() for name in each.names)
        connected.run("kubectl", "delete", "--ignore-not-found", "pv", *volumes)


def fragment(etcd):
    etcd.fill(3 * MIB, 10 * MIB)
    wait_until(lambda: min(etcd.sizes()) > 12 * MIB, "every member has free pages", 60.0)


@pytest.mark.parametrize("shape", SHAPES)
def test_one_command_defragments_it(sets, shape):
    fragment(etcd := sets[shape])
    said = etcd.etcdmaint("defrag", "--all")
    assert max(etcd.sizes()) < 8 * MIB
    assert "states 1Mi, but may share its disk" in said.stderr
    assert PASSWORD not in said.stdout + said.stderr


def test_the_guides_diagnosis_needs_only_the_rights_that_are_named(sets, node):
    config = json.loads(node.run("kubectl", "config", "view", "--raw", "-ojson").stdout)
    config["users"][0]["user"]["as"] = "paged"
    (file := sets["tls"].folder / "paged.conf").write_text(json.dumps(config))

    def grant(name, *rule):
        node.run("kubectl", "create", "role", WHERE, name, *rule)
        node.run("kubectl", "create", "rolebinding", WHERE, name, f"--role={name}", "--user=paged")

    grant("pods", "--verb=get,list", "--resource=statefulsets,pods")
    grant("secret", "--verb=get", "--resource=secrets", "--resource-name=tls")
    grant("as-for-kubectl", "--verb=create", "--resource=pods/portforward")
    said = sets["tls"].etcdmaint("status", f"--kubeconfig={file}", check=False)
    assert "you lack the right to get pods/portforward in namespace apps" in said.stderr
    grant("websocket", "--verb=get", "--resource=pods/portforward")
    said = node.follow("Diagnose it", GUIDE.replace("milvus/etcd", f"apps/tls --kubeconfig={file}"))
    assert re.search(r"Checks: \d\d passed", said), said


def defragmentations(etcd, name):
    """When the present container began each one, by etcd's own log."""
    lines = etcd.node.run("kubectl", "logs", WHERE, name).stdout.splitlines()
    begun = (json.loads(each) for each in lines if '"msg":"defragmenting"' in each)
    return [datetime.fromisoformat(each["ts"]) for each in begun]


@pytest.mark.parametrize("victim", ["next", "in flight"])
def test_a_deleted_pod_blocks_no_second_member_and_loses_no_write(sets, node, tmp_path, victim):
    etcd, log, written = sets["tls"], tmp_path / "defrag", tmp_path / "written"
    etcd.wait_until_ready()
    etcd.fill(3 * MIB, 0)
    etcd.etcdctl("del", "--prefix", "count/")
    (stop := etcd.folder / "stop").unlink(missing_ok=True)
    containers = {p["metadata"]["name"]: p["status"]["containerStatuses"][0] for p in etcd.pods()}
    began = datetime.now(UTC)

    def says(words):
        return wait_until(lambda: re.search(words, log.read_text()), f"it says {words}", 120.0)

    def throttle(rate):
        for each in containers.values():
            node.throttle_container(each, rate)

    with ExitStack() as stack:
        stack.callback(lambda: print(log.read_text()))
        stack.enter_context(
            node.begin(*etcd.client("count"), output=stack.enter_context(written.open("w")))
        )
        stack.callback(stop.touch)
        # A new Pod stays Pending.
        node.run("kubectl", "cordon", "node1")
        command = ("etcdmaint", "defrag", "--all", "--wait=4m", etcd.flag)
        throttle(300_000)
        run = stack.enter_context(node.begin(*command, output=stack.enter_context(log.open("w"))))
        stack.callback(node.run, "kubectl", "uncordon", "node1")
        first = says(r"(tls-\d) \(1 of 3")[1]
        wait_until(
            lambda: any(at > began for at in defragmentations(etcd, first)), "etcd has begun", 60.0
        )
        others = [name for name in etcd.names if name != first]
        del containers[deleted := first if victim == "in flight" else others[0]]
        node.run("kubectl", "delete", "pod", WHERE, deleted, "--grace-period=1")
        throttle(0)
        says(f"{deleted} stopped answering|Pod {deleted} ")
        status = etcd.etcdmaint("status", check=False).stderr
        assert f"etcd is stopped: Pod {deleted} is Pending" in status
        count = len(written.read_text())
        wait_until(lambda: len(written.read_text()) > count, "etcd takes writes meanwhile", 60.0)
        back = datetime.now(UTC)
        node.run("kubectl", "uncordon", "node1")
        code = run.wait(300)
        etcd.wait_until_ready()
    later = [at for name in others for at in defragmentations(etcd, name) if at > began]
    assert all(at > back for at in later)
    assert (code, len(later)) == ((0, 2) if victim == "next" else (1, 0))
    stored = etcd.etcdctl("get", "--prefix", "--keys-only", "count/").stdout.split()
    assert set(written.read_text().split()) <= set(stored)


def restarts(etcd):
    return [pod["status"]["containerStatuses"][0]["restartCount"] for pod in etcd.pods()]


def test_one_command_rescues_a_full_etcd_that_its_probe_restarts(sets, node):
    before = max(restarts(etcd := sets["probe"]))
    node.run(*etcd.client("history"))
    wait_until(lambda: min(restarts(etcd)) > before, "the kubelet restarts all", 240.0, pause=1.0)
    assert "NOSPACE is disarmed" in etcd.etcdmaint("rescue", "--yes").stdout
    etcd.wait_until_ready()
    etcd.etcdctl("put", "after", "the rescue")
    assert max(etcd.sizes()) < 8 * MIB


def test_the_printed_commands_rescue_it_where_the_probe_leaves_no_time(sets, node):
    etcd = sets["probe"]
    template = node.get("statefulset", WHERE, "probe")["spec"]["template"]
    # Under NOSPACE, only a measured rate refuses a defragmentation.
    turn = PastTurn(member_id=1, size=500_000_000, seconds=10.0, finished_at=datetime.now(UTC))
    etcd.etcdctl("put", TURNS_KEY.decode(), encode([turn]).decode())
    node.run(*etcd.client("history"))
    # It stands for gigabytes of live data.
    said = etcd.etcdmaint("rescue", "--yes", "--max-turn=1ms", check=False)
    commands = re.findall(r"(?m)^   ((?:kubectl|#) .*)", said.stderr)
    assert (said.returncode, len(commands)) == (1, 4), said
    for command in commands:
        node.run("sh", "-c", command, timeout=500.0)
        if command.startswith("# Run this rescue again"):
            etcd.etcdmaint("rescue", "--yes")
            assert not any("livenessProbe" in pod["spec"]["containers"][0] for pod in etcd.pods())
    node.run("kubectl", "rollout", "status", WHERE, "statefulset/probe", timeout=300.0)
    etcd.wait_until_ready()
    etcd.etcdctl("put", "after", "the rescue")
    assert node.get("statefulset", WHERE, "probe")["spec"]["template"] == template


@pytest.fixture(scope="module")
def operator(sets, connected):
    """It has the value that `connect` prints, and the Pods' names in place of a DNS server."""

    def resolve(aliases):
        patch = json.dumps({"spec": {"template": {"spec": {"hostAliases": aliases}}}})
        connected.run(
            "kubectl", "patch", "deployment", *OPERATOR, "--type=merge", f"--patch={patch}"
        )

    value = re.search(r"--set '(.*?)'", sets["tls"].etcdmaint("connect", "-oyaml").stderr)[1]
    upgrade = ("helm", "upgrade", *OPERATOR, "deploy/chart/etcdmaint", "--reuse-values")
    connected.run(*upgrade, "--set", value, timeout=400.0)
    resolve([alias for each in sets.values() for alias in each.aliases])
    connected.run("kubectl", "rollout", "status", "deployment", *OPERATOR, timeout=400.0)
    yield
    resolve(None)


@pytest.mark.usefixtures("operator")
@pytest.mark.parametrize("shape", SHAPES)
def test_the_operator_defragments_it_after_connect(sets, node, shape):
    fragment(etcd := sets[shape])
    etcd.etcdmaint("connect", "--policy", *["--allow-plaintext-password"] * (shape == "password"))
    node.apply(
        {
            "apiVersion": "etcd-operator.cozystack.io/v1alpha2",
            "kind": "EtcdDefrag",
            "metadata": {"name": shape, "namespace": NAMESPACE},
            "spec": {
                "clusterRef": {"kind": "EtcdConnection", "name": shape},
                "rule": {"all": True},
            },
        }
    )
    node.run(
        "kubectl",
        "wait",
        WHERE,
        "--for=condition=Complete",
        "--timeout=3m",
        f"edf/{shape}",
        timeout=200.0,
    )
    assert max(etcd.sizes()) < 8 * MIB
    assert {each["metadata"]["name"] for each in node.get("secrets", WHERE)["items"]} == set(SHAPES)


def test_connect_keeps_what_a_person_has_set_and_the_connection_of_another_etcd(sets, node):
    etcd, patch = sets["probe"], ("kubectl", "patch", WHERE, "ec/probe", "--type=merge", "--patch")
    etcd.etcdmaint("connect")
    node.run(*patch, json.dumps({"spec": {"volumeSize": "9Gi", "maxTurn": "5m"}}))
    said = etcd.etcdmaint("connect")
    assert "apps/probe unchanged" in said.stdout
    assert "stays 5m, but the liveness probe allows only 21s" in said.stderr
    other = node.get("ec", WHERE, "probe") | {"metadata": {"name": "probe", "namespace": NAMESPACE}}
    node.run("kubectl", "delete", WHERE, "ec/probe")
    node.apply(other | {"spec": {"endpoints": sets["password"].urls}, "status": {}})
    assert "may describe another etcd" in etcd.etcdmaint("connect", check=False).stderr
