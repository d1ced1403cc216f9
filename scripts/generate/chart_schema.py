"""Copy the fields of the connection and of its policy from crds/ into the chart's values.schema.json.

Every field may be left out, be null (unset) or be "" (removed). The Job has the API server check the rules
that span several fields.
"""

import json
from typing import Any

import yaml

from scripts.generate.chart_crds import CHART, SOURCE

SCHEMA = CHART / "values.schema.json"
_COPIED = ("minimum", "maximum", "maxLength", "minItems", "maxItems")
_NUMBER = r"([0-9]+(\.[0-9]*)?|\.[0-9]+)"
_PATTERNS = {
    "must be a quantity": rf"^\+?{_NUMBER}([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$",
    "must be a duration": rf"^(0|\+?({_NUMBER}(ns|us|µs|μs|ms|s|m|h))+)$",
    "must have five fields": r"^\s*(@(hourly|daily|weekly|monthly|yearly)|\S+(\s+\S+){4})\s*$",
}
"""Helm cannot evaluate CEL. These stand in for the rules with such a message."""


def schema() -> dict[str, Any]:
    """What values.schema.json should hold."""
    whole: dict[str, Any] = json.loads(SCHEMA.read_text(encoding="utf-8"))
    for name, plural in (("connection", "etcdconnections"), ("defragPolicy", "etcddefragpolicies")):
        (path,) = SOURCE.glob(f"{plural}.*")
        (version,) = yaml.safe_load(path.read_bytes())["spec"]["versions"]
        spec = version["schema"]["openAPIV3Schema"]["properties"]["spec"]
        spec["properties"].pop("clusterRef", None)
        whole.setdefault("definitions", {})[name] = _value(spec)
    # `volumeSize: 20` lacks its unit: no disk has 20 bytes.
    for size in ("volumeSize", "memorySize"):
        whole["definitions"]["connection"]["properties"][size] |= {
            "minimum": 1 << 20,
            "allOf": [{"pattern": "^$|[kKMGTPEe]|[0-9]{7}"}],
        }
    return whole


def _value(field: dict[str, Any]) -> dict[str, Any]:
    if "enum" in field:
        return {"enum": [*field["enum"], "", None]}
    value = {key: field[key] for key in _COPIED if key in field}
    value["type"] = sorted({field.get("type", "integer"), "string", "null"})
    messages = " ".join(rule["message"] for rule in field.get("x-kubernetes-validations", ()))
    patterns = (pattern for words, pattern in _PATTERNS.items() if words in messages)
    if field.get("type", "string") != "string":
        # So that Helm's message for other text names the type.
        value = {"if": {"const": ""}, "else": value | {"type": [field["type"], "null"]}}
    elif pattern := next(patterns, field.get("pattern")):
        value["pattern"] = f"^$|{pattern}"
    if "items" in field:
        value["items"] = {"type": field["items"]["type"]}
    if "properties" in field:
        value["additionalProperties"] = False
        value["properties"] = {name: _value(each) for name, each in field["properties"].items()}
    return value


if __name__ == "__main__":
    SCHEMA.write_text(json.dumps(schema(), indent=2) + "\n", encoding="utf-8")
