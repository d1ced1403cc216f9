"""A real API server before 1.38 meets a frame, as after a downgrade. The test writes the frame to etcd."""

import re
import shlex

import pytest

from etcdmaint.compression.frame import encode
from etcdmaint.diagnosis.measuring import inventory
from etcdmaint.storage.space.by_owner import SpaceByOwner
from tests.cluster.compressing import OBJECT, PATHS, PREFIXES, compressing
from tests.cluster.objects import condition, create
from tests.cluster.operators import until
from tests.controlplane.kubeapi import ApiError
from tests.etcd.gateways import GatewayProcess

pytestmark = [pytest.mark.cluster, pytest.mark.etcd, pytest.mark.timeout(600)]

FINDING = "cannot read the compressed widgets.example.com"


def test_an_unreadable_frame_is_reported_until_the_advice_is_followed(
    etcd_cluster_factory, tmp_path, etcdmaint, diagnose, monkeypatch
):
    monkeypatch.setattr("etcdmaint.cli.commands.diagnose.COUNTING_SECONDS", 60.0)
    etcd = etcd_cluster_factory(size=1)
    with compressing(tmp_path, etcd, etcdmaint, program="kube-apiserver") as it:

        def diagnosed():
            return diagnose("--command-timeout=30s", *it.flags(), environment=it.environment())

        def diagnosis():
            return " ".join(diagnosed().screen.split())

        def step(text):
            plan = diagnosed().document["plan"]
            (command,) = (each["command"] for each in plan if f"{text}:" in each["text"])
            return shlex.split(command)[1:]

        it.fill("widgets", range(2))
        door, key = etcd.leader().gateway, PREFIXES["widgets"] + b"o1"
        door.put(key, encode(door.get_value(key)))
        with pytest.raises(ApiError, match=r"invalid character '\\+x00' looking for beginning"):
            it.request("GET", f"{PATHS['widgets']}/o1")
        spec = {"clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"}}
        create(it.plane, "kube-system", "StorageCompressionConfiguration", "kube-etcd", spec)
        ready = condition(it.wait("Ready", "FramesUnreadable"), "Ready")
        assert (ready["status"], FINDING in ready["message"]) == ("False", True)
        it.operator.wait_metric('condition="Readable"')
        assert FINDING in diagnosis()
        with monkeypatch.context() as large:
            # Stands for a large etcd, whose sample misses the frame.
            large.setattr(inventory, "READ_WHOLE_BYTES", 0)
            large.setattr(inventory, "_READ_SECONDS", 0)
            large.setattr(SpaceByOwner, "framed", {})
            assert FINDING in diagnosis()

        it.etcdmaint(*ready["message"].split("`")[1].split()[1:], "--yes")
        assert not condition(it.wait("Ready", "Ready"), "Readable")
        assert len(it.contents("widgets")) == 2

        # As if an API server of 1.38 had compressed what it encrypts.
        door.put(b"/registry/example.com/gears/default/a", b"k8s:enc:aesgcm:v1:key:x")
        it.operator.kill()
        status = {"migration": {"selected": {"gears.example.com": True}}}
        it.request("PATCH", f"{OBJECT}/status", {"status": status})
        it.operator.start()
        assert condition(it.wait("Ready", "NotVerified"), "Ready")["status"] == "Unknown"
        assert it.operator.forbidden() == []

        # The steps of the diagnosis need no operator.
        it.operator.kill()
        door.delete(b"/registry/example.com/gears/default/a")
        door.put(key, encode(door.get_value(key)))
        said = etcdmaint(*step("or write the values back uncompressed"), "--yes")
        assert said.code == 0, said.everything
        assert it.request("GET", f"{PATHS['widgets']}/o1")["spec"]

        # A gateway runs, and the API server lacks its flags.
        door.put(key, encode(door.get_value(key)))
        manifests = it.pod.manifest.parent
        monkeypatch.setattr("etcdmaint.cli.compression.gateway_flags.MANIFESTS", manifests)
        with GatewayProcess(tmp_path, etcd) as gateway:
            until(lambda: gateway.record(etcd).name, "the gateway reports")
            said = etcdmaint(*step("see which flags it needs"), f"--gateway={gateway.urls[0]}")
            flags = re.findall("^- (--etcd-servers.*)", said.out, re.MULTILINE)
            assert flags, said.everything
            words = it.plane.server.arguments
            words[:] = [each for each in words if "--etcd-servers" not in str(each)] + flags
            it.plane.restart()
            assert len(it.contents("widgets")) == 2
            assert "read the compressed" not in diagnosis()
