"""`diagnose` checks its estimates against what runs have recorded."""

import re
from datetime import UTC, datetime

import pytest

from etcdmaint.defrag._duration.turn_limit import Turn
from etcdmaint.defrag._member.turns import TURNS_KEY, encode
from tests.controlplane.processes import wait_until

from .commandline import endpoints
from .planting import plant

pytestmark = pytest.mark.etcd

MIB = 1 << 20


def test_the_announced_block_is_the_one_that_a_dry_run_expects(
    etcd_cluster_factory, etcdmaint, diagnose
):
    cluster = etcd_cluster_factory(size=1)
    member = cluster.members[0]
    plant(cluster, ((b"/mill/parts/%d" % (n % 25), bytes(400_000)) for n in range(320)))
    # A commit copies the last page. With large values there, the two commands could see different sizes.
    plant(cluster, ((b"/mill/notes/%d" % n, bytes(200)) for n in range(100)))
    cluster.etcdctl("compact", "--physical", str(member.status().revision))
    slow = Turn(member_id=1, size=100_000_000, seconds=200.0, finished_at=datetime.now(UTC))

    def is_free():
        # etcd counts freed pages as in use until it writes again.
        member.gateway.put(TURNS_KEY, encode([slow]))
        return member.status().db_size_in_use < 15 * MIB

    wait_until(is_free, "free pages", 30)
    plan = diagnose(endpoints(cluster), "-ojson").screen
    dry_run = etcdmaint("defrag", "--dry-run", "--all", endpoints(cluster), "-ojson").out
    announced = float(re.search(r"stops every client for about ([\d.]+)s", plan)[1])
    expected = float(re.search(r"defragmentation of ([\d.]+)s is expected", dry_run)[1])
    assert announced == pytest.approx(expected, abs=2)
    assert announced > 15
