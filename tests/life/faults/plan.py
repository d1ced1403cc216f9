"""Draws a round from a seed: the work, and the calls at which faults strike."""

import random
from dataclasses import dataclass

TURN = 3.0
"""Seconds for which each defragmentation blocks its member, at least."""

WORKS = {"run": 4, "rescue": 3, "command": 1, "run and command": 1, "run that fills": 1}
KINDS = {
    "network": ("lose_call", "cut_network", "delay_network"),
    "member": ("kill_member", "stop_member", "freeze_member"),
    "leader": ("change_leader",),
    "operator": ("kill_operator", "stop_operator", "freeze_operator", "lose_operator"),
    "api": ("kill_api", "freeze_api"),
    "objects": ("pause", "edit_run", "delete_run", "edit_connection", "delete_connection"),
}
"""The functions of `accidents`. A round has at most one of each group, so etcd keeps its majority."""


@dataclass(frozen=True)
class Fault:
    """It strikes `delay` seconds after the `nth` call of `method`, or its answer, has reached a relay.

    Without a delay, the message waits for it. It hits the member `offset` places after the called one.
    """

    kind: str
    method: str
    nth: int
    at_answer: bool
    delay: float
    offset: int
    seconds: float


@dataclass(frozen=True)
class Plan:
    seed: int
    work: str
    faults: tuple[Fault, ...]

    @classmethod
    def draw(cls, seed):
        pick = random.Random(seed)
        (work,) = pick.choices(list(WORKS), list(WORKS.values()))
        groups = ["network", "member", "leader"]
        if work != "command":
            groups += ["operator", "api"]
        if work in ("run", "run and command"):  # a full etcd refuses edits
            groups += ["objects"] * 2
        calls = [("Defragment", nth) for nth in (1, 1, 2, 2, 3)]
        calls += [("MoveLeader", 1), ("Txn", pick.randint(1, 4))]
        calls += [("Compact" if work == "rescue" else "LeaseGrant", 1)]
        chosen = dict.fromkeys(pick.sample(groups, pick.choice([1, 2, 2, 3])))
        return cls(seed, work, tuple(_fault(pick, KINDS[group], calls) for group in chosen))


def _fault(pick, kinds, calls):
    kind = pick.choice(kinds)
    exact = kind == "lose_call"
    return Fault(
        kind,
        *pick.choice(calls),
        at_answer=pick.random() < 0.5,
        delay=0 if exact else pick.choice([0, round(pick.uniform(0, TURN), 1)]),
        offset=0 if exact else pick.choice([0, 0, 1, 2]),
        seconds=pick.choice([2, 7, 12]),
    )
