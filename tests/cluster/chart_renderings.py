"""The renderings of the chart that are kept in renderings/, and the form in which they are kept."""

import json
import re
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from tests.cluster.chart import CHART, ROOT

FOLDER = Path(__file__).parent / "renderings"
RENDERINGS = {
    "plain": [FOLDER / "plain-values.yaml"],
    "everything": [CHART / "ci" / "everything-values.yaml", FOLDER / "everything-values.yaml"],
    "alternatives": [FOLDER / "alternatives-values.yaml"],
}
"""The files of values for each rendering."""
RULES_ARE_SERVED = "--api-versions=monitoring.coreos.com/v1/PrometheusRule"


def arguments_of(name: str) -> list[str]:
    """What `helm template` is given for a rendering."""
    return [RULES_ARE_SERVED, *(f"--values={path}" for path in RENDERINGS[name])]


def as_kept(text: str) -> str:
    """Replace what each release changes, and name the files that are embedded word for word."""
    text = re.sub(r"(?m) +$", "", text)
    for name, embedded in _embedded():
        indent = embedded.removesuffix(embedded.lstrip())
        text = text.replace(embedded, f"{indent}<{name}>")
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    for version in (chart["version"], chart["appVersion"]):
        text = re.sub(rf"(etcdmaint[-:]|/version: \"?){re.escape(version)}", r"\1VERSION", text)
    # The hash covers the image, and with it the version.
    for digest in set(re.findall(r"-connect-([0-9a-f]{8})\b", text)):
        text = text.replace(digest, "HASH")
    return text


def alerts_of_an_operator() -> str:
    """The rule file without the line that the manual has people delete if they run an operator."""
    lines = (CHART / "files/alerts.yaml").read_text().splitlines()
    return "\n".join(each for each in lines if not each.endswith("# only without an operator"))


def _embedded() -> Iterator[tuple[str, str]]:
    for path in sorted((ROOT / "crds").glob("*.yaml")):
        yield f"the spec of crds/{path.name}", path.read_text().partition("\nspec:\n")[2].rstrip()
    dashboard = (CHART / "files/dashboard.json").read_text().rstrip()
    yield "files/dashboard.json", textwrap.indent(dashboard, " " * 4)
    alerts = textwrap.indent(alerts_of_an_operator(), " " * 2)
    yield "files/alerts.yaml", alerts
    alerts = alerts.replace("runbook: docs/", "runbook_url: https://docs.example/")
    alerts = re.sub(r"(?<=[({.])cluster\b", "k8s_cluster", alerts)
    yield "files/alerts.yaml, by k8s_cluster and with URLs below https://docs.example/", alerts


def options_in(file: Path) -> dict[str, Any]:
    """The values of a file by their dotted names. The schema tells a section from a free map."""
    schema = json.loads((CHART / "values.schema.json").read_text())
    return _options(yaml.load(file.read_text(), yaml.CSafeLoader), schema)


def _options(values: dict[str, Any], schema: dict[str, Any], path: str = "") -> dict[str, Any]:
    found = {}
    for key, value in values.items():
        below = schema["properties"][key]
        is_section = isinstance(value, dict) and "properties" in below
        found |= _options(value, below, f"{path}{key}.") if is_section else {path + key: value}
    return found


def fixed_lines(template: Path) -> set[str]:
    """The lines that a template puts out as they are, without their indentation."""
    # This warning depends on the release of Kubernetes, and not on a value.
    text = re.sub(r'(?s)define "etcdmaint.brakeWarning".*?(?=define |\Z)', "", template.read_text())
    text = re.sub(r"(?s)\{\{.*?\}\}", "\0", text)
    return {line.strip() for line in text.splitlines() if "\0" not in line} - {"", "---"}
