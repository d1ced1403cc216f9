"""The metrics that the reference page promises to users."""

import re
from pathlib import Path

_PAGE = Path(__file__).parents[3] / "docs" / "reference" / "metrics.md"


def documented() -> dict[str, str]:
    """Types by name, of the operator's own."""
    operator = _PAGE.read_text("utf-8").partition("## Gateways")[0]
    return dict(re.findall(r"^\| `(\w+)` \| (\w+) \|", operator, re.MULTILINE))
