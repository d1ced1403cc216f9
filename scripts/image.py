"""Build the operator's image with docker, podman or buildah, and print the archive that it is in.

`docker load`, `ctr images import` and `skopeo copy oci-archive:` all take the archive. It is cached outside
the checkout under a hash of all that goes into it. Where no registry gives the base image, the base is made
from Debian's packages. Standard library only: it runs before any dependency is installed.
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from scripts import image_archive  # noqa: E402  # the path is needed first
from tests.controlplane import cache  # noqa: E402  # the path is needed first

REPOSITORY = "ghcr.io/etcdmaint/etcdmaint"
DOCKERFILE = "deploy/Dockerfile"
SOURCES = (
    DOCKERFILE,
    "deploy/Dockerfile.dockerignore",
    "deploy/etcdmaint",
    "LICENSE",
    "requirements/run.txt",
    "scripts/image.py",
    "scripts/image_archive.py",
    "scripts/slim_image.py",
    "src/etcdmaint",
)
# What python:slim has beyond Debian's essential packages, and venv for pip.
DEBIAN_PACKAGES = "usr-is-merged,python3-venv,ca-certificates,libstdc++6,netbase,tzdata"
CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
# Every file is of 1970, and no layer is kept: buildah 1.28 would take one with an earlier REVISION.
# chroot needs neither a network nor control groups of its own.
_REPRODUCIBLE = ["--layers=false", "--isolation=chroot", "--timestamp=0"]
BUILD = {
    "docker": ["docker", "build", "--build-arg=SOURCE_DATE_EPOCH=0"],
    "podman": ["podman", "build", *_REPRODUCIBLE],
    "buildah": ["buildah", "build", *_REPRODUCIBLE],
}
_UNUSED_SECONDS = 24 * 3600


class CannotBuild(Exception):
    """There is no image; the text says why and what would help."""


def version() -> str:
    """The version that the package says it has."""
    text = (ROOT / "src/etcdmaint/__init__.py").read_text()
    return re.findall(r'(?m)^__version__ = "(.+)"$', text)[0]


def name() -> str:
    """The image's name, which is the chart's default."""
    return f"{REPOSITORY}:{version()}"


def archive() -> Path:
    """The image's archive, built first unless it is in the cache."""
    folder = cache.cache_dir() / "image"
    path = folder / f"etcdmaint-{version()}-{_key()}.tar"
    with cache.exclusive(folder, _say):
        if not path.exists():
            build(path)
            for other in folder.glob("*.tar"):
                if time.time() - other.stat().st_mtime > _UNUSED_SECONDS:
                    other.unlink()
        path.touch()
    return path


def build(path: Path) -> None:
    """Build the image into an archive; whoever calls holds the lock of the cache's folder."""
    tool = _tool()
    log = path.with_suffix(".log")
    base = _base(tool, log)
    _say(f"image: building {name()} with {tool} on {base} (1 min)")
    arguments = {"BASE": base, "VERSION": version(), "REVISION": _revision()}
    command = [*BUILD[tool], "--tag", name(), "--file", DOCKERFILE]
    command += [f"--build-arg={key}={value}" for key, value in arguments.items()]
    if CERTIFICATES.exists():
        command.append(f"--secret=id=ca-certificates,src={CERTIFICATES}")
    _must([*command, "."], log)
    with tempfile.TemporaryDirectory(prefix=".new-", dir=path.parent) as folder:
        saved, fresh = Path(folder, "saved.tar"), Path(folder, "fresh.tar")
        _must(_save_command(tool, saved), log)
        _make_universal(saved, fresh)
        fresh.rename(path)


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def _revision() -> str:
    """The last commit that changed what goes into the image."""

    def git(*arguments: str) -> str:
        command = ["git", *arguments, "--", *SOURCES]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
        return done.stdout.strip()

    changed = "-changed" if git("status", "--porcelain") else ""
    return (git("log", "-1", "--format=%H") or "unknown") + changed


def _key() -> str:
    digest = hashlib.sha256(f"{platform.machine()} {_revision()}\n".encode())
    for path in _files():
        content = path.read_bytes()
        digest.update(f"{path.relative_to(ROOT)} {len(content)}\n".encode() + content)
    return digest.hexdigest()[:16]


def _files() -> Iterator[Path]:
    for source in SOURCES:
        path = ROOT / source
        for each in [path] if path.is_file() else sorted(path.rglob("*")):
            if each.is_file() and "__pycache__" not in each.parts:
                yield each


def _tool() -> str:
    for tool in ("docker", "podman", "buildah"):
        # The docker command may be there without its daemon.
        if shutil.which(tool) and _succeeds([tool, "info"]):
            return tool
    raise CannotBuild(
        "no docker, podman or buildah works here: install one (Debian: apt-get install buildah)"
    )


def _succeeds(command: list[str], timeout: float | None = None) -> bool:
    """Whether a command that may fail does not."""
    nowhere = subprocess.DEVNULL
    with contextlib.suppress(subprocess.TimeoutExpired):
        done = subprocess.run(
            command, stdin=nowhere, stdout=nowhere, stderr=nowhere, timeout=timeout, check=False
        )
        return done.returncode == 0
    return False


def _must(command: list[str], log: Path) -> None:
    """Run a command whose output is worth reading only when it fails."""
    with log.open("wb") as output:
        done = subprocess.run(
            command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False
        )
    if done.returncode != 0:
        tail = "\n".join(log.read_text(errors="replace").splitlines()[-20:])
        raise CannotBuild(f"{command[0]} failed ({done.returncode}), see {log}:\n{tail}")


def _save_command(tool: str, path: Path) -> list[str]:
    return {
        "docker": ["docker", "save", "--output", str(path), name()],
        "podman": ["podman", "save", "--format=oci-archive", "--output", str(path), name()],
        "buildah": ["buildah", "push", name(), f"oci-archive:{path}:{name()}"],
    }[tool]


def _make_universal(saved: Path, fresh: Path) -> None:
    try:
        image_archive.rewrite(saved, fresh, name())
    except ValueError as error:
        raise CannotBuild(f"the saved archive holds no image in a known format: {error}") from None


def _base(tool: str, log: Path) -> str:
    """The Dockerfile's base if it can be had, else one of Debian's packages with the same Python."""
    base = re.findall(r"(?m)^ARG BASE=(\S+)$", (ROOT / DOCKERFILE).read_text())[0]
    if _succeeds([tool, "pull", base], timeout=300):
        return base
    made = f"localhost/etcdmaint-base:{hashlib.sha256(DEBIAN_PACKAGES.encode()).hexdigest()[:12]}"
    if _succeeds([tool, "inspect", "--type=image", made]):
        return made
    if os.geteuid() or not shutil.which("mmdebstrap"):
        raise CannotBuild(
            f"{base} cannot be pulled; as root and with mmdebstrap (Debian: apt-get install mmdebstrap) "
            "a base is made from Debian's packages instead"
        )
    _say(f"image: {base} cannot be pulled; making the base from Debian's packages (2 min)")
    with tempfile.TemporaryDirectory(prefix="etcdmaint-image-") as folder:
        # Without a time, today's date is in /etc/shadow; the two files are this machine's.
        command = ["env", "SOURCE_DATE_EPOCH=86400", "mmdebstrap", "--quiet", "--variant=essential"]
        command += ["--skip=output/dev", "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr"]
        command += ['--customize-hook=rm "$1"/etc/hostname "$1"/etc/resolv.conf']
        command += [
            f"--dpkgopt=path-exclude=/usr/share/{each}/*" for each in ("doc", "locale", "man")
        ]
        command += [f"--include={DEBIAN_PACKAGES}", "bookworm", f"{folder}/base.tar"]
        _must(command, log)
        recipe = Path(folder, "Dockerfile")
        recipe.write_text("FROM scratch\nADD base.tar /\nENV PATH=/usr/sbin:/usr/bin\n")
        _must([*BUILD[tool], "--tag", made, folder], log)
    return made


def main() -> int:
    """Print where the image is."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--archive", action="store_true", help="print only the archive's path")
    options = parser.parse_args()
    try:
        path = archive()
    except CannotBuild as error:
        _say(f"image: {error}")
        return 1
    print(path if options.archive else f"{name()} is in {path}; docker load --input takes it")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
