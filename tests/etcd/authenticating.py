"""An etcd with its own auth."""

from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.tls import ClusterTls


def guarded(
    factory: EtcdClusterFactory, tls: ClusterTls, version: str, *arguments: str
) -> EtcdCluster:
    """One member with auth on, a user root and a user who may only read and write keys."""
    cluster = factory(size=1, version=version, tls=tls, extra_arguments=arguments)
    cluster.enable_auth(users={"jane": ("jane's", ["reader"])})
    return cluster
