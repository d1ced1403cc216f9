"""Pods and a policy for the commands that rewrite stored values."""

from etcdmaint.compression.frame import encode
from etcdmaint.compression.gateway_policy import markers_prefix, policy_key
from tests.unit.cli.fake_plane import key_of
from tests.unit.compression.objects import protobuf
from tests.unit.compression.policies import gateway_policy
from tests.unit.storage.fake_etcd import QUOTA

KEY, OTHER, POD = map(key_of, ("configmaps/shop/a", "configmaps/shop/b", "pods/shop/a"))
POLICY, MARKER = policy_key("/registry"), markers_prefix("/registry") + b"configmaps"
REWRITTEN = b"/etcdmaint.io/gateway/registry/rewritten"
BARE = protobuf(size=QUOTA // 100)
FRAME = encode(BARE)


def compress(etcd, *resources):
    etcd.write(POLICY, gateway_policy(*resources).render())
