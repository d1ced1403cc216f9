"""Fills the gaps of a diagnosis with what the operator has written into its EtcdConnection. Pure.

The operator watches for much longer than `diagnose` does. It may have seen a *flood*, a stream of new objects
that fills etcd. It also records an *incident* when it has to act, with the writer of the history that it drops.
"""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import datetime

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.connection import ConnectionCondition, EtcdConnectionStatus
from etcdmaint.api.protection import BrakeState, FloodSource, Incident, IncidentType
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.diagnosis.model.pace import HOUR
from etcdmaint.health.compacted import with_compaction_stalled
from etcdmaint.quantities import rough_duration

GROWS = "LiveDataGrows"
TOO_LARGE = "LiveDataTooLarge"
"""Reasons of the condition Protected."""
# An older operator, or an older CRD, has only this sentence for the source.
_SOURCE = re.compile(
    r"New (?:keys below (?P<prefix>.+?)|(?P<resource>\S+?))(?: in namespace (?P<namespace>\S+?))?"
    r"(?:, written by (?P<writer>.+?),)? are filling etcd"
)
# The operator's command is cut from its message, because it names no cluster. The plan has one that does.
_BRAKE = re.compile(r", or run `etcdmaint brake [^`]*`[^.]*")


def with_reported(
    facts: DiagnosisFacts, status: EtcdConnectionStatus, now: datetime
) -> DiagnosisFacts:
    """Return the facts with the operator's flood, brakes, stalled compaction and latest incident.

    What the diagnosis has measured itself is newer, and stays.
    """
    protected = find_condition(status.conditions, ConnectionCondition.PROTECTED) or {}
    reason = protected.get("reason")
    message = str(protected.get("message"))
    sentences = []
    # A few seconds can miss a writer that the operator has followed for minutes.
    # `seconds_until_full` is None if the diagnosis itself has found no time at which etcd is full.
    is_missed = reason == GROWS and facts.seconds_until_full is None and not facts.alarms
    if is_missed or (facts.live_bytes is None and reason in (GROWS, TOO_LARGE)):
        sentences.append(f"The operator reports: {_BRAKE.sub('', message)}")
    if facts.live_bytes is None:
        braked = (each.scope for each in status.brakes if each.state == BrakeState.IN_FORCE)
        sentences += (f"The operator has braked new {each}." for each in braked)
    facts = replace(facts, reported=tuple(sentences), only_operator_sees_flood=is_missed)
    compacting = find_condition(status.conditions, ConnectionCondition.COMPACTING) or {}
    # One reading cannot show for how long compact_rev_key has announced a compaction. The operator knows.
    if facts.compaction_only_announced and compacting.get("reason") == "CompactionStalled":
        facts = replace(facts, checks=with_compaction_stalled(facts.checks))
    if reason == GROWS:
        source_match = _SOURCE.match(message)
        facts = _with_flood(
            facts, status.flood or FloodSource(**source_match.groupdict() if source_match else {})
        )
    if last_incident := max(status.incidents, key=lambda each: each.last_seen_at, default=None):
        facts = _with_incident(
            facts, last_incident, max((now - last_incident.last_seen_at).total_seconds(), 0.0)
        )
    return facts


def _with_flood(facts: DiagnosisFacts, source: FloodSource) -> DiagnosisFacts:
    if not (name := source.resource or source.prefix):
        return facts
    flood = ObjectGroup(name, source.namespace or "", writer=source.writer or "", percent=100)
    subtrees = (
        facts.non_kubernetes_prefixes | {name} if source.prefix else facts.non_kubernetes_prefixes
    )
    return replace(facts, flood=flood, non_kubernetes_prefixes=subtrees)


def _with_incident(facts: DiagnosisFacts, incident: Incident, ago: float) -> DiagnosisFacts:
    """Add an incident of `ago` seconds ago. Its writer is used if none was found, for up to an hour."""
    if incident.type == IncidentType.EARLY_COMPACTION:
        facts = replace(facts, seconds_since_early_compaction=ago)
    # A rescue drops the history that names its writer.
    # `most_history_groups` has the writers that the diagnosis has found, and `history_bytes` is None if it
    # could not count.
    is_missing = not facts.most_history_groups and (
        facts.history_bytes is None or facts.sign_of_running_rescue
    )
    if not ((cause := incident.cause) and is_missing and ago < HOUR):
        return facts
    writer, *tied = (cause.writer or "").split(" or ")
    cause_row = ObjectGroup(
        cause.resource,
        cause.namespace or "",
        writer=writer,
        other_writers=tuple(tied),
        objects=1,
        percent=cause.percent,
        sampled=True,
    )
    by = f", written by {cause_row.writer_names}" if cause_row.writer else ""
    sentence = (
        f"The operator found {rough_duration(max(round(ago), 1))} ago that {cause_row.percent}% of the latest "
        f"revisions were of {cause_row.location}{by}."
    )
    return replace(facts, most_history_groups=(cause_row,), reported=(*facts.reported, sentence))
