"""Writes YAML from which kubectl reads the same values.

PyYAML quotes only the strings that it would misread itself. Go's decoder also takes `y` for true, and `1e3`,
`089` and `0o7` for numbers. The output is ASCII without control characters, so a terminal obeys none of it.
"""

from __future__ import annotations

import re
from functools import cache
from typing import Any

import yaml

# Go removes underscores before it tries to parse a number.
_NOT_A_STRING = re.compile(
    r"[yn]|[-+]?(0[box][-+]?[0-9a-f]+|(\.[0-9]+|[0-9]+(\.[0-9]*)?)(e[-+]?[0-9]+)?)", re.IGNORECASE
)


def to_yaml(document: Any) -> str:
    """Return one YAML document, which begins with `---`."""
    try:
        return _dump(document, getattr(yaml, "CSafeDumper", yaml.SafeDumper))
    except UnicodeEncodeError:
        # libyaml cannot escape a lone surrogate, which stands for a byte of a key that is not UTF-8.
        return _dump(document, yaml.SafeDumper)


def _dump(document: Any, base: type) -> str:
    dumper = _dumper(base)
    return yaml.dump(document, Dumper=dumper, sort_keys=False, explicit_start=True, width=100)


@cache
def _dumper(base: type) -> Any:
    dumper: Any = type("KubectlDumper", (base,), {"ignore_aliases": lambda *_: True})
    dumper.add_representer(str, _string)
    return dumper


def _string(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    style = None
    if "\n" in text:
        # The emitter uses quotes instead if a block cannot hold the text.
        style = "|"
    elif _NOT_A_STRING.fullmatch(text.replace("_", "")):
        style = "'"
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style)
