"""kube-apiserver shares a host with etcd, and its watch cache grows with a writer's rate. Both must live."""

import contextlib
import itertools
from dataclasses import replace

import pytest

from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.memory import memory_cgroup, start_in
from tests.etcd.host_twins import GO_DEFAULTS, NEEDS_ROOT, HostScene, run_away, start_protect
from tests.etcd.twins import MIB

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(1800), *NEEDS_ROOT]

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
TIGHT = HostScene(memory=2048 * MIB, size=50_000, rate=8 * MIB, total=1500 * MIB)
"""Half of the memory would do for etcd, however long this writer goes on."""
ROOMY = replace(TIGHT, memory=4096 * MIB, rate=4 * MIB, total=600 * MIB)


def play(scene, folder, *, protected):
    with contextlib.ExitStack() as stack:
        host = stack.enter_context(memory_cgroup(scene.memory))
        etcd = EtcdCluster(folder, size=1, quota_backend_bytes=scene.quota)
        plane = ControlPlane(folder, etcd=etcd)
        servers = [etcd.members[0].server, plane.server]
        for server in servers:
            server.env |= GO_DEFAULTS
            start_in(server, host)
        stack.enter_context(etcd)
        stack.enter_context(plane)
        plane.api.request("POST", CONFIG_MAPS, {"metadata": {"name": "prices"}})
        guard, numbers = start_protect(etcd, stack) if protected else None, itertools.count()

        def write():
            data = {"number": str(next(numbers)), "table": "x" * scene.size}
            body = {"metadata": {"name": "prices"}, "data": data}
            plane.api.request("PUT", f"{CONFIG_MAPS}/prices", body)

        ending = run_away(scene, write, servers, guard, (*UNANSWERED, ApiError))
    print(scene, "protected" if guard else "twin", ending, ending.said, sep="\n")
    return ending


def test_a_writer_that_the_api_server_cannot_bear_is_left_to_nospace(tmp_path):
    twin = play(TIGHT, tmp_path / "twin", protected=False)
    assert (twin.dead, twin.refused) == ([], 1), "The scene must fill etcd, and kill no server."
    assert not play(TIGHT, tmp_path / "protected", protected=True).dead


def test_a_writer_that_both_can_bear_is_absorbed(tmp_path):
    protected = play(ROOMY, tmp_path, protected=True)
    assert not protected.dead
    assert protected.written >= ROOMY.total
