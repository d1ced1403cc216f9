"""Reads the commands, exit codes, chart values, metrics and CRD fields of this checkout.

Each part is a mapping from a subject to its facts, which `offered.py` compares with the record.
This file also reads the data that each release has stored.
"""

import copy
import functools
import json
import re
from pathlib import Path

import click
import yaml

from etcdmaint.cli import app
from etcdmaint.cli.exits import ExitCode

ROOT = Path(__file__).parents[2]
RELEASES = Path(__file__).parent / "releases"


def releases():
    return sorted(path.name for path in RELEASES.iterdir() if path.is_dir())


@functools.cache
def _parsed(path):
    return yaml.load(path.read_bytes(), yaml.CSafeLoader)


def stored(release):
    """A copy, which a test may change."""
    return copy.deepcopy(_parsed(RELEASES / release / "stored.yaml"))


def releases_with(part):
    return [each for each in releases() if part in _parsed(RELEASES / each / "stored.yaml")]


def leaves(node, path=()):
    """Every scalar of a document, with its path."""
    if not isinstance(node, dict | list):
        return {(path, node)}
    below = node.items() if isinstance(node, dict) else enumerate(node)
    return {leaf for key, each in below for leaf in leaves(each, (*path, key))}


def commands():
    """Every command, also the hidden ones."""
    found = {}
    paths = ["etcdmaint", *(f"etcdmaint {each}" for each in app.COMMANDS)]
    for path in paths:
        command = app.etcdmaint
        for word in path.split()[1:]:
            is_group = isinstance(command, click.Group)
            command = command.get_command(click.Context(command), word) if is_group else None
        if command is None or path in found:
            continue
        found[path] = list(_parameters(command))
        if isinstance(command, click.Group):
            paths += [f"{path} {each}" for each in command.list_commands(click.Context(command))]
    return dict(sorted(found.items()))


def _parameters(command):
    arguments = [each for each in command.params if isinstance(each, click.Argument)]
    yield from (f"ARGUMENT{number + 1}" for number in range(len(arguments)))
    for option in (each for each in command.params if isinstance(each, click.Option)):
        flag = max(option.opts, key=len)
        yield from option.opts + option.secondary_opts
        yield from (f"{flag}={choice}" for choice in getattr(option.type, "choices", ()))
        if option.envvar:
            yield f"${option.envvar}"
        if option.default and isinstance(option.default, str | int | float):
            yield f"{flag}:default={_word(option.default)}"


def exit_codes():
    return {"exit": [f"{code.name}={code.value}" for code in ExitCode]}


def chart():
    def fact(key, value):
        # `defaultsVersion` is the chart's own version, so its value is no promise.
        if isinstance(value, dict) or key == "defaultsVersion":
            return key
        return f"{key}={_word(value)}"

    def walk(path, node):
        yield path, [fact(key, value) for key, value in node.items()]
        for key, value in node.items():
            if isinstance(value, dict) and value:
                yield from walk(f"{path}.{key}", value)

    values = ROOT / "deploy/chart/etcdmaint/values.yaml"
    return dict(walk("values", _parsed(values)))


def metrics():
    """From the reference page, which another test holds equal to the declarations."""
    page = (ROOT / "docs/reference/metrics.md").read_text("utf-8")
    rows = []
    for section in page.split("\n## "):
        shared = "".join(re.findall(r"^All have the labels ([^.]*)", section, re.MULTILINE))
        entries = re.findall(r"^\| `(\w+)` \| (\w+) \|([^|]*)\|", section, re.MULTILINE)
        rows += [(name, kind, shared + own) for name, kind, own in entries]
    return {name: [kind, *re.findall(r"`(\w+)`", labels)] for name, kind, labels in rows}


def crds():
    found = {}
    for path in sorted((ROOT / "crds").glob("*.yaml")):
        spec = _parsed(path)["spec"]
        for version in spec["versions"]:
            kind = f"{spec['names']['kind']}/{version['name']}"
            found.update(_fields(kind, version["schema"]["openAPIV3Schema"]))
            found[kind] += [f"shortName={each}" for each in spec["names"].get("shortNames", ())]
            columns = version.get("additionalPrinterColumns", ())
            found[kind] += [f"column={_word(each['name'])}" for each in columns]
    return found


def _fields(path, schema):
    schema = schema.get("items", schema)
    facts = []
    for name, field in schema.get("properties", {}).items():
        facts.append(f"{name}:{field.get('type', 'any')}")
        facts += [f"{name}={_word(value)}" for value in field.get("enum", ())]
        if name not in schema.get("required", ()) and ".status" not in path:
            facts.append(f"{name}:optional")
        if "default" in field:
            facts.append(f"{name}:default={_word(field['default'])}")
        yield from _fields(f"{path}.{name}", field)
    if facts:
        yield path, facts


def _word(value):
    text = value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))
    return re.sub(r"\s", "_", text)


PARTS = {part.__name__: part for part in (commands, exit_codes, chart, metrics, crds)}
