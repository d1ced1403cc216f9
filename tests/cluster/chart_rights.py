"""The rights in what the chart renders."""

import re

from tests.cluster.chart import ROOT, Manifest


def rights(role: Manifest) -> dict[tuple[str, str], set[str]]:
    """The verbs by API group and resource, with the names in brackets where a rule is for those."""
    found: dict[tuple[str, str], set[str]] = {}
    for rule in role["rules"]:
        for group in rule.get("apiGroups", [""]):
            for resource in rule.get("resources") or rule["nonResourceURLs"]:
                for name in rule.get("resourceNames", [""]):
                    key = (group, f"{resource}[{name}]" if name else resource)
                    found.setdefault(key, set()).update(rule["verbs"])
    return found


def least_rights(folder):
    """Write the values file of the security page, and return its path."""
    (text,) = re.findall(
        r"(?ms)^```yaml\n(.*?)^```$", (ROOT / "docs/concepts/security.md").read_text()
    )
    (folder / "least-rights.yaml").write_text(text)
    return folder / "least-rights.yaml"
