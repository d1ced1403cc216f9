"""Whether this machine can run a Kubernetes node, and what has to be installed first.

A node needs root, Linux with cgroups, and a few Debian packages. Packages are installed only with
NODE=1, which .ci/platforms sets. Without it, `make test-all` leaves this folder out, and pytest skips its tests
with one line that says what is missing. Standard library only.
"""

import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")
CNI = Path("/usr/lib/cni")

# Program or folder -> the Debian package that brings it.
_PACKAGES = {
    "containerd": "containerd",
    "runc": "runc",
    str(CNI / "bridge"): "containernetworking-plugins",
    "iptables": "iptables",
    "conntrack": "conntrack",
    "ip": "iproute2",
    "nsenter": "util-linux",
    # For deploy/Dockerfile: `make soak` builds it, and so does a machine without micromamba or conda.
    "buildah": "buildah",
    # The image's base, where no registry can be reached. Its Python comes from conda-forge.
    "mmdebstrap": "mmdebstrap",
}
_SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def required() -> bool:
    """Whether the node tests must run."""
    return os.environ.get("NODE") == "1"


def obstacle() -> str | None:
    """Why this machine can have no node, whatever is installed; None where it can."""
    if os.environ.get("NODE") == "0":
        return "NODE=0"
    if platform.system() != "Linux":
        return f"a node needs Linux, and this is {platform.system()}"
    if os.geteuid() != 0:
        return "a node needs root"
    if not any(CGROUPS.iterdir()):
        return f"a node needs cgroups, and {CGROUPS} is empty"
    return None


def missing_packages() -> list[str]:
    """The Debian packages that have to be installed before a node can start."""
    return [package for needed, package in _PACKAGES.items() if not _is_there(needed)]


def missing() -> str | None:
    """One line that says why no node can be started now; None if one can."""
    if reason := obstacle():
        return reason
    if packages := missing_packages():
        return f"a node needs the Debian packages {' '.join(packages)} (NODE=1 installs them)"
    return None


def has_cgroup_v2() -> bool:
    """Whether the controllers are in the one hierarchy of cgroup v2."""
    return (CGROUPS / "cgroup.controllers").exists()


def whole_disk(device: int) -> str:
    """MAJOR:MINOR of the disk that a device is, or is a partition of. Linux limits only whole disks."""
    number = f"{os.major(device)}:{os.minor(device)}"
    block = Path("/sys/dev/block", number)
    if (block / "partition").exists():
        return (block.resolve().parent / "dev").read_text().strip()
    return number


def browser() -> str | None:
    """The path of Chromium or Chrome."""
    found = map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))
    return next(filter(None, found), None)


def install_packages(*, with_browser: bool) -> None:
    """Install what is missing, also for tests/browser.py if asked. Raises CalledProcessError."""
    packages = missing_packages() + (["chromium"] if with_browser and not browser() else [])
    if not packages:
        return
    print(f"node: installing the Debian packages {' '.join(packages)}", file=sys.stderr, flush=True)
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    for arguments in (["update"], ["install", "--yes", "--no-install-recommends", *packages]):
        subprocess.run(
            ["apt-get", "--quiet=2", *arguments],
            check=True,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
        )


def _is_there(needed: str) -> bool:
    if needed.startswith("/"):
        return Path(needed).exists()
    # A login shell of an ordinary user has no sbin on its PATH.
    return shutil.which(needed, path=f"{os.environ.get('PATH', '')}:{_SYSTEM_PATH}") is not None
