"""Where the installers of Kubernetes keep the files that a client of their etcd needs.

Pure: the host's root directory goes in, files come out, and nothing is read or dialled. The root is
another one where a container has the host's files mounted.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from etcdmaint.errors import InvalidInput

# Every installer has etcd listen there as well; which of the two, the host's addresses decide.
LOCAL_ENDPOINTS = ("https://127.0.0.1:2379", "https://[::1]:2379")


@dataclass(frozen=True, slots=True)
class KnownPlace:
    """The files of one installer: the CA and client certificate of etcd, and the administrator's kubeconfig.

    `databases` is a folder that has `etcd` in it where the installer runs etcd, and not another
    database. `server_name` replaces the address as the name that a member's certificate must have.
    """

    profile: str
    ca: Path
    certificate: Path
    key: Path
    kubeconfig: Path
    databases: Path | None = None
    server_name: str | None = None

    def fault(self) -> str:
        """Say why no client of etcd can use these files; "" if one can."""
        for file in (self.ca, self.certificate, self.key):
            if not _exists(file):
                return (
                    f"{file} does not exist: this host runs no etcd that {self.profile} installed"
                )
        folder = self.databases
        # In a container only the certificates may be mounted.
        if folder is not None and _exists(folder) and not _exists(folder / "etcd"):
            return (
                f"{folder} has no etcd: here {self.profile} keeps its data in SQLite or in another "
                "database, and there is no etcd to maintain"
            )
        return ""


def _places(root: Path) -> Iterator[KnownPlace]:
    pki = root / "etc/kubernetes/pki/etcd"
    yield KnownPlace(
        "kubeadm",
        ca=pki / "ca.crt",
        certificate=pki / "healthcheck-client.crt",
        key=pki / "healthcheck-client.key",
        kubeconfig=root / "etc/kubernetes/admin.conf",
    )
    for name in ("k3s", "rke2"):
        server = root / "var/lib/rancher" / name / "server"
        yield KnownPlace(
            name,
            ca=server / "tls/etcd/server-ca.crt",
            certificate=server / "tls/etcd/client.crt",
            key=server / "tls/etcd/client.key",
            kubeconfig=root / "etc/rancher" / name / f"{name}.yaml",
            # k3s makes the certificates also where it runs on SQLite.
            databases=server / "db",
        )
    pki = root / "var/lib/k0s/pki"
    yield KnownPlace(
        "k0s",
        ca=pki / "etcd/ca.crt",
        certificate=pki / "apiserver-etcd-client.crt",
        key=pki / "apiserver-etcd-client.key",
        kubeconfig=pki / "admin.conf",
        # Its members' certificates name nothing but the host itself.
        server_name="localhost",
    )


PROFILES = tuple(place.profile for place in _places(Path("/")))


def known_place(profile: str, root: Path) -> KnownPlace:
    """Return the files of one of the PROFILES. Raises InvalidInput if no client of etcd can use them."""
    place = next(place for place in _places(root) if place.profile == profile)
    if fault := place.fault():
        raise InvalidInput("--profile", f"{profile}: {fault}")
    return place


def only_place(root: Path) -> KnownPlace | None:
    """Find the installer that this host has, or None. Raises InvalidInput if there are several."""
    found = [place for place in _places(root) if not place.fault()]
    if len(found) > 1:
        names = " and ".join(place.profile for place in found)
        raise InvalidInput("--profile", f"is needed: this host has the files of {names}")
    return found[0] if found else None


def _exists(path: Path) -> bool:
    """Whether the file exists; also if this user may not know: reading it then says so."""
    try:
        path.stat()
    except PermissionError:
        return True
    except OSError:
        return False
    return True
