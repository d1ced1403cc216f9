"""Runs every check on a survey. To add one, name it in `CheckName` and list its function here."""

from __future__ import annotations

from etcdmaint.health import availability, configuration, performance
from etcdmaint.health.result import Check
from etcdmaint.health.survey import Survey

_CHECKS = (
    availability.same_data,
    availability.same_hashes,
    availability.quorum,
    availability.alarms,
    availability.members,
    availability.leader,
    availability.raft_lag,
    availability.space,
    performance.wal_fsync,
    performance.backend_commit,
    performance.peer_latency,
    performance.leader_changes,
    performance.proposals,
    configuration.same_quota,
    configuration.same_release,
    configuration.known_defects,
    configuration.compaction,
    configuration.voters,
)


def run_checks(survey: Survey) -> tuple[Check, ...]:
    """Return the result of every check, the gravest first."""
    return tuple(check(survey) for check in _CHECKS)
