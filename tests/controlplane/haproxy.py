"""Debian's HAProxy, and the static Pod that examples/ ships for it."""

import os
import sys
from collections.abc import Sequence
from pathlib import Path

import yaml

from . import cache
from .debian import NoPackage, Package

EXAMPLE = Path(__file__).parents[2] / "examples" / "haproxy.yaml"
URL = "https://127.0.0.1:2390"
# Debian 12, amd64.
_PINNED = Package(
    "haproxy",
    "2.6.12-1+deb12u3",
    "c8fa07420a78bfc47544b2a46e97151a8a12c3b4db62de610b2e37e78506f465",
)


def program() -> Path:
    """Unpacked, not installed: the package would start a service. It needs `environment`.

    A machine whose sources lack the pinned package takes the one that they have. Raises NoPackage.
    """
    root = _root()
    with cache.exclusive(root.parent, print):
        if not root.exists():
            try:
                _PINNED.unpack(root)
            except NoPackage as error:
                print(f"haproxy: taking this machine's own release: {error}", file=sys.stderr)
                Package("haproxy").unpack(root)
    return root / "usr" / "sbin" / "haproxy"


def environment() -> dict[str, str]:
    """The variables with which a shell finds `haproxy`, and that finds its libraries."""
    path = f"{program().parent}:{os.environ['PATH']}"
    libraries = sorted({str(each.parent) for each in _root().rglob("lib*.so.*")})
    return {"PATH": path, "LD_LIBRARY_PATH": ":".join(libraries)}


def manifest(others: Sequence[str]) -> str:
    """The example for a host whose other members have these two addresses."""
    first, second = others
    return EXAMPLE.read_text().replace("OTHER_MEMBER_1", first).replace("OTHER_MEMBER_2", second)


def command(others: Sequence[str]) -> list[str]:
    """What the container of that Pod runs."""
    return list(yaml.safe_load(manifest(others))["spec"]["containers"][0]["command"])


def _root() -> Path:
    return cache.cache_dir() / "bin" / f"haproxy-{_PINNED.sha256[:16]}" / "root"
