"""What is read from hosts that differ from their installer's defaults. Nothing is dialled."""

import math

import pytest
import yaml

from etcdmaint.cli.source.etcdctl_options import target_from
from etcdmaint.errors import InvalidInput
from etcdmaint.host.known_places import detect_host_profile, read_host_profile
from tests.controlplane import haproxy
from tests.etcd.hosts import MANIFESTS, Host, static_pod

LOCAL = "https://127.0.0.1:2379"
HEALTHCHECK = ("ca.crt", "healthcheck-client.crt", "healthcheck-client.key")
RANCHER = ("server-ca.crt", "client.crt", "client.key")


@pytest.fixture
def host(tmp_path, monkeypatch):
    with Host(tmp_path, monkeypatch) as made:
        made.certificates("/etc/kubernetes/pki/etcd", *HEALTHCHECK)
        yield made


def runs(host, program, *flags, file="", **container):
    host.write(
        f"{MANIFESTS}/{file or program}.yaml", static_pod(program, [program, *flags], **container)
    )


def urls(cluster):
    return [each.url for each in cluster.endpoints]


@pytest.mark.parametrize(
    ("flags", "quota"),
    [
        ([], 2 << 30),
        (["--quota-backend-bytes=0"], 2 << 30),
        (["--quota-backend-bytes", "123"], 123),
        (["--quota-backend-bytes=-1"], None),
        (["--quota-backend-bytes=$(SIZE)"], 456),
        (["--quota-backend-bytes=$(UNSET)"], None),
        (["--quota-backend-bytes=123", "--config-file=/etcd.yaml"], 8 << 30),
        (["--quota-backend-bytes=123", "--config-file=/not-mounted"], None),
    ],
)
def test_the_quota_is_read_as_etcd_reads_it(host, flags, quota):
    host.write("/etcd.yaml", "quota-backend-bytes: 8.589934592e+09")
    runs(host, "etcd", "--name=a", *flags, env=[{"name": "SIZE", "value": "456"}])
    assert read_host_profile("kubeadm", host.root).cluster.quota == quota


def test_an_infinite_probe_is_a_problem_of_its_pod(host):
    pod = static_pod("etcd", ["etcd", f"--advertise-client-urls={LOCAL}"], failures=math.inf)
    host.write(f"{MANIFESTS}/etcd.yaml", yaml.dump(pod))
    problems = read_host_profile("kubeadm", host.root).problems
    assert problems == ("a static Pod has a liveness probe that is not valid",)


def test_the_hosts_quota_is_not_applied_to_another_etcd(host):
    runs(host, "etcd", f"--listen-client-urls={LOCAL}", "--quota-backend-bytes=1")
    runs(
        host,
        "etcd",
        "--listen-client-urls=http://127.0.0.1:2383",
        "--quota-backend-bytes=2",
        file="etcd-events",
    )
    place = read_host_profile("kubeadm", host.root)
    quotas = [target_from(endpoints=(e,), place=place).quota_bytes for e in ("b", "b:2383", "b:9")]
    assert quotas == [1, 2, None]
    assert target_from(place=place.for_events()).access.tls is None


@pytest.mark.parametrize("mounted", ["etcd", "gateway"])
def test_a_gateway_is_neither_etcd_nor_a_second_one(host, mounted):
    gateway = "https://127.0.0.1:2389"
    runs(
        host,
        "kube-apiserver",
        f"--etcd-servers={gateway}",
        f"--etcd-servers-overrides=/events#{LOCAL}",
    )
    if mounted == "etcd":
        runs(host, "etcd", f"--listen-client-urls=https://192.0.2.1:2379,{LOCAL}")
    else:
        runs(host, "etcdmaint", "gateway", "run", f"--listen={gateway}", f"--endpoints={LOCAL}")
    place = read_host_profile("kubeadm", host.root)
    assert urls(place.cluster) == [LOCAL]
    with pytest.raises(InvalidInput, match="no separate etcd for Events"):
        place.for_events()


def test_the_shipped_proxy_changes_nothing_that_the_profile_finds(host):
    runs(host, "etcd", f"--listen-client-urls=https://192.0.2.1:2379,{LOCAL}")
    runs(host, "kube-apiserver", f"--etcd-servers={LOCAL}")
    direct = read_host_profile("kubeadm", host.root).cluster
    runs(host, "kube-apiserver", f"--etcd-servers={haproxy.URL}")
    pod = yaml.safe_load(haproxy.manifest(["192.0.2.2", "192.0.2.3"]))
    host.write(f"{MANIFESTS}/haproxy.yaml", pod)
    place = read_host_profile("kubeadm", host.root)
    assert (urls(place.cluster), place.cluster) == ([LOCAL], direct)
    with pytest.raises(InvalidInput, match="no separate etcd for Events"):
        place.for_events()


def test_volumes_and_links_lead_to_files_below_the_root(host):
    host.certificates("/real", "ca", "crt", "key")
    host.path("/link").symlink_to("/../real")
    flags = [
        "--etcd-servers=a:1",
        "--etcd-cafile=/in/ca",
        "--etcd-certfile=/in/crt",
        "--etcd-keyfile=/in/key",
    ]
    pod = static_pod(
        "kube-apiserver",
        ["kube-apiserver", *flags],
        volumeMounts=[{"name": "v", "mountPath": "/in"}],
    )
    pod["spec"]["volumes"] = [{"name": "v", "hostPath": {"path": "/link"}}]
    host.write(f"{MANIFESTS}/kube-apiserver.yaml", pod)
    place = detect_host_profile(host.root)
    assert (place.key, urls(place.cluster)) == (host.path("/real/key"), ["https://a:1"])
    host.path("/link").unlink()
    host.path("/link").symlink_to("/link")
    with pytest.raises(InvalidInput, match="loop of symbolic links"):
        detect_host_profile(host.root)


@pytest.mark.parametrize("text", ["token: {hunter2", "- hunter2", "spec: {containers: [hunter2]}"])
def test_a_damaged_file_is_named_and_stops_nothing(host, text):
    host.write(f"{MANIFESTS}/etcd.yaml", text)
    (problem,) = read_host_profile("kubeadm", host.root).problems
    assert "etcd.yaml is not a valid" in problem
    assert "hunter2" not in problem


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_an_environment_file_is_read_as_people_save_it(host, encoding):
    host.certificates("/etc/ssl/etcd/ssl", "ca.pem", "a", "b")
    text = (
        'ETCD_QUOTA_BACKEND_BYTES="5"\r\n#ETCD_QUOTA_BACKEND_BYTES=6\r\n'
        "export ETCDCTL_CERT='/etc/ssl/etcd/ssl/a'\r\nETCDCTL_KEY=/etc/ssl/etcd/ssl/b \r\n"
    )
    host.path("/etc/etcd.env").write_bytes(text.encode(encoding))
    place = read_host_profile("kubespray", host.root)
    assert (place.cluster.quota, place.key.name, place.cluster.probes.liveness_probes) == (
        5,
        "b",
        (),
    )


def test_k3s_is_found_by_its_configuration_and_drop_in_files(host):
    host.certificates("/data/server/tls/etcd", *RANCHER)
    host.write(
        "/etc/rancher/k3s/config.yaml", {"data-dir": "/data", "kube-apiserver-arg": "etcd-prefix=a"}
    )
    more = {
        "kube-apiserver-arg+": ["v=2"],
        "kube-controller-manager-arg": ["leader-elect-renew-deadline=1m"],
    }
    host.write("/etc/rancher/k3s/config.yaml.d/1.yaml", more)
    cluster = read_host_profile("k3s", host.root).cluster
    assert (cluster.prefix, cluster.probes.renew_deadline, cluster.quota) == ("/a", 10, None)


@pytest.mark.parametrize(
    ("more", "seconds"),
    [
        ({}, 10),
        ({"kube-cloud-controller-manager-arg": "--leader-elect-renew-deadline=20s"}, 20),
        ({"disable-cloud-controller": True}, 30),
    ],
)
def test_k3s_exits_at_the_shortest_of_its_deadlines(host, more, seconds):
    host.certificates("/var/lib/rancher/k3s/server/tls/etcd", *RANCHER)
    config = {
        "kube-controller-manager-arg": ["leader-elect=false"],
        "kube-scheduler-arg": ["leader-elect-renew-deadline=1m"],
    }
    host.write("/etc/rancher/k3s/config.yaml", config | more)
    assert read_host_profile("k3s", host.root).cluster.probes.renew_deadline == seconds


@pytest.mark.parametrize(("program", "quota"), [("/bin/etcd", 7), ("/bin/other", None)])
def test_a_pid_file_counts_only_while_it_names_etcd(host, program, quota):
    host.certificates(
        "/var/lib/k0s/pki", "etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key"
    )
    host.write("/run/k0s/etcd.pid", "5\n")
    host.write("/proc/5/cmdline", f"{program}\0--quota-backend-bytes=7\0")
    assert read_host_profile("k0s", host.root).cluster.quota == quota


def test_controllers_without_leader_election_have_no_deadline(host):
    runs(host, "kube-apiserver", f"--etcd-servers={LOCAL}")
    runs(host, "kube-controller-manager", "--leader-elect=false")
    assert read_host_profile("kubeadm", host.root).cluster.probes.renew_deadline == math.inf
