"""Writes stored values again, compressed or as API servers wrote them.

A value is written only if no client has changed it since it was read. So a rewrite can run beside API servers,
and be interrupted at any time. For compressed values, etcd also checks that the policy has not changed.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Final

from etcdmaint.clock import Clock
from etcdmaint.compression.gateway_policy import framed
from etcdmaint.compression.resources import shown
from etcdmaint.compression.stored_value import ENCRYPTED_MAGIC
from etcdmaint.compression.transformer import Transformers
from etcdmaint.compression.unframing import unframe, unframe_encrypted
from etcdmaint.errors import (
    ClusterNotHealthy,
    DecryptionFailed,
    EncryptionKeyMissing,
    EtcdError,
    FrameError,
    LeaseNotFound,
)
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, voters_of
from etcdmaint.etcd.types import Compare, KeyValue, MemberStatus, PutOp
from etcdmaint.health.quota import HEADROOM_LIMIT
from etcdmaint.storage.scan import MOST_FAILURES, PASSING, Scanner, ScanProgress

if TYPE_CHECKING:
    from etcdmaint.compression.encryption.chain import ResourceChain

AT_ONCE: Final = 16
"""Concurrent writes."""
FULL: Final = 0.7
"""Of the quota: above it no old revisions are added before a compaction has made room."""
ROOM: Final = float(HEADROOM_LIMIT)
"""Of the quota: so much may be in use when everything is stored as it was."""

_ROOM_SECONDS: Final = 2.0
# A member counts what was written when it commits it, every 0.1 s.
_COMMIT_SECONDS: Final = 0.2
_MOST_NAMED: Final = 20
_BATCH_BYTES: Final = 1 << 20
# Bytes by which a file must be below its quota.
_LARGEST_REQUEST: Final = 2 << 20


@dataclass(frozen=True, slots=True)
class UnopenedKey:
    """The key of an encrypted value, and why it was left as it is."""

    key: str
    reason: str


@dataclass(slots=True)
class RewriteReport:
    """How many values were written, were changed by other clients meanwhile, and cannot be read.

    `unreadable` names the first of the latter. `unopened` counts encrypted values that could not be
    decrypted, or not encrypted again, and `unopened_keys` has the first of them with the reason.
    """

    written: int = 0
    changed: int = 0
    damaged: int = 0
    unreadable: list[str] = field(default_factory=list)
    unopened: int = 0
    unopened_keys: list[UnopenedKey] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Goal:
    """The form to bring values into: bare, or framed for the resources in `compress`.

    `condition` is what etcd has to find besides, at the revision of the policy. `chain_for` gives the
    encryption of an etcd key. Without it encrypted values are skipped, as gateways skip them.
    """

    transformers: Transformers | None = None
    compress: Collection[str] = ()
    condition: Compare | None = None
    chain_for: Callable[[bytes], ResourceChain] | None = None

    def form_of(self, kv: KeyValue) -> bytes | None:
        """What to store in place of this value, None for the same. Raises FrameError and EncryptionError."""
        if self.transformers is None:
            if self.chain_for and kv.value.startswith(ENCRYPTED_MAGIC):
                return unframe_encrypted(kv.value, kv.key, self.chain_for(kv.key))
            return unframe(kv.value) if kv.value[:1] == b"\0" else None
        transformer = self.transformers.for_key(kv.key)
        if transformer is None or transformer.resource not in self.compress:
            return None
        return framed(transformer, kv.value, kv.key)


class Rewriter:
    """Rewrites what a scanner reads; the scanner's rate is that of the whole.

    `quota`, in bytes, is for members that do not tell theirs. `compact` returns once old revisions are gone.
    """

    def __init__(
        self,
        cluster: ClusterClient,
        scanner: Scanner,
        clock: Clock,
        quota: int | None,
        compact: Callable[[], Awaitable[object]],
    ) -> None:
        self._cluster = cluster
        self._scanner = scanner
        self._clock = clock
        self._quota = quota
        self._compact = compact
        self._full = FULL
        self._room = 0.0
        self._room_until = 0.0
        self._limit = asyncio.Semaphore(AT_ONCE)

    async def run(self, progress: ScanProgress, goal: Goal) -> RewriteReport:
        """Rewrite all that is left of `progress`. Raises EtcdError, ClusterNotHealthy and KmsUnavailable."""
        report = RewriteReport()
        async with aclosing(self._scanner.chunks(progress)) as chunks:
            async for chunk in chunks:
                entries = iter(chunk.entries)
                # A few frames may hold more than etcd has room for.
                while changes := await asyncio.to_thread(_changes, entries, goal, report):
                    size = sum(len(value) for _, value in changes)
                    await self._scanner.spend(size)
                    await self._wait_for_room(progress, size)
                    await self._write_all(changes, goal, report)
        return report

    async def _wait_for_room(self, progress: ScanProgress, size: int) -> None:
        """Return when every member has room for so many bytes. Raises ClusterNotHealthy where there is none."""
        self._room -= size
        if self._room >= 0 and self._clock.monotonic() < self._room_until:
            return
        await self._clock.sleep(_COMMIT_SECONDS)
        while (usage := await quota_usage(self._cluster, self._quota)).share(size) > self._full:
            progress.waiting = f"a compaction: etcd uses {usage.share():.0%} of its quota"
            await self._compact()
            usage = await quota_usage(self._cluster, self._quota)
            if usage.share(size) > ROOM:
                raise ClusterNotHealthy(
                    "NoRoom", f"etcd uses {usage.share():.0%} of its quota: raise it first"
                )
            # What is not old alone may take more.
            self._full = min(max(self._full, usage.share(size) + 0.05), ROOM)
        if usage.spare < _LARGEST_REQUEST:
            fault = "the file of a member has reached its quota: defragment the members first"
            raise ClusterNotHealthy("NoRoom", fault)
        progress.waiting = ""
        self._room = self._full * usage.quota - usage.in_use - size
        self._room_until = self._clock.monotonic() + _ROOM_SECONDS

    async def _write_all(
        self, changes: list[tuple[KeyValue, bytes]], goal: Goal, report: RewriteReport
    ) -> None:
        """Write these values, through a change of leader too.

        What was written and not answered is not the same any more: it counts as changed.
        """
        failures = 0
        while True:
            try:
                if failures:
                    await self._cluster.refresh()
                voters = list(voters_of(self._cluster).values())
                member = voters[failures % len(voters)]
                async with asyncio.TaskGroup() as group:
                    for kv, value in changes:
                        group.create_task(self._write(member, kv, value, goal, report))
                return
            except* PASSING:
                failures += 1
                if failures > MOST_FAILURES:
                    raise
            await self._clock.sleep(1.0)

    async def _write(
        self, member: MemberClient, kv: KeyValue, value: bytes, goal: Goal, report: RewriteReport
    ) -> None:
        compare = [Compare.mod_revision(kv.key, kv.mod_revision)]
        if goal.condition is not None:
            compare.append(goal.condition)
        async with self._limit:
            try:
                answer = await member.txn(compare, [PutOp(kv.key, value, lease=kv.lease)])
                succeeded = answer.succeeded
            except LeaseNotFound:
                # etcd has deleted the key with its lease.
                succeeded = False
        if succeeded:
            report.written += 1
        else:
            report.changed += 1


@dataclass(frozen=True, slots=True)
class QuotaUsage:
    """What the fullest member has in use, and its quota, in bytes.

    `spare` is by how much the largest file is below its quota: etcd arms NOSPACE by the file.
    """

    in_use: int = 0
    quota: int = sys.maxsize
    spare: int = sys.maxsize

    def share(self, growth: int = 0) -> float:
        """How much of its quota is in use, were there `growth` bytes more."""
        return (self.in_use + growth) / self.quota


async def quota_usage(cluster: ClusterClient, quota: int | None) -> QuotaUsage:
    """Ask the members for it. Raises ClusterNotHealthy where no quota is known.

    `quota`, in bytes, is for members that do not tell theirs.
    """
    return await usage_of(cluster, await cluster.statuses(), quota)


async def usage_of(
    cluster: ClusterClient, statuses: Mapping[int, MemberStatus | EtcdError], quota: int | None
) -> QuotaUsage:
    """As `quota_usage`, from statuses that the members have given already."""
    found = []
    for member_id, status in statuses.items():
        if not isinstance(status, MemberStatus):
            continue
        limit = status.db_size_quota
        if not limit:
            metrics = await cluster.metrics(member_id)
            limit = (metrics.quota if metrics else None) or quota or 0
        if not limit:
            fault = "no member tells its quota: set spec.quotaBackendBytes of the EtcdConnection"
            raise ClusterNotHealthy("UnknownQuota", fault)
        # Negative is none.
        if limit > 0:
            found.append(QuotaUsage(status.db_size_in_use, limit, limit - status.db_size))
    fullest = max(found, key=QuotaUsage.share, default=QuotaUsage())
    return replace(fullest, spare=min((each.spare for each in found), default=fullest.spare))


def _changes(
    entries: Iterator[KeyValue], goal: Goal, report: RewriteReport
) -> list[tuple[KeyValue, bytes]]:
    """The next values to write, of about _BATCH_BYTES; none at the end."""
    found, size = [], 0
    for kv in entries:
        try:
            value = goal.form_of(kv)
        except FrameError:
            report.damaged += 1
            if len(report.unreadable) < _MOST_NAMED:
                report.unreadable.append(shown(kv.key))
            continue
        except (EncryptionKeyMissing, DecryptionFailed) as error:
            report.unopened += 1
            if len(report.unopened_keys) < _MOST_NAMED:
                report.unopened_keys.append(UnopenedKey(shown(kv.key), str(error)))
            continue
        if value is not None:
            found.append((kv, value))
            size += len(value)
            if size >= _BATCH_BYTES:
                break
    return found
