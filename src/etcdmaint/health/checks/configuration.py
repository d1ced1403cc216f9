"""Checks how the cluster is set up: its quotas, releases, compaction and voters. Does no I/O.

Such a fault can go unnoticed until etcd is full or a member fails, so each check looks for one in a survey of
the members. The checks of quotas and releases cannot pass while a member is silent, and are then "not checked".
"""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.health.check_result import Check, CheckName
from etcdmaint.health.compacted import (
    compacted_revision_in,
    judge_by_metrics,
    judge_by_reads,
    judge_history,
    unchecked_if_long_history,
)
from etcdmaint.health.survey import Survey
from etcdmaint.health.versions import HazardAction, find_data_defects, find_hazards, parse_version
from etcdmaint.quantities import format_part_of_whole, format_size


def same_quota(survey: Survey) -> Check:
    """Check that all members have the same quota: the smallest one stops the writes of all."""
    check = CheckName.SAME_QUOTA
    if len(survey.measurable_members) > 1:
        # One quota that the user gave for all does not show that they are the same.
        survey = replace(survey, quota_bytes=None)
    quotas = {name: survey.quota(member_id) for member_id, name, _ in survey.answers()}
    known_quotas = {name: max(quota, 0) for name, quota in quotas.items() if quota}
    listing = ", ".join(
        f"{name} has {format_size(size) if size else 'none'}" for name, size in known_quotas.items()
    )
    if len(set(known_quotas.values())) > 1:
        return check.failed(f"the quotas differ: {listing}")
    if unknown := [name for name in quotas if name not in known_quotas]:
        return check.not_checked(f"the quota of {', '.join(unknown)} is not known")
    return check.passed_if_all_answered(survey.measurable_without_status, listing)


def same_release(survey: Survey) -> Check:
    """Check that all members run the same release. Different patch releases are not urgent."""
    check = CheckName.SAME_RELEASE
    releases = {name: status.version for _, name, status in survey.answers()}
    listing = ", ".join(f"{name} runs {release}" for name, release in releases.items())
    if len(set(releases.values())) > 1:
        minor_releases = {tuple(release.split(".")[:2]) for release in releases.values()}
        return check.failed(f"the releases differ: {listing}", urgent=len(minor_releases) > 1)
    if any(status.downgrade_enabled for _, _, status in survey.answers()):
        return check.failed(f"a downgrade was enabled and has not ended: {listing}", urgent=False)
    return check.passed_if_all_answered(survey.measurable_without_status, listing)


def known_defects(survey: Survey) -> Check:
    """Check that no member runs a release with a defect that `versions` lists."""
    check = CheckName.KNOWN_DEFECTS
    releases = sorted({status.version for _, _, status in survey.answers()})
    hazards = [hazard for each in releases if parse_version(each) for hazard in find_hazards(each)]
    voter_count = len(survey.observation.voters)
    losses = [text for each in releases for text in find_data_defects(each, voters=voter_count)]
    if hazards or losses:
        urgent = bool(losses) or any(action is HazardAction.REFUSE for action, _ in hazards)
        return check.failed(". ".join(losses + [text for _, text in hazards]), urgent=urgent)
    if not all(map(parse_version, releases)):
        return check.not_checked("a member's release has no version number")
    return check.passed_if_all_answered(
        survey.measurable_without_status, f"none is listed for {', '.join(releases)}"
    )


def compaction(survey: Survey) -> Check:
    """Check that something compacts the history.

    The compacted revision usually comes from /metrics. Without it, only the operator can judge, because it
    watches over time whether old revisions stay readable (`survey.compaction_evidence`).
    """
    head = max((status.header.revision for _, _, status in survey.answers()), default=None)
    compacted_revision = survey.compacted_revision
    if compacted_revision is None:
        compacted_revision = compacted_revision_in(survey.latest_scrape.members.values())
    if head is not None and compacted_revision is not None:
        return _judge_compacted_revision(survey, compacted_revision, head)
    if head is not None and survey.compaction_evidence:
        return judge_by_reads(survey.compaction_evidence, head)
    return CheckName.COMPACTION.not_checked("no member told how far history is compacted")


def _judge_compacted_revision(survey: Survey, compacted_revision: int, head: int) -> Check:
    """Judge the length of the history, and for how long nothing was compacted."""
    now = survey.latest_scrape.at
    evidence = survey.compaction_evidence
    never_compacted = compacted_revision <= 0
    kept_revisions = head - max(compacted_revision, 0)
    keys = max(
        (each.keys or 0 for each in survey.latest_scrape.members.values() if each), default=0
    )
    compacted_at = _last_compaction_time(survey, compacted_revision)
    idle_since = compacted_at or _oldest_start_time(survey, never_compacted=never_compacted)
    if evidence:
        check = judge_by_metrics(
            evidence,
            current_head=head,
            now=now,
            idle_since=idle_since,
            keys=keys,
            allowed_idle_seconds=survey.compaction_gap_seconds,
        )
    else:
        idle_seconds = now - idle_since if idle_since else None
        check = judge_history(
            kept_revisions, idle_seconds, never_compacted=never_compacted, keys=keys
        )
    saw_compaction = compacted_at is not None or (evidence is not None and evidence.saw_compaction)
    if never_compacted or saw_compaction:
        return check
    # etcd was compacted once, but nothing shows that the compactor still runs.
    return unchecked_if_long_history(check, kept_revisions)


def _last_compaction_time(survey: Survey, compacted_revision: int) -> float | None:
    """Return the Unix time of the last compaction, or None if the /metrics do not show it."""
    latest = [each for each in survey.latest_scrape.members.values() if each]
    if reported := max((each.last_compaction_unix_time or 0 for each in latest), default=0):
        return reported
    # If the compacted revision has risen between two scrapes, the time of the first is near enough.
    earlier = [each for each in survey.earlier_scrape.members.values() if each]
    earlier_revisions = [each.compacted_revision for each in earlier if each.compacted_revision]
    if earlier_revisions and max(earlier_revisions) < compacted_revision:
        return survey.earlier_scrape.at or None
    return None


def _oldest_start_time(survey: Survey, *, never_compacted: bool) -> float | None:
    """Return the earliest start of a member that is known not to have compacted since, or None.

    This is for members that report no time of a compaction. A restart resets that metric, so they have not
    compacted since they started. etcd 3.4 lacks the metric, so it counts only if it was never compacted.
    """
    start_times = []
    for member_id, _, status in survey.answers():
        metrics = survey.latest_scrape.members.get(member_id)
        would_report = (parse_version(status.version) or ()) >= (3, 5)
        if (never_compacted or would_report) and metrics and metrics.process_start_unix_time:
            start_times.append(metrics.process_start_unix_time)
    return min(start_times, default=None)


def voters(survey: Survey) -> Check:
    """Check that every member adds to the failures that the cluster survives: no learner, no even number."""
    check = CheckName.VOTERS
    observation = survey.observation
    voter_count = len(observation.voters)
    vote = format_part_of_whole(voter_count, len(observation.members), "member", "votes", "vote")
    # A majority must remain: of 3 or 4 voters one may fail, and of 5 two.
    text = f"{vote}, and {(voter_count - 1) // 2 or 'none'} may fail"
    if learners := sorted(str(member) for member in observation.members if member.is_learner):
        return check.failed(f"{text}: learner {', '.join(learners)} is not promoted", urgent=False)
    if voter_count % 2 == 0:
        return check.failed(f"{text}: no more than with one voter less", urgent=False)
    return check.passed(text)
