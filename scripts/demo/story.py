"""Prints the demo's story, in lines that fit a terminal of 100 columns."""

import sys
import textwrap
from collections.abc import Mapping, Sequence
from typing import Any

import yaml

WIDTH = 100
INDENT = "    "
MIB = 1 << 20


class DemoFailed(Exception):
    """What the demo is to show did not come true."""


def expect(is_true: object, otherwise: str) -> None:
    """Stop the demo rather than tell what is not so."""
    if not is_true:
        raise DemoFailed(otherwise)


def say(sentences: str) -> None:
    """Print a paragraph."""
    print(textwrap.fill(sentences, WIDTH, break_on_hyphens=False), flush=True)


def step(title: str) -> None:
    """Print the heading of what comes next."""
    print(f"\n\033[1m==> {title}\033[0m" if sys.stdout.isatty() else f"\n==> {title}", flush=True)


def quote(lines: str) -> None:
    """Print lines indented and unbroken: a program's output, or commands to copy."""
    print(textwrap.indent(lines.rstrip(), INDENT), flush=True)


def show_object(kubernetes_object: Mapping[str, Any], *fields: str) -> None:
    """Print an object's kind, and these fields of its spec."""
    spec = {field: kubernetes_object["spec"][field] for field in fields}
    shown = {"kind": kubernetes_object["kind"], "spec": spec}
    quote(yaml.safe_dump(shown, sort_keys=False, default_flow_style=None))


def table(*rows: Sequence[str]) -> None:
    """Print rows in columns."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        quote("   ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)))


def mebibytes(size: int) -> str:
    """Format a size in bytes."""
    return f"{size / MIB:.1f} MiB"
