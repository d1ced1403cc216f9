"""Reads a bounded sample of a cluster's leases, and reads it again to see which are kept alive.

`leases.py` estimates from the sample what a change of leader costs. Only the leader knows when a lease
ends, and it lists its leases in that order. A sample has up to about 120 leases and 200 values.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Collection, Iterable
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Final

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.clock import Clock
from etcdmaint.errors import EtcdError, MessageTooLarge, RPCTimeout
from etcdmaint.etcd.client import MemberClient
from etcdmaint.health.backups import BackupState, backup_state
from etcdmaint.health.leadership.leases import Lease, LeasedKey, LeaseSample
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.pages import PagePacker
from etcdmaint.task_group import TaskGroup

TRANSFER_KEY: Final = b"etcdmaint.io/transfer"
"""Exists from a transfer of leadership until the keys that it has prolonged have expired."""
# A release up to 0.12.0 that runs beside this one writes the second key.
_OWN_KEYS = [LOCK_KEY], [b"etcdmaint.io/raft-log"]

# How `strata` divides the leases: into equal parts, with single leases at both ends and more at the front.
_EVEN_PARTS = 24
_AT_EACH_END = 6
_FIRST_TO_END = 48
# Limits for reading the leases' values: about so many in all, so many for one lease, and its bytes.
_VALUES = 160
_VALUES_PER_LEASE = 32
_BYTES_PER_LEASE = 128 << 10
_AT_ONCE: Final = 4
# etcd rounds the time that is left down to seconds.
_ROUNDING: Final = 1.5


def strata(count: int) -> list[range]:
    """Divide the positions 0 to `count` - 1 into ranges. One lease is read from each, and represents it.

    The ranges are small at both ends, so that a few short or long leases are found among many others.
    Short leases lie between the long ones that are about to end, so more are read at that end.
    """
    edges = {count * part // _EVEN_PARTS for part in range(_EVEN_PARTS + 1)}
    edges |= set(range(min(count, _FIRST_TO_END)))
    edge = 1
    while edge <= min(count, max(_AT_EACH_END, 2 * count // _EVEN_PARTS)):
        edges |= {edge, count - edge}
        edge += 1 if edge < _AT_EACH_END else edge // 2
    return [range(first, end) for first, end in pairwise(sorted(edges))]


@dataclass(slots=True)
class _SampledLease:
    """A lease, and the latest time by our clock at which it was to end."""

    lease: Lease
    end: float


class LeaseSampler:
    """Samples one cluster. Each method takes at most `timeout` seconds, and raises EtcdError.

    Call `sample` first, and `check_renewals` any number of times afterwards. `_sampled` has the leases that
    were read, by ID. `_renewed` has those that were seen to be renewed, with the seconds by which their end has
    moved, and is kept across samples. `_moved_at` is when we last moved the leader, if that is known.
    """

    def __init__(self, clock: Clock, timeout: float) -> None:
        self._clock = clock
        self._timeout = timeout
        self._sampled: dict[int, _SampledLease] = {}
        self._renewed: dict[int, float] = {}
        self._cluster_facts = LeaseSample()
        self._moved_at: float | None = None
        self._sampled_at = 0.0

    async def sample(
        self,
        leader: MemberClient,
        observation: ClusterStatus,
        prefix: str,
        own: Collection[int] = (),
    ) -> LeaseSample:
        """Take a new sample, without our `own` leases. `prefix` is where Kubernetes has its keys."""
        self._sampled = {}
        self._moved_at = None
        root = prefix.rstrip("/").encode()
        kubernetes_prefixes = (
            root + b"/events/",
            root + b"/masterleases/",
            root + b"/peerserverleases/",
        )
        deadline = self._clock.monotonic() + self._timeout
        ids = [each for each in await leader.lease_ids(timeout=self._timeout) if each not in own]
        # The middle lease of each range is read. Its weight is the number of leases that it represents.
        weights = {ids[part[len(part) // 2]]: len(part) for part in strata(len(ids))}
        values_per_lease = min(_VALUES_PER_LEASE, math.ceil(_VALUES / max(1, len(weights))))
        if ids:
            # Also read the lease of TRANSFER_KEY, whose age shows when we last moved the leader.
            marks = await leader.range(TRANSFER_KEY, serializable=True, timeout=self._timeout)
            weights |= {each.lease: 1 for each in marks.kvs}

        async def read(lease_id: int) -> None:
            unlisted = False
            try:
                ttl, seconds_left, keys = await leader.lease_time_to_live(
                    lease_id, keys=True, timeout=self._timeout, bounded=True
                )
            except MessageTooLarge:
                unlisted = True
                ttl, seconds_left, keys = await leader.lease_time_to_live(
                    lease_id, timeout=self._timeout
                )
            end = self._clock.monotonic() + seconds_left
            if keys == [TRANSFER_KEY]:
                self._moved_at = end - ttl
            # A TTL of 0 means that the lease has gone.
            # `has_too_many_keys`: it has too many keys for one answer.
            elif ttl and unlisted:
                self._sampled[lease_id] = _SampledLease(
                    Lease(ttl=ttl, age=0, has_too_many_keys=True), end
                )
            elif ttl and keys not in _OWN_KEYS:
                count = len(keys)
                # Read at most `values_per_lease` of its keys, evenly spaced.
                keys = keys[:: math.ceil(len(keys) / values_per_lease) or 1]
                leased_keys = await self._read_keys(leader, keys)
                # For example, a lease with 100 keys of 2 kB on average that represents 5 leases counts as 1 MB.
                size = (
                    weights[lease_id]
                    * count
                    * sum(key.size for key in leased_keys)
                    / max(1, len(leased_keys))
                )
                of_kubernetes = all(key.startswith(kubernetes_prefixes) for key in keys)
                lease = Lease(
                    ttl=ttl, age=0, size=size, is_kubernetes=of_kubernetes, keys=leased_keys
                )
                self._sampled[lease_id] = _SampledLease(lease, end)

        await _for_each(weights, read, deadline - self._clock.monotonic())
        if status := observation.status(observation.leader):
            self._size_unlisted(status.db_size_in_use)
        scrapes = [observation.metrics.get(each.id) for each in observation.voters]
        checkpoints = all(each and each.lease_checkpoints for each in scrapes)
        self._cluster_facts = LeaseSample(
            count=len(ids),
            checkpoints=checkpoints,
            interrupted=bool(observation.alarms),
            metrics_show_snapshots=backup_state(observation.metrics.get(observation.leader))
            is BackupState.NO,
        )
        self._sampled_at = self._clock.monotonic()
        return self._build_sample()

    async def check_renewals(self, leader: MemberClient) -> LeaseSample:
        """Read the sampled leases again, and return the sample with the renewals seen so far.

        The leader must not have changed, because a new leader also extends every lease.
        """

        async def read(lease_id: int) -> None:
            asked_at = self._clock.monotonic()
            ttl, seconds_left, _ = await leader.lease_time_to_live(lease_id, timeout=self._timeout)
            if (
                ttl
                and (extended_by := asked_at + seconds_left - self._sampled[lease_id].end)
                > _ROUNDING
            ):
                self._renewed[lease_id] = extended_by

        # kube-apiserver never renews a lease, so its own need no second read.
        unknown = (i for i, each in self._sampled.items() if not each.lease.is_kubernetes)
        await _for_each([i for i in unknown if i not in self._renewed], read, self._timeout)
        return self._build_sample()

    def _build_sample(self) -> LeaseSample:
        """Return the sample, with each age as it was at the time of sampling."""
        sampled_at = self._sampled_at
        sample = (
            replace(
                each.lease,
                age=max(0.0, each.lease.ttl - (each.end - sampled_at)),
                age_at_renewal=self._renewed.get(lease_id),
            )
            for lease_id, each in self._sampled.items()
        )
        moved_ago = None if self._moved_at is None else sampled_at - self._moved_at
        return replace(self._cluster_facts, sample=tuple(sample), seconds_since_transfer=moved_ago)

    def _size_unlisted(self, in_use: int) -> None:
        """Divide the bytes in use that other leases do not explain among those with too many keys to list."""
        unexplained = max(1, in_use - sum(each.lease.size for each in self._sampled.values()))
        unlisted = [each for each in self._sampled.values() if each.lease.has_too_many_keys]
        for each in unlisted:
            each.lease = replace(each.lease, size=unexplained / len(unlisted))

    async def _read_keys(self, leader: MemberClient, names: list[bytes]) -> tuple[LeasedKey, ...]:
        """Read the keys, and estimate what each takes in the file. Large values end the reading early."""
        keys: list[LeasedKey] = []
        for name in names:
            for each in (await leader.range(name, serializable=True, timeout=self._timeout)).kvs:
                # The mean of 1,000 such values, since several share a page.
                size = PagePacker.bytes_of(len(each.key) + len(each.value), 1000) / 1000
                keys.append(LeasedKey(each.create_revision, each.mod_revision, size))
            if sum(key.size for key in keys) > _BYTES_PER_LEASE:
                break
        return tuple(keys)


async def _for_each(
    lease_ids: Iterable[int], read: Callable[[int], Awaitable[None]], seconds: float
) -> None:
    """Call `read` for each lease, a few at a time. Raises EtcdError, which is RPCTimeout after `seconds`."""
    remaining = iter(lease_ids)

    async def work() -> None:
        for each in remaining:
            await read(each)

    try:
        async with asyncio.timeout(seconds), TaskGroup() as group:
            for _ in range(_AT_ONCE):
                group.create_task(work())
    except TimeoutError:
        raise RPCTimeout("reading a sample of the leases takes too long") from None
    except ExceptionGroup as failed:  # The task group wraps the EtcdError that callers catch.
        if isinstance(first := failed.exceptions[0], EtcdError):
            raise first from None
        raise
