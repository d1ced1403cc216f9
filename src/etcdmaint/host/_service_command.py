"""Reads the command line and the variables with which systemd or OpenRC starts a server.

Sources: systemd.service(5), systemd.exec(5), systemd.unit(5), and src/basic/env-file.c of systemd.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from itertools import groupby
from pathlib import PurePath
from typing import NamedTuple

from etcdmaint.host.root import HostRoot

UNIT_FOLDERS = (
    "/etc/systemd/system",
    "/run/systemd/system",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
)
"""In systemd's order: the first that has a file hides the others of that name."""
_COMMENT_LINE = re.compile(r"(?m)^[ \t]*[#;].*\n?")
_CONTINUATION = re.compile(r"\\(?:\r?\n|\Z)")
_QUOTED = r"""[ \t]*(?:'([^']*)'|"((?:\\.|[^"\\])*)")"""
# Quotes count only at the start of a value. The rest of the line belongs to it, with its blanks.
_ASSIGNMENT = re.compile(
    rf"(?ms)^[ \t]*(?P<name>\w+)[ \t]*=(?P<quoted>(?:{_QUOTED})*)(?P<rest>(?:\\.|[^\\\n])*)"
)
_IN_SYSTEMD = re.compile(r"\$\$|\$\{(\w+)\}")
_IN_SHELL = re.compile(r"\$\{(\w+)\}|\$(\w+)")
_OPERATORS = ";&|"
_JOINS_OUTPUTS = re.compile(r"(?<!\S)\d?>&\d")
_INNER_COMMAND = re.compile(r"\$\((?:[^()]|\([^()]*\))*\)|`[^`]*`")


class SourcedText(NamedTuple):
    """A word or a value, and the file that sets it."""

    text: str
    file: PurePath


class StartCommand(NamedTuple):
    """The command that has the word `server`, if any.

    A variable that no file sets stays in it as written: it can be set where we cannot see.
    `unread` is a command line in which no server was found, such as that of a script.
    """

    words: tuple[SourcedText, ...]
    variables: Mapping[str, SourcedText]
    unread: tuple[SourcedText, ...] = ()

    @property
    def possible_arguments(self) -> tuple[SourcedText, ...]:
        """All that may reach the server. Unless the whole command is known, any variable may."""
        if self.words and not any(each.text.startswith("$") for each in self.words):
            return self.words
        return (*self.variables.values(), *self.unread, *self.words)


def start_by_systemd(root: HostRoot, name: str) -> StartCommand | None:
    """Return what a service and its drop-in files come to; None if there is no such unit."""
    units = (PurePath(folder, f"{name}.service") for folder in UNIT_FOLDERS)
    unit = next(filter(root.text, units), None)
    if unit is None:
        return None
    settings = _settings(root, (unit, *_drop_ins(root, name)))
    variables = _environment(root, name, settings)
    commands = settings.get("ExecStart")
    words = _command_line(commands[-1], variables) if commands else []
    if not _has_server(words):
        # `sh -c` has the whole command line in one word.
        inner = (_in_shell(each, variables) for each in words)
        words = next(filter(None, inner), [])
    return StartCommand(tuple(words), variables, (commands[-1],) if commands and not words else ())


def start_by_openrc(scripts: Mapping[PurePath, str]) -> StartCommand:
    """Return what these scripts assign, in their order. They have no comments."""
    variables: dict[str, SourcedText] = {}
    words: list[SourcedText] = []
    for file, script in scripts.items():
        for name, value in _assignments(re.sub(r"(?m)^[ \t]*export[ \t]", "", script), file):
            if name != "command_args":
                variables[name] = _expanded(value, _IN_SHELL, variables)
            elif re.search(r"\$\{?command_args\b", value.text):
                more = re.sub(r"\$\{?command_args\b\}?", "", value.text)
                words += _in_shell(SourcedText(f"server {more}", file), variables)[1:]
            else:
                words = _in_shell(value, variables)
    return StartCommand(tuple(words), variables)


def _drop_ins(root: HostRoot, name: str) -> list[PurePath]:
    """Those of the unit, of each start of its name up to a dash, and of all services."""
    starts = (name[: dash.end()] for dash in re.finditer("-", name))
    own = [f"{each}.service.d" for each in reversed((*starts, name))]
    folders = [PurePath(folder, each) for folder in UNIT_FOLDERS for each in own]
    folders += [PurePath(folder, "service.d") for folder in UNIT_FOLDERS]
    files = {file.name: file for each in reversed(folders) for file in root.files(each, ".conf")}
    return [files[each] for each in sorted(files)]


def _settings(root: HostRoot, files: Iterable[PurePath]) -> dict[str, list[SourcedText]]:
    """The values of each setting in [Service]. An empty one drops those before it."""
    settings: dict[str, list[SourcedText]] = {}
    for file in files:
        section = ""
        text = _CONTINUATION.sub(" ", _COMMENT_LINE.sub("", root.text(file)))
        for line in map(str.strip, text.split("\n")):
            name, is_setting, value = map(str.strip, line.partition("="))
            if line.startswith("["):
                section = line
            elif is_setting and section == "[Service]":
                settings[name] = (
                    [*settings.get(name, ()), SourcedText(value, file)] if value else []
                )
    return settings


def _environment(
    root: HostRoot, name: str, settings: Mapping[str, list[SourcedText]]
) -> dict[str, SourcedText]:
    """An EnvironmentFile overrides Environment, wherever that stands, and UnsetEnvironment comes last."""
    variables: dict[str, SourcedText] = {}
    for line in settings.get("Environment", ()):
        for key, is_assigned, value in (each.partition("=") for each in _split(line.text)):
            if is_assigned:
                variables[key] = SourcedText(value, line.file)
    for line in settings.get("EnvironmentFile", ()):
        path = line.text.removeprefix("-").replace("%N", name).replace("%n", f"{name}.service")
        for file in _matching(root, PurePath(path)):
            variables.update(_assignments(root.text(file), file))
    unset = {word for line in settings.get("UnsetEnvironment", ()) for word in _split(line.text)}
    return {
        key: value._replace(text="") if unset & {key, f"{key}={value.text}"} else value
        for key, value in variables.items()
    }


def _matching(root: HostRoot, pattern: PurePath) -> list[PurePath]:
    if not re.search(r"[*?[]", pattern.name):
        return [pattern]
    return [each for each in root.files(pattern.parent, "") if fnmatchcase(each.name, pattern.name)]


def _assignments(text: str, file: PurePath) -> Iterator[tuple[str, SourcedText]]:
    for found in _ASSIGNMENT.finditer(text.replace("\r\n", "\n")):
        quoted = (
            single + re.sub(r'\\(?:\n|(["\\`$]))', r"\1", double)
            for single, double in re.findall(_QUOTED, found["quoted"], re.DOTALL)
        )
        rest = re.sub(r"\\(?:\n|(.))", r"\1", found["rest"].strip())
        yield found["name"], SourcedText("".join(quoted) + rest, file)


def _command_line(line: SourcedText, variables: Mapping[str, SourcedText]) -> list[SourcedText]:
    """$NAME counts only as a word, and gives any number of words. ${NAME} stays within its word."""
    # With a colon among the signs before the program, systemd expands nothing.
    known = {} if re.match(r"[-@+!|]*:", line.text) else variables
    words: list[SourcedText] = []
    for word in _split(line.text):
        if word.startswith("$") and (value := known.get(word[1:])):
            # A value with an open quote stays unknown.
            parts = _split(value.text) or ([word] if value.text.strip() else [])
            words += (SourcedText(each, value.file) for each in parts)
        else:
            words.append(_expanded(SourcedText(word, line.file), _IN_SYSTEMD, known))
    return words


def _in_shell(script: SourcedText, variables: Mapping[str, SourcedText]) -> list[SourcedText]:
    """The command of a shell's line that has the word `server`. Other commands have flags too."""
    line = _JOINS_OUTPUTS.sub("", _CONTINUATION.sub(" ", script.text))
    # What a command within the line prints is not known. Its flags and pipes are its own.
    line = _INNER_COMMAND.sub("$(...)", line)
    lexer = shlex.shlex(line, posix=True, punctuation_chars=_OPERATORS)
    lexer.whitespace_split = True
    lexer.commenters = ""
    try:
        tokens = list(lexer)
    except ValueError:
        return []
    for _, command in groupby(tokens, lambda each: bool(each) and not each.strip(_OPERATORS)):
        words: list[SourcedText] = []
        for token in command:
            word = _expanded(SourcedText(token, script.file), _IN_SHELL, variables)
            parts = _split(word.text) if _IN_SHELL.fullmatch(token) else [word.text]
            words += (SourcedText(each, word.file) for each in parts)
        if _has_server(words):
            return words
    return []


def _expanded(
    word: SourcedText, reference: re.Pattern[str], variables: Mapping[str, SourcedText]
) -> SourcedText:
    """The result is of the file that sets its last variable."""
    files = [word.file]

    def value_of(found: re.Match[str]) -> str:
        if found.lastindex is None:
            return "$"
        value = variables.get(found[found.lastindex], SourcedText(found[0], files[-1]))
        files.append(value.file)
        return value.text

    text = reference.sub(value_of, word.text)
    return SourcedText(text, files[-1])


def _has_server(words: Sequence[SourcedText]) -> bool:
    return any(each.text == "server" for each in words)


def _split(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:
        return []
