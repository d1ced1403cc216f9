"""Skips a member whose defragmentation would take too long, and warns of what its pause can cause.

A member answers no request during its *turn*, that is, its defragmentation. The turn's *budget* is the time
that liveness probes or `maxTurn` allow. An unknown budget stops nothing: the run's result then names the
setting. `checklist.py` calls `within_time_limit`, and `defrag/duration/turn_limit.py` has the arithmetic.

`turns.turns_of_this_run` are the turns of this run, and `turns.full` says that NOSPACE is armed.
`target.controllers` is what the user has stated of the Kubernetes controllers' leader election.
`probes.api_server` says that an API server runs on the member's node, and is blocked with it.

The *candidate* is the context that the checks share. Its `row` is the record of the member being checked. A
*rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

import math
from dataclasses import replace

from etcdmaint.defrag.checks.context import MemberCheckContext
from etcdmaint.defrag.checks.reading import should_warm_cache
from etcdmaint.defrag.checks.result import GO, RunCheckResult
from etcdmaint.defrag.checks.unchecked import notes_on_missing_metrics, notes_on_skipped_checks
from etcdmaint.defrag.duration import turn_limit
from etcdmaint.defrag.duration.turn_limit import TurnBudget, TurnPrediction, as_if_cache_were_cold
from etcdmaint.defrag.member.control_plane import GUIDE
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.quantities import rough_duration


async def within_time_limit(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if its turn is predicted to exceed its budget, or to restart it as an earlier one did.

    Otherwise set `candidate.expected_defrag_seconds`, and record the warnings for that duration.
    """
    turns = candidate.turns
    member_id = candidate.row.member_id
    size = candidate.row.db_size_in_use_before or 0
    probes = await turns.prepare(member_id, full=candidate.observation.is_full)
    budget = turns.budget(probes)
    history = turns.turns_that_count(candidate.earlier_turns, probes)
    if candidate.deps.is_rescue or turns.nospace_armed or should_warm_cache(candidate):
        # The page cache will be warm. Under NOSPACE that is assumed, since a skip would keep etcd read-only.
        prediction = turn_limit.predict(member_id, size, turns.turns_of_this_run, history)
    else:
        # The member will read its file while it is blocked, so add the time of the earlier warm-ups.
        prediction = turn_limit.predict(
            member_id,
            size,
            as_if_cache_were_cold(turns.turns_of_this_run),
            as_if_cache_were_cold(history),
        )
    _note_unchecked(candidate, budget)
    restart = turn_limit.last_restart_of(member_id, history)
    presence = candidate.deps.presence
    # A single restart that no time limit explains (`restart_is_unexplained`) stops counting after some hours.
    retry_at = turn_limit.unexplained_restart_expiry(restart) if restart else None
    if presence and presence.is_harmed_by_turn(member_id):
        # It has restarted in this rescue. As `restart_is_unexplained`, it is tried again only if its
        # data has shrunk.
        restart = replace(presence.restarts[member_id], restart_is_unexplained=True)
        retry_at = None
    field = candidate.cluster_view.target.setting_names.max_turn
    if refused := turn_limit.why_turn_is_refused(prediction, budget, restart, field, size):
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


def _note_unchecked(candidate: MemberCheckContext, budget: TurnBudget) -> None:
    """Add a note for each check that cannot be made, unless the cluster's EtcdConnection says it."""
    target = candidate.cluster_view.target
    seen = candidate.observation
    if tell_connection := candidate.deps.report_probes_unknown:
        tell_connection(
            any(each.liveness_probes is None for each in candidate.turns.last_probes.values())
        )
        # /metrics that are only late concern this run alone.
        notes = notes_on_missing_metrics(
            target, seen, sorted(candidate.cluster_view.metrics_retries.timed_out_member_ids)
        )
    else:
        members = [member.id for member in seen.members]
        notes = notes_on_skipped_checks(target, seen, members, lacks_limit=budget.seconds is None)
    for note in notes:
        candidate.record_writer.note_once(note)


def _warn_of_blocked_member(
    candidate: MemberCheckContext, probes: Probes, budget: TurnBudget
) -> None:
    """Add notes on whom the blocked member affects: the kubelet, the nodes, or every client."""
    name = candidate.row.name
    expected = candidate.expected_defrag_seconds
    shortest = probes.shortest
    if (
        budget.seconds is not None
        and shortest is not None
        and budget.seconds > shortest.tolerated_seconds
    ):
        text = (
            f"{budget.source} is longer than a liveness probe allows: "
            f"the kubelet may restart {name} after {rough_duration(shortest.tolerated_seconds)}"
        )
        candidate.record_writer.note_once(
            RunNote(NoteReason.LIMIT_EXCEEDS_PROBE, text, budget.source)
        )
    is_plan_of_rescue = candidate.deps.is_rescue and candidate.deps.request.dry_run
    blocked = turn_limit.describe_blocked_time(
        max(expected, 1), before_compaction=is_plan_of_rescue
    )
    if probes.api_server and expected > turn_limit.NODE_NOT_READY_SECONDS:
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
    stated = candidate.cluster_view.target.controllers
    if candidate.expected_defrag_seconds < (
        deadline := turn_limit.controllers_renew_deadline(probes, stated)
    ):
        # The prediction rests on a default rate, because no turn has measured this disk yet.
        if prediction.is_rate_assumed and candidate.deps.request.dry_run:
            await _note_assumed_rate(candidate, deadline, known=bool(stated or probes.api_server))
        return
    waits = f"kube-controller-manager waits {rough_duration(deadline)}"
    times = f"for about {rough_duration(candidate.expected_defrag_seconds)}, and {waits}"
    if (
        stated
        or probes.api_server
        or await candidate.control_plane.has_api_server_on_host(candidate.row.member_id)
    ):
        why = f"the API server beside {name} does not answer {times}. On k3s, etcd exits with it"
    elif await candidate.control_plane.stores_control_plane():
        why = f"API servers keep sending requests to {name}. It does not answer {times} by default"
    else:
        return
    text = f"Controllers may lose their leader election and exit: {why}. See {GUIDE}"
    candidate.record_writer.warn(RunNote(NoteReason.CONTROLLERS_MAY_EXIT, text))


async def _note_assumed_rate(
    candidate: MemberCheckContext, deadline: float, *, known: bool
) -> None:
    """Note how fast the unmeasured disk must be for the controllers. Most are faster, so it is no warning.

    `known` says that controllers are known to depend on this etcd.
    """
    size = candidate.row.db_size_in_use_before or 0
    # The rate of a smaller member is never recorded, so the note would stay for ever.
    if size < turn_limit.MIN_BYTES_TO_MEASURE_RATE or deadline == math.inf:
        return
    if known or await candidate.control_plane.stores_control_plane():
        text = (
            "The disk is not measured yet: "
            f"below {size / deadline / 1e6:.0f} MB/s, {candidate.row.name} is blocked for more than "
            f"{rough_duration(deadline)}, and kube-controller-manager may exit"
        )
        candidate.record_writer.note_once(RunNote(NoteReason.DISK_RATE_UNKNOWN, text))
