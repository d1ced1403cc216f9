"""An etcd in Pods is protected by its Pods' sizes, with the chart's rights and no size in the spec."""

import re

import pytest

from tests.cluster.objects import condition, connect, path_of
from tests.cluster.operators import until
from tests.unit.kube.targets.pods import bitnami, claim_of

pytestmark = pytest.mark.cluster


def test_the_pods_sizes_protect_a_connection_and_outlast_the_pods_and_the_operator(
    plane, namespace, start_operator, etcd_cluster_factory, tmp_path
):
    def address(name):
        return f"etcd-{name.rpartition('-')[2]}.etcd-headless.{namespace}.svc:2379"

    etcd = etcd_cluster_factory(advertise=lambda name, _: [f"http://{address(name)}"])
    addresses = tmp_path / "addresses"
    lines = (f"{address(m.name)} {m.client_url.removeprefix('http://')}\n" for m in etcd.members)
    addresses.write_text("".join(lines))
    scope = f"/api/v1/namespaces/{namespace}"
    plane.kubectl("create", "serviceaccount", "default", f"--namespace={namespace}", check=False)
    for member, memory in zip(etcd.members, ("8Gi", "12Gi", "16Gi"), strict=True):
        pod = bitnami(address(member.name).partition(".")[0], memory)
        pod["metadata"]["namespace"] = namespace
        pod["spec"]["containers"][0]["image"] = "etcd"
        plane.api.request("POST", f"{scope}/pods", pod)
        claim = claim_of(pod, "20Gi")
        plane.api.request("POST", f"{scope}/persistentvolumeclaims", claim)
        status = f"{scope}/persistentvolumeclaims/{claim['metadata']['name']}/status"
        plane.api.request("PATCH", status, {"status": claim["status"]})
    urls = [f"http://{address(member.name)}" for member in etcd.members]
    connect(
        plane, namespace, urls, quotaProtection={"rescue": True}, volumeSize=None, memorySize=None
    )
    path = path_of("etcdconnections", namespace, "etcd")

    def protected_sizes():
        obj = plane.api.request("GET", path)
        is_current = obj["status"]["observedGeneration"] == obj["metadata"]["generation"]
        if not (is_current and condition(obj, "Protected").get("status") == "True"):
            return None
        rows = {row["member"]: row for row in obj["status"]["hosts"]}
        fields = ("memory", "memorySource", "volume", "volumeSource", "snapshotCount")
        return [tuple(rows[member.name].get(each) for each in fields) for member in etcd.members]

    options = {"etcd_address_map": str(addresses), "connection_intervals": {"interval": 1.0}}
    operator = start_operator(**options)
    found = [(memory, "Pod", "20Gi", "Pod", 5000) for memory in ("8Gi", "12Gi", "16Gi")]
    assert until(protected_sizes, "it is protected") == found
    described = plane.kubectl("describe", "ec", "etcd", f"--namespace={namespace}").stdout
    assert re.search(r"Memory: +12Gi\n.*\n +Memory Source: +Pod\n", described)
    assert re.search(r"Hosts:\n +Age: +\d+m\n", described)
    assert "SizeUnknown" not in described
    assert operator.forbidden() == []

    operator.stop()
    plane.api.request("DELETE", f"{scope}/pods?gracePeriodSeconds=0")
    plane.api.request("PATCH", path, {"spec": {"memorySize": "14Gi"}})
    start_operator(**options)
    found[2] = ("14Gi", "Stated", "20Gi", "Pod", 5000)
    assert until(protected_sizes, "it is protected without its Pods") == found
