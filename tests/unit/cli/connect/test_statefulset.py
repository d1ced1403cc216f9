"""What --statefulset takes from the Pods, and what it refuses. No etcd runs here."""

import asyncio
import errno
import os
import ssl
import stat
import sys
import tempfile
from datetime import UTC, datetime
from types import SimpleNamespace

import aiohttp
import click
import grpc
import pytest

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.chart.connect.statefulset import size_notes
from etcdmaint.cli.diagnosis.advised_flags import with_advised_flags
from etcdmaint.cli.pod_advice import remember_statefulset_flags
from etcdmaint.cli.protection.probe_advice import ProbeAdvice
from etcdmaint.cli.source.allowed import ANY_RUNNING_ETCD
from etcdmaint.cli.source.with_connection import with_connection
from etcdmaint.cli.source_flag_advice import remember_source_flags
from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.defrag.record import MemberRow
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.host import Host, HostCapacity
from etcdmaint.etcd.metrics import read_metrics
from etcdmaint.etcd.transport.access import Login
from etcdmaint.etcd.transport.channel import MemberConnection
from etcdmaint.etcd.types import Member
from etcdmaint.keyspace import Keyspace
from etcdmaint.kube.pods.credentials import name_to_verify
from etcdmaint.kube.pods.state import pod_state, uptime_seconds_under_nospace
from etcdmaint.storage.scan_options import ScanOptions
from tests.controlplane.certificates import CertificateAuthority
from tests.unit.clock import START
from tests.unit.kube.hosting import BACKING_OFF, FLAG, RUNNING, Hosting, from_secret, variables

CA = CertificateAuthority()
SERVER, CLIENT = CA.issue("server"), CA.issue("root")
TLS = ("--cert-file=/pki/s.pem", "--key-file=/pki/s-key.pem", "--trusted-ca-file=/pki/trust.pem")
HEALTH = {"httpGet": {"path": "/health"}, "initialDelaySeconds": 10}


@pytest.fixture
def hosting(tmp_path, monkeypatch):
    with Hosting(tmp_path) as started:
        monkeypatch.setenv("KUBECONFIG", str(started.kubeconfig))
        yield started
    remember_statefulset_flags("")
    remember_source_flags()


def reached(*flags, etcd="--statefulset=etcd"):
    command = click.command("any")(with_connection(ANY_RUNNING_ETCD)(lambda connection: connection))
    return command.main([etcd, *flags], standalone_mode=False)


def with_tls(hosting, server=SERVER, trusted=CA):
    hosting.secret(
        "pki",
        {"s.pem": server.certificate, "s-key.pem": server.key, "trust.pem": trusted.certificate},
    )
    hosting.secret("root", {"a": CLIENT.certificate, "b": CLIENT.key, "ca.crt": CA.certificate})
    hosting.statefulset(*TLS, mounts={"/pki/": from_secret("pki"), "/other": from_secret("other")})


URLS = "http://0.0.0.0:{}".format
FROM_MAP = {"envFrom": [{"prefix": "ETCD_", "configMapRef": {"name": "settings"}}]}
FROM_ENV = {**FROM_MAP, "env": variables(P="2", ETCD_LISTEN_CLIENT_URLS=URLS("$(P)"))}


@pytest.mark.parametrize(
    ("container", "port"),
    [
        ({}, 2379),
        (FROM_MAP, 1),
        (FROM_ENV, 2),
        ({**FROM_ENV, "command": ["etcd", "--listen-client-urls", URLS("3$(P)")]}, 32),
        (
            {
                **FROM_ENV,
                "command": ["sh", "-c", f"exec etcd --listen-client-urls={URLS('4${P}')}"],
            },
            42,
        ),
        ({**FROM_ENV, "command": ["etcd", "--config-file=/etcd.yaml"]}, 2379),
        ({"name": "db", "image": "x/etcd:3", "ports": [{"name": "client", "containerPort": 5}]}, 5),
        ({"command": ["etcd", "--listen-client-urls=https://10.0.0.1:1,http://[::1]:6"]}, 6),
        ({"command": ["etcd", f"--listen-client-urls=http://127.0.0.1:1,{URLS(7)}"]}, 7),
    ],
)
def test_flags_go_before_env_and_env_before_env_from(hosting, container, port):
    hosting.add("configmaps", "settings", data={"LISTEN_CLIENT_URLS": URLS(1)})
    hosting.statefulset(sidecars=[{"name": "backup"}], **container)
    del hosting.objects["pods", "etcd-1"]
    hosting.add("pods", "etcd-of-a-job", spec={})
    assert [each.url for each in reached().target.seeds] == [
        f"http://etcd-{i}:{port}" for i in range(3)
    ]


def test_a_pod_of_another_owner_is_not_used_although_it_has_the_labels(hosting):
    hosting.statefulset()
    pod = hosting.objects["pods", "etcd-0"]
    owner = {"ownerReferences": [{"uid": "another"}]}
    hosting.add("pods", "other-0", spec=pod["spec"], status=pod["status"], metadata=owner)
    assert [each.host for each in reached().target.seeds] == ["etcd-0", "etcd-1", "etcd-2"]


IN_FILE = variables(ETCD_ROOT_PASSWORD_FILE="/run/auth/pw")


@pytest.mark.parametrize(
    "pod",
    [
        {"mounts": {"/run/auth": from_secret("auth"), "/run": from_secret("x"), "/run/auth/p": {}}},
        {"mounts": {"/run": from_secret("auth", items=[{"key": "pw", "path": "auth/pw"}])}},
        {
            "mounts": {
                "/run/auth": {
                    "projected": {
                        "sources": [{"secret": {"name": "auth"}}, {"configMap": {"name": "x"}}]
                    }
                }
            }
        },
        {
            "mounts": {"v": from_secret("auth")},
            "volumeMounts": [{"name": "v", "mountPath": "/run/auth/pw", "subPath": "pw"}],
        },
        {
            "env": [
                {
                    "name": "ETCD_ROOT_PASSWORD",
                    "valueFrom": {"secretKeyRef": {"name": "auth", "key": "pw"}},
                }
            ]
        },
    ],
)
def test_the_password_is_followed_to_its_secret_and_never_shown(hosting, capsys, pod):
    hosting.secret("auth", {"pw": b"sesame\n"})
    hosting.statefulset(**{"env": IN_FILE, **pod})
    found = reached()
    assert found.target.access.login == Login("root", "sesame")
    assert hosting.read("secrets") == {"auth"}
    said = capsys.readouterr().err
    assert "Password: from Secret auth (pw)" in said
    assert "sesame" not in said + repr(found)


def test_the_servers_pair_serves_unless_a_secret_is_named(hosting):
    with_tls(hosting)
    tls = reached().target.access.tls
    assert (tls.ca, tls.key, hosting.read("secrets")) == (CA.certificate, SERVER.key, {"pki"})
    assert reached("--client-secret=root").target.access.tls.key == CLIENT.key


def test_a_ca_that_signs_only_clients_does_not_verify_the_server(hosting, etcdmaint):
    with_tls(hosting, trusted=CertificateAuthority("of clients"))
    assert "Give the CA with --cacert" in etcdmaint("status", FLAG).err
    assert reached("--client-secret=root").target.access.tls.ca == CA.certificate


@pytest.mark.parametrize(
    ("server", "why"),
    [(CA.issue("s", for_clients=False), "not issued for clients"), (CA.pair, "a CA")],
)
def test_an_unfit_pair_is_not_used_and_no_other_is_searched(hosting, etcdmaint, server, why):
    with_tls(hosting, server)
    said = etcdmaint("status", FLAG).err
    assert f"Secret pki (s.pem) is {why}" in said
    assert "--client-secret" in said
    assert hosting.read("secrets") == {"pki"}


def test_flags_win_without_the_right_to_secrets_and_variables_do_not(
    hosting, tmp_path, monkeypatch
):
    with_tls(hosting)
    monkeypatch.setenv("ETCDCTL_USER", "of:another")
    monkeypatch.setenv("ETCDCTL_CACERT", "/of/another")
    assert reached().target.access.login is None
    hosting.denied.add("secrets")
    files = [
        f"--cacert={CA.write(tmp_path)}",
        *map("--{}={}".format, ("cert", "key"), CLIENT.write(tmp_path, "c"), strict=True),
    ]
    found = reached(*files, "--user=me:mine", "--dial-timeout=3s")
    access = found.target.access
    assert (access.tls.key, access.login, found.dial_timeout) == (
        CLIENT.key,
        Login("me", "mine"),
        3,
    )
    assert found.flags.split() == [FLAG, *files, "--user=me"]
    assert found.named_kubernetes is None


@pytest.mark.parametrize(
    ("certified", "name"),
    [
        ([], "a.b.c"),
        (["x", "*.b.c"], "a.b.c"),
        (["*.c", "localhost"], "localhost"),
        (["*.x.y"], "etcd.x.y"),
        (["*.x.y", "*.a-longer-name"], "etcd.x.y"),
    ],
)
def test_a_name_is_verified_that_the_certificate_has(certified, name):
    assert name_to_verify("a.b.c", certified) == name


@pytest.mark.parametrize(
    ("source", "size"),
    [
        ({"csi": {"driver": "ebs.csi.aws.com"}}, 4 << 30),
        ({"awsElasticBlockStore": {}}, 4 << 30),
        ({"csi": {"driver": "efs.csi.aws.com"}}, None),
        ({"csi": {"driver": "any"}, "accessModes": ["ReadWriteMany"]}, None),
        ({"local": {}}, None),
        ({"hostPath": {}}, None),
    ],
)
def test_only_the_size_of_a_disk_is_believed(hosting, capsys, source, size):
    hosting.statefulset()
    hosting.claims(source)
    del hosting.objects["pods", "etcd-1"]
    volume = hosts_reached()[1].volume
    assert (volume and volume.bytes) == size
    assert ("4Gi (claim data-etcd-1)" if size else "may share its disk") in capsys.readouterr().err
    hosting.denied.add("persistentvolumes")
    assert hosts_reached()[1].volume is None
    assert "you lack the right to get persistentvolumes" in capsys.readouterr().err


def hosts_reached(names=("etcd-0", "etcd-1", "etcd-2")):
    """The hosts after a connection has asked for the Pods of members with these names."""
    target = reached().target
    members = [Member(index, name) for index, name in enumerate(names)]
    for member in members:
        target.access.tunnels.endpoints_of(member, members)
    return target.hosts


def test_each_member_has_the_sizes_of_its_pod_or_the_least_of_those_that_may_run_it(
    hosting, capsys
):
    hosting.statefulset("--snapshot-count=5000", resources={"limits": {"memory": "2Gi"}})
    hosting.claims({"csi": {}}, ("8Gi", "4Gi", "6Gi"))
    host = hosts_reached()[2]
    assert (host.memory.bytes, host.volume.bytes, host.snapshot_count) == (2 << 30, 6 << 30, 5000)
    assert "Memory: 2Gi (the Pod's limit)" in capsys.readouterr().err
    hosts = hosts_reached(("etcd-0", "b", "c"))
    assert [hosts[each].volume.bytes >> 30 for each in range(3)] == [8, 4, 4]


@pytest.mark.parametrize(
    "right", ["get statefulsets/etcd", "list pods", "get secrets/pki", "get pods/portforward"]
)
def test_a_missing_right_is_named_with_its_verb(hosting, etcdmaint, right):
    with_tls(hosting)
    hosting.denied.add(right.split()[1].removesuffix("/etcd").removesuffix("/pki"))
    said = etcdmaint("status", FLAG)
    assert said.code == 1
    assert f"you lack the right to {right} in namespace apps" in said.err


@pytest.mark.parametrize("name", ["etdc", "redis"])
def test_a_wrong_name_lists_what_looks_like_etcd(hosting, etcdmaint, name):
    hosting.statefulset()
    hosting.add(
        "statefulsets", "redis", spec={"template": {"spec": {"containers": [{"name": "x"}]}}}
    )
    assert etcdmaint("status", f"--statefulset={name}").err.endswith("like etcd: apps/etcd\n")


@pytest.mark.parametrize(
    ("args", "replicas", "why"),
    [
        (["--auto-tls", "--listen-client-urls=https://0.0.0.0:2379"], 1, "--auto-tls"),
        (["--listen-client-urls=http://10.0.0.1:2379"], 1, "does not listen on the loopback"),
        ([], 0, "scaled to 0"),
    ],
)
def test_an_etcd_that_cannot_be_reached_is_refused_with_the_reason(
    hosting, etcdmaint, args, replicas, why
):
    hosting.statefulset(*args, replicas=replicas)
    assert why in etcdmaint("status", FLAG).err
    assert not hosting.read("pods/portforward")


def test_a_purge_in_etcd_takes_the_flag(hosting, etcdmaint):
    said = etcdmaint("storage", "purge", "events", "--in-etcd", FLAG)
    assert hosting.asked, said.err


@pytest.mark.parametrize(
    "words",
    [
        "compression status",
        "compression enable pods",
        "gateway status",
        "storage purge pods",
        "storage verify-downgrade",
        "storage scan --from-apiserver",
        "rescue --brake=pods",
        "protect --keep=75s --keep-when-critical=10s",
        "status --endpoints=x",
        "status --profile=k3s",
        "status --connection=a/b",
    ],
)
def test_what_would_mix_up_two_clusters_is_refused_before_any_request(hosting, etcdmaint, words):
    said = etcdmaint(*words.split(), FLAG)
    assert (said.code, hosting.asked) == (2, [])
    assert any(why in said.err for why in ("runs etcd's Pods", "beside --statefulset", "For Pods"))


def test_the_refusal_of_protect_names_the_field_to_set(hosting, etcdmaint):
    hosting.statefulset()
    said = etcdmaint("connect", "--protect", FLAG)
    assert (said.code, "spec.quotaProtection" in said.err) == (2, True)


def test_a_member_is_looked_for_in_its_pod_or_in_those_of_no_member(hosting):
    hosting.statefulset()
    members = [Member(1, "etcd-0"), Member(2, "b", ("http://etcd-2.peers:2380",)), Member(3, "c")]
    tunnels = reached().target.access.tunnels
    found = [[each.host for each in tunnels.endpoints_of(member, members)] for member in members]
    assert found == [["etcd-0"], ["etcd-2"], ["etcd-1"]]


@pytest.mark.parametrize(
    ("state", "stopped", "restarting"),
    [
        (RUNNING, False, False),
        ({"running": {"startedAt": "2020-01-01T23:59:00Z"}}, False, True),
        (BACKING_OFF, True, True),
        ({"terminated": {"exitCode": 0}}, True, True),
        ({"waiting": {"reason": "ImagePullBackOff"}}, True, False),
    ],
)
def test_only_a_pod_that_will_start_counts_as_restarting(state, stopped, restarting):
    own = {"name": "etcd", "state": state, "lastState": {"terminated": {"exitCode": 1}}}
    pod = {
        "metadata": {},
        "spec": {"containers": [{"name": "etcd"}]},
        "status": {"containerStatuses": [own]},
    }
    found = pod_state(pod, datetime(2020, 1, 2, tzinfo=UTC))
    assert (found.stopped, found.restarting) == (stopped, restarting)


@pytest.mark.parametrize(
    ("probe", "life"),
    [
        (HEALTH, 31),
        ({"exec": {}, "initialDelaySeconds": 60, "periodSeconds": 30, "failureThreshold": 5}, 181),
        ({"httpGet": {"path": "/health?exclude=NOSPACE"}}, None),
        ({"httpGet": {"path": "/livez"}}, None),
    ],
)
def test_probes_that_fail_under_nospace_are_known(probe, life):
    assert (
        uptime_seconds_under_nospace(
            {"spec": {"containers": [{"name": "etcd", "livenessProbe": probe}]}}
        )
        == life
    )


@pytest.mark.parametrize(("path", "life"), [("/health", 291), ("/livez", 31)])
def test_a_startup_probe_that_fails_holds_back_the_liveness_probe(path, life):
    startup = {"httpGet": {"path": path}, "failureThreshold": 30}
    container = {"name": "etcd", "livenessProbe": HEALTH, "startupProbe": startup}
    assert uptime_seconds_under_nospace({"spec": {"containers": [container]}}) == life


@pytest.mark.parametrize(
    ("in_use", "mounts", "warned", "deletes"),
    [
        (2 << 30, {}, True, True),
        (1 << 27, {}, False, False),
        (2 << 30, {"/data/etcd": {"emptyDir": {}}}, True, False),
    ],
)
def test_new_pods_are_advised_only_if_time_is_short_and_the_data_stays(
    hosting, capsys, in_use, mounts, warned, deletes
):
    hosting.statefulset(livenessProbe=HEALTH | {"initialDelaySeconds": 60}, mounts=mounts)
    found = reached("--context=x")
    row = MemberRow(member_id=1, name="etcd-0", db_size_in_use_before=in_use)
    ProbeAdvice(found, found.pods, ()).advise_before([row], recorded=())
    said = capsys.readouterr().err
    assert ("warning: a probe" in said) is warned
    assert ("kubectl --context=x --namespace=apps delete pod" in said) is deletes


def test_a_recorded_slow_disk_makes_the_time_short_for_a_small_etcd(hosting, capsys):
    hosting.statefulset(livenessProbe=HEALTH | {"initialDelaySeconds": 60}, mounts={})
    found = reached("--context=x")
    row = MemberRow(member_id=1, name="etcd-0", db_size_in_use_before=1 << 27)
    slow = PastTurn(member_id=2, size=200_000_000, seconds=100.0, finished_at=START)
    ProbeAdvice(found, found.pods, ()).advise_before([row], [slow])
    assert "warning: a probe" in capsys.readouterr().err


def test_a_connection_names_the_keys_of_existing_secrets(hosting):
    with_tls(hosting)
    hosting.secret("app", {"pw": b"sesame", "username": b"of the application"})
    spec = {
        "endpoints": ["etcd"],
        "tls": {
            "caSecretRef": {"name": "root"},
            "clientCertSecretRef": {"name": "root", "certificateKey": "a", "privateKeyKey": "b"},
        },
        "auth": {"credentialsSecretRef": {"name": "app", "passwordKey": "pw"}},
    }
    metadata = {"creationTimestamp": "2020-01-01T00:00:00Z", "resourceVersion": "1"}
    hosting.add("etcdconnections", "etcd", spec=spec, metadata=metadata)
    access = reached(etcd="--connection=apps/etcd").target.access
    assert (access.tls.key, access.login) == (CLIENT.key, Login("root", "sesame"))


@pytest.mark.parametrize(
    "risk", ["preStop", "start empty", "not rolled out", "is down", "a snapshot"]
)
def test_no_command_is_printed_where_new_pods_could_do_harm(hosting, capsys, risk):
    hook = {"preStop": {"exec": {}}} if risk == "preStop" else {}
    log = "/tmp/wal" if risk == "start empty" else "/data/wal"
    env = variables(ETCD_DISASTER_RECOVERY="yes" if risk == "a snapshot" else "no")
    hosting.statefulset(f"--wal-dir={log}", livenessProbe=HEALTH, lifecycle=hook, env=env)
    if risk == "not rolled out":
        hosting.objects["statefulsets", "etcd"]["status"] = {"updateRevision": "newer"}
    found = reached()
    ProbeAdvice(found, found.pods, ["etcd-1"] * (risk == "is down")).advise_before([], recorded=())
    said = capsys.readouterr().err
    assert risk in said
    assert "kubectl" not in said


SCRIPT = "/opt/bitnami/scripts/etcd/prestop.sh"
EMPTY, DIGEST = "milvusdb/etcd:3.5.16-r1", "sha256:" + "a" * 64


@pytest.mark.parametrize(
    ("image", "change", "advice"),
    [
        (EMPTY, {}, "cure"),
        ("mirror.example:5000/hub/milvusdb/etcd:3.5.5-r4", {}, "cure"),
        (EMPTY, {"runs": f"docker.io/{EMPTY}"}, "cure"),
        ("docker.io/milvusdb/etcd:3.5.25-r1", {}, "read first"),
        ("milvusdb/etcd", {}, "read first"),
        (f"{EMPTY}@{DIGEST}", {}, "read first"),
        (EMPTY, {"runs": DIGEST}, "read first"),
        ("milvusdb/etcd:3.5.0-debian-10-r116", {}, "none"),
        ("bitnami/etcd:3.5.16-r1", {}, "none"),
        ("bitnami/etcd:3.5.9", {"runs": EMPTY}, "none"),
        ("notmilvusdb/etcd:3.5.16-r1", {}, "none"),
        (EMPTY, {"runs": "bitnami/etcd:3.5.9"}, "none"),
        (EMPTY, {"command": ["/scripts/leave.sh"]}, "none"),
        (EMPTY, {"mounts": {SCRIPT: {"configMap": {"name": "own"}}}}, "none"),
    ],
)
def test_only_the_empty_hook_of_milvus_allows_new_pods(hosting, capsys, image, change, advice):
    hook = {"preStop": {"exec": {"command": change.get("command", [SCRIPT])}}}
    hosting.statefulset(
        image=image, livenessProbe=HEALTH, lifecycle=hook, mounts=change.get("mounts")
    )
    (status,) = hosting.objects["pods", "etcd-2"]["status"]["containerStatuses"]
    status["image"] = change.get("runs", image)
    found = reached()
    ProbeAdvice(found, found.pods, ()).advise_before([], recorded=())
    said = capsys.readouterr().err
    assert ("risky here: their preStop" in said) is (advice == "none")
    assert ("delete pod" in said) is ('"preStop":null' in said) is (advice != "none")
    assert (f"-- cat {SCRIPT}" in said) is (advice == "read first")


@pytest.mark.parametrize("fault", ["cut_off", "dropped"])
def test_a_broken_tunnel_is_no_stopped_member_whatever_the_pod_last_said(hosting, etcdmaint, fault):
    with_tls(hosting)
    for pod in ("etcd-0", "etcd-1", "etcd-2"):
        hosting.state(pod, BACKING_OFF)
        getattr(hosting, fault).add(pod)
    said = etcdmaint("rescue", "--yes", FLAG).err
    assert "is in CrashLoopBackOff, and forwarding fails" in said
    assert not any(words in said for words in ("is stopped", "waiting up to", "handshake"))


@pytest.mark.parametrize(
    ("value", "password"), [("$(A)", "sesame"), ("$(B)", None), ("a$$b", "a$b")]
)
def test_a_password_is_expanded_as_by_the_kubelet(hosting, value, password):
    hosting.secret("auth", {"A": b"sesame"})
    refs = ({"name": "auth", "key": key, "optional": True} for key in "AB")
    env = [{"name": ref["key"], "valueFrom": {"secretKeyRef": ref}} for ref in refs]
    hosting.statefulset(env=env + variables(ETCD_ROOT_PASSWORD=value))
    assert reached().target.access.login == (password and Login("root", password))


@pytest.mark.parametrize(
    ("quota", "mounts", "warning"),
    [
        (0, {}, "is full before"),
        (1 << 28, {}, ""),
        (0, {"/data/etcd": {"emptyDir": {}}}, "loses it"),
    ],
)
def test_a_volume_that_fills_first_or_goes_with_its_pod_is_warned_of(
    hosting, capsys, quota, mounts, warning
):
    hosting.statefulset(f"--quota-backend-bytes={quota}", mounts=mounts)
    hosting.claims({"csi": {}}, ["1Gi"] * 3)
    reached()
    said = capsys.readouterr().err
    assert warning in said if warning else "warning" not in said


def facts_of_pods():
    return with_advised_flags(DiagnosisFacts(members=()), reached(), ScanOptions(Keyspace()))


@pytest.mark.parametrize(
    ("flag", "volume", "risk"),
    [
        ("--name=a", {"emptyDir": {}}, ""),
        ("--data-dir=/other", {"emptyDir": {}}, "starts empty"),
        ("--wal-dir=/other", {"emptyDir": {}}, "starts empty"),
        ("--data-dir=/other", {"hostPath": {"path": "/a"}}, "may start empty"),
        ("--data-dir=/on/no/volume", {"emptyDir": {}}, "may start empty"),
    ],
)
def test_a_diagnosis_knows_whether_a_new_pod_has_the_files(hosting, flag, volume, risk):
    hosting.statefulset(flag, mounts={"/other": volume})
    assert facts_of_pods().new_pod_risk.rpartition("a new Pod ")[2] == risk


@pytest.mark.parametrize(
    ("between", "reaches"),
    [(" \\\n", True), ("\n", False), (" \\ \n", False), (" # why\n", False)],
)
def test_flags_after_a_missing_backslash_are_stated_but_not_etcds(hosting, between, reaches):
    script = (
        f"# --quota-backend-bytes=1\nexec etcd --name a{between}"
        "  --snapshot-count 50 \\\n  --quota-backend-bytes ${QUOTA}\n"
    )
    hosting.statefulset(command=["/bin/sh", "-c", script], env=variables(QUOTA="4096"))
    settings = reached().pods.statefulset.pods[0].settings
    assert settings["name"] == "a"
    assert ("snapshot-count" in settings) is reaches
    assert facts_of_pods().quotas_in_pods == {4096}


@pytest.mark.parametrize("other", ["", "/livez", "OOMKilled", "cut off"])
def test_pods_that_a_probe_may_have_stopped_lead_to_the_rescue(hosting, etcdmaint, other):
    hosting.statefulset(livenessProbe={"httpGet": {"path": other}} if "/" in other else HEALTH)
    for pod in ("etcd-0", "etcd-1", "etcd-2"):
        hosting.state(pod, {"terminated": {"reason": other}} if "OOM" in other else BACKING_OFF)
        if other == "cut off":
            hosting.cut_off.add(pod)
    said = etcdmaint("diagnose", FLAG)
    assert (said.code, said.out.split(":")[0]) == (1, "UNKNOWN" if other else "NO MAJORITY")
    if not other:
        assert f"etcdmaint rescue {FLAG}\n" in said.out
        assert "kubectl --namespace=apps logs --previous etcd-0 --container=etcd\n" in said.out
        assert (said.out + said.err).count("CrashLoopBackOff") == 1


def test_kubectls_namespace_flag_gets_a_hint(etcdmaint):
    assert "--statefulset NAMESPACE/NAME" in etcdmaint("status", "-n", "apps").err


def test_values_are_not_compressed_for_unknown_readers(hosting, etcdmaint):
    hosting.statefulset()
    said = etcdmaint("storage", "rewrite", "--to=framed", "--yes", FLAG)
    assert (said.code, "may not read compressed values" in said.err) == (2, True)


def test_a_tunnel_that_is_reset_in_its_handshake_is_told_plainly(hosting, etcdmaint, monkeypatch):
    def reset(*_, **__):
        key = SimpleNamespace(host="api", port=443, ssl=True)
        raise aiohttp.ClientConnectorError(key, ConnectionResetError())

    hosting.statefulset(replicas=1)
    monkeypatch.setattr(aiohttp.ClientSession, "ws_connect", reset)
    assert "Cannot connect to host api:443. " in etcdmaint("status", FLAG).err


def while_connected(work):
    """Run `work` with the target, within a command whose tunnels are open."""
    command = with_connection(ANY_RUNNING_ETCD)(
        lambda connection: asyncio.run(work(connection.target))
    )
    return click.command("any")(command).main(["--statefulset=etcd"], standalone_mode=False)


@pytest.mark.parametrize("name", ["t", "long" * 30], ids=["short TMPDIR", "long TMPDIR"])
def test_only_this_user_can_open_a_tunnel_and_its_socket_ends_with_the_command(
    hosting, monkeypatch, name
):
    async def folder_of_the_sockets(target):
        paths = {(await target.access.tunnels.route(each))[0] for each in target.seeds}
        assert [path.is_socket() for path in paths] == [True] * 3
        (folder,) = {path.parent for path in paths}
        assert stat.S_IMODE(folder.stat().st_mode) == 0o700
        return folder

    hosting.statefulset()
    with tempfile.TemporaryDirectory(name) as tmpdir:
        monkeypatch.setenv("TMPDIR", tmpdir)
        assert not while_connected(folder_of_the_sockets).exists()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has /dev/shm")
def test_a_read_only_root_needs_no_volume_for_the_tunnels(hosting, monkeypatch):
    writable = ["/dev/shm"]
    real_mkdir = os.mkdir

    def mkdir(path, *rest):
        if os.path.dirname(path) not in writable:
            raise OSError(errno.EROFS, "Read-only file system")
        real_mkdir(path, *rest)

    hosting.statefulset()
    monkeypatch.setattr(os, "mkdir", mkdir)
    assert reached()
    writable.clear()
    with pytest.raises(InvalidInput, match="Set TMPDIR"):
        reached()


def test_grpc_and_metrics_verify_the_pods_certificate_through_a_socket(
    hosting, monkeypatch, tmp_path
):
    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        page = b"etcd_server_has_leader 1\n"
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(page), page))
        writer.close()

    async def ask(target):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*SERVER.write(tmp_path, "server"))
        async with await asyncio.start_server(serve, "127.0.0.1", 0, ssl=context) as server:
            hosting.ports["etcd-0"] = server.sockets[0].getsockname()[1]
            assert (await read_metrics(target.seeds[0], target.access, timeout=5.0)).has_leader
        member = grpc.aio.server()
        credentials = grpc.ssl_server_credentials([(SERVER.key, SERVER.certificate)])
        hosting.ports["etcd-0"] = member.add_secure_port("127.0.0.1:0", credentials)
        await member.start()
        connection = MemberConnection(target.seeds[0], target.access, keepalive=10)
        try:
            await connection.ready(asyncio.get_running_loop().time() + 30)
        finally:
            await connection.close()
            await member.stop(None)

    with_tls(hosting)
    # gRPC reads the socket's path as a URL.
    with tempfile.TemporaryDirectory(" %41?#") as tmpdir:
        monkeypatch.setenv("TMPDIR", tmpdir)
        while_connected(ask)


@pytest.mark.parametrize(
    ("memory", "volume", "spec", "words"),
    [
        (1, 8, {}, []),
        (1, 8, {"volumeSize": "8Gi"}, []),
        (1, 8, {"volumeSize": "4Gi"}, ["stays 4Gi, but the claims have 8Gi"]),
        (0, 0, {}, ["set spec.volumeSize", "spec.memorySize"]),
        (0, 0, {"volumeSize": "4Gi", "memorySize": "1Gi"}, []),
    ],
)
def test_connect_names_each_size_that_the_operator_lacks(memory, volume, spec, words):
    memory, volume = (
        HostCapacity(n << 30, SizeSource.POD) if n else None for n in (memory, volume)
    )
    notes = size_notes([Host(memory=memory, volume=volume)], spec)
    assert all(word in note for word, note in zip(words, notes, strict=True))
