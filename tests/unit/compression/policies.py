"""A policy that selects ConfigMaps and Pods, as a spec and as gateways get it."""

from etcdmaint.api.custom_resources.compression import StorageCompressionSpec
from etcdmaint.compression.gateway_policy import GatewayPolicy
from etcdmaint.rollout.published_policy import render_policy

SPEC = {"resources": [{"resources": ["configmaps", "pods"], "algorithm": "Deflate"}]}
FILE = render_policy(StorageCompressionSpec.model_validate(SPEC)).data


def gateway_policy(*compress, **more):
    return GatewayPolicy.parse(GatewayPolicy(FILE, compress, "ours", **more).render())
