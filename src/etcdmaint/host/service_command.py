"""Reads the command line and the variables with which systemd or OpenRC starts `k3s server` or `rke2 server`.

That command line can move the data directory and override etcd's flags, and it may be spread over several
files. Nothing is run: the files are only parsed. Each word remembers its file, so that advice can name the file
to edit.

The entry points are `start_by_systemd` and `start_by_openrc`. They meet three syntaxes, each with its own
rules for quotes and variables: environment files (`_assignments`), systemd's ExecStart (`_command_line`), and
shell commands (`_server_command_in_shell`).

Sources: systemd.service(5), systemd.exec(5), systemd.unit(5), and src/basic/env-file.c of systemd.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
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
# A backslash at the end of a line.
_CONTINUATION = re.compile(r"\\(?:\r?\n|\Z)")
# 'text' (group 1) or "text" (group 2). Only the second can have escapes, such as \".
_QUOTED = r"""[ \t]*(?:'([^']*)'|"((?:\\.|[^"\\])*)")"""
# Quotes count only at the start of a value: A="x y"z gives `x yz`, but A=x "y" gives `x "y"`.
_ASSIGNMENT = re.compile(
    rf"""(?msx)
    ^[ \t]*(?P<name>\w+)[ \t]*=
    (?P<quoted>(?:{_QUOTED})*)
    (?P<rest>(?:\\.|[^\\\n])*)  # up to the first newline that is not escaped
    """
)
# A backslash drops a newline, or protects the character in group 1.
_ESCAPE_IN_QUOTES = re.compile(r'\\(?:\n|(["\\`$]))')
_ESCAPE_OUTSIDE_QUOTES = re.compile(r"\\(?:\n|(.))")
_SYSTEMD_VARIABLE = re.compile(r"\$\$|\$\{(\w+)\}")  # $$ or ${NAME}
_SHELL_VARIABLE = re.compile(r"\$\{(\w+)\}|\$(\w+)")  # ${NAME} or $NAME
_COMMAND_ARGS_VARIABLE = re.compile(r"\$\{?command_args\b\}?")
_OPERATORS = ";&|"
# A redirection such as 2>&1, whose `&` must not be taken for the end of a command.
_JOINS_OUTPUTS = re.compile(r"(?<!\S)\d?>&\d")
# $(command), with at most one level of parentheses inside, or `command`.
_INNER_COMMAND = re.compile(r"\$\((?:[^()]|\([^()]*\))*\)|`[^`]*`")


class SourcedText(NamedTuple):
    """A word or a value, and the file that sets it."""

    text: str
    file: PurePath


class StartCommand(NamedTuple):
    """How a service starts the server: `words` is its command that has the word `server`, if any.

    A variable that no file sets stays in it as written: it can be set where we cannot see.
    `unparsed_command` is a command line in which no server was found, such as that of a script.
    """

    words: tuple[SourcedText, ...]
    variables: Mapping[str, SourcedText]
    unparsed_command: tuple[SourcedText, ...] = ()

    @property
    def possible_arguments(self) -> tuple[SourcedText, ...]:
        """All text that may reach the server as arguments: the command, and every variable if it is unclear."""
        if self.words and not any(each.text.startswith("$") for each in self.words):
            return self.words
        return (*self.variables.values(), *self.unparsed_command, *self.words)


def start_by_systemd(root: HostRoot, name: str) -> StartCommand | None:
    """Return the command and variables of a unit with its drop-in files, or None if it does not exist."""
    units = (PurePath(folder, f"{name}.service") for folder in UNIT_FOLDERS)
    unit = next(filter(root.text, units), None)
    if unit is None:
        return None
    settings = _service_settings(root, (unit, *_drop_ins(root, name)))
    variables = _environment(root, name, settings)
    commands = settings.get("ExecStart")
    words = _command_line(commands[-1], variables) if commands else []
    if not _has_server(words):
        # `sh -c` has the whole command line in one word.
        inner = (_server_command_in_shell(each, variables) for each in words)
        words = next(filter(None, inner), [])
    return StartCommand(tuple(words), variables, (commands[-1],) if commands and not words else ())


def start_by_openrc(scripts: Mapping[PurePath, str]) -> StartCommand:
    """Return the command (`command_args`) and the variables that these scripts assign, in their order.

    The scripts must be without comments.
    """
    variables: dict[str, SourcedText] = {}
    words: list[SourcedText] = []
    for file, script in scripts.items():
        for name, value in _assignments(re.sub(r"(?m)^[ \t]*export[ \t]", "", script), file):
            if name != "command_args":
                variables[name] = _expanded(value, _SHELL_VARIABLE, variables)
            elif _COMMAND_ARGS_VARIABLE.search(value.text):
                words += _appended_arguments(value, variables)
            else:
                words = _server_command_in_shell(value, variables)
    return StartCommand(tuple(words), variables)


def _appended_arguments(
    value: SourcedText, variables: Mapping[str, SourcedText]
) -> list[SourcedText]:
    """Return the words that an assignment such as `command_args="$command_args --debug"` adds."""
    added = _COMMAND_ARGS_VARIABLE.sub("", value.text)
    # The added text continues the server's command, but may go on with others after a `;` or `|`. The shell
    # parser picks the command by the word `server`, so put that word in front, and drop it from the result.
    command = _server_command_in_shell(SourcedText(f"server {added}", value.file), variables)
    return command[1:]


def _drop_ins(root: HostRoot, name: str) -> list[PurePath]:
    """Return the `.conf` files that add to a unit (its drop-ins), in the order in which systemd applies them.

    For `rke2-server`, those are in rke2-server.service.d, rke2-.service.d and service.d. Of files with the same
    name, only the one in the folder of highest priority counts.
    """
    prefixes = [name[: dash.end()] for dash in re.finditer("-", name)]
    longest_first = [name, *reversed(prefixes)]
    folders_by_priority = [
        PurePath(folder, f"{each}.service.d") for folder in UNIT_FOLDERS for each in longest_first
    ]
    folders_by_priority += [PurePath(folder, "service.d") for folder in UNIT_FOLDERS]
    files: dict[str, PurePath] = {}
    # Begin with the lowest priority, so that a file of higher priority replaces one of the same name.
    for folder_path in reversed(folders_by_priority):
        files.update({file.name: file for file in root.files(folder_path, ".conf")})
    return [files[each] for each in sorted(files)]


def _service_settings(root: HostRoot, files: Iterable[PurePath]) -> dict[str, list[SourcedText]]:
    """Return all values of each setting in [Service]. An empty value drops those before it."""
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
    """Return the service's environment variables.

    EnvironmentFile overrides Environment, whatever their order, and UnsetEnvironment is applied last.
    """
    variables: dict[str, SourcedText] = {}
    for line in settings.get("Environment", ()):
        for key, is_assigned, value in (each.partition("=") for each in _split_words(line.text)):
            if is_assigned:
                variables[key] = SourcedText(value, line.file)
    for line in settings.get("EnvironmentFile", ()):
        path = line.text.removeprefix("-").replace("%N", name).replace("%n", f"{name}.service")
        for file in _matching_files(root, PurePath(path)):
            variables.update(_assignments(root.text(file), file))
    unset = {
        word for line in settings.get("UnsetEnvironment", ()) for word in _split_words(line.text)
    }
    return {
        key: value._replace(text="") if unset & {key, f"{key}={value.text}"} else value
        for key, value in variables.items()
    }


def _matching_files(root: HostRoot, pattern: PurePath) -> list[PurePath]:
    if not re.search(r"[*?[]", pattern.name):
        return [pattern]
    return [each for each in root.files(pattern.parent, "") if fnmatchcase(each.name, pattern.name)]


def _assignments(text: str, file: PurePath) -> Iterator[tuple[str, SourcedText]]:
    """Yield the name and the unquoted value of each `NAME=value` in an environment file or script."""
    for assignment in _ASSIGNMENT.finditer(text.replace("\r\n", "\n")):
        quoted = (
            single + _ESCAPE_IN_QUOTES.sub(r"\1", double)
            for single, double in re.findall(_QUOTED, assignment["quoted"], re.DOTALL)
        )
        rest = _ESCAPE_OUTSIDE_QUOTES.sub(r"\1", assignment["rest"].strip())
        yield assignment["name"], SourcedText("".join(quoted) + rest, file)


def _command_line(line: SourcedText, variables: Mapping[str, SourcedText]) -> list[SourcedText]:
    """Split an ExecStart line into words, and expand its variables as systemd does.

    With A="x y", the word $A gives the two words `x` and `y`, and --a=${A} gives the one word `--a=x y`.
    Without braces, a variable is expanded only as a whole word, so --a=$A stays as it is.
    """
    # With a colon among the prefixes, as in `ExecStart=-:/bin/k3s`, systemd expands nothing.
    expandable = {} if re.match(r"[-@+!|]*:", line.text) else variables
    words: list[SourcedText] = []
    for word in _split_words(line.text):
        if word.startswith("$") and (value := expandable.get(word[1:])):
            # A value with an unclosed quote cannot be split, so $NAME is kept as written.
            parts = _split_words(value.text) or ([word] if value.text.strip() else [])
            words += (SourcedText(each, value.file) for each in parts)
        else:
            words.append(_expanded(SourcedText(word, line.file), _SYSTEMD_VARIABLE, expandable))
    return words


def _server_command_in_shell(
    script: SourcedText, variables: Mapping[str, SourcedText]
) -> list[SourcedText]:
    """Return the words of that command in a shell line which has the word `server`, or [].

    The line's other commands are left out, because their flags are not the server's.
    """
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
    for command in _split_at_operators(tokens):
        words: list[SourcedText] = []
        for token in command:
            word = _expanded(SourcedText(token, script.file), _SHELL_VARIABLE, variables)
            # A token that is only a variable may give several words.
            parts = _split_words(word.text) if _SHELL_VARIABLE.fullmatch(token) else [word.text]
            words += (SourcedText(each, word.file) for each in parts)
        if _has_server(words):
            return words
    return []


def _split_at_operators(tokens: Iterable[str]) -> list[list[str]]:
    """Split a shell line's tokens into its commands: `a -x && b` gives [["a", "-x"], ["b"]]."""
    commands: list[list[str]] = [[]]
    for token in tokens:
        is_operator = token != "" and not token.strip(_OPERATORS)
        if is_operator:
            commands.append([])
        else:
            commands[-1].append(token)
    return commands


def _expanded(
    word: SourcedText, reference: re.Pattern[str], variables: Mapping[str, SourcedText]
) -> SourcedText:
    """Replace the known variables in a word. The result names the file that sets its last variable."""
    files = [word.file]

    def value_of(match: re.Match[str]) -> str:
        # No group has matched: this is systemd's `$$`, a literal dollar sign.
        if match.lastindex is None:
            return "$"
        value = variables.get(match[match.lastindex], SourcedText(match[0], files[-1]))
        files.append(value.file)
        return value.text

    text = reference.sub(value_of, word.text)
    return SourcedText(text, files[-1])


def _has_server(words: Sequence[SourcedText]) -> bool:
    return any(each.text == "server" for each in words)


def _split_words(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:
        return []
