"""Fetch the packages of conda-forge that the bundle is made of, as requirements/bundle.txt pins them.

Run as a script, it pins the newest builds for both architectures. Standard library only.
"""

import hashlib
import json
import os
import platform
import shutil
import subprocess
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

PINS = Path(__file__).resolve().parent.parent / "requirements/bundle.txt"
PYTHON = "3.15"
# The last that runs on every x86-64 processor, of those that conda-forge has. It needs Linux 3.2.
GLIBC = "2.28"
# The processor's name in Linux and in conda, by its name in archives and images.
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
_PLATFORMS = {"amd64": "linux-64", "arm64": "linux-aarch64"}
_CHANNEL = ("--override-channels", "--channel", "conda-forge")
# Dependencies that neither the build nor the modules that the bundle keeps need.
_UNUSED = (
    *("_openmp_mutex", "ca-certificates", "icu", "libedit", "libgomp", "libsanitizer", "libsqlite"),
    *("libstdcxx-devel", "ncurses", "pip", "python_abi", "tk", "tzdata"),
)


class CannotBundle(Exception):
    """There is no bundle; the text says why and what would help."""


@dataclass(frozen=True, slots=True)
class Pin:
    """One package, and the hash of its archive."""

    name: str
    version: str
    build: str
    sha256: str


def architecture() -> str:
    """This machine's architecture: amd64 or arm64."""
    for name, machine in MACHINES.items():
        if (platform.system(), platform.machine()) == ("Linux", machine):
            return name
    raise CannotBundle("the bundle is built on Linux, on x86-64 or arm64")


def pins(architecture: str) -> list[Pin]:
    """The packages for one architecture."""
    rows = [line.split() for line in PINS.read_text().splitlines() if not line.startswith("#")]
    return [Pin(*row[1:]) for row in rows if row[0] == architecture]


def run(*command: str | Path, env: Mapping[str, str] | None = None) -> str:
    """Run one step of the build, and return its output. Raises CannotBundle."""
    done = subprocess.run(
        command,
        env=os.environ | dict(env or {}),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        tail = "\n".join((done.stdout + done.stderr).splitlines()[-20:])
        raise CannotBundle(f"{Path(command[0]).name} exited with {done.returncode}:\n{tail}")
    return done.stdout


def fetch(architecture: str, downloads: Path) -> dict[Pin, Path]:
    """Return the folder of each unpacked package. None is installed, so none runs a script of its own."""
    wanted = pins(architecture)
    specs = [f"{pin.name}={pin.version}={pin.build}" for pin in wanted]
    _create(architecture, "--download-only", "--no-deps", *specs, CONDA_PKGS_DIRS=str(downloads))
    return {pin: verified_folder(pin, downloads) for pin in wanted}


def verified_folder(pin: Pin, downloads: Path) -> Path:
    """Return where the client has unpacked a package. Raises CannotBundle unless it has the pinned hash."""
    stem = f"{pin.name}-{pin.version}-{pin.build}"
    for packed in (*downloads.rglob(f"{stem}.conda"), *downloads.rglob(f"{stem}.tar.bz2")):
        if hashlib.sha256(packed.read_bytes()).hexdigest() == pin.sha256:
            return packed.with_name(stem)
    raise CannotBundle(f"the package {stem} does not have the hash that {PINS.name} pins")


def _create(architecture: str, *arguments: str, **variables: str) -> str:
    client = shutil.which("micromamba") or shutil.which("conda")
    if not client:
        raise CannotBundle(
            "the bundle's Python comes from conda-forge: install micromamba or conda"
        )
    variables |= {"CONDA_SUBDIR": _PLATFORMS[architecture], "CONDA_OVERRIDE_GLIBC": GLIBC}
    with tempfile.TemporaryDirectory() as folder:
        create = (client, "create", "--yes", "--json", "--prefix", f"{folder}/unused")
        return run(*create, *_CHANNEL, *arguments, env=variables)


def _solve(architecture: str, *specs: str) -> list[str]:
    """Return the lines that pin the newest builds of these packages, and of what they need."""
    solved = json.loads(_create(architecture, "--dry-run", *specs))["actions"]["LINK"]
    return sorted(
        "{} {name} {version} {build} {sha256}".format(architecture, **package)
        for package in solved
        if package["name"].removesuffix(f"_{_PLATFORMS[architecture]}") not in _UNUSED
    )


def main() -> None:
    """Write requirements/bundle.txt anew."""
    lines = [
        "# The bundle's Python, libraries and compiler, from conda-forge. To pin the newest:",
        "#    python3 scripts/bundle_packages.py",
    ]
    for name, subdir in _PLATFORMS.items():
        specs = (f"python={PYTHON}", f"sysroot_{subdir}={GLIBC}", f"gcc_impl_{subdir}", "libstdcxx")
        lines += _solve(name, *specs)
    PINS.write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
