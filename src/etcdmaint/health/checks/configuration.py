"""Checks how the cluster is set up: quotas, releases, compaction and voters. Pure.

`passed_if_all_answered` passes a check, unless some members gave no status
(`survey.measurable_without_status`): it is then "not checked". `survey.compacted` is what repeated surveys have
shown of the compaction, and is None for a single survey.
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
    """Check that something compacts the history, by /metrics if possible and else by reads."""
    metrics = [each for each in survey.latest_scrape.members.values() if each]
    compacted = survey.compacted_revision
    if compacted is None:
        compacted = compacted_revision_in(metrics)
    revision = max((status.header.revision for _, _, status in survey.answers()), default=None)
    if compacted is None and revision is not None and survey.compaction_evidence:
        return judge_by_reads(survey.compaction_evidence, revision)
    if compacted is None or revision is None:
        return CheckName.COMPACTION.not_checked("no member told how far history is compacted")
    compacted_at = max((each.last_compaction_unix_time or 0 for each in metrics), default=0)
    compacted_at = compacted_at or _compacted_after(survey, compacted)
    idle_since = compacted_at or _uncompacted_since(survey, compacted)
    keys = max((each.keys or 0 for each in metrics), default=0)
    if survey.compaction_evidence:
        gap = survey.compaction_gap_seconds
        check = judge_by_metrics(
            survey.compaction_evidence, revision, survey.latest_scrape.at, idle_since, keys, gap
        )
    else:
        idle = survey.latest_scrape.at - idle_since if idle_since else None
        check = judge_history(
            revision - max(compacted, 0), idle, never_compacted=compacted <= 0, keys=keys
        )
    # The result stands if etcd was never compacted, or a compaction's time is known, or one was noticed
    # (`saw_compaction`). Otherwise a long history does not pass, since nothing shows that a compactor
    # still runs.
    if (
        compacted <= 0
        or compacted_at
        or (survey.compaction_evidence and survey.compaction_evidence.saw_compaction)
    ):
        return check
    return unchecked_if_long_history(check, revision - compacted)


def _compacted_after(survey: Survey, compacted: int) -> float:
    """Return the time of the earlier scrape if there was a compaction after it; else 0."""
    earlier = [each.compacted_revision for each in survey.earlier_scrape.members.values() if each]
    return (
        survey.earlier_scrape.at if max(filter(None, earlier), default=compacted) < compacted else 0
    )


def _uncompacted_since(survey: Survey, compacted: int) -> float:
    """Return a time since which nothing was compacted, for members that report no such time; 0 if unknown."""
    # A restart forgets the time: then there was none since the oldest start. etcd 3.4 never reports it.
    usable_metrics = (
        survey.latest_scrape.members.get(member_id)
        for member_id, _, status in survey.answers()
        if compacted <= 0 or (parse_version(status.version) or ()) >= (3, 5)
    )
    return min(
        (
            each.process_start_unix_time
            for each in usable_metrics
            if each and each.process_start_unix_time
        ),
        default=0,
    )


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
