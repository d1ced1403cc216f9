"""Build the operator's image, and print the archive that it is in.

The image has one layer, the bundle, and takes no container tool to make. With --builder, or where the bundle
cannot be built, such a tool builds deploy/Dockerfile instead. `docker load`, `ctr images import` and
`skopeo copy oci-archive:` all take the archive. It is cached outside the checkout under a hash of all that goes
into it. Standard library only: it runs before any dependency is installed.
"""

import argparse
import gzip
import hashlib
import io
import json
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path

from scripts.bundle_packages import CannotBundle
from scripts.distribution import bundle, image_archive, image_builder
from scripts.distribution.image_archive import CannotBuild, Image
from tests.controlplane import cache

ROOT = Path(__file__).resolve().parents[2]
REPOSITORY = "ghcr.io/etcdmaint/etcdmaint"
SOURCES = (
    image_builder.DOCKERFILE,
    "deploy/Dockerfile.dockerignore",
    "deploy/etcdmaint",
    "LICENSE",
    "requirements/bundle.txt",
    "requirements/run.txt",
    "scripts/bundle_packages.py",
    *(
        str(path.relative_to(ROOT))
        for pattern in ("bundle*.*", "*image*.py")
        for path in sorted(Path(__file__).resolve().parent.glob(pattern))
    ),
    "src/etcdmaint",
)
_HOME = "opt/etcdmaint"
_SYSTEM_FILES = {
    "etc/group": b"root:x:0:\n",
    "etc/passwd": b"root:x:0:0:root:/root:/sbin/nologin\n",
}
_SYSTEM_FOLDERS = {"etc": 0o755, "opt": 0o755, _HOME: 0o755, "tmp": 0o1777}
_UNUSED_SECONDS = 24 * 3600


def version() -> str:
    """The version that the package says it has."""
    text = (ROOT / "src/etcdmaint/__init__.py").read_text()
    return re.findall(r'(?m)^__version__ = "(.+)"$', text)[0]


def name() -> str:
    """The image's name, which is the chart's default."""
    return f"{REPOSITORY}:{version()}"


def architecture() -> str:
    """This machine's processor architecture, as in the label kubernetes.io/arch."""
    machine = platform.machine()
    return {"x86_64": "amd64", "aarch64": "arm64"}.get(machine, machine)


def can_bundle() -> bool:
    """Whether this machine has what the bundle is built with."""
    return platform.system() == "Linux" and any(map(shutil.which, ("micromamba", "conda")))


def archive(builder: str | None = None) -> Path:
    """The image's archive, built first unless it is in the cache. Raises CannotBuild."""
    if not builder and not can_bundle():
        builder = next(filter(image_builder.works, image_builder.BUILD), None)
        if builder is None:
            raise CannotBuild(
                "the image needs micromamba or conda on Linux, or else Docker, Podman or Buildah"
            )
    folder = cache.cache_dir() / "image"
    path = folder / f"etcdmaint-{version()}-{_key(builder)}.tar"
    with cache.exclusive(folder, _say):
        if not path.exists():
            build(path, builder)
            for other in folder.glob("*.tar"):
                if time.time() - other.stat().st_mtime > _UNUSED_SECONDS:
                    other.unlink()
        path.touch()
    return path


def build(path: Path, builder: str | None = None) -> None:
    """Build the image into an archive; whoever calls holds the lock of the cache's folder."""
    if builder:
        image_builder.build(builder, path, name(), {"VERSION": version(), "REVISION": _revision()})
        return
    try:
        tree = bundle.tree()
    except CannotBundle as error:
        raise CannotBuild(str(error)) from None
    _say(f"image: packing {name()} for {architecture()}")
    fresh = path.with_suffix(".new")
    image_archive.write(of_bundle(tree, architecture()), fresh, name())
    fresh.rename(path)


def of_bundle(tree: Path, processor: str) -> Image:
    """The image whose only layer is this unpacked bundle. It is started as the Dockerfile's is."""
    layer, revision = _layer(tree), _revision()
    labels = {
        "title": "etcdmaint",
        "description": "Keeps etcd small, fast and alive",
        "licenses": "Apache-2.0",
        "version": version(),
        "revision": revision,
    }
    config = {
        "created": "1970-01-01T00:00:00Z",
        "architecture": processor,
        "os": "linux",
        "config": {
            "User": "65532:65532",
            "Env": [
                f"PATH=/{_HOME}/bin:/usr/local/bin:/usr/bin:/bin",
                f"ETCDMAINT_REVISION={revision}",
            ],
            "Entrypoint": [f"/{_HOME}/bin/etcdmaint"],
            "Cmd": ["--help"],
            "WorkingDir": "/tmp",
            "Labels": {f"org.opencontainers.image.{key}": text for key, text in labels.items()},
        },
        "rootfs": {"type": "layers", "diff_ids": [image_archive.digest(layer)]},
    }
    return Image(json.dumps(config).encode(), (gzip.compress(layer, 6, mtime=0),))


def _layer(tree: Path) -> bytes:
    """The root file system. It has no time, owner or umask of this machine."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as layer:

        def add(path: str, kind: bytes, mode: int, content: bytes = b"") -> None:
            entry = tarfile.TarInfo(path)
            entry.type, entry.mode, entry.size = kind, mode, len(content)
            layer.addfile(entry, io.BytesIO(content))

        for folder, mode in _SYSTEM_FOLDERS.items():
            add(folder, tarfile.DIRTYPE, mode)
        for path, content in _SYSTEM_FILES.items():
            add(path, tarfile.REGTYPE, 0o644, content)
        for file in sorted(tree.rglob("*")):
            path = f"{_HOME}/{file.relative_to(tree)}"
            if file.is_dir():
                add(path, tarfile.DIRTYPE, 0o755)
            else:
                mode = 0o755 if file.stat().st_mode & 0o100 else 0o644
                add(path, tarfile.REGTYPE, mode, file.read_bytes())
    return packed.getvalue()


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


def _key(builder: str | None) -> str:
    digest = hashlib.sha256(f"{architecture()} {builder} {_revision()}\n".encode())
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


def main() -> int:
    """Print where the image is."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--archive", action="store_true", help="print only the archive's path")
    parser.add_argument(
        "--builder", choices=image_builder.BUILD, help="build deploy/Dockerfile with this tool"
    )
    parser.add_argument("--output", type=Path, help="copy the archive to this file")
    options = parser.parse_args()
    try:
        path = archive(options.builder)
        if options.output:
            options.output.parent.mkdir(parents=True, exist_ok=True)
            path = shutil.copyfile(path, options.output)
    except (CannotBuild, OSError) as error:
        _say(f"image: {error}")
        return 1
    print(path if options.archive else f"{name()} is in {path}; docker load --input takes it")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
