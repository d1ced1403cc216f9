"""`storage scan --since` takes only what a scan can have written."""

import json
import math

import pytest

from etcdmaint.errors import InvalidInput
from etcdmaint.storage.groups import Group, GroupBy
from etcdmaint.storage.saved_scan import read_earlier


def read(tmp_path, **changes):
    row = {"resource": "pods", "namespace": "", "owner": "", "bytes": 7} | changes
    document = {"by": "resource", "member": "a", "groups": [row]}
    (path := tmp_path / "scan.json").write_text(json.dumps(document))
    return read_earlier(path, GroupBy.RESOURCE)


def test_a_row_is_read(tmp_path):
    assert read(tmp_path) == {Group("pods", "", ""): 7}


@pytest.mark.parametrize(
    "changes",
    [
        *({"bytes": size} for size in (math.inf, math.nan, 10**400, -1, None)),
        *({name: None} for name in ("resource", "namespace", "owner")),
    ],
)
def test_a_row_that_no_scan_writes_is_refused(tmp_path, changes):
    with pytest.raises(InvalidInput, match="is not what `storage scan -o json` writes"):
        read(tmp_path, **changes)
