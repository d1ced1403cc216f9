"""`diagnose` checks its estimates against what etcd has counted and what runs have recorded."""

import json
import re
import shlex
from contextlib import closing
from datetime import UTC, datetime

import pytest

from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.defrag.member.stored_turns import TURNS_KEY, encode
from etcdmaint.storage.writes import activity
from tests.controlplane.processes import wait_until
from tests.etcd.advised import Load
from tests.etcd.commandline import endpoints
from tests.etcd.planting import plant

pytestmark = pytest.mark.etcd

MIB = 1 << 20


def test_a_watch_that_misses_the_writer_blames_nobody_and_top_finds_it(
    etcd_cluster_factory, etcdmaint, diagnose, monkeypatch
):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=256 * MIB)
    gateway, present_revision = cluster.members[0].gateway, activity.present_revision

    def beat(gateway, number):
        gateway.put(b"/fleet/beats/%d" % (number % 10), b"up")

    def report(gateway, _):
        gateway.put(b"/reports/daily", bytes(400_000))

    async def report_during_the_rest(member):
        report(gateway, 0)
        return await present_revision(member)

    with closing(Load(gateway, beat, 20)):
        with monkeypatch.context() as patch:
            # As under thousands of writes, the watch rests after each batch, and skips what it has missed.
            patch.setattr(activity, "_CPU_SHARE", 0.0)
            patch.setattr(activity, "affordable_revisions", lambda: 0)
            patch.setattr(activity, "present_revision", report_during_the_rest)
            found = diagnose(endpoints(cluster), still=False)
        finding = found.about("fill")
        assert finding["cause"].startswith("not known")
        assert "/fleet" not in json.dumps([finding, found.document["plan"]])
        assert "% of the writes were seen" in str(found.document["unknown"])
        (search,) = (
            each for each in finding["steps"] if each["text"].startswith("Find the client")
        )
        with closing(Load(gateway, report, 5)):
            said = etcdmaint(*shlex.split(search["command"])[1:], "--for=3s", "-ojson")
    assert json.loads(said.out)["rows"][0]["resource"].startswith("/reports")


def test_the_announced_block_is_the_one_that_a_dry_run_expects(
    etcd_cluster_factory, etcdmaint, diagnose
):
    cluster = etcd_cluster_factory(size=1)
    member = cluster.members[0]
    plant(cluster, ((b"/mill/parts/%d" % (n % 25), bytes(400_000)) for n in range(320)))
    # A commit copies the last page. With large values there, the two commands could see different sizes.
    plant(cluster, ((b"/mill/notes/%d" % n, bytes(200)) for n in range(100)))
    cluster.etcdctl("compact", "--physical", str(member.status().revision))
    slow = PastTurn(member_id=1, size=100_000_000, seconds=200.0, finished_at=datetime.now(UTC))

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
