"""Takes a program out of a package of conda-forge, with micromamba or conda. Standard library only."""

import hashlib
import platform
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from .debian import NoPackage

_CLIENTS = ("micromamba", "conda")
_CHANNEL = ("--override-channels", "--channel", "conda-forge")
_TIMEOUT_SECONDS = 600


def client() -> str | None:
    """The path of micromamba or conda; None without them, and where the pinned programs do not run."""
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        return None
    return next(filter(None, map(shutil.which, _CLIENTS)), None)


@dataclass(frozen=True, slots=True)
class CondaPackage:
    """One program that needs no other package. ``sha256`` is that of the program."""

    name: str
    version: str
    build: str
    executable: str
    sha256: str

    def __str__(self) -> str:
        return f"conda-forge's package {self.name} {self.version}"

    def extract(self, program: Path) -> None:
        """Write the program to this path. Raises NoPackage."""
        command = client()
        if command is None:
            raise NoPackage("it needs micromamba or conda on the PATH, and Linux on x86-64")
        with tempfile.TemporaryDirectory(dir=program.parent) as scratch:
            prefix = Path(scratch) / "environment"
            create = (command, "create", "--yes", "--quiet", "--no-deps", "--prefix", str(prefix))
            _run(*create, *_CHANNEL, f"{self.name}={self.version}={self.build}")
            # What is installed is a link into the client's own cache, which may be changed or emptied.
            copy = Path(scratch) / self.executable
            try:
                shutil.copy(prefix / "bin" / self.executable, copy)
            except FileNotFoundError:
                raise NoPackage(f"the package has no {self.executable}") from None
            with copy.open("rb") as content:
                if hashlib.file_digest(content, "sha256").hexdigest() != self.sha256:
                    raise NoPackage(f"its {self.executable} does not have the pinned hash")
            copy.rename(program)


def _run(*command: str) -> None:
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=_TIMEOUT_SECONDS,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise NoPackage(str(error)) from None
    if done.returncode:
        raise NoPackage(done.stderr.strip() or f"{command[0]} exited with {done.returncode}")
