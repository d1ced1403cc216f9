"""The check of a turn's duration, and the warnings that follow from it (D25 to D27).

A limit that is not known stops nothing. The result names it, with the field that sets it.
"""

from __future__ import annotations

import math
from dataclasses import replace

from etcdmaint.defrag._checks.context import Candidate
from etcdmaint.defrag._checks.reading import should_warm_cache
from etcdmaint.defrag._checks.result import GO, RunCheckResult
from etcdmaint.defrag._copy_room import unknown_disks
from etcdmaint.defrag._duration import turn_limit
from etcdmaint.defrag._duration.turn_limit import Budget, Prediction, Probes, unread
from etcdmaint.defrag._member.control_plane import GUIDE
from etcdmaint.quantities import rough_duration


async def within_time_limit(it: Candidate) -> RunCheckResult:
    """The turn is expected to end before anything restarts the member."""
    turns, member_id, size = it.turns, it.row.member_id, it.row.db_size_in_use_before or 0
    probes = await turns.prepare(member_id, full=it.seen.is_full)
    budget, kept = turns.budget(probes), turns.relevant(it.earlier_turns, probes)
    if it.deps.is_rescue or turns.full or should_warm_cache(it):
        prediction = turn_limit.predict(member_id, size, turns.own, kept)
    else:
        prediction = turn_limit.predict(member_id, size, unread(turns.own), unread(kept))
    _note_unchecked(it, budget)
    restart, presence = turn_limit.restart_of(member_id, kept), it.deps.presence
    ends = turn_limit.doubt_ends(restart) if restart else None
    if presence and presence.is_harmed_by_turn(member_id):
        restart = replace(presence.restarts[member_id], doubtful=True)
        ends = None
    field = it.view.target.fields.max_turn
    if refused := turn_limit.refusal(prediction, budget, restart, field, size):
        reason, message = refused
        if ends and reason == "MemberRestarted":
            message += f". Otherwise, a run after {ends:%Y-%m-%d %H:%M} UTC tries it again"
        return it.skip(reason, message)
    it.expected = prediction.seconds
    _warn_of_silence(it, probes, budget)
    if not turns.full:
        await _warn_of_controllers(it, probes, prediction)
    it.row = replace(it.row, message=f"{it.row.message}; {prediction}")
    return GO


def _note_unchecked(it: Candidate, budget: Budget) -> None:
    fields, note = it.view.target.fields, it.record.note_once
    if silent := [it.seen.name(m.id) for m in it.seen.members if it.seen.metrics.get(m.id) is None]:
        why = f"/metrics of {', '.join(silent)} cannot be read, see {fields.metrics}"
        note("Clients that read a snapshot are not noticed", why)
    if unknown := unknown_disks(it.view.target, it.seen):
        whose = f" for {', '.join(unknown)}" if len(unknown) < len(it.seen.voters) else ""
        note("Room on the disk is not checked", f"set {fields.volume_size}{whose}")
    if budget.seconds is None:
        note("The time that liveness probes allow is not known", f"set {fields.max_turn}")


def _warn_of_silence(it: Candidate, probes: Probes, budget: Budget) -> None:
    name, expected, shortest = it.row.name, it.expected, probes.shortest
    if budget.seconds is not None and shortest is not None and budget.seconds > shortest.budget:
        it.record.note_once(
            f"{budget.source} is longer than a liveness probe allows",
            f"the kubelet may restart {name} after {rough_duration(shortest.budget)}",
        )
    is_plan_of_rescue = it.deps.is_rescue and it.deps.request.dry_run
    blocked = turn_limit.time_blocked(max(expected, 1), before_compaction=is_plan_of_rescue)
    if probes.api_server and expected > turn_limit.LONG_FOR_API_SERVER:
        why = f"the one beside {name} does not answer for {blocked}"
        it.record.warn("LongTurn", "Nodes that use one API server alone may become NotReady", why)
    if sum(not member.is_learner for member in it.seen.members) == 1:
        it.record.note_once(
            "Every client stops during the defragmentation",
            f"{name} is the only member, and does not answer for {blocked}",
        )


async def _warn_of_controllers(it: Candidate, probes: Probes, prediction: Prediction) -> None:
    """An API server does not avoid a blocked member, so controllers exit with an external etcd too."""
    name, stated = it.row.name, it.view.target.controllers
    if it.expected < (deadline := turn_limit.deadline_of(probes, stated)):
        if prediction.assumed and it.deps.request.dry_run:
            await _note_assumption(it, deadline, known=bool(stated or probes.api_server))
        return
    waits = f"kube-controller-manager waits {rough_duration(deadline)}"
    times = f"for about {rough_duration(it.expected)}, and {waits}"
    if (
        stated
        or probes.api_server
        or await it.control_plane.has_api_server_on_host(it.row.member_id)
    ):
        why = f"the API server beside {name} does not answer {times}. On k3s, etcd exits with it"
    elif await it.control_plane.is_stored():
        why = f"API servers keep sending requests to {name}. It does not answer {times} by default"
    else:
        return
    what = "Controllers may lose their leader election and exit"
    it.record.warn("ControllersMayRestart", what, f"{why}. See {GUIDE}")


async def _note_assumption(it: Candidate, deadline: float, *, known: bool) -> None:
    """Say which rate the controllers need. It is no warning, because most disks are faster."""
    size = it.row.db_size_in_use_before or 0
    # The rate of a smaller member is never recorded, so the note would stay for ever.
    if size < turn_limit.TELLING_SIZE or deadline == math.inf:
        return
    if known or await it.control_plane.is_stored():
        it.record.note_once(
            "The disk is not measured yet",
            f"below {size / deadline / 1e6:.0f} MB/s, {it.row.name} is blocked for more than "
            f"{rough_duration(deadline)}, and kube-controller-manager may exit",
        )
