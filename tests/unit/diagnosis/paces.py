"""What `diagnose` makes of a store that grows at a given pace."""

from etcdmaint.compaction.manual import History
from etcdmaint.diagnosis.analysis.time_left import time_left
from etcdmaint.diagnosis.model.growth_rates import estimate_growth_rates
from etcdmaint.diagnosis.model.pace import GrowthSigns
from etcdmaint.diagnosis.model.turnover import TurnoverActivity
from etcdmaint.diagnosis.summary import ClusterSummary
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import KeyValue
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.diagnosis.diagnosing import EVENTS, MIB, diagnosed, member
from tests.unit.members import figures

NOW, DAY = 1e9, 86400


class Stopwatch:
    seconds = 0.0

    def monotonic(self):
        return self.seconds


def seen(
    rate, old, *, every=None, ago=0, free=0, uptime=DAY, count=None, kubernetes=False,
    put=0, rounds=1000, timed=True, defragmented=0, **facts,
):  # fmt: skip
    """Diagnose 500 MiB of live data and `old` MiB, while `rate` MiB a second replace values."""
    now = TurnoverActivity(clock := Stopwatch(), ObjectReader(Keyspace()))
    value = bytes(int(rate * MIB // 10))
    now.add(KeyValue(b"/a/b", value, 2, 1, 10**6 + n) for n in range(50))
    clock.seconds = 5.0
    compacted = 10**6 - int(10 * old / rate) if every else 0
    history = History(10**6, compacted, rounds * kubernetes, compacted if kubernetes else None)
    etcd = member(size=500 + old + free, in_use=500 + old)
    # The other members only have a say in the pace. Their larger quotas would be a finding.
    others = (figures(n, 500 + old + free, 500 + old, 2048) for n in (1, 3))
    first, last = (member("other", size, used, quota=quota) for size, used, quota, _ in others)
    report = ClusterSummary(
        cluster_id=1, members=(first, etcd, last), alarms=(), lock=None, lock_error=None, read_error=None,
        history=history, compacted_at=None, compaction="",
    )  # fmt: skip
    count = (uptime // every if every else 0) if count is None else count
    metrics = MemberMetrics(
        process_start_unix_time=NOW - uptime, last_compaction_unix_time=NOW - ago if count and timed else None,
        compactions=count, put_bytes=round(put * MIB), defrag_count=defragmented,
    )  # fmt: skip
    signs = GrowthSigns(
        before=metrics, after=metrics, before_unix_time=NOW, live_bytes=500 * MIB,
        history_bytes=old * MIB, is_kubernetes=kubernetes,
        may_be_protected=facts.get("has_quota_protection", False) is not False,
    )  # fmt: skip
    pace = estimate_growth_rates(report, now, signs)
    full_in, full_by = time_left(report, pace, 5)
    found = diagnosed(
        etcd, growth_rates=pace, seconds_until_full=full_in, forecast_basis=full_by, live_bytes=500 * MIB,
        history_bytes=old * MIB,
        most_written_groups=(EVENTS,), writes_are_mostly_updates=True, is_kubernetes=kubernetes, **facts,
    )  # fmt: skip
    return found, full_in, " ".join(step.text for each in found.findings for step in each.steps)
