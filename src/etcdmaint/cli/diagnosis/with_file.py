"""Merges two diagnoses for `diagnose`: that of the members, and that of this host's database file.

The file is read when too few members answer, or when they keep exiting. It may show a cause that they cannot.
"""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.cli.diagnosis.report import Diagnosis, conclude
from etcdmaint.diagnosis.analysis.quotas import db_sizes_and_quotas, shared_quota
from etcdmaint.diagnosis.facts import DiagnosisFacts, FindingLevel
from etcdmaint.diagnosis.findings.files import wrong_owner_finding
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room.quota import is_well_below_quota


def diagnosis_with_member_file(
    live: Diagnosis, live_facts: DiagnosisFacts, file: DiagnosisFacts
) -> tuple[Diagnosis, DiagnosisFacts]:
    """Return the diagnosis to show, and its facts.

    `live` and `live_facts` come from the members, and `file` from the database file. A full or damaged file
    explains the outage. Its plan then replaces the members' plan, which may advise a reset of the cluster.
    """
    of_file = conclude(_with_quota_of(live_facts, file), live.seconds)
    if live.state is FindingLevel.DAMAGED:
        return live, live_facts  # One file does not show that members differ.
    if of_file.state is FindingLevel.DAMAGED or _explains_outage(file, live_facts):
        # Keep the finding of a lost majority, without its steps: members may be missing for another reason.
        lost = (
            replace(each, steps=())
            for each in live.findings
            if each.state is FindingLevel.NO_MAJORITY
        )
        findings = (of_file.findings[0], *lost, *of_file.findings[1:])
        return replace(of_file, findings=findings, checks=live.checks), file
    if file.file and file.file.wrong_owner:
        # That this is the cause is not certain, so the members' plan stays. But `chown` loses nothing, and
        # must come before a reset.
        owner = wrong_owner_finding(file.file.wrong_owner)
        (chown,) = owner.steps
        chown = replace(chown, text=f"On this host, {owner.summary} {chown.text}")
        first, *others = live.findings
        live = replace(live, findings=(replace(first, steps=(chown, *first.steps)), *others))
        of_file = replace(
            of_file, findings=tuple(each for each in of_file.findings if each != owner)
        )
    if live_facts.members_with_sizes:
        return live, live_facts
    # No room can be made before a member answers, and one that is only slow must not be restarted.
    shown = (replace(each, steps=()) if each.is_about_space else each for each in of_file.findings)
    findings = (*live.findings, *shown)
    unknown = (*live.unknown, *of_file.unknown)
    return replace(
        of_file, state=live.state, findings=findings, unknown=unknown, checks=live.checks
    ), file


def _with_quota_of(live_facts: DiagnosisFacts, file: DiagnosisFacts) -> DiagnosisFacts:
    """Return the file's facts, with a pending quota of at least that of the members that answered.

    The advised quota is for every member, so it must not be smaller than theirs.
    """
    if file.installer is None:
        return file
    min_quota = max(file.installer.pending_quota, shared_quota(db_sizes_and_quotas(live_facts)))
    return replace(file, installer=replace(file.installer, pending_quota=min_quota))


def _explains_outage(file: DiagnosisFacts, live_facts: DiagnosisFacts) -> bool:
    """Whether NOSPACE in this file explains why the members do not stay up.

    A full file does, unless its member was removed. An alarm in a file that has room does only where servers
    exit on a full etcd, and no majority answers: the other members may still be full.
    """
    if AlarmKind.NOSPACE not in file.alarms or (file.file and file.file.is_removed):
        return False
    if not all(is_well_below_quota(each.db_size, each.quota) for each in file.members_with_sizes):
        return True
    is_served = bool(live_facts.members_with_sizes and live_facts.quorum_read_succeeded)
    return bool(file.installer and file.installer.server) and not is_served
