"""A renaming in the code changes no printed or stored key, value or reason."""

from collections import Counter

import pytest

from tests.compat import keys

pytestmark = pytest.mark.core


def test_the_printed_and_stored_names_are_the_recorded_ones():
    lines = keys.lines()
    present = Counter(line for line, _ in lines)
    recorded = Counter(keys.RECORD.read_text("utf-8").splitlines())
    gone = [f"gone: {line}" for line in recorded - present]
    added = present - recorded
    new = [f"new:  {line} ({source})" for line, source in lines if line in added]
    assert not gone + new, "\n".join(["See keys.txt in tests/compat/README.md.", *gone, *new])
