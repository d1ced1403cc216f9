"""When a run gives up its etcd, once the endpoints lead to another."""

import pytest

from etcdmaint.defrag._cluster.replacement import is_gone
from etcdmaint.etcd.reachability import Unreachable

ANSWERS = None
OTHER = Unreachable.OTHER_CLUSTER
STOPPED = Unreachable.REFUSED
SILENT = Unreachable.CONNECT_TIMEOUT


@pytest.mark.parametrize(
    ("voters", "by_itself", "with_changed_endpoints"),
    [
        ([OTHER], True, True),
        ([STOPPED], True, True),
        ([SILENT], False, True),
        ([OTHER, SILENT], False, True),
        ([OTHER, OTHER, SILENT], True, True),
        ([OTHER, STOPPED, STOPPED], True, True),
        ([OTHER, STOPPED, SILENT], False, True),
        ([OTHER, STOPPED, Unreachable.CERTIFICATE_EXPIRED], False, True),
        ([OTHER, SILENT, SILENT], False, True),
        ([OTHER, OTHER, ANSWERS], False, False),
    ],
)
def test_an_etcd_is_gone_only_by_evidence_or_by_a_choice(voters, by_itself, with_changed_endpoints):
    assert is_gone(voters, is_redirected=False) is by_itself
    assert is_gone(voters, is_redirected=True) is with_changed_endpoints
