"""`diagnose` checks its estimates against what etcd has counted and what runs have recorded."""

import json
import re
import shlex
from contextlib import closing
from datetime import UTC, datetime

import pytest

from etcdmaint.cli.commands import diagnose as command
from etcdmaint.defrag._duration.turn_limit import Turn
from etcdmaint.defrag._member.turns import TURNS_KEY, encode
from etcdmaint.storage import activity
from tests.controlplane.processes import wait_until

from .advised import Load
from .commandline import endpoints
from .planting import plant

pytestmark = pytest.mark.etcd

MIB = 1 << 20


def test_a_watch_that_misses_the_writer_blames_nobody_and_top_finds_it(
    etcd_cluster_factory, etcdmaint, monkeypatch
):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=256 * MIB)
    gateway = cluster.members[0].gateway

    def beat(gateway, number):
        gateway.put(b"/fleet/beats/%d" % (number % 10), b"up")

    def report(gateway, _):
        gateway.put(b"/reports/daily", bytes(400_000))

    def finding_of_a_miss():
        found = json.loads(etcdmaint("diagnose", endpoints(cluster), "-ojson").out)
        finding = next((each for each in found["findings"] if "fill" in each["summary"]), None)
        assert "/fleet" not in json.dumps([finding, found["plan"]])
        is_partial = any("% of the writes were seen" in each for each in found["unknown"])
        return is_partial and finding and finding["cause"].startswith("not known") and finding

    with closing(Load(gateway, beat, 150)), closing(Load(gateway, report, 1)):
        with monkeypatch.context() as patch:
            # The watch rests after each batch, as it does when thousands of writes use up its CPU time.
            patch.setattr(activity, "_CPU_SHARE", 0.0)
            patch.setattr(command, "WATCHING_SECONDS", 3.0)
            finding = wait_until(finding_of_a_miss, "a watch that misses the reports", 120)
        (search,) = (
            each for each in finding["steps"] if each["text"].startswith("Find the client")
        )
        said = etcdmaint(*shlex.split(search["command"])[1:], "--for=5s", "-ojson")
    assert json.loads(said.out)["rows"][0]["resource"].startswith("/reports")


def test_the_announced_block_is_the_one_that_a_dry_run_expects(etcd_cluster_factory, etcdmaint):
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
    plan = etcdmaint("diagnose", endpoints(cluster), "-ojson").out
    dry_run = etcdmaint("defrag", "--dry-run", "--all", endpoints(cluster), "-ojson").out
    announced = float(re.search(r"stops every client for about ([\d.]+)s", plan)[1])
    expected = float(re.search(r"defragmentation of ([\d.]+)s is expected", dry_run)[1])
    assert announced == pytest.approx(expected, abs=2)
    assert announced > 15
