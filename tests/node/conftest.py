"""One node for all stories, which run in the order of their files' numbers, on one worker.

Each file also runs alone. It finds the chart installed and connected, and must leave the cluster so.
The node ends before other tests run, since it keeps a machine busy.
"""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.distribution import image
from tests.node import leftovers, machine
from tests.node.node import Node
from tests.node.steps import MIB, NAMESPACE, QUOTA, WHERE


@pytest.fixture(scope="package")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A started node; without one, the test is skipped, or fails where a node is required."""
    if reason := machine.missing():
        if machine.required():
            pytest.fail(reason)
        pytest.skip(reason)
    # The node has no network to build it with.
    image.archive()
    folder: Path = tmp_path_factory.mktemp("node")
    with Node(folder, [f"--quota-backend-bytes={QUOTA}"]) as started:
        yield started
    # What etcd and the containers wrote; the logs stay.
    for each in folder.iterdir():
        if each.name != "log":
            shutil.rmtree(each, ignore_errors=True) if each.is_dir() else each.unlink()


@pytest.fixture(scope="module", autouse=True)
def _as_it_was_found(connected: Node) -> Iterator[None]:
    found = leftovers.record(connected)
    yield
    leftovers.undo(connected, found)
    leftovers.check(connected, found)


@pytest.fixture(scope="package")
def prepared(node: Node) -> Node:
    """The node with a namespace that takes only restricted Pods, and an etcd with something to give back."""
    # Before the operator runs, which would take so fast a writer for an incident.
    node.fill(live=40 * MIB, deleted=55 * MIB)
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    node.apply(
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE, "labels": labels}}
    )
    return node


@pytest.fixture(scope="package")
def installed(prepared: Node) -> Node:
    """The node with the chart, as the guide installs it: with `make deploy`, from a registry."""
    said = prepared.follow("Install")
    assert "kube-system/kube-etcd is Reachable, but NOT protected" in said
    assert "cannot be turned on while etcd is full" in said
    # Gateways take it under its default name. Imported earlier, no layer would have been pulled.
    prepared.load_image(image.archive())
    return prepared


@pytest.fixture(scope="package")
def connected(installed: Node) -> Node:
    """The operator knows the etcd behind the API server, and protects it after a trial."""
    said = installed.follow("Connect")
    assert all(f"etcd-{index} " in said for index in range(3))
    assert installed.get("edfp", WHERE, "kube-etcd")["spec"]["dryRun"]
    assert "kube-etcd-dry-" in installed.follow("Read the dry run")
    installed.follow("End the trial")
    assert "dryRun" not in installed.get("edfp", WHERE, "kube-etcd")["spec"]
    return installed


@pytest.fixture(scope="package")
def small(connected: Node) -> Node:
    """The file of every member has only what is in use: a quarter of the quota."""
    connected.etcdctl("defrag", "--command-timeout=60s")
    return connected
