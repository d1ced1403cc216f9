"""Checks the disks and raft by the members' own metrics. Pure.

A member's `MemberReadings` are its latest metrics (`latest_metrics`), and those from `seconds` earlier
(`earlier_metrics`). With only one scrape, `earlier_metrics` is empty and `seconds` is 0.
`uptime` is in seconds, or None if unknown.
"""

from __future__ import annotations

import math

from etcdmaint.health.check_result import Check, CheckName
from etcdmaint.health.checks.latency import COMMIT, FSYNC, PEERS
from etcdmaint.health.checks.readings import MemberReadings, check_each_member, readings
from etcdmaint.health.survey import Survey

RECENT_SECONDS = 900.0
"""The window of etcd's own alerts on raft."""
# This and `_FAILED_A_SECOND` are the limits of the alerts in etcd's contrib/mixin.
_LEADER_CHANGES = 4
# Changes of leader since the start, and for each day. Together they are more than rolling restarts explain.
_MANY_CHANGES = 20
_DAILY_CHANGES = 4
_FAILED_A_SECOND = 5
# Fewer failed proposals may be those of a member's start.
_ENOUGH = 5


def wal_fsync(survey: Survey) -> Check:
    """Check that the disk syncs the write-ahead log in time."""
    return FSYNC.check(survey)


def backend_commit(survey: Survey) -> Check:
    """Check that the disk takes commits of the database in time."""
    return COMMIT.check(survey)


def peer_latency(survey: Survey) -> Check:
    """Check that the members reach each other in time."""
    if len(survey.observation.members) == 1:
        return PEERS.name.passed("a single member has no peers")
    return PEERS.check(survey)


def _planned_transfers(survey: Survey, observer: MemberReadings) -> tuple[int, int]:
    """Count the transfers of leadership for defragmentations that `observer` has seen: in all, and recently.

    A member's transfers count only up to the number of its defragmentations, so transfers for other reasons
    remain changes of leader.
    """
    total = recent = 0
    for member in readings(survey):
        now = member.latest_metrics
        before = member.earlier_metrics
        moved = now.leader_transfers or 0
        defragmented = now.defrag_count or 0
        defragmented += now.defrag_inflight or 0
        # A member that started later has seen only a part of them.
        share = min((observer.uptime or 1) / (member.uptime or 1), 1)
        total += math.ceil(share * min(moved, defragmented))
        recent += min(
            moved - (before.leader_transfers or 0), defragmented - (before.defrag_count or 0)
        )
    return total, recent


def leader_changes(survey: Survey) -> Check:
    """Check that the leader changes fewer than four times in 15 minutes, apart from planned transfers."""
    check = CheckName.LEADER_CHANGES

    def judge(member: MemberReadings) -> Check | None:
        if member.latest_metrics.leader_changes is None:
            return None
        # The first leader that a process learns of is counted too.
        total = max(member.latest_metrics.leader_changes - 1, 0)
        recent = 0
        text = f"{member.name} saw {total} changes of leader {member.since_start_text}"
        planned, recently_planned = _planned_transfers(survey, member)
        if member.earlier_metrics.leader_changes is not None:
            recent = member.latest_metrics.leader_changes - member.earlier_metrics.leader_changes
            text += f" ({recent} {member.recent_period_text})"
            recent -= recently_planned
        if planned := min(planned, total):
            text += f", {planned} of them by a transfer for a defragmentation"
            total -= planned
        if total and any(each.latest_metrics.undercounts_grpc_calls for each in readings(survey)):
            text += (
                " (etcd 3.6.0 to 3.6.5 may not count transfers, so they can look like elections)"
            )
        if member.uptime and member.seconds < RECENT_SECONDS:
            # The scrapes span less than 15 minutes, so the mean rate since the start counts too.
            recent = max(recent, int(total * min(RECENT_SECONDS / member.uptime, 1)))
            # At least 20 changes, and more than 4 a day on average.
            if total >= _MANY_CHANGES and total * 86400 > _DAILY_CHANGES * member.uptime:
                return check.failed(text, urgent=recent >= _LEADER_CHANGES)
        return check.failed(text) if recent >= _LEADER_CHANGES else check.passed(text)

    return check_each_member(check, survey, judge)


def proposals(survey: Survey) -> Check:
    """Check that proposals are applied, and that few fail.

    A busy member always has some pending, so those count only if none was applied between two scrapes.
    """
    check = CheckName.PROPOSALS

    def judge(member: MemberReadings) -> Check | None:
        now = member.latest_metrics
        before = member.earlier_metrics
        if now.proposals_failed is None or now.proposals_pending is None:
            return None
        failed = now.proposals_failed
        seconds = member.uptime
        text = (
            f"{member.name} has {now.proposals_pending} pending, "
            f"and {failed} failed {member.since_start_text}"
        )
        if before.proposals_failed is not None:
            failed = failed - before.proposals_failed
            seconds = member.seconds
            text += f" ({failed} {member.recent_period_text})"
        waiting = now.proposals_pending and before.proposals_pending
        if waiting and now.proposals_applied == before.proposals_applied:
            return check.failed(f"{text}, and applied none in that time")
        if seconds and failed >= _ENOUGH and failed > _FAILED_A_SECOND * seconds:
            return check.failed(text)
        # All failures of a young process are recent. Those of an older one can be dated only by an earlier
        # scrape.
        if (member.uptime or RECENT_SECONDS) < RECENT_SECONDS:
            failed = now.proposals_failed
        elif not member.seconds:
            failed = 0
        if failed >= _ENOUGH:
            return check.failed(text, urgent=False)
        return check.passed(text)

    return check_each_member(check, survey, judge)
