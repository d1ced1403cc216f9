"""`scripts/unframe` keeps to the quota, and to the keys that it is given."""

import subprocess
import sys
from pathlib import Path

import pytest

from etcdmaint.compression.frame import encode
from etcdmaint.compression.gateway_policy import policy_key
from tests.controlplane import build
from tests.etcd.gateways import policy, publish

pytestmark = pytest.mark.etcd


def unframe(cluster, *arguments, **environment):
    environment |= {
        "PATH": str(build.program("etcdctl").parent),
        "ETCDCTL_ENDPOINTS": cluster.client_urls[0],
    }
    command = [sys.executable, "-I", Path(__file__).parents[3] / "scripts" / "unframe", *arguments]
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120)


def test_the_policy_of_the_given_keys_is_removed_and_no_other(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1)
    door, roots, plain = cluster.leader().gateway, ["/registry", "/registry-2", "/a/b"], b"x" * 4000
    for given, expected in {
        "/registry": ["/registry"],
        "/registry/pods/": ["/registry"],
        "/a/b/pods/d/x": ["/a/b"],
        "/": roots,
    }.items():
        for root in roots:
            publish(cluster, policy("pods"), root)
            door.put(f"{root}/pods/d/x".encode(), encode(plain))
        assert unframe(cluster, given).returncode == 0
        assert [root for root in roots if not door.get_value(policy_key(root))] == expected
        assert [r for r in roots if door.get_value(f"{r}/pods/d/x".encode()) == plain] == expected
    assert unframe(cluster, "").stderr.startswith("usage:")


@pytest.mark.parametrize("version", ["3.5", "3.7"])
def test_nothing_is_changed_if_the_values_do_not_fit(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=8 << 20)
    for number in range(9):
        cluster.leader().gateway.put(b"/registry/pods/d/%d" % number, encode(b"x" * (1 << 20)))
    revision = publish(cluster, policy("pods"))
    quota = {"ETCD_QUOTA_BACKEND_BYTES": str(8 << 20)} if version == "3.5" else {}
    done = unframe(cluster, **quota)
    assert "Nothing was changed: the values need 9.0 MiB" in done.stderr
    assert (done.returncode, cluster.leader().status().revision) == (1, revision)
