"""`diagnose` beside a real kube-apiserver: after a restore under it, and while it is busy and healthy."""

import asyncio
import json
import re
import resource
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial

import pytest

from etcdmaint.api.object_name import ObjectName
from etcdmaint.cli.diagnosis.cluster_facts import _read_automation
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.etcd.target import Target
from etcdmaint.kube.api_servers import watch_cache
from tests.cluster.objects import ROOT, install_crds
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.processes import wait_until
from tests.etcd.advised import Advised
from tests.etcd.commandline import endpoints

pytestmark = pytest.mark.cluster

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


def flags_for(plane, kubeconfig=None):
    return endpoints(plane.etcd), f"--kubeconfig={kubeconfig or plane.kubeconfig()}"


def checks_of(diagnosed):
    return {check["name"]: check for check in diagnosed.document["checks"]}


def deployments_listed_from_etcd(plane):
    link, headers = plane.api.connection()
    with closing(link):
        link.request("GET", "/metrics", headers=headers)
        page = link.getresponse().read().decode()
    (count,) = re.findall(
        r"(?m)^apiserver_storage_list_fetched_objects_total.*deployments.* (\d+)$", page
    )
    return int(count)


@pytest.mark.parametrize("program", ["kube-apiserver", "kube-apiserver-1.38"])
def test_a_restore_under_a_running_api_server(
    diagnose, control_plane, etcd_cluster_factory, tmp_path, monkeypatch, program
):
    """This API server keeps its Leases in a second etcd, and has no cache of Deployments.

    From 1.38 on, its cache also answers a GET.
    """
    arguments = (
        f"--etcd-servers-overrides=coordination.k8s.io/leases#{etcd_cluster_factory(size=1).client_urls[0]}",
        "--watch-cache-sizes=deployments.apps#0",
    )

    def cache(kubeconfig=None):
        check = checks_of(diagnose(*flags_for(plane, kubeconfig)))["APIServerCache"]
        return f"{check['result']}: {check['message']}"

    with ControlPlane(tmp_path / "plane", extra_arguments=arguments, program=program) as plane:
        snapshot, member = tmp_path / "night.db", plane.etcd.members[0]
        plane.api.request("POST", CONFIG_MAPS, {"metadata": {"name": "prices"}})
        # What a move to another etcd leaves behind.
        member.gateway.put(b"/registry/leases/kube-node-lease/node-1", b"{}")
        assert cache().startswith("passed")

        labels = {"app": "shop"}
        pod = {
            "metadata": {"labels": labels},
            "spec": {"containers": [{"name": "a", "image": "a"}]},
        }
        spec = {"selector": {"matchLabels": labels}, "template": pod}
        deployments = "/apis/apps/v1/namespaces/default/deployments"
        plane.api.request("POST", deployments, {"metadata": {"name": "shop"}, "spec": spec})
        plane.api.request("GET", deployments)
        before = deployments_listed_from_etcd(plane)
        with monkeypatch.context() as large:
            large.setattr(watch_cache, "_MAX_OBJECTS", 0)
            assert cache().startswith("passed")
        assert deployments_listed_from_etcd(plane) == before

        plane.etcd.etcdctl("snapshot", "save", str(snapshot))
        for number in range(200):
            written = plane.api.request(
                "PATCH", f"{CONFIG_MAPS}/prices", {"data": {"n": f"{number}"}}
            )
        plane.etcd.restore(snapshot)
        assert "ahead of etcd" in cache()
        with monkeypatch.context() as large:
            large.setattr(watch_cache, "_MAX_OBJECTS", 0)
            assert "has configmaps at revision" in cache()
        assert "not proven to belong to this etcd" in cache(control_plane.kubeconfig())

        while member.gateway.put(b"/other", b"") < int(written["metadata"]["resourceVersion"]) + 50:
            pass
        finding = diagnose(*flags_for(plane)).about("restore")
        assert "in a version that etcd does not have" in finding["summary"]
        assert finding["steps"][0]["text"].startswith("Restart every API server")
        plane.restart()
        assert cache().startswith("passed")


@pytest.mark.soak
def test_a_busy_api_server_with_thousands_of_watches_gets_no_finding(diagnose, tmp_path):
    """Events have no watch cache, so each of their watches is a watcher in etcd."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    ended = threading.Event()

    def work(number):
        plane.api.request("POST", CONFIG_MAPS, {"metadata": {"name": f"c{number}"}})
        count = 0
        while not ended.wait(0.06):
            count += 1
            plane.api.request("PATCH", f"{CONFIG_MAPS}/c{number}", {"data": {"n": f"{count:2000}"}})
            plane.api.request("GET", CONFIG_MAPS)

    plane = ControlPlane(tmp_path, controllers=True, compaction_interval="30s")
    with plane, ExitStack() as stack:
        for number in range(4000):
            link, headers = plane.api.connection()
            stack.enter_context(closing(link))
            path = "/api/v1/namespaces/default/events" if number % 4 else CONFIG_MAPS
            selector = f"fieldSelector=metadata.name%3Dc{number}"
            link.request("GET", f"{path}?watch=true&{selector}", headers=headers)
            assert stack.enter_context(link.getresponse()).status == 200
        watchers = "etcd_debugging_mvcc_watcher_total"
        wait_until(lambda: plane.etcd.members[0].metric(watchers) >= 3000, "watchers in etcd", 60)
        # Before its first compaction, the forecast says that nothing compacts this etcd.
        compactor = partial(plane.etcd.members[0].gateway.get_value, b"compact_rev_key")
        wait_until(compactor, "a compactor", 90)
        pool = stack.enter_context(ThreadPoolExecutor())
        stack.callback(ended.set)
        workers = [pool.submit(work, number) for number in range(4)]
        diagnosed = diagnose(*flags_for(plane), still=False, of_the_machine=True)
        assert not any(each.done() for each in workers)
    (finding,), checks = diagnosed.findings, checks_of(diagnosed)
    assert finding["summary"].startswith("nothing is wrong"), diagnosed.screen
    new = ("SlowRequests", "Memory", "WatchLag", "OpenFiles", "ReadLatency", "APIServerCache")
    assert {checks[name]["result"] for name in new} == {"passed"}
    print(finding["summary"], *(checks[name]["message"] for name in new), sep="\n")


@pytest.mark.soak
def test_the_cures_for_kubernetes_are_followed_and_not_advised_again(
    etcdmaint, etcd_cluster_factory, tmp_path
):
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=48 << 20)
    with ControlPlane(tmp_path, etcd=etcd) as plane, Advised(etcdmaint, etcd) as scene:
        install_crds(plane)
        connection = {
            "apiVersion": "etcdmaint.io/v1alpha1",
            "kind": "EtcdConnection",
            "metadata": {"name": "kube-etcd", "namespace": "kube-system"},
            "spec": {"endpoints": etcd.client_urls},
        }
        plane.apply(json.dumps(connection))
        scene.flags = ["--connection=kube-system/kube-etcd", f"--kubeconfig={plane.kubeconfig()}"]
        scene.write(lambda gateway, _: gateway.put(b"/mill/state", b"x" * 50_000), 5)
        assert scene.diagnose() == "AT RISK"
        advice = " ".join(step["text"] for step in scene.found.about("etcd is full in")["steps"])
        plane.kubectl(*shlex.split(re.search("`kubectl (.*?)`", advice)[1]))
        scene.diagnose()
        assert "Quota protection was set up" in scene.text
        annotate = "annotate", "--namespace=kube-system", "ec", "kube-etcd"
        plane.kubectl(*annotate, "etcdmaint.io/paused=true")
        scene.refused("defrag --all", "remove the annotation")
        plane.kubectl(*annotate, "etcdmaint.io/paused-")
        scene.run("defrag --all --yes")
        policy = (ROOT / "examples/etcddefragpolicy.yaml").read_text().replace("demo", "kube-etcd")
        plane.kubectl("apply", "--namespace=kube-system", "-f-", stdin=policy)
        options = ConnectionOptions(
            Target(seeds=()),
            command_timeout=30,
            kubernetes=KubernetesOptions(str(plane.kubeconfig())),
            object_name=ObjectName("kube-system", "kube-etcd"),
        )
        protected, (found,) = asyncio.run(_read_automation(options))
        assert (protected, found["metadata"]["name"]) == (True, "kube-etcd")
    interval = re.search(r"--etcd-compaction-interval=(\w+)", advice)[1]
    (again := tmp_path / "again").mkdir()
    with (
        ControlPlane(again, etcd=etcd, compaction_interval=interval),
        Advised(etcdmaint, etcd) as scene,
    ):
        scene.write(lambda gateway, _: gateway.put(b"/mill/state", b"x" * 50_000), 5)
        scene.wait_for_compactions(3)
        assert (scene.diagnose(), scene.deadline, scene.load.refused_at) == ("WORKS", None, None)
