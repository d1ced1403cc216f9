"""Joins the diagnosis of members that do not stay up with that of the file of this host's member."""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.cli.reports.conclusions import Diagnosis, conclude
from etcdmaint.diagnosis.findings import Facts, State
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.quota import has_room


def with_file(found: Diagnosis, asked: Facts, file: Facts) -> tuple[Diagnosis, Facts]:
    """Return what to show, and its facts. `found` and `asked` are what the members have told.

    A full or damaged file explains the outage. Its plan then replaces the other, which may have a reset.
    """
    of_file = conclude(file, found.seconds)
    if found.state is State.DAMAGED:
        return found, asked  # One file does not show that members differ.
    if of_file.state is State.DAMAGED or _is_full(file):
        return replace(of_file, checks=found.checks), file
    if asked.measured:
        return found, asked
    # Nothing that the file suggests can be done before a member runs.
    findings = (*found.findings, *of_file.findings)
    unknown = (*found.unknown, *of_file.unknown)
    return replace(
        of_file, state=found.state, findings=findings, unknown=unknown, checks=found.checks
    ), file


def _is_full(file: Facts) -> bool:
    """An alarm in a file that has room explains no outage."""
    lacks_room = not all(has_room(each.db_size, each.quota) for each in file.measured)
    return AlarmKind.NOSPACE in file.alarms and lacks_room
