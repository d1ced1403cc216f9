"""What the pages say of the frame is so."""

import re
from pathlib import Path

from etcdmaint.compression import frame
from etcdmaint.compression.metrics import ValueOutcome

DOCS = Path(__file__).parents[3] / "docs"
PAGE = DOCS / "reference" / "compression-formats.md"


def test_the_frames_of_the_concept_page_are_frames() -> None:
    """Each hexdump of the page decodes to what the page says it holds."""
    dumps = re.findall(r"((?:^[0-9a-f]{8}: .*\n)+)", PAGE.read_text(), re.MULTILINE)
    values = [
        bytes.fromhex("".join(line.partition(": ")[2][:48] for line in dump.splitlines()))
        for dump in dumps
    ]
    assert [frame.decode(value) for value in values] == [b"a" * 1024, b"abc"]
    assert [frame.describe(value).algorithm for value in values] == [1, 0]
    assert f"{frame.describe(values[0]).stored_checksum:#010x}" in PAGE.read_text()


def test_the_page_names_the_counters_that_reveal_whether_an_object_compresses() -> None:
    text = PAGE.read_text()
    for outcome in (ValueOutcome.STORED, ValueOutcome.COMPRESSED):
        assert f'`outcome="{outcome}"`' in text


def test_the_steps_of_a_downgrade_are_in_a_safe_order() -> None:
    """Stop writing frames, migrate, and only then verify."""
    page = (DOCS / "how-to" / "undo-compression.md").read_text()
    steps = re.findall(r"^\d\. .*", page, re.MULTILINE)
    order = [
        next(number for number, step in enumerate(steps) if subject in step)
        for subject in ("policy", "StorageVersionMigration", "`storage verify-downgrade`")
    ]
    assert order == sorted(set(order))
