"""Scenes in which live data fills a small etcd.

A burst leaves up to a sixth of such a file in free pages, by chance. Then the data may fit after all, and
etcdmaint rightly takes another way than the test expects.
"""

import itertools

import pytest

from etcdmaint.health.quota import HEADROOM_LIMIT
from tests.controlplane.gateway import GatewayError
from tests.controlplane.kubeapi import ApiError

DENSE = 0.95
"""Of the quota, and well above HEADROOM_LIMIT."""


def fill_with_live_data(cluster, write):
    """Call `write` with a new number until NOSPACE is armed, and few pages of the only member are free."""
    (member,), numbers = cluster.members, itertools.count()
    for _ in range(8):
        with pytest.raises((GatewayError, ApiError), match="space exceeded"):  # noqa: PT012  # any may be the last
            for number in numbers:
                write(number)
        if share_in_use(member) >= DENSE:
            return
        cluster.etcdctl("defrag", "--command-timeout=60s")
        cluster.etcdctl("alarm", "disarm")
    pytest.fail(f"The scene is not set up: etcd is always full with less than {DENSE:.0%} in use.")


def require_no_room(member):
    """For a scene that must not defragment: fail as a fault of the scene if its data would fit."""
    found = share_in_use(member)
    assert found > HEADROOM_LIMIT, f"The scene is not set up: {found:.1%} of the quota is in use."


def share_in_use(member):
    status = member.gateway.post("/v3/maintenance/status", {})
    # etcd 3.5 has no quota in its status.
    quota = status.get("dbSizeQuota") or member.metric("etcd_server_quota_backend_bytes")
    return int(status["dbSizeInUse"]) / int(quota)
