"""Skips a member whose defragmentation would take too long, and warns of what its silence can cause.

A member answers no request during its defragmentation, which the code calls its turn. If that outlasts the
liveness probe, the kubelet restarts the member, and nothing is reclaimed. Even a shorter turn can make nodes
NotReady, or cost the Kubernetes controllers their leader election.

`within_time_limit` is the only entry point. It compares the predicted duration with the budget, the time that
the probes or the setting `maxTurn` allow, and with the member's last restart. If the budget is unknown, the
user is only told how to state it. `defrag/duration/turn_limit.py` has the arithmetic.
"""

from __future__ import annotations

import math
from dataclasses import replace
from datetime import datetime
from typing import NamedTuple

from etcdmaint.defrag.checks.context import MemberCheckContext
from etcdmaint.defrag.checks.reading import should_warm_cache
from etcdmaint.defrag.checks.result import GO, RunCheckResult
from etcdmaint.defrag.checks.unchecked import notes_on_missing_metrics, notes_on_skipped_checks
from etcdmaint.defrag.duration import turn_limit
from etcdmaint.defrag.duration.turn_limit import (
    PastTurn,
    TurnBudget,
    TurnPrediction,
    as_if_cache_were_cold,
)
from etcdmaint.defrag.member.control_plane import GUIDE
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.quantities import rough_duration


class _LastRestart(NamedTuple):
    turn: PastTurn | None
    """The last defragmentation in which the member restarted, if any."""
    expires_at: datetime | None
    """When that restart stops being held against the member, if it may have been a coincidence."""


async def within_time_limit(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if its turn is predicted to exceed its budget, or to restart it as an earlier one did.

    Otherwise leave the prediction in `candidate` for the later checks, and record the warnings for it.
    """
    turns = candidate.turns
    size = candidate.row.db_size_in_use_before or 0
    nospace_armed = candidate.observation.is_full
    probes = await turns.prepare(candidate.row.member_id, full=nospace_armed)
    budget = turns.budget(probes)
    history = turns.turns_that_count(candidate.earlier_turns, probes)
    prediction = _predict_duration(candidate, size, history)
    _note_unchecked(candidate, budget)

    restart, retry_at = _find_last_restart(candidate, history)
    max_turn_setting = candidate.cluster_view.target.setting_names.max_turn
    if refused := turn_limit.why_turn_is_refused(
        prediction, budget, restart, max_turn_setting, size
    ):
        reason, message = refused
        if retry_at and reason == "MemberRestarted":
            message += f". Otherwise, a run after {retry_at:%Y-%m-%d %H:%M} UTC tries it again"
        return candidate.skip(reason, message)

    candidate.expected_defrag_seconds = prediction.seconds
    candidate.is_rate_assumed = prediction.is_rate_assumed
    _warn_of_blocked_member(candidate, probes, budget)
    if not turns.nospace_armed:
        await _warn_of_controllers(candidate, probes, prediction)
    message = f"{candidate.row.message}; {prediction}"
    candidate.row = replace(candidate.row, message=message, prediction=str(prediction))
    return GO


def _predict_duration(
    candidate: MemberCheckContext, size: int, history: list[PastTurn]
) -> TurnPrediction:
    """Predict the turn for `size` bytes in use, depending on whether the file will be in the page cache."""
    member_id = candidate.row.member_id
    this_run = candidate.turns.turns_of_this_run
    # The rescue of a full etcd has just compacted, which has read the file. Under NOSPACE, a warm cache is
    # simply assumed, because skipping the member would keep etcd read-only.
    if candidate.deps.is_rescue or candidate.turns.nospace_armed or should_warm_cache(candidate):
        return turn_limit.predict(member_id, size, this_run, history)
    # The member will read its file while it is blocked, so add the time that earlier turns spent on warming up.
    return turn_limit.predict(
        member_id, size, as_if_cache_were_cold(this_run), as_if_cache_were_cold(history)
    )


def _find_last_restart(candidate: MemberCheckContext, history: list[PastTurn]) -> _LastRestart:
    """Return the restart that may speak against defragmenting the member again."""
    member_id = candidate.row.member_id
    # A full etcd cannot store a restart in the history, so its rescue keeps them in memory. It holds one
    # against the member only if a time limit explains it, or if it has happened twice.
    rescue_memory = candidate.deps.presence
    if rescue_memory and rescue_memory.is_harmed_by_turn(member_id):
        # Marking it as unexplained selects the rule that the member's data must have shrunk before another try.
        turn = replace(rescue_memory.restarts[member_id], restart_is_unexplained=True)
        return _LastRestart(turn, expires_at=None)
    stored = turn_limit.last_restart_of(member_id, history)
    expires_at = turn_limit.unexplained_restart_expiry(stored) if stored else None
    return _LastRestart(stored, expires_at)


def _note_unchecked(candidate: MemberCheckContext, budget: TurnBudget) -> None:
    """Tell the user which checks cannot be made, because /metrics or the time limit are not available.

    If the cluster has an EtcdConnection, that reports the lasting gaps, so that not every run repeats them.
    """
    target = candidate.cluster_view.target
    observation = candidate.observation
    report_to_connection = candidate.deps.report_probes_unknown  # None without an EtcdConnection.
    if report_to_connection:
        all_probes = candidate.turns.last_probes.values()
        some_probes_are_unknown = any(each.liveness_probes is None for each in all_probes)
        report_to_connection(some_probes_are_unknown)
        # /metrics that have merely timed out concern this run alone, so it reports those itself.
        late_member_ids = sorted(candidate.cluster_view.metrics_retries.timed_out_member_ids)
        notes = notes_on_missing_metrics(target, observation, late_member_ids)
    else:
        member_ids = [member.id for member in observation.members]
        notes = notes_on_skipped_checks(
            target, observation, member_ids, lacks_limit=budget.seconds is None
        )
    for note in notes:
        candidate.record_writer.note_once(note)


def _warn_of_blocked_member(
    candidate: MemberCheckContext, probes: Probes, budget: TurnBudget
) -> None:
    """Add notes on whom the blocked member affects: the kubelet, the nodes, or every client."""
    name = candidate.row.name
    expected_seconds = candidate.expected_defrag_seconds
    strictest_probe = probes.shortest
    if (
        budget.seconds is not None
        and strictest_probe is not None
        and budget.seconds > strictest_probe.tolerated_seconds
    ):
        text = (
            f"{budget.source} is longer than a liveness probe allows: "
            f"the kubelet may restart {name} after {rough_duration(strictest_probe.tolerated_seconds)}"
        )
        candidate.record_writer.note_once(
            RunNote(NoteReason.LIMIT_EXCEEDS_PROBE, text, budget.source)
        )
    is_plan_of_rescue = candidate.deps.is_rescue and candidate.deps.request.dry_run
    blocked = turn_limit.describe_blocked_time(
        max(expected_seconds, 1), before_compaction=is_plan_of_rescue
    )
    if probes.api_server and expected_seconds > turn_limit.NODE_NOT_READY_SECONDS:
        text = (
            "Nodes that use one API server alone may become NotReady: "
            f"the one beside {name} does not answer for {blocked}"
        )
        candidate.record_writer.warn(RunNote(NoteReason.NODES_MAY_BE_NOT_READY, text))
    if sum(not member.is_learner for member in candidate.observation.members) == 1:
        text = (
            "Every client stops during the defragmentation: "
            f"{name} is the only member, and does not answer for {blocked}"
        )
        candidate.record_writer.note_once(RunNote(NoteReason.CLIENTS_WILL_WAIT, text))


async def _warn_of_controllers(
    candidate: MemberCheckContext, probes: Probes, prediction: TurnPrediction
) -> None:
    """Warn if the turn may outlast the leader election of the Kubernetes controllers.

    An API server does not avoid a blocked member, so controllers exit with an external etcd too.
    """
    name = candidate.row.name
    stated_by_user = candidate.cluster_view.target.controllers
    has_known_controllers = bool(stated_by_user or probes.api_server)
    deadline = turn_limit.controllers_renew_deadline(probes, stated_by_user)
    if candidate.expected_defrag_seconds < deadline:
        if prediction.is_rate_assumed and candidate.deps.request.dry_run:
            await _note_assumed_rate(
                candidate, deadline, has_known_controllers=has_known_controllers
            )
        return
    waits = f"kube-controller-manager waits {rough_duration(deadline)}"
    times = f"for about {rough_duration(candidate.expected_defrag_seconds)}, and {waits}"
    if has_known_controllers or await candidate.control_plane.has_api_server_on_host(
        candidate.row.member_id
    ):
        why = f"the API server beside {name} does not answer {times}. On k3s, etcd exits with it"
    elif await candidate.control_plane.stores_control_plane():
        why = f"API servers keep sending requests to {name}. It does not answer {times} by default"
    else:
        return
    text = f"Controllers may lose their leader election and exit: {why}. See {GUIDE}"
    candidate.record_writer.warn(RunNote(NoteReason.CONTROLLERS_MAY_EXIT, text))


async def _note_assumed_rate(
    candidate: MemberCheckContext, deadline: float, *, has_known_controllers: bool
) -> None:
    """Note how fast the unmeasured disk must be to finish within the controllers' `deadline`, in seconds.

    Most disks are faster, so this is no warning.
    """
    size = candidate.row.db_size_in_use_before or 0
    # The rate of a smaller member is never recorded, so the note would stay for ever.
    if size < turn_limit.MIN_BYTES_TO_MEASURE_RATE or deadline == math.inf:
        return
    if has_known_controllers or await candidate.control_plane.stores_control_plane():
        text = (
            "The disk is not measured yet: "
            f"below {size / deadline / 1e6:.0f} MB/s, {candidate.row.name} is blocked for more than "
            f"{rough_duration(deadline)}, and kube-controller-manager may exit"
        )
        candidate.record_writer.note_once(RunNote(NoteReason.DISK_RATE_UNKNOWN, text))
