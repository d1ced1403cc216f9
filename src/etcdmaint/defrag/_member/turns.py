"""Whether a member's turn may begin, as far as time goes, and what is learned from each (D25 to D27, D34).

Turns are kept in the etcd itself, since it is the one place that the operator and a person at a terminal both
reach. The value is a protocol between versions of this program: docs/decisions/0102 has it. What nobody can
tell stops nothing, but it is said, with the field that would tell.
"""

from __future__ import annotations

import json
import math
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any

from etcdmaint.defrag._duration.turn_limit import (
    LONG_FOR_API_SERVER,
    TELLING_SIZE,
    TELLING_TURNS,
    Budget,
    Probes,
    Turn,
    budget_of,
    counts_when_full,
    holds_back,
    is_explained,
    predict,
    refusal,
    restart_limit,
    restart_of,
    still_valid,
    within,
)
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._member.controller_warning import ControllerWarning
from etcdmaint.defrag.members import judge_member
from etcdmaint.defrag.record import MemberRow, Outcome
from etcdmaint.errors import EtcdError, LockLost, SpaceExceeded
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.observation import Observation
from etcdmaint.health.versions import parse_version
from etcdmaint.quantities import format_size, rough_duration

TURNS_KEY = b"etcdmaint.io/turns"
VERSION = 1
MOST_RESTARTS = 10
"""So many members with a restart are remembered: with the other turns, less than 3 KB."""

_MALFORMED = (ArithmeticError, AttributeError, KeyError, RecursionError, TypeError, ValueError)


def with_turn(kept: Sequence[Turn], turn: Turn) -> tuple[Turn, ...]:
    """The turns to keep once this one is over: the last that tell the rate, and one restart a member."""
    own = [t for t in kept if not (t.restarted and t.member_id == turn.member_id)] + [turn]
    restarts = [t for t in own if t.restarted][-MOST_RESTARTS:]
    telling = [t for t in own if not t.restarted and t.size >= TELLING_SIZE][-TELLING_TURNS:]
    return tuple(sorted(restarts + telling, key=lambda t: t.finished_at))


def encode(turns: Sequence[Turn]) -> bytes:
    """As JSON."""
    rows = [
        {
            "member": f"{turn.member_id:016x}",
            "finishedAt": turn.finished_at.isoformat(timespec="seconds"),
            "inUse": turn.size,
            "seconds": round(turn.seconds, 1),
            "restarted": turn.restarted,
            # JSON has no infinity.
            "budget": 0 if turn.budget == math.inf else turn.budget,
            **({"presumed": True} if turn.presumed else {}),
            **({"confirmed": True} if turn.restarted and not turn.doubtful else {}),
            **({"repeated": True} if turn.repeated else {}),
        }
        for turn in turns
    ]
    return json.dumps({"v": VERSION, "turns": rows}, separators=(",", ":")).encode()


def decode(data: bytes) -> tuple[Turn, ...]:
    """Read a value; what cannot be understood tells nothing."""
    try:
        rows = json.loads(data)["turns"]
        return tuple(turn for row in rows if (turn := _read(row)) is not None)
    except _MALFORMED:
        return ()


def _read(row: Any) -> Turn | None:
    try:
        budget = row.get("budget")
        turn = Turn(
            member_id=int(row["member"], 16),
            size=int(row["inUse"]),
            seconds=float(row["seconds"]),
            finished_at=datetime.fromisoformat(row["finishedAt"]),
            restarted=row.get("restarted") is True,
            budget=None if budget is None else float(budget) or math.inf,
            presumed=row.get("presumed") is True,
            doubtful=row.get("restarted") is True and row.get("confirmed") is not True,
            repeated=row.get("repeated") is True,
        )
    except _MALFORMED:
        return None
    plausible = 0 <= turn.size < 2**63 and 0 <= turn.seconds < math.inf
    return turn if plausible and turn.finished_at.tzinfo else None


async def read_turns(client: MemberClient, *, timeout: float) -> tuple[Turn, ...]:
    """The turns that are kept on this etcd (RPC Range). Raises EtcdError."""
    found = await client.range(TURNS_KEY, timeout=timeout)
    return decode(found.kvs[0].value) if found.kvs else ()


class Turns:
    """The turns of one run, and those of earlier ones on the same etcd."""

    def __init__(self, lock: RunLock) -> None:
        self._lock = lock
        self._deps = lock.deps
        self._record = lock.record
        self._view = lock.view
        self._controllers = ControllerWarning(lock)
        self._own: list[Turn] = []
        self._full = False
        """Whether NOSPACE was armed at the last decision: no controller can renew a Lease then."""

    async def decide(self, observation: Observation, row: MemberRow) -> tuple[MemberRow, float]:
        """The member's row, Skipped where it is not to be touched, and its turn's expected seconds."""
        rule, now = self._deps.request.rule, self._deps.clock.now()
        row = judge_member(
            rule, self._view.target, observation, row, now, urgent=self._deps.request.urgent
        )
        if row.outcome is not Outcome.PENDING:
            return row, 0.0
        if not self._deps.request.defragment:
            return row.ended(Outcome.SKIPPED, "NotSelected", "only alarms are checked", now), 0.0
        self._full = any(alarm.kind is AlarmKind.NOSPACE for alarm in observation.alarms)
        kept, probes = await self._read_kept(), await self._probes(row.member_id)
        if (row := self._beside_leftover(observation, row, kept)).outcome is not Outcome.PENDING:
            return row, 0.0
        fields, budget = self._view.target.fields, self._budget(probes)
        if self._full:
            controllers = self._view.target.controllers
            kept = tuple(turn for turn in kept if counts_when_full(turn, probes, controllers))
        else:
            kept = tuple(turn for turn in kept if holds_back(turn, self._restart_limit(probes)))
        size = row.db_size_in_use_before or 0
        prediction = predict(row.member_id, size, self._own, kept)
        expected = prediction.seconds
        self._note_unchecked(observation, budget)
        restart, presence = restart_of(row.member_id, kept), self._deps.presence
        if presence and presence.is_harmed(row.member_id):
            restart = replace(presence.restarts[row.member_id], doubtful=True)
        refused = refusal(prediction, budget, restart, fields.max_turn, size)
        if refused is not None:
            return row.ended(Outcome.SKIPPED, *refused, now), 0.0
        shortest = probes.shortest
        if budget.seconds is not None and shortest is not None and budget.seconds > shortest.budget:
            self._record.note_once(
                f"{fields.max_turn} is longer than a liveness probe allows",
                f"the kubelet may restart {row.name} after {rough_duration(shortest.budget)}",
            )
        if probes.api_server and expected > LONG_FOR_API_SERVER:
            what = "Nodes that use one API server alone may become NotReady"
            # The plan of a rescue is made before history is dropped, which shortens the turn.
            about = "up to" if self._full and self._deps.request.dry_run else "about"
            silent = f"does not answer for {about} {rough_duration(expected)}"
            self._record.warn("LongTurn", what, f"the one beside {row.name} {silent}")
        if sum(not member.is_learner for member in observation.members) == 1:
            self._record.note_once(
                "Every client stops during the defragmentation",
                f"{row.name} is the only member, and does not answer for about "
                f"{rough_duration(max(expected, 1))}",
            )
        if not self._full:
            await self._controllers.warn(observation, row, probes, prediction)
        return replace(row, message=f"{row.message}; {prediction}"), expected

    def _beside_leftover(
        self, observation: Observation, row: MemberRow, kept: Sequence[Turn]
    ) -> MemberRow:
        """Skip a member whose disk has no room beside the copy that a restart leaves, from etcd 3.7 on."""
        deps, target, status = self._deps, self._view.target, observation.status(row.member_id)
        unstored = deps.presence.restarts.values() if deps.presence else ()
        restart = restart_of(row.member_id, (*kept, *unstored))
        version = status and parse_version(status.version)
        if not (restart and target.volume_size) or (version and version < (3, 7)):
            return row
        rest = replace(target, volume_size=max(1, target.volume_size - restart.size))
        request, now = deps.request, deps.clock.now()
        row = judge_member(request.rule, rest, observation, row, now, urgent=request.urgent)
        if row.outcome is Outcome.PENDING:
            return row
        left = (
            f"its last restart may have left a file db.tmp.* of {format_size(restart.size)}. Delete that and "
            f"the key {TURNS_KEY.decode()}. Beside it"
        )
        return replace(row, message=f"{left}, {row.message}")

    async def estimate(
        self, member_id: int, size: int, *, full: bool = False
    ) -> tuple[float, Budget]:
        """How many seconds a member with so many bytes in use is expected to take, and may take.

        `full`: NOSPACE is armed.
        """
        self._full = full
        prediction = predict(member_id, size, self._own, await self._read_kept())
        return prediction.seconds, self._budget(await self._probes(member_id))

    async def learn(
        self,
        row: MemberRow,
        seconds: float,
        *,
        restarted: bool = False,
        presumed: bool = False,
        at_most: float = 0.0,
    ) -> None:
        """Remember for how many seconds a member was seen at work, for this run and for later ones.

        They are 0 where that is not known. `at_most`: after so many it had stopped. That a member restarted
        must be kept: raises what is in the way of it, to be tried again.
        """
        size = row.db_size_in_use_before or 0
        turn = Turn(
            member_id=row.member_id,
            size=size if seconds or restarted else 0,
            seconds=seconds,
            finished_at=self._deps.clock.now(),
        )
        if restarted:
            probes = await self._probes(row.member_id)
            limit = self._restart_limit(probes)
            doubtful = not is_explained(seconds, limit)
            if doubtful and limit is not None:
                turn = replace(turn, seconds=max(seconds, at_most))
            budget = self._budget(probes).seconds
            turn = replace(
                turn, restarted=True, presumed=presumed, doubtful=doubtful, budget=budget
            )
        try:
            kept = await self._read_kept()
            earlier = restart_of(turn.member_id, kept)
            turn = replace(turn, repeated=restarted and earlier is not None)
            if restarted or earlier or turn.size >= TELLING_SIZE:
                await self._lock.put(TURNS_KEY, encode(with_turn(kept, turn)))
        except (EtcdError, LockLost) as error:
            if restarted and isinstance(error, SpaceExceeded | LockLost):
                self._record.note(
                    f"Later runs do not know that {row.name} restarted ({error}): set "
                    f"{self._view.target.fields.max_turn} for them"
                )
            elif restarted:
                raise
        if not restarted:
            self._own.append(turn)
        if presence := self._deps.presence:
            presence.note_turn(turn)

    async def _read_kept(self) -> tuple[Turn, ...]:
        turns = await read_turns(self._lock.client(), timeout=self._deps.timing.rpc_timeout)
        return still_valid(turns, self._deps.clock.now())

    async def _probes(self, member_id: int) -> Probes:
        cluster = self._view.cluster
        member = next((m for m in cluster.members if m.id == member_id), None)
        if member is None:
            return Probes()
        return await self._deps.environment.probes(self._view.target, cluster, member)

    @property
    def _max_turn(self) -> float | None:
        wanted = self._deps.request.max_turn
        return self._view.target.max_turn if wanted is None else wanted

    def _restart_limit(self, probes: Probes) -> float | None:
        return restart_limit(probes, self._view.target.controllers, self._max_turn)

    def _budget(self, probes: Probes) -> Budget:
        target, wanted = self._view.target, self._max_turn
        budget = budget_of(probes, wanted, target.fields.max_turn)
        return budget if self._full or wanted is not None else within(budget, target.controllers)

    def _note_unchecked(self, observation: Observation, budget: Budget) -> None:
        """Say once what could not be checked before this turn (D27)."""
        fields = self._view.target.fields
        silent = [m.id for m in observation.members if observation.metrics.get(m.id) is None]
        if silent:
            names = ", ".join(map(observation.name, silent))
            why = f"/metrics of {names} cannot be read, see {fields.metrics}"
            self._record.note_once("Clients that read a snapshot are not noticed", why)
        if self._view.target.volume_size is None:
            self._record.note_once("Room on the disk is not checked", f"set {fields.volume_size}")
        if budget.seconds is None:
            self._record.note_once(
                "The time that liveness probes allow is not known", f"set {fields.max_turn}"
            )
