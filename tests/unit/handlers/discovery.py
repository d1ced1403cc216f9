"""A fake of the API server's discovery, by which the resolver learns whether EtcdCluster is installed."""

from etcdmaint.kube.targets.resolver import ClusterResolver

SERVED = {"EtcdConnection": ["etcddefrags"], "EtcdCluster": ["etcddefrags", "etcdclusters"]}
"""The resources of Cozystack's group, by the kind that a clusterRef without one then means."""


def discovering(api, answer, groups=()):
    """Have the discovery list these resources from now on, or fail. Return a new process's resolver."""

    async def document(path):
        if path == "/apis":
            return {"groups": [{"versions": [{"groupVersion": each}]} for each in groups]}
        assert path == "/apis/etcd-operator.cozystack.io/v1alpha2"
        if isinstance(answer, Exception):
            raise answer
        return {"resources": [{"name": name} for name in answer]}

    api.get_json = document
    return ClusterResolver(api, api.clock)
