"""docs/how-to/compress.md on three control planes."""

import re
import textwrap

import pytest

from tests.node import compression
from tests.node.node import RELEASE

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]


def assert_that_kubernetes_has_migrated(said):
    """The command may take over one resource, and only if Kubernetes' migrator has failed on it.

    Otherwise `the operator cannot migrate` names the cause. Batches without that line mean that the command's
    last scan has found objects which the migrator has skipped. Then read kube-controller-manager's log.
    """
    given_up = re.findall(r"the operator cannot migrate (\S+) \((\w+)", said)
    in_batches = re.findall(r"migrating .* of (.+) in batches", said)
    why = f"The operator gave up {given_up}, and the command migrated {in_batches}:\n{said}"
    assert given_up == [(resource, "MigrationFailed") for resource in in_batches], why
    assert len(in_batches) <= 1, why


@pytest.mark.timeout(1800)
def test_api_servers_of_1_38_compress_under_encryption_and_an_older_one_reads_all_afterwards(
    connected,
):
    """The page, word for word, on three control planes: in, smaller, out, and a downgrade.

    Kubernetes supports no step over several releases. The node's release stands for all that do not compress.
    """
    node = connected
    compression.prepare(node)
    before, size = compression.contents(node), compression.stored_bytes(node)
    node.follow("1. Install the operator, and connect it", compression.PAGE)

    file = compression.file_bytes(node)
    said = compression.follow(node, "2. Compress")
    assert_that_kubernetes_has_migrated(said)
    assert len(re.findall(r":6443 .* current", said)) == 3, said
    assert re.search(r"Complete +2/2", said), said
    assert compression.stored_bytes(node) < size / 2
    assert compression.file_bytes(node) < file - size / 2
    assert compression.contents(node) == before
    settings = re.search(r"```yaml\n(.*?)```", compression.PAGE, re.DOTALL)[1]
    assert textwrap.indent(settings, "   ") in said

    assert "no frame is left" in compression.follow(node, "Stop compressing")
    assert compression.stored_bytes(node) == size
    node.connect_api_servers(compression.ENCRYPTING)
    assert f"v{RELEASE}." in node.run("kubectl", "get", "--raw=/version").stdout
    assert compression.contents(node) == before
    kinds = node.run("kubectl", "api-resources", "--verbs=list", "--output=name").stdout.split()
    node.run("kubectl", "get", ",".join(kinds), "--all-namespaces", "--output=name")
