"""Full etcds that crash-loop under the kubelet's default back-off, side by side on a node of their own."""

import json
import math
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.controlplane.processes import wait_until
from tests.node import machine
from tests.node.node import ROOT, Node
from tests.node.statefulsets import NAMESPACE, WHERE, EtcdSet
from tests.node.steps import MIB

pytestmark = [pytest.mark.node, pytest.mark.soak, pytest.mark.timeout(3600)]

GUIDE = ROOT / "docs" / "how-to" / "etcd-in-pods.md"


def containers(etcd):
    return [pod["status"]["containerStatuses"][0] for pod in etcd.pods()]


def crash(etcd, times, drift=0.0):
    """End each container so often. The back-offs are 0, 10, 20, 40, 80, 160 and then 300 s.

    Each Pod falls `drift` seconds behind the one before it. Without that, they end together.
    """
    ended = [{} for _ in etcd.names]

    def done():
        found, now = containers(etcd), time.monotonic()
        running = {
            index: each["containerID"].partition("//")[2]
            for index, each in enumerate(found)
            if "running" in each["state"]
        }
        for index, name in running.items() if drift or len(running) == etcd.size else ():
            count, first = len(ended[index]), [*ended[0].values(), math.inf]
            is_due = not index or now >= first[count] + index * drift * (count + 1) / times
            if is_due and count < times:
                ended[index].setdefault(name, now)
                kill = ("ctr", "--namespace=k8s.io", "task", "kill", "--signal=KILL", name)
                etcd.node.run(*kill, check=False)
        return all(len(each) == times for each in ended)

    wait_until(done, f"the containers of {etcd.name} have ended", 900.0, pause=4.0)
    wait_until(lambda: "running" not in containers(etcd)[-1]["state"], "it shows", 60.0, pause=2.0)


def full(node, shape):
    etcd = EtcdSet(node, shape, quota=16 * MIB).start()
    etcd.etcdctl("put", "before", "kept")
    node.run(*etcd.client("history"))
    return etcd


def rescue(etcd):
    """Run the guide's command. The node's log has what it says."""
    command = re.search(r"\$ (etcdmaint rescue .*)", GUIDE.read_text())[1]
    command = command.replace("milvus/etcd", f"{NAMESPACE}/{etcd.name}")
    log = etcd.node.folder / "log" / f"rescue-{etcd.name}.log"
    done = etcd.node.run(
        "sh", "-c", f"{command} >{log} 2>&1", stdin="y\n", check=False, timeout=2400.0
    )
    assert done.returncode == 0, log.read_text()


def assert_healed(etcd):
    def all_run():
        return all("running" in each["state"] for each in containers(etcd))

    wait_until(all_run, "the last back-off is over", 400.0, pause=5.0)
    etcd.wait_until_ready()
    etcd.etcdctl("put", "after", "the rescue")
    assert etcd.etcdctl("get", "before").stdout.split() == ["before", "kept"]
    assert len(etcd.etcdctl("member", "list").stdout.splitlines()) == etcd.size
    assert max(etcd.sizes()) < 8 * MIB


def relax(etcd):
    """Take the guide's steps for Pods with a preStop hook."""
    assert not any("running" in each["state"] for each in containers(etcd))
    removed = dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe", "lifecycle"))
    patch = json.dumps(
        {"spec": {"template": {"spec": {"containers": [{"name": "etcd", **removed}]}}}}
    )
    etcd.node.run("kubectl", "patch", WHERE, "statefulset", etcd.name, f"--patch={patch}")
    etcd.node.run("kubectl", "delete", WHERE, "pod", "--ignore-not-found", *etcd.names)


def put_back(etcd):
    for verb in ("undo", "status"):
        etcd.node.run("kubectl", "rollout", verb, WHERE, f"statefulset/{etcd.name}", timeout=600.0)


# The arguments of `crash`. With this drift, the first and the last Pod do not run together at first.
SCENES = {"together": (7,), "apart": (6, 120.0), "startup": (7,), "hook": (5,)}


def play(node, shape):
    crash(etcd := full(node, shape), *SCENES[shape])
    if shape == "hook":
        relax(etcd)
    rescue(etcd)
    if shape == "hook":
        put_back(etcd)
    return etcd


@pytest.fixture(scope="module", autouse=True)
def _as_it_was_found():
    """The node of the other files is not needed."""


@pytest.fixture(scope="module")
def scenes(tmp_path_factory):
    if reason := machine.missing():
        (pytest.fail if machine.required() else pytest.skip)(reason)
    node = Node(tmp_path_factory.mktemp("back-off"), control_planes=1, back_off="")
    with ThreadPoolExecutor(len(SCENES)) as pool, node:
        node.run("kubectl", "create", "namespace", NAMESPACE)
        yield {shape: pool.submit(play, node, shape) for shape in SCENES}


@pytest.mark.parametrize("shape", SCENES)
def test_the_guides_rescue_heals_it(scenes, shape):
    assert_healed(scenes[shape].result())
