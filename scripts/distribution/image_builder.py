"""Builds deploy/Dockerfile with docker, podman or buildah: the image with a shell, on a base of one's choice.

Where no registry gives the base image, the base is made from Debian's packages and the bundle's Python, because
Debian's own Python is too old. Standard library only.
"""

import contextlib
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from scripts.bundle_packages import CannotBundle, architecture, pins
from scripts.distribution import bundle_runtime, image_archive
from scripts.distribution.image_archive import CannotBuild

ROOT = Path(__file__).resolve().parents[2]
DOCKERFILE = "deploy/Dockerfile"
DEBIAN_RELEASE = "trixie"
# What Python, the wheels and pip need beyond Debian's essential packages.
DEBIAN_PACKAGES = (
    "ca-certificates,libbz2-1.0,libexpat1,libffi8,liblzma5,libmpdec4,libssl3t64,libstdc++6,libuuid1,"
    "libzstd1,netbase,tzdata,zlib1g"
)
CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
# Every file is of 1970, and no layer is kept: buildah 1.28 would take one with an earlier REVISION.
# chroot needs neither a network nor control groups of its own.
_REPRODUCIBLE = ["--layers=false", "--isolation=chroot", "--timestamp=0"]
BUILD = {
    "docker": ["docker", "build", "--build-arg=SOURCE_DATE_EPOCH=0"],
    "podman": ["podman", "build", *_REPRODUCIBLE],
    "buildah": ["buildah", "build", *_REPRODUCIBLE],
}


def works(tool: str) -> bool:
    """The docker command may be there without its daemon."""
    return shutil.which(tool) is not None and _succeeds([tool, "info"])


def build(tool: str, path: Path, name: str, arguments: dict[str, str]) -> None:
    """Build the image into an archive, with these ARGs. Raises CannotBuild."""
    if not works(tool):
        raise CannotBuild(f"{tool} is not installed, or `{tool} info` fails")
    log = path.with_suffix(".log")
    base = _base(tool, log)
    _say(f"image: building {name} with {tool} on {base} (1 min)")
    command = [*BUILD[tool], "--tag", name, "--file", DOCKERFILE, f"--build-arg=BASE={base}"]
    command += [f"--build-arg={key}={value}" for key, value in arguments.items()]
    if CERTIFICATES.exists():
        command.append(f"--secret=id=ca-certificates,src={CERTIFICATES}")
    _must([*command, "."], log)
    with tempfile.TemporaryDirectory(prefix=".new-", dir=path.parent) as folder:
        saved, fresh = Path(folder, "saved.tar"), Path(folder, "fresh.tar")
        _must(_save_command(tool, saved, name), log)
        image_archive.write(image_archive.read(saved), fresh, name)
        fresh.rename(path)


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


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


def _save_command(tool: str, path: Path, name: str) -> list[str]:
    return {
        "docker": ["docker", "save", "--output", str(path), name],
        "podman": ["podman", "save", "--format=oci-archive", "--output", str(path), name],
        "buildah": ["buildah", "push", name, f"oci-archive:{path}:{name}"],
    }[tool]


def _base(tool: str, log: Path) -> str:
    """The Dockerfile's base if it can be had, else one that is made here."""
    base = re.findall(r"(?m)^ARG BASE=(\S+)$", (ROOT / DOCKERFILE).read_text())[0]
    if _succeeds([tool, "pull", base], timeout=300):
        return base
    try:
        return _own_base(tool, log)
    except CannotBundle as error:
        raise CannotBuild(f"{base} cannot be pulled, and no base can be made: {error}") from None


def _own_base(tool: str, log: Path) -> str:
    """Debian with Python in /usr/local, as in the official image. Raises CannotBundle or CannotBuild."""
    (python,) = (pin for pin in pins(architecture()) if pin.name == "python")
    inputs = f"{DEBIAN_RELEASE} {DEBIAN_PACKAGES} {python.sha256}"
    made = f"localhost/etcdmaint-base:{hashlib.sha256(inputs.encode()).hexdigest()[:12]}"
    if _succeeds([tool, "inspect", "--type=image", made]):
        return made
    if os.geteuid() or not shutil.which("mmdebstrap"):
        raise CannotBundle("that needs root and mmdebstrap (Debian: apt-get install mmdebstrap)")
    _say("image: the base cannot be pulled; making one from Debian's packages (2 min)")
    with tempfile.TemporaryDirectory(prefix="etcdmaint-image-") as folder:
        context = Path(folder, "context")
        bundle_runtime.build_python(context / "python", architecture(), Path(folder))
        # COPY keeps the modes, which depend on the umask.
        _must(["chmod", "-R", "u=rwX,go=rX", str(context)], log)
        # Without a time, today's date is in /etc/shadow; the two files are this machine's.
        command = ["env", "SOURCE_DATE_EPOCH=86400", "mmdebstrap", "--quiet", "--variant=essential"]
        command += ["--skip=output/dev"]
        command += ['--customize-hook=rm "$1"/etc/hostname "$1"/etc/resolv.conf']
        command += [
            f"--dpkgopt=path-exclude=/usr/share/{each}/*" for each in ("doc", "locale", "man")
        ]
        command += [f"--include={DEBIAN_PACKAGES}", DEBIAN_RELEASE, f"{context}/base.tar"]
        _must(command, log)
        (context / "Dockerfile").write_text(
            "FROM scratch\nADD base.tar /\nCOPY python /usr/local\n"
            f"ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin PYTHON_VERSION={python.version}\n"
        )
        _must([*BUILD[tool], "--tag", made, str(context)], log)
    return made
