"""Keeps the commands and flags of earlier releases working.

They are hidden from the help, and name their successor on standard error. This module lists them; its
neighbours implement the commands, and are imported only when one is used.
"""

from __future__ import annotations

import copy
import importlib
from typing import Any

import click
from click.core import ParameterSource

from etcdmaint.cli.console import print_note
from etcdmaint.cli.options import KEY

COMMANDS = {
    "compact once": ("compact.once", "etcdmaint compact"),
    "compact status": ("compact.status", "etcdmaint status"),
    "compact watch": ("compact.watch", "etcdmaint compact --watch"),
    "finalizers strip": ("finalizers.strip", "etcdmaint finalizers"),
    "storage check-vectors": ("check_vectors.check_vectors", "vectors/check.py"),
    "storage decrypt": ("storage.decrypt", "etcdmaint storage decode --keep-frame -o raw"),
    "storage encrypt": ("storage.encrypt", "etcdmaint storage encode"),
    "storage frame": ("storage.frame_value", "etcdmaint storage encode --frame"),
    "storage identify": ("storage.identify_value", "etcdmaint storage decode"),
    "storage render": ("storage.render", "etcdmaint storage validate --render"),
    "storage show": ("storage.show", "etcdmaint storage decode"),
    "storage unframe": ("storage.unframe", "etcdmaint storage decode -o raw"),
}
"""Where each old command is implemented in this package, and its successor."""

_RULE = {
    "--rule-free-space-above": "--free-space-above",
    "--rule-min-reclaim": "--min-reclaim",
    "--rule-quota-usage-above": "--quota-usage-above",
}
FLAGS = {
    "defrag": _RULE,
    "rescue": _RULE,
    "storage estimate": {"--prefix": "--resource", "--quota": "--quota-backend-bytes"},
    "storage scan": {"--prefix": "--resource", "--resume": "--resource"},
}
"""The successor of each old flag, by command."""


def names_below(path: str) -> list[str]:
    """List the old subcommands of a command."""
    return [name.split()[1] for name in COMMANDS if name.split()[0] == path]


def old_command(path: str) -> click.Command | None:
    """Import an old command; None if there is none with this path."""
    if path not in COMMANDS:
        return None
    location, successor = COMMANDS[path]
    module, _, name = location.partition(".")
    original = getattr(importlib.import_module(f"{__name__}.{module}"), name)

    def run(**values: Any) -> Any:
        print_note(f"`{path}` is deprecated; use `{successor}`")
        return original.callback(**values)

    command: click.Command = copy.copy(original)
    command.name = path.split()[1]
    command.hidden = True
    command.callback = run
    return command


def with_old_names(path: str, command: click.Command) -> click.Command:
    """Return a command that also takes its old flags and subcommands."""
    if path in FLAGS:
        command = _with_flags(command, FLAGS[path])
    return _FormerGroup(path, command) if names_below(path) else command


def _with_flags(original: click.Command, flags: dict[str, str]) -> click.Command:
    """Return a copy of the command that also takes old flags. `flags` maps each to its successor."""
    params_by_flag = {flag: param for param in original.params for flag in param.opts}
    types = {"--prefix": KEY, "--resume": click.STRING}
    successors = {
        click.Option(
            [old, f"old_{number}"], hidden=True, type=types.get(old, params_by_flag[new].type)
        ): params_by_flag[new]
        for number, (old, new) in enumerate(flags.items())
    }

    def run(**_: Any) -> Any:
        context = click.get_current_context()
        for old, new in successors.items():
            if (value := context.params.pop(str(old.name))) is not None:
                _pass_to_successor(context, old.opts[0], new, value)
        assert original.callback is not None
        return original.callback(**context.params)

    command = copy.copy(original)
    command.params = [*original.params, *successors]
    command.callback = run
    return command


def _pass_to_successor(context: click.Context, old: str, new: click.Parameter, value: Any) -> None:
    """Set the parameter `new` to the value of an old flag, and print that the old flag is deprecated."""
    name = str(new.name)
    flag = new.opts[0]
    if old == "--resume":
        # A token lacks counts that the report now has, so only a whole scan gives a correct one.
        print_note(f"{old} is deprecated: scanning from the first key; use {flag} to read less")
        return
    if context.get_parameter_source(name) is ParameterSource.COMMANDLINE:
        raise click.UsageError(f"{old} is an old name of {flag}: give only one of them", context)
    print_note(f"{old} is deprecated; use {flag}")
    if new.multiple:
        value = (value,) if value else ()
    context.params[name] = value
    context.set_parameter_source(name, ParameterSource.COMMANDLINE)


class _FormerGroup(click.Group):
    """A command that used to be a group: it runs itself unless an old subcommand is named."""

    def __init__(self, path: str, command: click.Command) -> None:
        super().__init__(path, params=command.params, help=command.help, epilog=command.epilog)
        self._path = path
        self._command = command

    def list_commands(self, ctx: click.Context) -> list[str]:
        return names_below(self._path)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return old_command(f"{self._path} {cmd_name}")

    def make_context(
        self,
        info_name: str | None,
        args: list[str],
        parent: click.Context | None = None,
        **extra: Any,
    ) -> click.Context:
        # Parse leniently, only to find the first word that is neither a flag nor a flag's value.
        parsing_context = click.Context(self, parent, resilient_parsing=True)
        _, rest, _ = self.make_parser(parsing_context).parse_args(list(args))
        if rest and (subcommand := self.get_command(parsing_context, rest[0])):
            other_args = [*args[: -len(rest)], *rest[1:]]
            return subcommand.make_context(f"{info_name} {rest[0]}", other_args, parent, **extra)
        return self._command.make_context(info_name, args, parent, **extra)
