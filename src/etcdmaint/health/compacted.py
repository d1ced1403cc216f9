"""Finds out from etcd itself whether its history is being compacted.

If nothing compacts etcd, old revisions pile up until it is full. Settings and kube-apiserver's compact_rev_key
show only what is intended, so this module watches the compacted revision, and compares it with the newest
revision (the head).

/metrics have the compacted revision, also after a restart. Without them, we read at a revision that was last
seen to exist: etcd refuses the read if a compaction has passed it. etcd counts that as a failed request, so
after a refusal we continue from the head. No compaction then causes two refusals.

`CompactionObserver` collects this evidence. The functions from `judge_history` on turn it into the health
check Compaction, and do no I/O.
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
# A new cluster writes fewer revisions before its first compaction.
_URGENT_IF_NEVER_COMPACTED_REVISIONS: Final = 100_000
# etcd's periodic compactor runs once an hour at the least.
STALLED_SECONDS: Final = 4000.0
# People keep up to a week of history, and after a restart etcd waits as long again before it compacts.
_LONGEST_RETENTION_SECONDS: Final = 15 * 24 * 3600.0
_READ_TIMEOUT_SECONDS: Final = 2.0

# The status message of a defragmentation policy can end with one of these.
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
    """For how long `oldest_readable_revision` has stayed readable although many revisions follow it.

    It is 0 until that has lasted for `STALLED_SECONDS`.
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
        earlier = self.evidence
        if earlier is not None and revision <= earlier.revision:
            return
        oldest_readable = earlier.oldest_readable_revision if earlier else 1
        self.evidence = CompactionEvidence(
            revision=revision,
            oldest_readable_revision=max(revision, oldest_readable),
            since=now,
            head=head,
            saw_compaction=earlier is not None,
        )

    async def poll(self, member: MemberClient, key: bytes, head: int, now: float) -> None:
        """Update the evidence without /metrics, by reading `key` at an old revision. Raises EtcdError.

        After the first poll it reads only if the answer matters: no compaction is known, or one is overdue.
        """
        evidence = self.evidence
        if evidence is None:
            self.evidence = await _first_poll(member, key, head, now)
            return
        oldest = evidence.oldest_readable_revision
        waited_seconds = now - evidence.since
        is_overdue = head - oldest > MANY_REVISIONS and waited_seconds > STALLED_SECONDS
        if evidence.revision and not is_overdue:
            return
        was_compacted = await self.is_compacted(member, key, oldest, now)
        if is_overdue and not was_compacted:
            self.evidence = replace(evidence, overdue_seconds=waited_seconds)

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
    oldest_readable = head
    # Try the revision just over MANY_REVISIONS back, and then the very first.
    for revision in sorted({max(head - MANY_REVISIONS - 1, 1), 1}, reverse=True):
        if not await _is_readable(member, key, revision):
            return CompactionEvidence(
                revision=revision + 1,
                oldest_readable_revision=oldest_readable,
                since=now,
                head=head,
            )
        oldest_readable = revision
    return CompactionEvidence(revision=0, oldest_readable_revision=1, since=now, head=head)


async def _is_readable(member: MemberClient, key: bytes, revision: int) -> bool:
    # Linearizable, so that a member that lags does not answer for the cluster.
    try:
        await member.range(key, revision=revision, count_only=True, timeout=_READ_TIMEOUT_SECONDS)
    except RevisionCompacted:
        return False
    return True


async def _head(member: MemberClient, key: bytes) -> int:
    return (await member.range(key, count_only=True, timeout=_READ_TIMEOUT_SECONDS)).header.revision


def judge_history(
    kept_revisions: int,
    idle_seconds: float | None,
    *,
    never_compacted: bool,
    keys: int = 0,
    allowed_idle_seconds: float = 0.0,
) -> Check:
    """Return the check Compaction, which fails if the history is long and no compactor seems to run.

    Nothing was compacted for at least `idle_seconds`; None if that is unknown. If the user has asked for a
    long compaction interval, `allowed_idle_seconds` is the time that may pass between two compactions.
    """
    check = CheckName.COMPACTION
    # The revisions that created the current keys are no history that a compaction could drop.
    old_revisions = kept_revisions - keys if never_compacted else kept_revisions
    if old_revisions <= MANY_REVISIONS:
        return _passed(kept_revisions, never_compacted=never_compacted)
    is_stalled = (idle_seconds or 0) > max(STALLED_SECONDS, allowed_idle_seconds)
    if never_compacted:
        text = f"this etcd has never been compacted: all {kept_revisions} revisions are kept"
        is_past_new_cluster = kept_revisions > _URGENT_IF_NEVER_COMPACTED_REVISIONS
        return check.failed(text, urgent=is_stalled or is_past_new_cluster)
    if idle_seconds is None:
        return check.not_checked("no member's /metrics tell when history was last compacted")
    if is_stalled:
        duration = rough_duration(idle_seconds)
        return check.failed(
            f"nothing has compacted this etcd for {duration}: old revisions pile up"
        )
    return _passed(kept_revisions, never_compacted=False)


def _passed(kept_revisions: int, *, never_compacted: bool) -> Check:
    text = format_count(kept_revisions, "revision is kept", "revisions are kept")
    if never_compacted:
        text += "; none was compacted yet"
    return CheckName.COMPACTION.passed(text)


def judge_by_metrics(
    evidence: CompactionEvidence,
    *,
    current_head: int,
    now: float,
    idle_since: float | None,
    keys: int,
    allowed_idle_seconds: float,
) -> Check:
    """Return the check Compaction from /metrics that were read over time.

    By the latest /metrics, nothing was compacted after `idle_since`; None if they do not tell. `keys` and
    `allowed_idle_seconds` are passed to `judge_history`.
    """
    if evidence.saw_compaction:
        idle_since = max(idle_since or 0, evidence.since)
    elif not idle_since and now - evidence.since > STALLED_SECONDS:
        # We have watched for long enough to say ourselves that nothing is compacted.
        idle_since = evidence.since
    kept_revisions = max(current_head - evidence.revision, 0)
    never_compacted = not evidence.revision
    check = judge_history(
        kept_revisions,
        now - idle_since if idle_since else None,
        never_compacted=never_compacted,
        keys=keys,
        allowed_idle_seconds=allowed_idle_seconds,
    )
    nothing_was_written = current_head == evidence.head
    if check.has_failed and nothing_was_written and not never_compacted:
        # etcd's own compactor does not compact while nothing is written, so it may well be running.
        if evidence.saw_compaction:
            return check.name.passed(f"{kept_revisions} revisions are kept, and nothing is written")
        return replace(check, urgent=False)
    return check


def unchecked_if_long_history(check: Check, kept_revisions: int) -> Check:
    """Turn a check that has passed with a long history into "not checked".

    This is for callers that have seen no compaction yet, as after a restart, and so cannot vouch for one.
    """
    if check.result is CheckResult.PASSED and kept_revisions > MANY_REVISIONS:
        text = f"{kept_revisions} old revisions are kept; no compaction was seen yet"
        return check.name.not_checked(text)
    return check


def judge_by_reads(evidence: CompactionEvidence, current_head: int) -> Check:
    """Return the check Compaction without /metrics, from the reads of `CompactionObserver.poll`.

    Reads cannot distinguish a long retention from a compactor that has stopped. So no failure is urgent, and
    an etcd that was once compacted fails only if it is written to and keeps more than any usual retention.
    """
    check = CheckName.COMPACTION
    never_compacted = not evidence.revision
    if never_compacted:
        result = judge_history(current_head, idle_seconds=None, never_compacted=True)
        return replace(result, urgent=False)
    min_kept = current_head - evidence.oldest_readable_revision
    if evidence.overdue_seconds:
        duration = rough_duration(evidence.overdue_seconds)
        text = f"at least {min_kept} revisions and {duration} of history are kept"
        was_written_to = current_head != evidence.head
        if was_written_to and evidence.overdue_seconds > _LONGEST_RETENTION_SECONDS:
            return check.failed(text, urgent=False)
        return check.not_checked(f"{text}; only /metrics tell whether that is etcd's retention")
    if evidence.saw_compaction:
        return check.passed("a compaction was seen")
    if min_kept > MANY_REVISIONS:
        return check.not_checked(
            f"at least {min_kept} revisions are kept; no compaction was seen yet"
        )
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
