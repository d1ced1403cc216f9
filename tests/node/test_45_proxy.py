"""The first API server reaches etcd through the HAProxy of examples/haproxy.yaml."""

import re

import pytest
import yaml

from tests.controlplane import haproxy
from tests.controlplane.processes import wait_until
from tests.node import compression, proxy
from tests.node.node import CommandFailed, is_ready
from tests.node.proxy import PAGE
from tests.node.steps import WHERE, asked, protect, wait_for_rollout

pytestmark = [pytest.mark.node, pytest.mark.timeout(1200)]


@pytest.fixture
def host(connected):
    proxy.load_image(connected)
    proxy.start_on_other_hosts(connected)
    manifest = connected.configuration / "manifests" / "kube-apiserver.yaml"
    mode = manifest.stat().st_mode
    yield connected
    proxy.remove(connected)
    manifest.chmod(mode)


def install(node):
    node.follow("1. Start the proxy", PAGE)
    said = node.follow("2. Check it", PAGE)
    assert said.startswith("own member\n" * 3)
    assert len(set(re.findall(r'server_id="(\w+)"', said))) == 3
    node.follow("3. Connect the API server", PAGE)
    proxy.wait_for_api_server(node, haproxy.URL)


def connection(node):
    objects = yaml.safe_load(node.run("etcdmaint", "connect", "--output=yaml").stdout)["items"]
    return next(each["spec"] for each in objects if each["kind"] == "EtcdConnection")


def test_the_api_server_beside_a_blocked_member_works_and_etcdmaint_passes_the_proxy_by(host):
    """The page, word for word, after a wrong check port that it must notice."""
    direct = connection(host)
    blind = haproxy.manifest(["10.0.0.12", "10.0.0.13"]).replace("2381", "2382")
    (host.folder / "blind.yaml").write_text(blind)
    (host.folder / "blind.yaml").rename(host.configuration / "manifests" / "haproxy.yaml")
    wait_until(lambda: proxy.uses(host) == "other members", "a failed check", 180.0, pause=0.5)
    with pytest.raises(CommandFailed, match="503"):
        host.follow("3. Connect the API server", PAGE)
    (host.configuration / "manifests" / "haproxy.yaml").unlink()
    wait_until(lambda: not proxy.uses(host), "the blind proxy has ended", 180.0, pause=0.5)

    install(host)
    wait_until(lambda: is_ready(asked(host, "pod", proxy.POD) or {}), "a ready Pod", 120.0, pause=1)
    assert re.search(rf"{proxy.POD} +1/1", host.follow("Watch the proxies", PAGE))
    assert connection(host) == direct
    diagnosis = host.run("etcdmaint", "diagnose", check=False).stdout
    assert re.match("WORKS|AT RISK|BUSY", diagnosis), diagnosis
    assert ":2390" not in diagnosis, diagnosis

    write = ("annotate", "--overwrite", "namespace/default", "--request-timeout=10s")
    with proxy.blocked_member(host):
        # The switch may cut the first write.
        wait_until(
            lambda: host.run("kubectl", *write, "blocked=yes", check=False).returncode == 0,
            "a write",
            60.0,
        )
        assert (proxy.is_blocked(host), proxy.uses(host)) == (True, "other members")
    wait_until(lambda: proxy.uses(host) == "own member", "the return", 120.0, pause=0.5)
    wait_until(
        lambda: host.run("kubectl", *write, "blocked-", check=False).returncode == 0,
        "a write",
        60.0,
    )


@pytest.mark.soak
def test_the_rescue_command_works_behind_the_proxy(host):
    install(host)
    protect(host, early=False, rescue=False)
    host.write_until_full()
    done = host.run("etcdmaint", "rescue", "--profile=kubeadm", "--yes", timeout=300.0)
    assert host.etcdctl("alarm", "list").stdout == "", done.stdout + done.stderr
    assert ":2390" not in done.stdout + done.stderr
    host.run("kubectl", "create", "configmap", "--namespace=default", "taken")
    protect(host, early=True, rescue=True)


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_api_servers_of_1_38_compress_behind_the_proxy(host, monkeypatch):
    """The operator compresses only once it has proven that this etcd is the cluster's own."""
    host.follow("1. Start the proxy", PAGE)
    host.follow("2. Check it", PAGE)
    # By this name, all three hosts use the first one's proxy.
    url = haproxy.URL.replace("127.0.0.1", "localhost")
    flags = (f"--etcd-servers={url}", *compression.ENCRYPTING[1:])
    monkeypatch.setattr(compression, "ENCRYPTING", flags)
    compression.prepare(host)
    settings = re.search(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[1].replace(haproxy.URL, url)
    patch = yaml.safe_dump({"data": {"ClusterConfiguration": settings}})
    host.run("kubectl", "patch", WHERE, "configmap", "kubeadm-config", f"--patch={patch}")
    before, size = compression.contents(host), compression.stored_bytes(host)
    host.follow("1. Install the operator, and connect it", compression.PAGE)
    # Beside three proxies, a pending replica could take the CPU request of an API server that restarts.
    wait_for_rollout(host)

    said = compression.follow(host, "2. Compress")
    assert "gateway" not in said
    assert compression.stored_bytes(host) < size / 2
    assert compression.contents(host) == before
    assert url in (host.configuration / "manifests" / "kube-apiserver.yaml").read_text()
    assert "no frame is left" in compression.follow(host, "Stop compressing")
    host.connect_api_servers([f"--etcd-servers={proxy.DIRECT}", *flags[1:]])
