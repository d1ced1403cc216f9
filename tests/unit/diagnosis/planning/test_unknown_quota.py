"""An armed NOSPACE shows that etcd is full, also if its quota is not known."""

from dataclasses import replace

import pytest

from etcdmaint.etcd.snapshot.data_directory import MemberFiles
from tests.unit.diagnosis.diagnosing import FULL, MIB, diagnosed, member

NEVER_COMPACTED = MemberFiles(has_checksum=False, revision=9000, was_never_compacted=True)


def full_of_unknown_quota(old, file):
    only = replace(member(size=128, in_use=128), quota=None, alarms=tuple(FULL))
    return diagnosed(
        only, alarms=FULL, live_bytes=(128 - old) * MIB, history_bytes=old * MIB, file=file
    )


@pytest.mark.parametrize("file", [None, NEVER_COMPACTED], ids=["running", "file"])
@pytest.mark.parametrize(("old", "advised"), [(125, True), (3, False)])
def test_a_retention_is_advised_if_history_has_filled_it(file, old, advised):
    texts = " ".join(each.text for each in full_of_unknown_quota(old, file).plan.steps)
    assert ("--auto-compaction-retention" in texts) is advised


@pytest.mark.parametrize("never", [True, False])
def test_a_file_that_was_never_compacted_says_so(never):
    found = full_of_unknown_quota(125, replace(NEVER_COMPACTED, was_never_compacted=never))
    assert ("has never been compacted" in found.findings[0].cause) is never
