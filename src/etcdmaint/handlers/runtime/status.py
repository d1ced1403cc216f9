"""The status of an EtcdDefrag and the record of a run: two forms of one thing, turned into each other.

Pure: objects in, objects out. What the older public CRD prunes is read as if it had never been there,
so a run is resumed from the fields that both have. This module must not know how a status is written.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict
from datetime import datetime
from typing import Any

from etcdmaint.api import _stored_text as stored_text
from etcdmaint.api.conditions import Condition, find_condition, set_conditions
from etcdmaint.api.defrag import DefragCondition, EtcdDefragStatus, StatusRow
from etcdmaint.api.metadata import asks_for_dry_run, generation_of
from etcdmaint.api.objects import part_of
from etcdmaint.api.vocabulary import Phase
from etcdmaint.defrag._dry_run_result import plan_of
from etcdmaint.defrag.record import MemberRow, RunState
from etcdmaint.kube.client import Json
from etcdmaint.quantities import format_bytes


def phase_of(obj: Mapping[str, Any]) -> Phase:
    """The phase of an EtcdDefrag; NEW where it has none yet."""
    phase = part_of(obj, "status").get("phase")
    return next((each for each in Phase if each == phase), Phase.NEW)


def read_state(obj: Mapping[str, Any], member_ids: Mapping[str, int] | None = None) -> RunState:
    """What an earlier process has recorded; never raises.

    `member_ids` gives the ID of a member by name where the status does not: the older CRD has no field
    for it. A name that it lacks gets an ID that no member has, which is what became of that member.
    """
    status = EtcdDefragStatus.of(obj)
    phase = status.phase or Phase.NEW
    wanted = DefragCondition(phase.value) if phase.terminal else DefragCondition.PROGRESSING
    condition = find_condition(status.conditions, wanted) or {}
    message, *notes = str(condition.get("message") or "").split("\n")
    return RunState(
        phase=phase,
        reason=str(condition.get("reason") or ""),
        message=message,
        notes=tuple(notes),
        rows=tuple(
            _read_row(row, (member_ids or {}).get(row.name, index))
            for index, row in enumerate(status.members, start=1)
        ),
        started_at=status.started_at,
        completed_at=status.completed_at,
    )


def member_at_stake(obj: Mapping[str, Any]) -> bool:
    """Whether a member may be defragmenting because of this run, which is not over; never raises."""
    state = read_state(obj)
    return not state.phase.terminal and state.in_flight is not None


def rows_lack_ids(obj: Mapping[str, Any]) -> bool:
    """Whether a member's row has no ID: written through the older CRD."""
    return any(row.member_id is None for row in EtcdDefragStatus.of(obj).members)


def write_state(obj: Mapping[str, Any], state: RunState, now: datetime) -> Json:
    """The status that records this state on top of the object as it is."""
    before = EtcdDefragStatus.of(obj)
    return EtcdDefragStatus(
        observed_generation=generation_of(obj),
        phase=state.phase or None,
        dry_run=_is_dry(obj, state) or None,
        started_at=state.started_at or before.started_at,
        completed_at=state.completed_at,
        defragmented=state.defragmented if state.rows else None,
        reclaimed_bytes=state.reclaimed_bytes if state.rows else None,
        reclaimed=format_bytes(state.reclaimed_bytes) if state.rows else None,
        plan=plan_of(state) if state.dry_run else None,
        members=tuple(_write_row(row) for row in state.rows),
        conditions=tuple(
            set_conditions(before.conditions, _conditions(state), generation_of(obj), now)
        ),
    ).to_wire()


def _is_dry(obj: Mapping[str, Any], state: RunState) -> bool:
    """An annotation that is added after a run has begun does not make it a dry run."""
    if state.phase is Phase.COMPLETE:
        return state.dry_run or stored_text.is_dry_run(state.message)
    return asks_for_dry_run(obj) and state.started_at is None


def _conditions(state: RunState) -> dict[DefragCondition, Condition]:
    reason = state.reason or state.phase.value or "Accepted"
    over = state.phase.terminal
    # A sentence of its own line each, so that a successor reads the notes back. The end says them all.
    message = state.message if over else "\n".join((_line(state.message), *map(_line, state.notes)))
    said = {
        DefragCondition.PROGRESSING: Condition(state.phase is Phase.RUNNING, reason, message),
        DefragCondition.READY: Condition(
            state.phase is Phase.COMPLETE, reason, _line(state.message)
        ),
    }
    if over:
        said[DefragCondition(state.phase.value)] = Condition(True, reason, message)
    if state.phase is Phase.FAILED:
        said[DefragCondition.STALLED] = Condition(True, reason, _line(message))
    return said


def _line(sentence: str) -> str:
    return " ".join(sentence.split())


def _read_row(row: StatusRow, fallback_id: int) -> MemberRow:
    known = {name: value for name, value in row if value is not None}
    return MemberRow(**{"member_id": fallback_id, **known})


def _write_row(row: MemberRow) -> StatusRow:
    return StatusRow(**{name: value for name, value in asdict(row).items() if value != ""})
