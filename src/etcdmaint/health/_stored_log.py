"""Stores the counts of the members' raft logs in a key of etcd, so that another process can continue them.

A *count* is a `LogCheckpoint`: how much a member has logged since its last raft snapshot. The members' own
counters show what was logged after a count, so one write serves until the next raft snapshot. The key has a
lease, and expires once nothing protects the cluster.

A count `is_of` a reading if both come from the same etcd process. `pace.size` is the usual bytes of an entry of
the log, and `let_in` what was logged since protection first let a writer go on. *Protection* is
etcdmaint's service that compacts before etcd is full, and makes a full etcd writable again.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from typing import Any, Final

from etcdmaint.errors import EtcdError
from etcdmaint.etcd._local_disk import SEGMENT
from etcdmaint.etcd._log_counter import LogCheckpoint, LogCounters, Pace, SnapshotCount
from etcdmaint.etcd._raft_log import LogReading
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import Compare, PutOp, format_id
from etcdmaint.health.observation import Observation

LOG_KEY: Final = b"etcdmaint.io/raft-log"
TTL: Final = 3600
"""Seconds of the key's lease."""


@dataclass(frozen=True, slots=True)
class StoredCounts:
    """The key as it was read. Its `revision` is 0 if it is absent."""

    counts: Mapping[int, LogCheckpoint] = field(default_factory=dict)
    revision: int = 0
    lease: int = 0


async def load_counts(client: MemberClient, counters: LogCounters, timeout: float) -> StoredCounts:
    """Read the stored counts, offer each to its member's counter, and return them. Raises EtcdError."""
    for key in (await client.range(LOG_KEY, serializable=True, timeout=timeout)).kvs:
        counts = _decode(key.value)
        for member_id in counts.keys() & counters.keys():
            counters[member_id].adopt(counts[member_id])
        return StoredCounts(counts, key.mod_revision, key.lease)
    return StoredCounts()


def with_counts(observation: Observation, counters: LogCounters) -> Observation:
    """Return the observation with the logs as they are counted now."""
    updated = {
        member_id: replace(metrics, log=counters[member_id].log)
        for member_id, metrics in observation.metrics.items()
        if metrics and member_id in counters
    }
    return replace(observation, metrics={**observation.metrics, **updated})


async def with_stored_counts(
    observation: Observation, client: MemberClient, counters: LogCounters, timeout: float
) -> Observation:
    """Load the stored counts if they can be read, and return the observation with the resulting logs."""
    if counters:
        with suppress(EtcdError):
            await load_counts(client, counters, timeout)
    return with_counts(observation, counters)


async def store_counts(
    client: MemberClient,
    ours: dict[int, LogCheckpoint],
    members: Collection[int],
    stored: StoredCounts,
    timeout: float,
) -> None:
    """Write our counts if the `stored` ones would mislead a successor. Raises EtcdError.

    Nothing is written if the key has changed since it was read.
    """
    # etcdmaint 0.7.0 would take a size of 0 for entries of one byte.
    ours = {i: count for i, count in ours.items() if count.pace.size}
    if not any(_is_news(count, stored.counts.get(i)) for i, count in ours.items()):
        return
    # Another process may have a later reading.
    theirs = {
        i: count
        for i, count in stored.counts.items()
        if i in members and (i not in ours or _is_later(count, ours[i]))
    }
    by_name = {format_id(i): asdict(count) for i, count in (ours | theirs).items()}
    value = json.dumps({"v": 1, "members": by_name}, separators=(",", ":")).encode()
    lease = stored.lease or (await client.lease_grant(TTL, timeout=timeout))[0]
    unchanged = Compare.mod_revision(LOG_KEY, stored.revision)
    await client.txn([unchanged], [PutOp(LOG_KEY, value, lease=lease)], timeout=timeout)


def _is_later(count: LogCheckpoint, other: LogCheckpoint) -> bool:
    """Return whether `count` is a later reading of the same etcd process than `other`."""
    return count.is_of(other.reading) and count.reading.logged > other.reading.logged


def _is_news(count: LogCheckpoint, stored: LogCheckpoint | None) -> bool:
    """Return whether `count` has something that a successor cannot derive from the `stored` one."""
    if stored is None or not stored.is_of(count.reading):
        # Nothing is stored for this etcd process. A log of less than one WAL file is not worth a write.
        return max(count.reading.logged, count.counted) >= SEGMENT
    if _is_later(stored, count):
        return False
    if count.let_in is not None and stored.let_in is None:
        return True
    return (
        count.reading.snapshots > stored.reading.snapshots or count.pace.size > 2 * stored.pace.size
    )


def _decode(value: bytes) -> dict[int, LogCheckpoint]:
    """Parse the key's value. Return no counts for another format, or a damaged value."""
    with suppress(
        ArithmeticError, AttributeError, LookupError, RecursionError, TypeError, ValueError
    ):
        if (document := json.loads(value))["v"] == 1:
            return {int(name, 16): _parse_count(each) for name, each in document["members"].items()}
    return {}


def _parse_count(fields: dict[str, Any]) -> LogCheckpoint:
    interval = fields.pop("interval")
    return LogCheckpoint(
        LogReading(**_numbers(fields.pop("reading"))),
        SnapshotCount(LogReading(**_numbers(interval.pop("before"))), **_numbers(interval)),
        Pace(**_numbers(fields.pop("pace"))),
        **_numbers(fields),
    )


def _numbers(fields: dict[str, Any]) -> dict[str, int]:
    """Convert the fields to integers, without those that are None. Raises ValueError if one is out of range."""
    numbers = {name: int(value) for name, value in fields.items() if value is not None}
    if not all(0 <= each < 2**63 for each in numbers.values()):
        raise ValueError
    return numbers
