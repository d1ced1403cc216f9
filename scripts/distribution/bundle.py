"""Build the bundle: one archive with every command, for a Linux host without Python.

It brings its own Python and glibc, so it needs nothing of the host but the kernel. The same sources and pins
give the same bytes. Standard library only: it runs before any dependency is installed.

The bundle has its own launcher, because PyInstaller would use the host's glibc, and pass its `LD_LIBRARY_PATH`
on to exec plugins.
"""

import argparse
import gzip
import hashlib
import os
import re
import shutil
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterable
from pathlib import Path

from scripts.bundle_packages import PINS, CannotBundle, architecture
from scripts.distribution import bundle_runtime
from tests.controlplane import cache

ROOT = Path(__file__).resolve().parents[2]
# The folder that the archive unpacks to.
FOLDER = "etcdmaint"
# The time of every file: 2020-01-01. tar warns of the year 1970.
_FILE_TIME = 1577836800
_UNUSED_SECONDS = 24 * 3600
_RUNTIME_INPUTS = (
    PINS,
    bundle_runtime.WHEELS,
    ROOT / "scripts/bundle_packages.py",
    *(
        ROOT / f"scripts/distribution/bundle_{name}"
        for name in ("compile.py", "launcher.c", "licences.py", "runtime.py")
    ),
)


def tree() -> Path:
    """The unpacked bundle for this machine's architecture, from the cache: copy it, never change it.

    It runs from any path, and has only folders and regular files. licenses/components.json lists what it
    contains. Raises CannotBundle.
    """
    runtime = _cached("runtime", _RUNTIME_INPUTS, build_runtime)
    return _cached("tree", _inputs(), lambda target: build_tree(target, runtime))


def archive(folder: Path) -> Path:
    """Write etcdmaint-VERSION-linux-ARCH.tar.gz into a folder, and return its path."""
    source = (ROOT / "src/etcdmaint/__init__.py").read_text()
    version = re.findall(r'(?m)^__version__ = "(.+)"$', source)[0]
    path = folder / f"etcdmaint-{version}-linux-{architecture()}.tar.gz"
    folder.mkdir(parents=True, exist_ok=True)
    # Outside the cache's lock, which tree() takes too.
    unpacked = tree()

    def build(target: Path) -> None:
        target.mkdir()
        pack(unpacked, target / path.name)

    shutil.copyfile(_cached("archive", _inputs(), build) / path.name, path)
    return path


def build_runtime(target: Path) -> None:
    """Write the part that depends only on the pins into a new folder."""
    _say("bundle: fetching Python and the libraries (about a minute, once)")
    with tempfile.TemporaryDirectory(dir=target.parent) as scratch:
        bundle_runtime.build(target, architecture(), Path(scratch))


def build_tree(target: Path, runtime: Path) -> None:
    """Write the runtime and etcdmaint into a new folder."""
    shutil.copytree(runtime, target, copy_function=os.link)
    for source, name in _own_files().items():
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, target / name)
    bundle_runtime.run_step("compile-etcdmaint", target)
    programs = {*(target / "bin").iterdir(), target / "libexec/etcdmaint"}
    for path in (target, *target.rglob("*")):
        path.chmod(0o755 if path in programs or path.is_dir() else 0o644)


def pack(bundle: Path, path: Path) -> None:
    """Write an archive that tells nothing of when, where or by whom it was made."""
    with (
        path.open("wb") as file,
        gzip.GzipFile("", "wb", 6, file, mtime=0) as compressed,
        tarfile.open(fileobj=compressed, mode="w|", format=tarfile.GNU_FORMAT) as packed,
    ):
        for source in (bundle, *sorted(bundle.rglob("*"))):
            member = tarfile.TarInfo(str(FOLDER / source.relative_to(bundle)))
            member.mode, member.mtime = source.stat().st_mode & 0o777, _FILE_TIME
            if source.is_dir():
                member.type = tarfile.DIRTYPE
                packed.addfile(member)
                continue
            member.size = source.stat().st_size
            with source.open("rb") as content:
                packed.addfile(member, content)


def _inputs() -> list[Path]:
    return [*_RUNTIME_INPUTS, Path(__file__).resolve(), *_own_files()]


def _own_files() -> dict[Path, str]:
    """The files of this repository that the bundle has, and where."""
    files = {
        ROOT / "LICENSE": "LICENSE",
        ROOT / "scripts/distribution/bundle_main.py": "libexec/main.py",
    }
    for path in sorted((ROOT / "src/etcdmaint").rglob("*")):
        if path.is_file() and "__pycache__" not in path.parts:
            files[path] = f"{bundle_runtime.SITE}/{path.relative_to(ROOT / 'src')}"
    return files


def _cached(kind: str, inputs: Iterable[Path], build: Callable[[Path], None]) -> Path:
    """The cache's folder for these inputs, built first if it is not there."""
    digest = hashlib.sha256(architecture().encode())
    for source in inputs:
        content = source.read_bytes()
        digest.update(f"{source.relative_to(ROOT)} {len(content)}\n".encode() + content)
    folder = cache.cache_dir().resolve() / "bundle"
    path = folder / f"{kind}-{digest.hexdigest()[:16]}"
    with cache.exclusive(folder, _say):
        if not path.exists():
            with tempfile.TemporaryDirectory(prefix=f"{kind}-new-", dir=folder) as scratch:
                build(Path(scratch, kind))
                Path(scratch, kind).rename(path)
        os.utime(path)
        for other in folder.glob(f"{kind}-*"):
            if time.time() - other.stat().st_mtime > _UNUSED_SECONDS:
                shutil.rmtree(other)
    return path


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def main() -> int:
    """Write the archive, and print where it is."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("folder", nargs="?", type=Path, default=ROOT / "dist")
    try:
        path = archive(parser.parse_args().folder)
    except CannotBundle as error:
        _say(f"bundle: {error}")
        return 1
    print(f"{path} ({path.stat().st_size / 1e6:.0f} MB) unpacks to {FOLDER}/bin/etcdmaint")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
