"""The condition that tells whether kubeadm-config keeps the compression flags."""

import re
from pathlib import Path

from etcdmaint.kube.resources import CONFIG_MAPS
from etcdmaint.rollout.servers.fleet import ApiServerSet, LoadedPolicy, ObservedApiServer
from etcdmaint.rollout.servers.kubeadm import survives_upgrade
from tests.unit.kube.api_servers.fakes import put_pod
from tests.unit.kube.fakes import FakeApi
from tests.unit.rollout.policies import policy

GUIDE = (Path(__file__).parents[3] / "docs" / "how-to" / "compress.md").read_text()
SETTINGS = re.search(r"```yaml\n(.*?)```", GUIDE, re.DOTALL)[1]


async def condition(configuration, release="v1.38.0", loaded="sha256:a", min_size=1024):
    api = FakeApi()
    flags = re.findall(r"name: (\S+)\n +value: '?([^'\n]+)", SETTINGS) if loaded else ()
    put_pod(api, "a", *(f"--{name}={value}" for name, value in flags))
    if configuration is not None:
        metadata = {"name": "kubeadm-config", "namespace": "kube-system"}
        api.put(
            CONFIG_MAPS, {"metadata": metadata, "data": {"ClusterConfiguration": configuration}}
        )
    fleet = ApiServerSet(
        (ObservedApiServer("a:6443", {"gitVersion": release}, LoadedPolicy(loaded)),)
    )
    return await survives_upgrade(api, fleet, policy(min_size))
