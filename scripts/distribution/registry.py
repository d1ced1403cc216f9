"""Pushes images with crane, which knows Docker's configuration, credential helpers and registries' tokens.

A crane on the PATH is used; otherwise the pinned one is built. Standard library only.
"""

import json
import re
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from scripts.distribution import image_archive
from scripts.distribution.image_archive import Image
from tests.controlplane.build import program

_HOST = r"(?:[a-z0-9-]+(?:\.[a-z0-9-]+)+|localhost|\[[0-9a-f:]+\])(?::\d+)?|[a-z0-9-]+:\d+"
_PART = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
_DENIED = re.compile(r"UNAUTHORIZED|DENIED|\b40[13] (Unauthorized|Forbidden)|status code 40[13]\b")
_ABSENT = re.compile(r"MANIFEST_UNKNOWN|NAME_UNKNOWN|NOT_FOUND|\b404 Not Found")
_LOCKED_OUT = (
    "In a GitHub workflow, the package may not be connected to the repository, because it was first pushed "
    'by hand. In the package\'s settings, under "Manage Actions access", add the repository with the role '
    "Write. Then run the job again.\n"
)


class RegistryError(Exception):
    """A registry cannot be used; the text says why and what would help."""


@dataclass(frozen=True, slots=True)
class Registry:
    """A registry's host, and the account or project in it."""

    host: str
    account: tuple[str, ...] = ()

    @classmethod
    def parse(cls, text: str) -> Registry:
        """Read HOST[:PORT][/ACCOUNT]. Capitals are folded: GitHub's accounts have them, images do not."""
        match = re.fullmatch(f"({_HOST})((?:/{_PART})*)/?", text.lower())
        if match is None:
            # The text is not repeated: it may hold a password.
            raise RegistryError(
                "REGISTRY must be HOST[:PORT][/ACCOUNT], such as registry.example.com/team, "
                "without a scheme, a login or a tag"
            )
        return cls(match[1], tuple(match[2].split("/")[1:]))

    def __str__(self) -> str:
        return "/".join((self.host, *self.account))

    @property
    def repository(self) -> str:
        """The chart's image.repository, where image.registry is the host."""
        return "/".join((*self.account, "etcdmaint"))

    @property
    def loopback(self) -> bool:
        """Whether it is on this machine, where it needs no TLS."""
        return bool(re.fullmatch(r"(localhost|127(\.\d+){3}|\[::1\])(:\d+)?", self.host))

    def image(self, tag: str) -> str:
        """The full name of the operator's image."""
        return f"{self.host}/{self.repository}:{tag}"

    def push(self, images: Sequence[Image], tag: str) -> str:
        """Push the images as one index, and return its digest. A tag never gets other content."""
        with tempfile.TemporaryDirectory(prefix="etcdmaint-push-") as folder:
            digest = image_archive.write_layout(images, Path(folder))
            present = self._look_up("digest", self.image(tag))
            if present not in ("", digest):
                raise RegistryError(
                    f"{self.image(tag)} exists with other content ({present}); it was left as it is"
                )
            if not present and (push := _crane("push", folder, self.image(tag))).returncode:
                raise self.refusal(push.stderr)
        return digest

    def has_chart(self, chart: Path, version: str) -> bool:
        """Whether it has this packed chart. Raises RegistryError if it has another under that version."""
        name = f"{self}/charts/etcdmaint:{version}"
        manifest = self._look_up("manifest", name)
        if not manifest:
            return False
        layers = [layer["digest"] for layer in json.loads(manifest).get("layers", ())]
        if image_archive.digest(chart.read_bytes()) not in layers:
            raise RegistryError(f"{name} exists with another chart; it was left as it is")
        return True

    def _look_up(self, what: str, name: str) -> str:
        """The digest or manifest of a name; empty if it is new. A registry that fails may still have it."""
        done = _crane(what, name)
        cause = done.stderr.rpartition("Error: ")[2]
        # Some registries deny what they do not have. Without a login, the push fails too and says why.
        if done.returncode and not (_ABSENT.search(cause) or _DENIED.search(cause)):
            raise self.refusal(done.stderr)
        return done.stdout.strip()

    def refusal(self, output: str) -> RegistryError:
        """The error for a failed push, from the output of crane or helm."""
        cause = output.strip().rpartition("Error: ")[2]
        if _DENIED.search(cause):
            return RegistryError(
                f"{self} refuses the push. Log in with an account that may write there, "
                f"with `docker login {self.host}` or:\n"
                f"  {program('crane')} auth login {self.host} --username NAME --password-stdin\n"
                f"{_LOCKED_OUT if self.host == 'ghcr.io' else ''}"
                f"The registry answered: {cause}"
            )
        return RegistryError(f"cannot push to {self}: {cause}")


def _crane(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [str(program("crane")), *arguments]
    return subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
