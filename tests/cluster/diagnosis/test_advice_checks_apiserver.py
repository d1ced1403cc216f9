"""`diagnose` asks a named API server whether an advised brake or purge can begin."""

import asyncio

import pytest

from etcdmaint.cli.diagnosis.advice_checks import with_obstacles
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.etcdctl_options import target_from
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from tests.controlplane.apiserver import ControlPlane
from tests.unit.diagnosis.diagnosing import MIB, member

pytestmark = pytest.mark.cluster


def test_a_resource_that_is_not_served_stops_the_brake_and_the_purge(
    etcd_cluster_factory, tmp_path, monkeypatch
):
    flood = ObjectGroup("gones.example.com", "shop", "", "acme", 9000, 1800 * MIB, 99)
    facts = DiagnosisFacts(
        members=(member(size=1900, in_use=1900),),
        live_bytes=1850 * MIB,
        largest_groups=(flood,),
        has_brake_policy=True,
    )
    etcd = etcd_cluster_factory(size=1)
    connection = ConnectionOptions(target_from(endpoints=(etcd.members[0].client_url,)), 30, 30)
    with ControlPlane(tmp_path, etcd=etcd) as plane:
        monkeypatch.setenv("KUBECONFIG", str(plane.kubeconfig()))
        found = asyncio.run(with_obstacles(connection, facts)).obstacles
    refused = {call.verb for call, text in found.items() if "is not served" in text}
    assert refused == {"brake", "storage purge"}
