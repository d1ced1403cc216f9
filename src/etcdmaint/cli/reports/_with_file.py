"""Joins the diagnosis of members that do not stay up with that of the file of this host's member."""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.cli.reports.conclusions import Diagnosis, conclude
from etcdmaint.diagnosis._meaning.quotas import files_of, shared_quota
from etcdmaint.diagnosis.findings import Facts, State
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.quota import has_room


def with_file(found: Diagnosis, asked: Facts, file: Facts) -> tuple[Diagnosis, Facts]:
    """Return what to show, and its facts. `found` and `asked` are what the members have told.

    A full or damaged file explains the outage. Its plan then replaces the other, which may have a reset.
    """
    of_file = conclude(_with_quota_of(asked, file), found.seconds)
    if found.state is State.DAMAGED:
        return found, asked  # One file does not show that members differ.
    if of_file.state is State.DAMAGED or _explains_outage(file, asked):
        # Members that are missing may be so for another reason.
        lost = (
            replace(each, steps=()) for each in found.findings if each.state is State.NO_MAJORITY
        )
        findings = (of_file.findings[0], *lost, *of_file.findings[1:])
        return replace(of_file, findings=findings, checks=found.checks), file
    if asked.measured:
        return found, asked
    # No room can be made before a member answers, and one that is only slow must not be restarted.
    shown = (replace(each, steps=()) if each.of_space else each for each in of_file.findings)
    findings = (*found.findings, *shown)
    unknown = (*found.unknown, *of_file.unknown)
    return replace(
        of_file, state=found.state, findings=findings, unknown=unknown, checks=found.checks
    ), file


def _with_quota_of(asked: Facts, file: Facts) -> Facts:
    """The advised quota is for every member, so it is no smaller than that of those that have answered."""
    if file.installer is None:
        return file
    least = max(file.installer.pending_quota, shared_quota(files_of(asked)))
    return replace(file, installer=replace(file.installer, pending_quota=least))


def _explains_outage(file: Facts, asked: Facts) -> bool:
    """A full file does, unless its member was removed.

    An alarm in a file that has room does only where servers exit on a full etcd: the others may still be full.
    """
    if AlarmKind.NOSPACE not in file.alarms or (file.file and file.file.is_removed):
        return False
    if not all(has_room(each.db_size, each.quota) for each in file.measured):
        return True
    is_served = bool(asked.measured and asked.majority)
    return bool(file.installer and file.installer.server) and not is_served
