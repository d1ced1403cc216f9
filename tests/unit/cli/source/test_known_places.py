"""The etcd of a control-plane host, found by the files that its installer left there."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.errors import InvalidInput
from etcdmaint.host.known_places import PROFILES, read_host_profile
from tests.controlplane.certificates import CertificateAuthority
from tests.unit.cli.commandline import CommandLine, one_sentence

# CA, certificate, key, kubeconfig: as the installers' own sources and manuals have them.
FILES = {
    "kubeadm": (
        "etc/kubernetes/pki/etcd/ca.crt",
        "etc/kubernetes/pki/etcd/healthcheck-client.crt",
        "etc/kubernetes/pki/etcd/healthcheck-client.key",
        "etc/kubernetes/admin.conf",
    ),
    "k3s": (
        "var/lib/rancher/k3s/server/tls/etcd/server-ca.crt",
        "var/lib/rancher/k3s/server/tls/etcd/client.crt",
        "var/lib/rancher/k3s/server/tls/etcd/client.key",
        "etc/rancher/k3s/k3s.yaml",
    ),
    "rke2": (
        "var/lib/rancher/rke2/server/tls/etcd/server-ca.crt",
        "var/lib/rancher/rke2/server/tls/etcd/client.crt",
        "var/lib/rancher/rke2/server/tls/etcd/client.key",
        "etc/rancher/rke2/rke2.yaml",
    ),
    "k0s": (
        "var/lib/k0s/pki/etcd/ca.crt",
        "var/lib/k0s/pki/apiserver-etcd-client.crt",
        "var/lib/k0s/pki/apiserver-etcd-client.key",
        "var/lib/k0s/pki/admin.conf",
    ),
    "minikube": (
        "var/lib/minikube/certs/etcd/ca.crt",
        "var/lib/minikube/certs/etcd/healthcheck-client.crt",
        "var/lib/minikube/certs/etcd/healthcheck-client.key",
        "etc/kubernetes/admin.conf",
    ),
    "talos": (
        "system/secrets/etcd/ca.crt",
        "system/secrets/etcd/admin.crt",
        "system/secrets/etcd/admin.key",
        "etc/kubernetes/admin.conf",
    ),
    "kubespray": (
        "etc/ssl/etcd/ssl/ca.pem",
        "etc/ssl/etcd/ssl/node-HOST.pem",
        "etc/ssl/etcd/ssl/node-HOST-key.pem",
        "etc/kubernetes/admin.conf",
    ),
    "kops": (
        "srv/kubernetes/kube-apiserver/etcd-ca.crt",
        "srv/kubernetes/kube-apiserver/etcd-client.crt",
        "srv/kubernetes/kube-apiserver/etcd-client.key",
        "etc/kubernetes/admin.conf",
    ),
}


class Host:
    """A root directory as installers leave it."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.authority = CertificateAuthority()
        self.client = self.authority.issue("root")

    def install(self, profile: str) -> None:
        contents = (self.authority.certificate, self.client.certificate, self.client.key, b"{}")
        for name, content in zip(FILES[profile], contents, strict=True):
            path = self.root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


def test_there_is_a_place_for_every_profile() -> None:
    assert set(PROFILES) == set(FILES)


@pytest.mark.parametrize("profile", PROFILES)
def test_a_profile_leads_to_the_hosts_own_etcd_with_the_installers_certificates(
    host: Host, etcdmaint: CommandLine, caught: list[ConnectionOptions], profile: str
) -> None:
    host.install(profile)
    etcdmaint("status", f"--profile={profile}", f"--root={host.root}")
    target = caught[0].target
    assert [str(seed) for seed in target.seeds] == ["https://127.0.0.1:2379", "https://[::1]:2379"]
    tls = target.access.tls
    assert tls is not None
    assert (tls.ca, tls.certificate, tls.key) == (
        host.authority.certificate,
        host.client.certificate,
        host.client.key,
    )
    # k0s gives its members certificates for nothing but localhost and 127.0.0.1.
    assert tls.server_name == ("localhost" if profile == "k0s" else None)
    assert caught[0].kubernetes.otherwise == str(host.root / FILES[profile][3])


@pytest.mark.parametrize("profile", PROFILES)
def test_a_host_without_the_files_is_told_which_is_missing(
    host: Host, etcdmaint: CommandLine, profile: str
) -> None:
    host.install(profile)
    for name in FILES[profile][2::-1]:
        (host.root / name).unlink()
        said = etcdmaint("status", f"--profile={profile}", f"--root={host.root}")
        assert said.code == 2
        assert f"--profile: {profile}: {host.root / name} does not exist" in one_sentence(said)


@pytest.mark.parametrize("profile", ["k3s", "rke2"])
def test_a_host_that_runs_on_another_database_has_no_etcd(
    host: Host, etcdmaint: CommandLine, caught: list[ConnectionOptions], profile: str
) -> None:
    """k3s makes etcd's certificates whatever it runs on."""
    host.install(profile)
    databases = host.root / f"var/lib/rancher/{profile}/server/db"
    databases.mkdir()
    (databases / "state.db").touch()
    said = etcdmaint("status", f"--profile={profile}", f"--root={host.root}")
    assert said.code == 2
    assert "SQLite" in one_sentence(said)
    (databases / "etcd").mkdir()
    etcdmaint("status", f"--profile={profile}", f"--root={host.root}")
    assert len(caught) == 1


def test_a_command_that_only_reads_finds_the_only_place_by_itself_and_says_so(
    host: Host, etcdmaint: CommandLine, caught: list[ConnectionOptions]
) -> None:
    host.install("rke2")
    said = etcdmaint("status", f"--root={host.root}")
    assert "using what rke2 has installed on this host" in said.err
    assert caught[0].target.access.tls is not None


def test_of_two_places_none_is_chosen(host: Host, etcdmaint: CommandLine) -> None:
    host.install("kubeadm")
    host.install("k3s")
    said = etcdmaint("status", f"--root={host.root}")
    assert said.code == 2
    assert "--profile: is needed: this host has the files of kubeadm and k3s" in one_sentence(said)


@pytest.mark.parametrize("command", ["defrag", "rescue", "compact"])
def test_a_command_that_changes_etcd_wants_to_be_told_which(
    host: Host, etcdmaint: CommandLine, command: str
) -> None:
    host.install("kubeadm")
    said = etcdmaint(*command.split(), f"--root={host.root}")
    assert said.code == 2
    assert "--profile, --connection or --endpoints" in one_sentence(said)


def test_an_endpoint_may_be_given_beside_a_profile(
    host: Host, etcdmaint: CommandLine, caught: list[ConnectionOptions]
) -> None:
    """For when the host's own member is down."""
    host.install("kubeadm")
    etcdmaint("status", "--profile=kubeadm", f"--root={host.root}", "--endpoints=10.0.0.12")
    assert [str(seed) for seed in caught[0].target.seeds] == ["https://10.0.0.12:2379"]


def test_etcdctls_variables_say_where_unless_a_profile_is_named(
    host: Host, etcdmaint: CommandLine, caught: list[ConnectionOptions]
) -> None:
    host.install("kubeadm")
    variables = {"ETCDCTL_ENDPOINTS": "a", "ETCDCTL_USER": "root:x", "ETCDCTL_DIAL_TIMEOUT": "7s"}
    root = f"--root={host.root}"
    etcdmaint("status", "--profile=kubeadm", root, environment=variables)
    assert caught[0].target.seeds[0].host == "127.0.0.1"
    assert caught[0].target.access.login is None
    assert caught[0].dial_timeout == 7.0
    said = etcdmaint("status", root, environment={"ETCDCTL_ENDPOINTS": "a"})
    assert "--root: " in one_sentence(said)


@pytest.mark.parametrize(
    ("flags", "told"),
    [
        (["--profile=kubeadm", "--key=x"], "--key cannot be given beside --profile"),
        (["--connection=a/b", "--endpoints=x"], "--endpoints cannot be given beside --connection"),
        (["--connection=a/b", "--user=x"], "--user cannot be given beside --connection"),
        (["--connection=a/b", "--profile=k3s"], "--profile cannot be given beside --connection"),
        (["--connection=a/b", "--root=/x"], "--root cannot be given beside --connection"),
        (
            ["--connection=a/b", "--insecure-transport"],
            "--insecure-transport cannot be given beside --connection",
        ),
    ],
)
def test_two_ways_to_one_etcd_are_refused(
    etcdmaint: CommandLine, flags: list[str], told: str
) -> None:
    said = etcdmaint("status", *flags)
    assert said.code == 2
    assert told in one_sentence(said)


@contextmanager
def unprivileged(key: Path) -> Iterator[None]:
    """As a user who may not read the key."""
    if os.geteuid() != 0:
        key.chmod(0)
        yield
        return
    os.seteuid(65534)
    try:
        yield
    finally:
        os.seteuid(0)


@pytest.mark.parametrize("profile", PROFILES)
def test_whoever_may_not_read_the_key_is_told_to_be_root(
    host: Host, etcdmaint: CommandLine, caught: list[ConnectionOptions], profile: str
) -> None:
    """Whether it is the key that is closed, as kubeadm has it, or a folder above, as k3s has it."""
    host.install(profile)
    arguments = ("status", f"--profile={profile}", f"--root={host.root}")
    etcdmaint(*arguments)  # everything is imported
    with unprivileged(read_host_profile(profile, host.root).key):
        said = etcdmaint(*arguments)
    assert said.code == 2
    assert "Permission denied: run as root" in one_sentence(said)


def test_a_closed_kubeconfig_of_the_host_does_not_give_way_to_the_users_own(
    host, etcdmaint, caught, monkeypatch
):
    host.install("k3s")
    kubeconfig, stat = str(host.root / FILES["k3s"][3]), os.stat

    def denying(path, *arguments, **options):
        if str(path) == kubeconfig:
            raise PermissionError
        return stat(path, *arguments, **options)

    monkeypatch.setattr(os, "stat", denying)
    etcdmaint("status", "--profile=k3s", f"--root={host.root}")
    assert caught[0].kubernetes.otherwise == kubeconfig


IN_A_POD = {"KUBERNETES_SERVICE_HOST": "api.invalid"}


@pytest.mark.parametrize(
    ("profile", "advice"),
    [
        ("rke2", "connect.securityContext.seLinuxOptions.type=rke2_service_t. That value has not"),
        ("k3s", "connect.securityContext.seLinuxOptions.type=spc_t. That value has not"),
        ("talos", "outside the cluster"),
    ],
)
def test_a_job_that_may_not_read_the_key_is_told_of_selinux(
    host, etcdmaint, caught, profile, advice
):
    """A file's mode stands in for SELinux, which denies with the same error."""
    host.install(profile)
    flags = (f"--profile={profile}", f"--root={host.root}")
    etcdmaint("status", *flags)  # everything is imported
    with unprivileged(read_host_profile(profile, host.root).key):
        said = etcdmaint("status", *flags, environment=IN_A_POD)
    assert said.code == 2
    assert advice in one_sentence(said)
    assert "run as root" not in said.err


@pytest.mark.parametrize(
    ("fault", "environment", "is_told"),
    [(PermissionError, IN_A_POD, True), (PermissionError, {}, False), (OSError, IN_A_POD, False)],
)
def test_a_job_that_may_read_only_the_certificates_is_told_of_selinux(
    host, etcdmaint, monkeypatch, fault, environment, is_told
):
    """RKE2's policy gives the certificates another type than etcd's configuration."""
    host.install("rke2")
    config = host.root / "var/lib/rancher/rke2/server/db/etcd/config"
    config.parent.mkdir(parents=True, exist_ok=True)
    config.touch()
    open_file = Path.open

    def refuse(path, *arguments, **options):
        if path == config:
            raise fault(0, "refused")
        return open_file(path, *arguments, **options)

    monkeypatch.setattr(Path, "open", refuse)
    stop = AsyncMock(side_effect=InvalidInput("test", "stops here"))
    monkeypatch.setattr(ConnectionOptions, "connect", stop)
    flags = ("--profile=rke2", f"--root={host.root}", "--output=yaml")
    said = etcdmaint("connect", *flags, environment=environment)
    assert f"{config} cannot be read" in said.err
    assert "stops here" in said.err
    assert ("type=rke2_service_t" in said.err) == is_told
