"""Describes what clients ask of a member, by the member's own metrics. Pure.

A load is no fault: a large cluster has much of each kind. It is named only as the likely cause of a symptom
that `symptoms.py` has found. Each kind has a threshold from which it stands out, and some have an estimate
of their memory.

`MemberReadings` has a member's latest metrics (`latest_metrics`), and those from `seconds` earlier
(`earlier_metrics`). With only one reading, `earlier_metrics` is empty and `seconds` is 0, so that differences
count from the member's start.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum

from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.checks.readings import MemberReadings
from etcdmaint.health.room.next_fill import keeps_log_in_memory
from etcdmaint.quantities import format_count, format_size, rough_duration

_KIB = 1 << 10
_MIB = 1 << 20
# kube-apiserver opens one stream for each resource. etcd's watch benchmark has 17 KB for a connection,
# 18 KB for a stream and 350 bytes for a watcher; Go's collector lets the heap grow to twice that.
_MANY_STREAMS = 2_000
_STREAM_BYTES = 70 * _KIB
_MANY_WATCHERS = 10_000
_WATCHER_BYTES = 700
_MANY_CONNECTIONS = 2_000
_CONNECTION_BYTES = 34 * _KIB
_MANY_LEASES = 50_000
_LEASE_BYTES = 700
# These thresholds are rates, for each second.
_MUCH_SENT = 10 * _MIB
_MANY_EVENTS = 10_000
_MANY_REQUESTS = 1_000
_MANY_LOGINS = 5
_MANY_EXPIRED = 100
_MANY_DELETED = 1_000
_LARGE_ANSWER = _MIB
# An answer is decoded, encoded and buffered, the heap grows to twice that, and Go gives it back slowly.
_COPIES = 6
_LINGER_SECONDS = 30
# --snapshot-count before etcd 3.6, and the entries that are kept for followers that lag.
_SNAPSHOT_COUNT = 100_000
_KEPT_ENTRIES = 5_000
_USUAL_ENTRY = 4 * _KIB
_READS = ("Range", "RangeStream")


class LoadKind(StrEnum):
    """What a member is busy with, or keeps in memory."""

    WATCHES = "Watches"
    CONNECTIONS = "Connections"
    READS = "Reads"
    EVENTS = "Events"
    LOGINS = "Logins"
    LEASES = "Leases"
    DELETIONS = "Deletions"
    REQUESTS = "Requests"
    RAFT_LOG = "RaftLog"
    OTHER = "Other"


@dataclass(frozen=True, slots=True)
class Load:
    """One kind of load with its figures. `memory` estimates the bytes that it can account for."""

    kind: LoadKind
    text: str
    memory: int = 0


@dataclass(frozen=True, slots=True)
class Traffic:
    """What a member has done between two readings, or else since its start.

    `when` names that time in words. `requests` counts calls by gRPC method, and `applying` has the seconds
    spent on each kind of operation. If etcd does not count every call (`misses_calls`), `requests` are lower
    bounds, and `reads` is an upper bound.
    """

    when: str
    seconds: float
    requests: Counter[str]
    applying: dict[str, float]
    sent_bytes: int
    events: int
    snapshots: int
    deletions: int
    ended_leases: int
    slow_requests: int
    applied: int
    cpu_seconds: float
    ranges: int = 0
    misses_calls: bool = False

    @property
    def reads(self) -> int:
        """How many range requests there were."""
        counted = sum(self.requests[method] for method in _READS)
        return max(counted, self.ranges) if self.misses_calls else counted

    def at_most(self, count: int) -> str:
        """Format a count that includes the `reads`, with "at most" if it is only a bound."""
        return f"at most {count}" if self.misses_calls else str(count)

    def at_least(self, count: int) -> str:
        """Format a count of `requests`, with "at least" if it is only a bound."""
        return f"at least {count}" if self.misses_calls else str(count)


def traffic_of(member: MemberReadings) -> Traffic:
    """Return a member's traffic: its latest counters minus the earlier ones."""
    now = member.latest_metrics.load
    before = member.earlier_metrics.load

    def added(latest: int | None, earlier: int | None) -> int:
        return max((latest or 0) - (earlier or 0), 0)

    requests = Counter(now.requests_by_method) - Counter(before.requests_by_method)
    # The applied index goes on across restarts, unlike the counters. So with only one reading, it would count
    # too much, and the counters of `writes` replace it.
    writes = (member.latest_metrics.puts, now.deletions, now.leases_granted, now.leases_revoked)
    applied = added(
        member.latest_metrics.proposals_applied, member.earlier_metrics.proposals_applied
    )
    return Traffic(
        when=member.recent_period_text if member.seconds else member.since_start_text,
        seconds=max(member.seconds or member.uptime or 0, 1),
        requests=requests,
        applying={
            op: took - before.apply_seconds_by_operation.get(op, 0)
            for op, took in now.apply_seconds_by_operation.items()
        },
        sent_bytes=added(now.sent_bytes, before.sent_bytes),
        events=added(now.events, before.events),
        # A snapshot that was under way at the earlier reading may have sent bytes since, too.
        snapshots=requests["Snapshot"] + (member.earlier_metrics.snapshot_streams or 0),
        deletions=added(now.deletions, before.deletions),
        ended_leases=added(now.leases_revoked, before.leases_revoked),
        slow_requests=added(now.slow_requests, before.slow_requests),
        applied=applied if member.seconds else sum(filter(None, writes)),
        cpu_seconds=(now.cpu_seconds or 0) - (before.cpu_seconds or 0),
        ranges=added(now.ranges, before.ranges),
        misses_calls=member.latest_metrics.undercounts_grpc_calls,
    )


def raft_log_bytes(member: MemberReadings, *, usual: bool = False) -> int:
    """Estimate the most memory that the raft log takes; `usual`: if its entries were of ordinary size."""
    now = member.latest_metrics
    entry = (now.put_bytes or 0) // now.puts if now.puts else _USUAL_ENTRY
    # Before etcd 3.6, all entries since the last raft snapshot stay in memory. That is also assumed without a
    # version.
    keeps_all = not member.version or keeps_log_in_memory(member.version)
    entries = min(
        max(now.puts or 0, now.proposals_applied or 0), _KEPT_ENTRIES + keeps_all * _SNAPSHOT_COUNT
    )
    # Go's collector lets the heap grow to twice the live data.
    return 2 * entries * (min(entry, _USUAL_ENTRY) if usual else entry)


def loads_of(member: MemberReadings) -> list[Load]:
    """Return the loads that stand out."""
    return [*_resident_loads(member), *_traffic_loads(traffic_of(member), member)]


def _resident_loads(member: MemberReadings) -> Iterator[Load]:
    """Yield the loads that a member keeps in memory: watches, connections, leases and a large raft log."""
    now = member.latest_metrics.load
    before = member.earlier_metrics.load
    watchers = now.watchers or 0
    streams = now.watch_streams or 0
    files = now.open_files or 0
    if streams >= _MANY_STREAMS or watchers >= _MANY_WATCHERS:
        text = f"{watchers} watchers on {streams} watch streams"
        if before.watchers is not None and watchers > before.watchers:
            text += f", {watchers - before.watchers} more {member.recent_period_text}"
        yield Load(LoadKind.WATCHES, text, streams * _STREAM_BYTES + watchers * _WATCHER_BYTES)
    if files - streams >= _MANY_CONNECTIONS:
        text = f"{files} open connections and files"
        yield Load(LoadKind.CONNECTIONS, text, files * _CONNECTION_BYTES)
    if (leases := (now.leases_granted or 0) - (now.leases_revoked or 0)) >= _MANY_LEASES:
        text = f"at least {leases} leases, for {member.latest_metrics.keys or 0} keys"
        yield Load(LoadKind.LEASES, text, leases * _LEASE_BYTES)
    if (log := raft_log_bytes(member)) > raft_log_bytes(member, usual=True) + 128 * _MIB:
        entry = format_size(
            (member.latest_metrics.put_bytes or 0) // (member.latest_metrics.puts or 1)
        )
        text = f"writes of {entry} on average, which the raft log keeps in memory"
        yield Load(LoadKind.RAFT_LOG, text, log)


def _traffic_loads(traffic: Traffic, member: MemberReadings) -> Iterator[Load]:
    """Yield the loads that stand out in the traffic: reads, events, logins, deletions and requests."""
    seconds = traffic.seconds
    when = traffic.when
    sent = traffic.sent_bytes
    # Only what was sent in the last 30 s is assumed to be still in memory.
    share_in_memory = min(_LINGER_SECONDS / seconds, 1)
    # etcd counts all bytes together. Each event is taken to be as large as the average write, and each
    # snapshot as the file.
    event_bytes = (
        traffic.events * (member.latest_metrics.put_bytes or 0) // (member.latest_metrics.puts or 1)
    )
    read_bytes = max(
        sent - event_bytes - traffic.snapshots * (member.latest_metrics.db_size or 0), 0
    )
    bytes_per_read = read_bytes // traffic.reads if traffic.reads else 0
    is_sustained = read_bytes >= _MUCH_SENT * seconds and 10 * bytes_per_read >= _LARGE_ANSWER
    # Either 10 MiB each second in answers of about 100 KiB or more, or 10 MiB in all in answers of 1 MiB or
    # more.
    if is_sustained or (bytes_per_read >= _LARGE_ANSWER and read_bytes >= _MUCH_SENT):
        what = "large reads or a backup" if traffic.misses_calls else "large reads"
        reads = traffic.at_most(traffic.reads)
        text = f"{what}: it sent {format_size(sent)} for {reads} range requests {when}"
        yield Load(LoadKind.READS, text, round(_COPIES * read_bytes * share_in_memory))
    if traffic.events >= _MANY_EVENTS * seconds or min(event_bytes, sent) >= _MUCH_SENT * seconds:
        text = f"{traffic.events} events for {member.latest_metrics.load.watchers} watchers {when}"
        yield Load(LoadKind.EVENTS, text, round(min(event_bytes, sent) * share_in_memory))
    if (logins := traffic.requests["Authenticate"]) >= _MANY_LOGINS * seconds:
        yield Load(LoadKind.LOGINS, f"{traffic.at_least(logins)} logins {when}")
    deleted = traffic.deletions
    revoking = traffic.applying.get("LeaseRevoke", 0)
    # Many leases end, or revoking them takes over a tenth of the time.
    if traffic.ended_leases >= _MANY_EXPIRED * seconds or 10 * revoking > seconds:
        text = f"{traffic.ended_leases} leases ended, among {deleted} deletions {when}"
        yield Load(LoadKind.LEASES, text)
    elif deleted >= _MANY_DELETED * seconds:
        yield Load(LoadKind.DELETIONS, f"{deleted} deletions {when}")
    if traffic.requests.total() >= _MANY_REQUESTS * seconds:
        yield Load(LoadKind.REQUESTS, f"{_by_method(traffic)} {when}")


def _by_method(traffic: Traffic) -> str:
    """Describe the number of requests, with the three most frequent methods."""
    methods = ", ".join(f"{count} {method}" for method, count in traffic.requests.most_common(3))
    total = traffic.at_least(traffic.requests.total())
    return f"{total} requests" + (f" ({methods})" if methods else "")


def overview(member: MemberReadings) -> Load:
    """Return the figures of a member at which no load stands out."""
    traffic = traffic_of(member)
    text = (
        f"{_by_method(traffic)}, {format_size(traffic.sent_bytes)} sent and "
        f"{traffic.cpu_seconds / traffic.seconds:.1f} cores used {traffic.when}; "
        f"{format_count(member.latest_metrics.load.watchers or 0, 'watcher')}"
    )
    if member.seconds:
        reads = traffic.at_most(traffic_of(replace(member, earlier_metrics=MemberMetrics())).reads)
        sent = format_size(member.latest_metrics.load.sent_bytes or 0)
        text += f"; {sent} sent and {reads} range requests {member.since_start_text}"
    op = max(traffic.applying, key=traffic.applying.__getitem__, default="")
    if op and 10 * traffic.applying[op] > traffic.seconds:
        text += f"; {op} took {rough_duration(traffic.applying[op])} to apply"
    return Load(LoadKind.OTHER, text)
