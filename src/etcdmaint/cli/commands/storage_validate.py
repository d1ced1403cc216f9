"""`etcdmaint storage validate`: checks a configuration file before an API server loads it.

It shows every fault with its line, by the rules that the library loads the file with. It never repeats text of
an encryption configuration, which contains keys.

`oldest` is the value of --min-compatibility-version. The *draft* is the format that the KEP, Kubernetes' design
proposal, had before the release. `reader.draft` is a field of that format, if the file has one.

A *policy* says which resources are compressed. It is a file for API servers, or a custom resource from which
the operator publishes such a file. A `YamlField` is a node of the YAML with its line, and a *root* is that of a
whole document. Its methods record faults in a `Problems`; a new `Problems()` as the argument discards them.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.options import output_option
from etcdmaint.errors import InvalidInput
from etcdmaint.files import read_whole

if TYPE_CHECKING:
    from etcdmaint.compression.document import Problem, YamlField

_COMPRESSION = "StorageCompressionConfiguration"
_ENCRYPTION = ("EncryptionConfiguration", "EncryptionConfig")
_FIRST_ONLY = "an API server reads only the first of more than one YAML document"
_DRAFT = (
    "an API server will not start with this field of the KEP's draft: Kubernetes 1.38 lists the entries in "
    "compressionResources. Convert the file with --render"
)


@dataclass(frozen=True, slots=True)
class Validation(console.CommandResult):
    """The problems of a file, and the warnings about it.

    `hash` is that of the bytes that API servers load: for a custom resource, those that the operator publishes.
    It is empty for a file with several objects.
    """

    file: str
    valid: bool
    kind: str
    hash: str
    problems: Sequence[Problem]
    warnings: Sequence[str]

    def print_for_people(self, *, wide: bool) -> None:
        """Print a line for each problem and warning, and one more if the file is valid."""
        for problem in self.problems:
            console.print_line(f"{self.file}: {problem}")
        for warning in self.warnings:
            console.print_line(f"{self.file}: warning: {warning}")
        if self.valid:
            console.print_line(
                f"{self.file}: a valid {self.kind}, {self.hash}"
                if self.hash
                else f"{self.file}: every {self.kind} is valid"
            )


@dataclass(frozen=True, slots=True)
class _Checked:
    """The result for one document. `loaded` is the policy file for API servers, if it makes one."""

    kind: str
    problems: Sequence[Problem] = ()
    warnings: Sequence[str] = ()
    loaded: bytes | None = None


@click.command("validate")
@click.argument("file", type=click.Path(dir_okay=False))
@click.option(
    "--stage",
    type=click.Choice(["alpha", "beta"]),
    help="Stage of the KEP's draft; beta has more fields. Default: the custom resource's, or alpha.",
)
@click.option(
    "--min-compatibility-version",
    "oldest",
    default="1.38",
    metavar="VERSION",
    help="The API server's flag: the oldest release that must read what it writes.",
)
@click.option(
    "--render",
    is_flag=True,
    help="Write the file for API servers, from a custom resource or from a file in the KEP's draft format.",
)
@output_option()
def validate(file: str, stage: str | None, oldest: str, render: bool, style: str) -> int:
    """Validate an EncryptionConfiguration or a StorageCompressionConfiguration, also as a custom resource.

    FILE may be -, or a manifest with several documents. Lists all problems, and exits with 1 if there are any.
    """
    from etcdmaint.compression.document import MAX_CONFIG_BYTES
    from etcdmaint.compression.policy import file_hash

    source = sys.stdin.buffer if file == "-" else Path(file)
    data = read_whole(source, field=file, max_bytes=MAX_CONFIG_BYTES)
    checked = _check(data, stage, oldest, render)
    first = checked[0]
    several = len(checked) > 1
    problems = [problem for each in checked for problem in each.problems]
    if render and not problems:
        if several:
            raise InvalidInput(file, f"has {len(checked)} {_COMPRESSION}s, and --render takes one")
        if first.loaded is None:
            raise InvalidInput(file, f"is not a {_COMPRESSION}")
        console.print_bytes(first.loaded)
        return ExitCode.DONE
    digest = "" if several else file_hash(first.loaded or data)
    warnings = [warning for each in checked for warning in each.warnings]
    console.show(Validation(file, not problems, first.kind, digest, problems, warnings), style)
    return ExitCode.FAILED if problems else ExitCode.DONE


def _check(data: bytes, stage: str | None, oldest: str, render: bool) -> list[_Checked]:
    """Check each custom resource of a manifest, or else the whole as one file for an API server."""
    from etcdmaint.compression.document import Problem, parse_all

    roots = parse_all(data)
    if isinstance(roots, Problem):
        return [_Checked("", [roots])]
    if objects := [
        root
        for document in roots
        for root in _items(document)
        if _text(root, "kind") == _COMPRESSION
        and _text(root, "apiVersion").startswith("etcdmaint.io/")
    ]:
        return [_check_policy(root, stage, oldest, render) for root in objects]
    files = [root for root in roots if _text(root, "kind") in (_COMPRESSION, *_ENCRYPTION)]
    if not files:
        return [_Checked("", [Problem(0, "kind", f"must be {_COMPRESSION} or {_ENCRYPTION[0]}")])]
    if files[0] is not roots[0]:
        return [
            _Checked("", [Problem(files[0].line, "", f"{_FIRST_ONLY}: move this one to the top")])
        ]
    checked = _check_file(data, _text(roots[0], "kind"), stage, oldest, render)
    ignored = [
        f"line {root.line}: {_FIRST_ONLY}, and ignores this one"
        for root in roots[1:]
        if not root.is_absent
    ]
    return [replace(checked, warnings=[*checked.warnings, *ignored])]


def _items(root: YamlField) -> tuple[YamlField, ...]:
    """Return the items of a List, as `kubectl get -o yaml` writes it, or else the document itself."""
    from etcdmaint.compression.document import Problems

    if not _text(root, "kind").endswith("List"):
        return (root,)
    return root.mapping(("items",), Problems())["items"].items(Problems())


def _check_file(data: bytes, kind: str, stage: str | None, oldest: str, render: bool) -> _Checked:
    """Check a file that an API server loads."""
    from etcdmaint.compression.encryption import configuration

    if kind == _COMPRESSION:
        return _check_policy(data, stage, oldest, render)
    if problems := configuration.problems(data):
        return _Checked(kind, problems)
    encryption = configuration.EncryptionConfiguration.load(data)
    return _Checked(kind, warnings=list(map(str, encryption.warnings)))


def _check_policy(
    source: bytes | YamlField, stage: str | None, oldest: str, render: bool
) -> _Checked:
    """Check the bytes of a policy file, or the root of a custom resource."""
    from etcdmaint.api.vocabulary import CompressionStage as Stage
    from etcdmaint.compression import policy_file
    from etcdmaint.compression.document import Problem, Problems
    from etcdmaint.compression.policy import UNRELEASED_SETTING_FAULT, Policy

    if isinstance(source, bytes):
        reader = policy_file.PolicyReader(Stage(stage or "alpha"), oldest)
        reader.read(source)
        if reader.draft and not render:
            reader.problems.add(reader.draft, _DRAFT)
    else:
        names = ("resources", "stage", policy_file.RELEASED_FIELD)
        spec = source.mapping(("spec",), Problems())["spec"].mapping(names, Problems())
        stage = stage or spec["stage"].text(Problems()) or "alpha"
        if stage not in set(Stage):
            return _Checked(
                _COMPRESSION, [Problem(spec["stage"].line, "spec.stage", "must be alpha or beta")]
            )
        reader = policy_file.PolicyReader(Stage(stage), oldest)
        reader.entries(spec["resources"])
        if not (misplaced := spec[policy_file.RELEASED_FIELD]).is_absent:
            reader.problems.add(misplaced, "a custom resource lists its entries in spec.resources")
    unreleased = [
        Problem(field.line, field.path, UNRELEASED_SETTING_FAULT)
        for field in reader.unreleased_settings
    ]
    # A field that Kubernetes has not released is a problem for --render, and otherwise a warning.
    if problems := sorted([*reader.problems.all(), *(unreleased if render else ())]):
        return _Checked(_COMPRESSION, problems)
    warnings = [*Policy(selected=reader.selected).warnings, *map(str, unreleased)]
    # API servers load a file in the released format as it is. For a draft or a custom resource, a file is
    # rendered from the entries that were read (`reader.parsed_entries`).
    if isinstance(source, bytes) and not reader.draft:
        return _Checked(_COMPRESSION, (), warnings, source)
    return _Checked(_COMPRESSION, (), warnings, policy_file.render(reader.parsed_entries))


def _text(root: YamlField, name: str) -> str:
    from etcdmaint.compression.document import Problems

    return root.mapping((name,), Problems())[name].text(Problems())
