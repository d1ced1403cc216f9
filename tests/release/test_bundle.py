"""The bundle, unpacked in a root file system that has no Python, no C library and no shell.

Building it takes micromamba or conda, and entering that root takes root.
"""

import base64
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from scripts.bundle_packages import CannotBundle
from scripts.distribution import bundle
from tests.controlplane import build
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.quota import fill_exactly
from tests.controlplane.tls import ClusterTls
from tests.node import machine

pytestmark = [pytest.mark.node, pytest.mark.timeout(1200)]

LARGEST_ARCHIVE = 70e6
PROGRAM = "/opt/etcdmaint/bin/etcdmaint"
# The mounts exist only for the command, and the root is read-only but for /tmp.
ENTER = """
root=$1; shift
mount --bind "$root" "$root" && mount --bind "$root/tmp" "$root/tmp" && mount -o remount,bind,ro "$root" &&
mount --rbind /dev "$root/dev" && mount --rbind /proc "$root/proc" &&
chroot=$(command -v chroot) && PATH=/usr/bin exec "$chroot" --userspec=65532:65532 "$root" "$@"
"""


@dataclass(frozen=True)
class Host:
    """A root file system with the bundle in /opt."""

    root: Path

    def run(self, *command: str, **variables: str) -> subprocess.CompletedProcess[str]:
        """Run a command there, as a user without a name."""
        return subprocess.run(
            ["unshare", "--mount", "sh", "-c", ENTER, "sh", self.root, *command],
            env={"PATH": os.environ["PATH"], **variables},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )

    def write(self, path: str, content: bytes, mode: int = 0o644) -> str:
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
        file.chmod(mode)
        return path


@pytest.fixture(scope="module")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    try:
        return bundle.archive(tmp_path_factory.mktemp("dist"))
    except CannotBundle as reason:
        if machine.required():
            raise
        pytest.skip(str(reason))


@pytest.fixture(scope="module")
def unpacked(archive: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    # The loader splits its library path at a colon.
    folder = tmp_path_factory.mktemp("unpacked") / "a b:ü"
    folder.mkdir()
    subprocess.run(["tar", "-xzf", archive, "-C", folder], check=True)
    return folder / "etcdmaint"


@pytest.fixture
def host(unpacked: Path, tmp_path: Path) -> Host:
    if os.geteuid() and not machine.required():
        pytest.skip("entering another root file system needs root")
    root = tmp_path / "root"
    shutil.copytree(unpacked, root / "opt/etcdmaint", copy_function=os.link)
    for name in ("dev", "proc", "tmp"):
        (root / name).mkdir()
    (root / "tmp").chmod(0o1777)
    return Host(root)


def output(done: subprocess.CompletedProcess[str], code: int = 0) -> str:
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def fill_with_history(cluster: EtcdCluster) -> None:
    fill_exactly(cluster, lambda _: cluster.members[0].gateway.put(b"/app/busy", bytes(200_000)))


def test_the_archive_is_small_and_has_only_what_krew_unpacks(archive: Path) -> None:
    assert re.fullmatch(r"etcdmaint-[\w.]+-linux-(amd64|arm64)\.tar\.gz", archive.name)
    assert archive.stat().st_size <= LARGEST_ARCHIVE
    with tarfile.open(archive) as packed:
        assert {member.type for member in packed} == {tarfile.REGTYPE, tarfile.DIRTYPE}
        # krew refuses the whole archive for two dots anywhere in one name.
        assert [name for name in packed.getnames() if ".." in name] == []


def test_it_has_the_licence_of_every_component(unpacked: Path) -> None:
    folder = unpacked / "licenses"
    names = {each["name"] for each in json.loads((folder / "components.json").read_text())}
    wheels = re.findall(r"(?m)^(\S+)==", (bundle.ROOT / "requirements/run.txt").read_text())
    assert names >= {*wheels, "python", "glibc", "openssl", "libstdcxx", "libgcc", "libffi"}
    assert names >= {"libmpdec", "zstd"}
    assert all(any((folder / name).iterdir()) for name in names)
    (glibc,) = folder.glob("sysroot*/glibc/COPYING.LIB")
    assert "GNU LESSER GENERAL PUBLIC LICENSE" in glibc.read_text()
    assert "Version 3, 29 June 2007" in (folder / "libstdcxx/COPYING3").read_text()
    assert re.search(r"(?m)^glibc: https://\S+\.src\.rpm$", (folder / "README").read_text())
    assert "Apache License" in (unpacked / "LICENSE").read_text()


def test_a_full_etcd_is_diagnosed_and_rescued_over_mutual_tls(
    host: Host, etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    tls = ClusterTls(tmp_path)
    cluster = etcd_cluster_factory(size=1, tls=tls, quota_backend_bytes=8 << 20)
    fill_with_history(cluster)
    files = {"cacert": tls.ca_file, "cert": tls.client_certificate_file, "key": tls.client_key_file}
    flags = [f"--{k}={host.write(f'/pki/{k}', v.read_bytes())}" for k, v in files.items()]
    flags.append(f"--endpoints={cluster.client_urls[0]}")

    assert "NOSPACE" in host.run(PROGRAM, "diagnose", *flags, "--report=/tmp/etcd.html").stdout
    assert "/app/" in (host.root / "tmp/etcd.html").read_text()
    output(host.run(PROGRAM, "rescue", *flags, "--yes"))
    assert not cluster.etcdctl("alarm", "list").stdout.strip()
    cluster.members[0].gateway.put(b"/app/busy", b"written again")


def test_as_in_the_operators_pod_it_rescues_the_etcd_behind_the_api_server(
    host: Host, etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """The runbook's way for hosts without a shell. The Pod's token and variables are imitated."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=16 << 20)
    connection = {
        "apiVersion": "etcdmaint.io/v1alpha1",
        "kind": "EtcdConnection",
        "metadata": {"namespace": "kube-system", "name": "kube-etcd"},
        "spec": {"endpoints": cluster.client_urls},
    }
    with ControlPlane(tmp_path / "plane", etcd=cluster) as plane:
        plane.apply(bundle.ROOT / "crds/etcdconnections.etcdmaint.io.yaml")
        plane.wait_established("etcdconnections.etcdmaint.io")
        plane.apply(json.dumps(connection))
        token = yaml.safe_load(plane.kubeconfig().read_text())["users"][0]["user"]["token"]
        account = "/var/run/secrets/kubernetes.io/serviceaccount"
        host.write(f"{account}/token", token.encode())
        host.write(f"{account}/ca.crt", plane.authority.certificate)
        pod = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(plane.port)}
        fill_with_history(cluster)

        flag = "--connection=kube-system/kube-etcd"
        assert "NOSPACE" in host.run(PROGRAM, "diagnose", flag, **pod).stdout
        output(host.run(PROGRAM, "rescue", flag, "--yes", **pod))
        plane.kubectl("create", "configmap", "written-again")


def test_kubectl_starts_it_through_a_link(host: Host) -> None:
    host.write("/usr/bin/kubectl", build.program("kubectl").read_bytes(), 0o755)
    # Some builds of kubectl need this machine's loader and C library.
    libraries = subprocess.check_output(["ldd", "/bin/sh"], text=True)
    for library in re.findall(r"(/\S+) \(0x", libraries):
        host.write(library, Path(library).read_bytes(), 0o755)
    (host.root / "usr/bin/kubectl-etcdmaint").symlink_to("../../opt/etcdmaint/bin/etcdmaint")
    usage = output(host.run("kubectl", "etcdmaint", "rescue", "--help"))
    assert usage.startswith("Usage: kubectl etcdmaint rescue")


def test_a_copy_of_the_launcher_says_what_it_lacks(host: Host, unpacked: Path) -> None:
    host.write("/usr/bin/etcdmaint", (unpacked / "bin/etcdmaint").read_bytes(), 0o755)
    assert "link to bin/etcdmaint instead of copying it" in output(host.run("etcdmaint"), 1)


@pytest.mark.parametrize(
    ("store", "trusted"),
    [
        ("/etc/ssl/certs/ca-certificates.crt", True),
        ("/etc/pki/tls/certs/ca-bundle.crt", True),
        ("/named/by/the/variable", True),
        ("/elsewhere", False),
    ],
)
def test_it_finds_an_api_server_by_the_hosts_names_and_authorities(
    host: Host, control_plane: ControlPlane, store: str, trusted: bool
) -> None:
    config = yaml.safe_load(control_plane.kubeconfig().read_text())
    cluster = config["clusters"][0]["cluster"]
    host.write(store, base64.b64decode(cluster.pop("certificate-authority-data")))
    cluster["server"] = f"https://localhost:{control_plane.port}"
    host.write("/etc/hosts", b"127.0.0.1 localhost\n")
    # Only a module of the host's own glibc would answer.
    host.write("/etc/nsswitch.conf", b"hosts: resolve myhostname\n")
    variables = {"SSL_CERT_FILE": store} if "variable" in store else {}
    variables["KUBECONFIG"] = host.write("/kubeconfig", json.dumps(config).encode())
    answer = host.run(PROGRAM, "status", "--connection=default/absent", **variables).stderr
    assert ("certificate" not in answer, "default/absent" in answer) == (trusted, trusted), answer


def test_on_a_host_with_libraries_it_loads_none_and_its_children_get_the_users_environment(
    unpacked: Path, tmp_path: Path
) -> None:
    """An exec plugin records its environment, and what its parent has loaded."""
    record = (
        'cat /proc/$$/environ > "$0/environ"; cat /proc/$PPID/maps /proc/$PPID/comm > "$0/parent"'
    )
    plugin = {
        "apiVersion": "client.authentication.k8s.io/v1",
        "command": "sh",
        "args": ["-c", record, str(tmp_path)],
        "interactiveMode": "Never",
    }
    config = {
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        # The plugin gives no credentials, so nothing is dialled.
        "clusters": [{"name": "a", "cluster": {"server": "https://unused.invalid"}}],
        "users": [{"name": "a", "user": {"exec": plugin}}],
    }
    (tmp_path / "kubeconfig").write_text(json.dumps(config))
    variables = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "KUBECONFIG": str(tmp_path / "kubeconfig"),
        "LC_ALL": "C",
        "LD_LIBRARY_PATH": "/usr/lib",
        "LD_PRELOAD": "libanl.so.1",
        "LD_AUDIT": "",
        "PYTHONHOME": "/absent",
        "PYTHONEXECUTABLE": os.path.realpath(sys.executable),
        "__PYVENV_LAUNCHER__": os.path.realpath(sys.executable),
    }
    command = [unpacked / "bin/etcdmaint", "status", "--connection=default/absent"]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
    assert "exec plugin" in done.stderr

    entries = (tmp_path / "environ").read_text().rstrip("\0").split("\0")
    inherited = dict(entry.split("=", 1) for entry in entries)
    # etcdmaint sets these however it is installed.
    del inherited["KUBERNETES_EXEC_INFO"], inherited["GRPC_VERBOSITY"]
    assert inherited == variables
    *mapped, process_name = (tmp_path / "parent").read_text().splitlines()
    files = {line[line.index("/") :] for line in mapped if "/" in line}
    assert f"{unpacked}/lib/libc.so.6" in files
    assert [file for file in files if not file.startswith(f"{unpacked}/")] == []
    assert process_name == "etcdmaint"


@pytest.mark.soak
def test_it_has_the_same_bytes_when_it_is_built_again(archive: Path, tmp_path: Path) -> None:
    """Without the cache, in another folder, and with another umask."""
    script = f"umask 077; exec {shlex.quote(sys.executable)} -m {bundle.__name__} {tmp_path}"
    subprocess.run(
        ["sh", "-c", script],
        cwd=bundle.ROOT,
        env=os.environ | {"ETCDMAINT_CACHE": str(tmp_path)},
        check=True,
    )
    hashes = [hashlib.sha256(path.read_bytes()) for path in (archive, tmp_path / archive.name)]
    assert hashes[0].hexdigest() == hashes[1].hexdigest()
