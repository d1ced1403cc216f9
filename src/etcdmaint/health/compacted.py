"""Finds out from etcd itself whether its history is being compacted.

Settings and compact_rev_key show only what is intended. The condition Compacting, its metrics, the policy, the
check Compaction and `diagnose` all use this module. The *head* is the store's newest revision.

/metrics have the compacted revision, also after a restart. Without them, we read at a revision that was last
seen to exist: etcd refuses the read if a compaction has passed it. etcd counts that as a failed request, so
after a refusal we continue from the head. No compaction then causes two refusals.

The *evidence* is a `CompactionEvidence`. Its `kept` is a revision, whereas `kept` in the functions that judge
is a number of revisions.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from etcdmaint.errors import RevisionCompacted
from etcdmaint.health.check_result import Check, CheckName, CheckResult
from etcdmaint.quantities import format_count, rough_duration

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient
    from etcdmaint.etcd.metrics import MemberMetrics

MANY_REVISIONS: Final = 10_000
"""A history that is shorter needs no compaction, however old it is."""
# Revisions. A new cluster writes fewer before its first compaction.
_NEVER_COMPACTED: Final = 100_000
# etcd's periodic compactor runs once an hour at the least.
STALLED_SECONDS: Final = 4000.0
# People keep a week, and etcd waits for one more retention after a restart.
_LONGEST_RETENTION: Final = 15 * 24 * 3600.0
_TIMEOUT: Final = 2.0

# A policy's message ends with one of these.
UNCOMPACTED_MESSAGE: Final = (
    "This etcd shows no recent compaction, and a run frees no space that history takes. Unless etcd keeps "
    "it on purpose (--auto-compaction-retention), set spec.compaction.interval of its EtcdConnection, or the "
    "annotation etcdmaint.io/compaction-interval of its EtcdCluster. That drops all history older than the "
    "interval."
)
NOT_COMPACTING_MESSAGE: Final = (
    "The compaction of this etcd has stopped, and a run frees no space that history takes."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class CompactionEvidence:
    """What is known of an etcd's compaction. Times are Unix seconds."""

    revision: int
    """History is compacted at least this far; 0 if it never was."""
    oldest_readable_revision: int
    """The oldest revision that is known to have been readable."""
    since: float
    """When `oldest_readable_revision` was first seen."""
    head: int
    """The store's revision at that time."""
    saw_compaction: bool = False
    """Whether a compaction was noticed at that time. Otherwise it was the first poll."""
    overdue_seconds: float = 0.0
    """Seconds for which `oldest_readable_revision` has stayed readable with many revisions after it; 0 below
    STALLED_SECONDS.
    """


def compacted_revision_in(scrapes: Iterable[MemberMetrics | None]) -> int | None:
    """Return the highest compacted revision in these /metrics (members may lag); None if none reports it."""
    revisions = [each.compacted_revision for each in scrapes if each]
    return max((max(each, 0) for each in revisions if each is not None), default=None)


class CompactionObserver:
    """Follows the compaction of one etcd. `evidence` is the evidence so far, or None before there is any."""

    def __init__(self) -> None:
        self.evidence: CompactionEvidence | None = None

    def forget(self) -> None:
        """Drop the evidence, because the store is another one or was restored."""
        self.evidence = None

    def record(self, revision: int, head: int, now: float) -> None:
        """Record the compacted revision, from /metrics or from a compaction that etcd has accepted."""
        if self.evidence is None or revision > self.evidence.revision:
            self.evidence = CompactionEvidence(
                revision=revision,
                oldest_readable_revision=max(
                    revision, self.evidence.oldest_readable_revision if self.evidence else 1
                ),
                since=now,
                head=head,
                saw_compaction=self.evidence is not None,
            )

    async def poll(self, member: MemberClient, key: bytes, head: int, now: float) -> None:
        """Update the evidence without /metrics, by reading `key` at an old revision. Raises EtcdError.

        After the first poll it reads only if the answer matters: no compaction is known, or one is overdue.
        """
        evidence = self.evidence
        if evidence is None:
            self.evidence = await _first_poll(member, key, head, now)
            return
        waited = now - evidence.since
        is_due = (
            head - evidence.oldest_readable_revision > MANY_REVISIONS and waited > STALLED_SECONDS
        )
        if not is_due and evidence.revision:
            return
        if (
            not await self.is_compacted(member, key, evidence.oldest_readable_revision, now)
            and is_due
        ):
            self.evidence = replace(evidence, overdue_seconds=waited)

    async def is_compacted(
        self, member: MemberClient, key: bytes, revision: int, now: float
    ) -> bool:
        """Return whether a once readable revision is compacted now, and record it if so. Raises EtcdError."""
        if await _is_readable(member, key, revision):
            return False
        head = await _head(member, key)
        self.evidence = CompactionEvidence(
            revision=revision + 1,
            oldest_readable_revision=head,
            since=now,
            head=head,
            saw_compaction=True,
        )
        return True


async def _first_poll(
    member: MemberClient, key: bytes, head: int, now: float
) -> CompactionEvidence:
    """Find out whether etcd keeps many revisions, and whether it keeps all. At most one read is refused."""
    kept = head
    # Try the revision just over MANY_REVISIONS back, and then the very first.
    for revision in sorted({max(head - MANY_REVISIONS - 1, 1), 1}, reverse=True):
        if not await _is_readable(member, key, revision):
            return CompactionEvidence(
                revision=revision + 1, oldest_readable_revision=kept, since=now, head=head
            )
        kept = revision
    return CompactionEvidence(revision=0, oldest_readable_revision=1, since=now, head=head)


async def _is_readable(member: MemberClient, key: bytes, revision: int) -> bool:
    # Linearizable, so that a member that lags does not answer for the cluster.
    try:
        await member.range(key, revision=revision, count_only=True, timeout=_TIMEOUT)
    except RevisionCompacted:
        return False
    return True


async def _head(member: MemberClient, key: bytes) -> int:
    return (await member.range(key, count_only=True, timeout=_TIMEOUT)).header.revision


def judge_history(
    kept: int, idle: float | None, *, never_compacted: bool, keys: int = 0, gap: float = 0.0
) -> Check:
    """Return the check Compaction for `kept` revisions, after at least `idle` seconds without a compaction.

    If etcd was never compacted, the revisions that created its `keys` do not count as history. `gap` is the
    seconds that the requested interval allows between two compactions; 0 if none was requested.
    """
    check = CheckName.COMPACTION
    stalled = (idle or 0) > max(STALLED_SECONDS, gap)
    if kept - (keys if never_compacted else 0) > MANY_REVISIONS:
        if never_compacted:
            text = f"this etcd has never been compacted: all {kept} revisions are kept"
            return check.failed(text, urgent=stalled or kept > _NEVER_COMPACTED)
        if idle is None:
            return check.not_checked("no member's /metrics tell when history was last compacted")
        if stalled:
            since = rough_duration(idle)
            return check.failed(
                f"nothing has compacted this etcd for {since}: old revisions pile up"
            )
    return check.passed(
        format_count(kept, "revision is kept", "revisions are kept")
        + ("; none was compacted yet" if never_compacted else "")
    )


def judge_by_metrics(
    evidence: CompactionEvidence, head: int, now: float, last: float, keys: int, gap: float
) -> Check:
    """Return the check Compaction from /metrics that were read over time.

    By the /metrics, nothing was compacted after the time `last`; 0 if that is unknown. `keys` and `gap` are
    passed to `judge_history`.
    """
    watched_seconds = now - evidence.since
    # Count the idle time from the last compaction that we noticed. Without any known time, count it from our
    # first poll, once that is long enough ago to matter.
    if evidence.saw_compaction or (not last and watched_seconds > STALLED_SECONDS):
        last = max(last, evidence.since)
    kept = max(head - evidence.revision, 0)
    check = judge_history(
        kept,
        now - last if last else None,
        never_compacted=not evidence.revision,
        keys=keys,
        gap=gap,
    )
    # Only one failure is softened below: etcd was compacted once, and nothing was written since
    # `evidence.since`.
    if not (check.has_failed and evidence.revision and head == evidence.head):
        return check
    # The head has not moved, and etcd's own compactor does not compact while nothing is written.
    if evidence.saw_compaction:
        return check.name.passed(f"{kept} revisions are kept, and nothing is written")
    return replace(check, urgent=False)


def unchecked_if_long_history(check: Check, kept: int) -> Check:
    """Return the check as "not checked" if it has passed with a long history.

    Callers use this while no compaction was seen yet, as after a restart.
    """
    if check.result is CheckResult.PASSED and kept > MANY_REVISIONS:
        return check.name.not_checked(f"{kept} old revisions are kept; no compaction was seen yet")
    return check


def judge_by_reads(evidence: CompactionEvidence, head: int) -> Check:
    """Return the check Compaction without /metrics.

    Reads cannot distinguish a long retention from a compactor that has stopped, so no failure is urgent.
    """
    check = CheckName.COMPACTION
    if not evidence.revision:
        return replace(judge_history(head, None, never_compacted=True), urgent=False)
    kept = head - evidence.oldest_readable_revision
    if evidence.overdue_seconds:
        text = f"at least {kept} revisions and {rough_duration(evidence.overdue_seconds)} of history are kept"
        if evidence.overdue_seconds > _LONGEST_RETENTION and head != evidence.head:
            return check.failed(text, urgent=False)
        return check.not_checked(f"{text}; only /metrics tell whether that is etcd's retention")
    if evidence.saw_compaction:
        return check.passed("a compaction was seen")
    if kept > MANY_REVISIONS:
        return check.not_checked(f"at least {kept} revisions are kept; no compaction was seen yet")
    return check.passed("history has been compacted")


def with_compaction_stalled(checks: Iterable[Check]) -> tuple[Check, ...]:
    """Return the checks with Compaction failed, for an etcd that is not compacted at the requested interval.

    If Compaction had failed already, it becomes urgent.
    """

    def stalled(check: Check) -> Check:
        if check.has_failed:
            return replace(check, urgent=True)
        return check.name.failed("nothing was compacted for two intervals", urgent=False)

    return tuple(stalled(each) if each.name is CheckName.COMPACTION else each for each in checks)


def needs_compactor(
    evidence: CompactionEvidence | None, checks: Iterable[Check], *, api_server: bool
) -> bool:
    """Return whether etcd shows that nothing compacts it, and that this matters.

    A few large revisions pass the check Compaction but can fill etcd, so a failed check Space counts too if
    etcd was never compacted. That does not apply with an `api_server`, which gets time for its first
    compaction.
    """
    if evidence is None:
        return False
    failed = {each.name: each for each in checks if each.has_failed}
    check = failed.get(CheckName.COMPACTION)
    if not evidence.revision:
        return check is not None or (CheckName.SPACE in failed and not api_server)
    # A failure that is not urgent may be a long retention.
    return check is not None and check.urgent
