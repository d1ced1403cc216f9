"""Brings a tag's release on GitHub to its whole state, from whatever state it is in.

The release may have been made on GitHub's page, or by a run that was interrupted. GitHub's own client does the
work, and takes its token from GH_TOKEN. Standard library only.
"""

import filecmp
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

# An upload that broke off leaves an asset in another state.
_UPLOADED = '.assets[] | select(.state == "uploaded") | .name'
# It follows the notes, and is not shown. A person may change the notes afterwards.
_MARK = "<!-- make publish-files -->"


class GitHubError(Exception):
    """The release is not complete; the text says why and what would help."""


@dataclass(frozen=True, slots=True)
class Release:
    """The release of a tag in a repository, which need not exist yet."""

    project: str
    tag: str

    def complete(self, title: str, notes: str, files: Sequence[Path]) -> set[str]:
        """Add what it lacks, publish it, and return the names of its files. No file is replaced."""
        try:
            present = set(self._view("assets", _UPLOADED).splitlines())
        except GitHubError as error:
            if "release not found" not in str(error):
                raise
            self._gh(
                "create", "--verify-tag", f"--title={title}", f"--notes={notes}\n{_MARK}", *files
            )
            return {file.name for file in files}
        self._compare([file for file in files if file.name in present])
        # The notes first: they tell where the source code of the files is.
        if _MARK not in (body := self._view("body", ".body")):
            self._gh("edit", "--notes=" + f"{body}\n\n{notes}\n{_MARK}".lstrip())
        if missing := [file for file in files if file.name not in present]:
            self._gh("upload", "--clobber", *missing)
        if self._view("isDraft", ".isDraft") == "true":
            self._gh("edit", "--draft=false")
        return present | {file.name for file in files}

    def _compare(self, files: Sequence[Path]) -> None:
        for file in files:
            with tempfile.TemporaryDirectory(prefix="etcdmaint-published-") as folder:
                self._gh("download", f"--pattern={file.name}", f"--dir={folder}")
                if not filecmp.cmp(file, Path(folder, file.name), shallow=False):
                    raise GitHubError(
                        f"the release {self.tag} has {file.name} with other content; it was left as it is"
                    )

    def _view(self, field: str, query: str) -> str:
        return self._gh("view", f"--json={field}", f"--jq={query}").strip()

    def _gh(self, verb: str, *arguments: str | Path) -> str:
        command = ["gh", "release", verb, self.tag, f"--repo={self.project}", *arguments]
        try:
            done = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
            )
        except FileNotFoundError:
            raise GitHubError("gh is not on the PATH; see https://cli.github.com") from None
        if not done.returncode:
            return done.stdout
        cause = f"`gh release {verb}` has failed: {done.stderr.strip()}"
        if "immutable release" in done.stderr:
            cause += (
                "\nAn immutable release takes no files once it is published. "
                "Release another version, and push its tag with git."
            )
        raise GitHubError(cause)
