"""Takes a program out of a Debian package, without root and without installing it. Standard library only."""

import hashlib
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path


class NoPackage(Exception):
    """The machine's package sources do not give this very file."""


@dataclass(frozen=True, slots=True)
class Package:
    """One .deb file. Without a version, it is the one that the machine's signed sources have."""

    name: str
    version: str = ""
    sha256: str = ""

    def __str__(self) -> str:
        return f"Debian's package {self.name} {self.version}".strip()

    def extract(self, program: Path) -> None:
        """Write the package's program of this name to this path. Raises NoPackage."""
        with tempfile.TemporaryDirectory(dir=program.parent) as scratch:
            folder = Path(scratch)
            self._fetch(folder, "download")
            (folder / "root" / "usr" / "bin" / program.name).rename(program)

    def unpack(self, root: Path) -> None:
        """Create `root` with the files of the package, and of those it needs and the machine lacks.

        Raises NoPackage.
        """
        with tempfile.TemporaryDirectory(dir=root.parent) as scratch:
            only = ("--download-only", "--no-install-recommends", "-oDebug::NoLocking=1")
            self._fetch(Path(scratch), "install", "--yes", "--reinstall", *only)
            Path(scratch, "root").rename(root)

    def _fetch(self, folder: Path, *how: str) -> None:
        for each in ("lists", "archives"):
            (folder / each / "partial").mkdir(parents=True)
        apt = ["apt-get", f"-oDir::State::Lists={folder}/lists", f"-oDir::Cache={folder}"]
        _run(folder, *apt, "update")
        _run(folder, *apt, *how, f"{self.name}={self.version}".rstrip("="))
        files = [*folder.glob("*.deb"), *folder.glob("archives/*.deb")]
        hashes = {hashlib.sha256(file.read_bytes()).hexdigest() for file in files}
        if self.version and self.sha256 not in hashes:
            raise NoPackage(f"{self} does not have the pinned hash")
        for file in files:
            _run(folder, "dpkg-deb", "--extract", str(file), "root")


def _run(folder: Path, *command: str) -> None:
    try:
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    except OSError as error:
        raise NoPackage(f"{command[0]}: {error.strerror}") from None
    if done.returncode:
        raise NoPackage(done.stderr.strip())
