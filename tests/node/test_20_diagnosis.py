"""docs/how-to/diagnose.md and purge.md on a control-plane host."""

import re

import pytest

from tests.node.node import ROOT, Node

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]

DIAGNOSE_PAGE = ROOT / "docs" / "how-to" / "diagnose.md"


def test_the_page_about_diagnosis_works_on_a_control_plane_host(node: Node) -> None:
    """Word for word and without a flag: etcd, its certificates and the API server are found."""
    page = DIAGNOSE_PAGE.read_text()
    assert "# etcdmaint diagnose\n" in page
    said = node.run("etcdmaint", "diagnose").stdout
    assert re.match("WORKS|AT RISK|BUSY", said), said
    assert "leases.coordination.k8s.io" in node.follow("Who writes so much?", page)
    events = [
        {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": f"pod.{number}", "namespace": "default"},
            "involvedObject": {"kind": "Pod", "namespace": "default", "name": "pod"},
            "source": {"component": "acme-scaler"},
        }
        for number in range(3)
    ]
    node.apply(*events)
    purge = DIAGNOSE_PAGE.with_name("purge.md").read_text()
    assert "3 of 3 events were deleted." in node.follow("Delete a million objects", purge)
