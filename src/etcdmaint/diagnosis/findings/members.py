"""Builds the findings on the members: whether they have the same data, a majority, and answer. Pure.

`conclusions.py` applies the rules `damaged` and `silent`. `diagnose` uses `not_connected` if it reaches no
cluster at all. A *silent* member does not answer from here, which does not prove that it is down.

- `may_be_down`: a member's connection fails as that of a stopped member does, for example by a refusal.
- `facts.accept_down`: the flags with which a command goes on without the silent members. It is empty if one of
  them is known to run, or if half of the voters are silent.
- `facts.majority`: whether a read that needs a majority was answered; None if that is not known.

A *rescue* compacts and defragments a full etcd, and disarms its alarm NOSPACE.

A step's `Role` decides its position in the plan: a preparation comes before every cure, and a follow-up after
it. Its `Effect` lets the plan fit it to other findings' steps.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from etcdmaint.defrag.rule import DefragRule
from etcdmaint.diagnosis.analysis.snapshots import steps_to_end_snapshot
from etcdmaint.diagnosis.facts import Facts, Finding, Role, State, Step
from etcdmaint.diagnosis.findings.fragmentation import (
    defrag_duration,
    is_due,
    unsafe_warning,
)
from etcdmaint.diagnosis.findings.majority import serves_nothing, ways_out
from etcdmaint.diagnosis.model.calls import Verb
from etcdmaint.diagnosis.model.effects import Effect
from etcdmaint.diagnosis.remedies.defrag_steps import advised_run, due_rule, sparing_leases
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.errors import (
    EtcdError,
    EtcdmaintError,
    MemberUnreachable,
    RPCTimeout,
    UnknownCluster,
)
from etcdmaint.etcd.discovery import endpoint_faults
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.consistency import MIXED_CLUSTERS
from etcdmaint.health.defragmenting import BEHIND_BACKUP, MAYBE_BEHIND_BACKUP
from etcdmaint.quantities import format_part_of_whole

CHECK_PEERS = (
    "Check that the members reach each other at their peer URLs (`etcdctl member list`): firewalls, DNS and "
    "peer certificates. Their logs name the peer that fails."
)
_REJOIN = Step(
    "If a member was restored or started anew on its own, its clients see other data. Stop it and keep a copy "
    "of its data. Remove it from the right cluster with `etcdctl member remove`, add it again, and start it "
    "with an empty data directory and --initial-cluster-state=existing.",
    effect=Effect.SETS_FLAG,
)
_OWN_ADDRESS = Step(
    "Clients that take their addresses from the member list reach the wrong member too. If there are such "
    "clients, give each member its own --advertise-client-urls, and restart them one at a time.",
    role=Role.FOLLOW_UP,
    effect=Effect.RECONFIGURES,
)
# 150 is etcd's reservedInternalFDNum.
_OPEN_FILES = Step(
    "If clients that are already connected still work, the member may be at its limit of open files. On its "
    "host, compare `ls /proc/PID/fd | wc -l` with /proc/PID/limits: etcd accepts 150 fewer connections than "
    "the limit. Then stop the client with the most connections (`ss -tn`) or raise LimitNOFILE, and "
    "skip the other steps."
)
_SLOW_LOGIN = (
    Step(
        "Run this again with a longer --command-timeout. Logins are slow while many clients log in."
    ),
    Step(
        "If two minutes do not suffice, read the members' logs. A login also needs a majority, and a member "
        "that is not being defragmented. A stuck backup holds up a defragmentation: end that backup."
    ),
)
_RESTARTS = Step(
    "If it does not stay up, read its log, and check that its disk has free space and that no liveness probe "
    "kills it. /health fails while an alarm is armed.",
    role=Role.NOTE,
)
_CHANGE_NOTHING = Step(
    "Do not compact or defragment: that may destroy the only good copy.", role=Role.DO_NOT
)


def damaged(facts: Facts) -> Iterator[Finding]:
    """Yield the findings that the members' data differ, that CORRUPT is armed, or that a file is damaged."""
    for each in facts.differences:
        again = Step(
            "Compare the members again:", facts.command("diagnose", "--deep"), role=Role.FOLLOW_UP
        )
        yield Finding(
            State.DAMAGED,
            f"{each.message}.",
            steps=(
                _CHANGE_NOTHING,
                Step(each.advice_with(partial(_removal_command, facts))),
                again,
            ),
        )
    if AlarmKind.CORRUPT in facts.alarms:
        # etcd's periodic check compares only with the leader, which may be the one that differs.
        suspects = [each.member for each in facts.armed_alarms if each.alarm is AlarmKind.CORRUPT]
        differing_ids = {each for difference in facts.differences for each in difference.member_ids}
        names = ", ".join(each.name for each in facts.members if each.member_id in differing_ids)
        names = names or ", ".join(filter(None, suspects))
        hashes = facts.route.etcdctl("endpoint", "hashkv", "--cluster")
        which = f"If it confirms that {names}" if names else "If it shows a member that"
        yield Finding(
            State.DAMAGED,
            f"{facts.armed(AlarmKind.CORRUPT)}: etcd found that its members do not hold the same data, and "
            "takes no writes.",
            steps=(
                _CHANGE_NOTHING,
                Step(
                    f"Save a snapshot of each member, and run `{hashes}`. "
                    f"{which} differs from the majority, remove it and add it again empty: "
                    "https://etcd.io/docs/v3.6/op-guide/data_corruption/"
                ),
                Step(
                    f"When that command shows one hash, run `{facts.route.etcdctl('alarm', 'disarm')}`."
                ),
            ),
        )
    if facts.file_fault:
        step = Step(
            "Do not restore it while there is an intact one: take another backup, or the database of "
            "another member."
        )
        yield Finding(State.DAMAGED, f"{facts.file_fault}.", steps=(step,))


def not_connected(error: EtcdmaintError, *, leaderless: bool, login: bool, way: str) -> Finding:
    """Return the finding for endpoints that do not lead to one cluster, from the `error` of connecting.

    - `leaderless`: the metrics of one endpoint say that it has no leader.
    - `login`: the first call was a login. If that times out, it has reached a member that serves.
    - `way`: the flag that names this etcd, such as --connection; "" if etcdctl's flags do.
    """
    faults = endpoint_faults(error) if isinstance(error, EtcdError) else []
    if login and not leaderless and any(isinstance(each, RPCTimeout) for each in faults):
        return Finding(State.UNKNOWN, "the login takes too long.", f"{error}.", steps=_SLOW_LOGIN)
    # Pods that crash-loop one after another have no majority either, and need no restore.
    pods = sum(why_unreachable(each) is UnreachableReason.POD_NOT_RUNNING for each in faults)
    if 2 * pods >= len(faults) > 0:
        error = MemberUnreachable(str(error), unreachable_reason=UnreachableReason.POD_NOT_RUNNING)
    # That finding is for endpoints that accept connections and do not answer.
    if isinstance(error, EtcdError) and (finding := serves_nothing(error, leaderless=leaderless)):
        if finding.state is State.UNKNOWN:
            return replace(finding, steps=(_OPEN_FILES, *finding.steps))
        return finding
    if isinstance(error, UnknownCluster):
        return Finding(State.UNKNOWN, "another etcd answers at the endpoints.", f"{error}.")
    if error.reason == MIXED_CLUSTERS:
        steps = (
            Step("If these are separate clusters on purpose, give only the endpoints of one."),
            _REJOIN,
        )
        return Finding(State.DAMAGED, f"{error}.", steps=steps)
    why = why_unreachable(error) if isinstance(error, EtcdError) else UnreachableReason.UNKNOWN
    # The advice depends on `way`, because such a flag refuses some of the flags that the usual advice names.
    advice = [Step(why.advice_for_source_flag(way))]
    if why.may_be_down and why not in (
        UnreachableReason.POD_NOT_RUNNING,
        UnreachableReason.NOT_FORWARDED,
    ):
        advice += [_RESTARTS] if why is UnreachableReason.REFUSED else []
        advice.append(
            Step("If a member does not start, give its data directory to `diagnose --file`.")
        )
    return Finding(State.UNKNOWN, "no member could be asked.", f"{error}.", steps=tuple(advice))


def silent(facts: Facts) -> Iterator[Finding]:
    """Yield the findings on members that do not answer, and on a majority that is lost.

    The advice follows what each connection showed.
    """
    again = Step(
        "See whether every member answers:",
        facts.command("status"),
        role=Role.FOLLOW_UP,
        effect=Effect.MEASURES,
    )
    blocked = sum(bool(member.defragmenting) for member in facts.voters)
    if missing := facts.silent:
        state, consequence = _judge_majority(facts)
        steps = _while_missing(facts, state)
        summary = f"{_describe_missing(missing)}. {consequence}"
        cause = " ".join(filter(None, map(_why_silent, missing)))
        yield Finding(state, summary, cause, steps=(*steps, _after_return(facts) or again))
    # If the majority needs a blocked member, it is back when that defragmentation ends.
    elif facts.majority is False and 2 * blocked < len(facts.voters):
        who = "most members answer" if blocked else "each member answers"
        summary = f"{who}, but etcd as a whole does not: it takes no writes."
        yield Finding(State.NO_MAJORITY, summary, steps=(Step(CHECK_PEERS), again))
    for member in facts.members:
        if member.defragmenting:
            text = f"Wait for {member.name}, and do not restart it:"
            # A defragmentation waits for a backup that is being read. `sends_backup`: the metrics show one.
            # `hides_backup`: those of this release can miss one.
            if member.hides_backup and not member.sends_backup:
                text = f"{MAYBE_BEHIND_BACKUP}. {text}"
            wait = Step(text, facts.command("status"), role=Role.PREPARATION, effect=Effect.WAITS)
            yield Finding(
                State.BUSY,
                f"{member.name} is being defragmented, and does not answer until that has ended.",
                f"{BEHIND_BACKUP}." if member.sends_backup else "",
                steps=(steps_to_end_snapshot(facts, member)[0], wait)
                if member.sends_backup
                else (wait,),
            )
        elif member.error and member.role == "learner":
            unstarted = member.unreachable is UnreachableReason.NOT_STARTED
            fault = "was added and has never started" if unstarted else "cannot be reached"
            summary = (
                f"learner {member.name} {fault}. It does not count for the majority, but by default "
                "no other learner can join while it is listed."
            )
            steps = _advice(facts, [member], Role.CURE, removable=facts.majority is not False)
            yield Finding(State.AT_RISK, summary, _why_silent(member), steps=(*steps, again))


def _after_return(facts: Facts) -> Step | None:
    """Return the step that defragments a member which has missed the rescue; None if none will miss it.

    Such a member keeps its full file, and arms NOSPACE again.
    """
    # The advised rescue waits for members that have just restarted or run in Pods, so none misses it.
    is_awaited = facts.restarted or facts.statefulset
    if AlarmKind.NOSPACE not in facts.alarms or not facts.accept_down or is_awaited:
        return None
    names = frozenset(each.name for each in facts.silent if each.role != "unstarted")
    if not names:
        return None
    others = ". Change --member to --accept-down for each that is still down" * (len(names) > 1)
    call = advised_run(facts, Verb.DEFRAG, DefragRule(all=True, members=names), accept_down=False)
    return Step(
        "If a member has missed the rescue, its old file can make etcd read-only again. "
        f"Only then, run this directly after its start{others}:",
        facts.command(call.verb, *call.run_flags, "--wait=1m"),
        role=Role.FOLLOW_UP,
        effect=Effect.SHRINKS_RETURNED,
    )


def _describe_missing(missing: list[MemberReport]) -> str:
    names = ", ".join(member.name for member in missing)
    if all(member.role == "unstarted" for member in missing):
        return f"member {names} was added and has never started"
    if all(member.unreachable is UnreachableReason.OTHER_CLUSTER for member in missing):
        return f"another cluster answers at the address of {names}"
    if all(member.unreachable is UnreachableReason.OTHER_MEMBER for member in missing):
        return f"another member answers at the address of {names}"
    return f"{names} cannot be reached from here"


def _while_missing(facts: Facts, state: State) -> list[Step]:
    """Return the steps while voters do not answer: bring them back, and what to do if that fails."""
    missing = facts.silent
    # A rescue goes on without members that are down, but not without others that it cannot reach.
    steps = _bring_back(facts, Role.CURE if facts.accept_down else Role.PREPARATION)
    if state is State.NO_MAJORITY:
        if 2 * len(missing) < len(facts.voters) or not all(each.may_be_down for each in missing):
            steps.append(Step(CHECK_PEERS))
        # The remedies for a lost majority lose data, so a read that has timed out is not evidence enough.
        down = sum(each.may_be_down for each in missing)
        if 2 * down >= len(facts.voters) and not facts.has_leader:
            steps += ways_out(facts)
    elif facts.accept_down and not facts.alarms and (due := list(filter(is_due, facts.measured))):
        text = "If it stays down, and the others must give space back now (each one stalls for {}):"
        call = advised_run(facts, Verb.DEFRAG, due_rule(due))
        step = facts.step(text.format(defrag_duration(facts)), call, Role.FOLLOW_UP)
        # `sparing_leases` adapts the step if a new leader, which renews all leases, would overfill the quota.
        steps += [*unsafe_warning(facts), *sparing_leases(facts, step, due)]
    return steps


def _bring_back(facts: Facts, role: Role) -> list[Step]:
    removable = _judge_majority(facts)[0] is State.AT_RISK and bool(facts.accept_down)
    return _advice(facts, facts.silent, role, removable=removable)


def _removal_command(facts: Facts, member_id: int) -> str:
    return facts.route.etcdctl("member", "remove", f"{member_id:x}")


def _why_silent(member: MemberReport) -> str:
    """Say what the member's connection showed, without what the finding says anyway."""
    if member.unreachable is UnreachableReason.NOT_STARTED:
        return ""
    why = (member.error or "").removeprefix(f"{member.name} gives no status: ")
    return f"{member.name}: {why.removeprefix(f'member {member.name} cannot be reached: ')}."


def before_restart(facts: Facts, role: Role) -> Iterator[Step]:
    """Yield what goes before a restart of the members, if those that answer are only just a majority."""
    answering = len(facts.voters) - len(facts.silent)
    if facts.silent and 2 * (answering - 1) <= len(facts.voters) < 2 * answering:
        # Without `accept_down`, `_while_missing` has made their return a preparation, which comes first anyway.
        if facts.accept_down and role in (Role.CURE, Role.FOLLOW_UP):
            yield from _bring_back(facts, role)
        names = ", ".join(each.name for each in facts.silent)
        text = f"Without {names}, etcd may have no majority during each restart."
        yield Step(text, role=Role.WARNING)


def _judge_majority(facts: Facts) -> tuple[State, str]:
    """Return the state of an etcd with silent voters, and a sentence on its majority."""
    voters = len(facts.voters)
    answering = voters - len(facts.silent)
    counted = format_part_of_whole(answering, voters, "member", "answers", "answer")
    if not answering and facts.majority is not False:
        return State.UNKNOWN, "No member gave its status, so sizes and alarms are not known."
    if facts.majority is False or (2 * answering <= voters and not facts.majority):
        return State.NO_MAJORITY, f"{counted}, with no majority: writes there fail."
    if 2 * answering <= voters:
        return State.AT_RISK, "etcd has a majority all the same, so at least one runs."
    if not all(member.may_be_down for member in facts.silent):
        return State.AT_RISK, f"{counted}: there is a majority."
    # The voters beyond a majority: with 4 of 5 answering, one more may fail.
    spare = answering - voters // 2 - 1
    more = (
        f"{spare} more member{'s' if spare > 1 else ''} may fail"
        if spare
        else "losing one more member ends the majority"
    )
    names = ", ".join(member.name for member in facts.silent)
    verb = "is" if len(facts.silent) == 1 else "are"
    return State.AT_RISK, f"{counted}: there is a majority. If {names} {verb} down, {more}."


def _source_flag(facts: Facts) -> str:
    """Return the flag by which the user has named this etcd; "" for etcdctl's flags."""
    named = {
        "--connection": facts.connection,
        "--statefulset": facts.statefulset,
        "--profile": facts.profile,
    }
    return next((flag for flag, name in named.items() if name), "")


def _advice(
    facts: Facts, members: list[MemberReport], role: Role, *, removable: bool
) -> list[Step]:
    """Return the steps that bring these members back, one for each reason why they cannot be reached.

    With `removable`, the removal of those that may be down is offered as an alternative.
    """
    names_by_reason: dict[UnreachableReason, list[str]] = {}
    steps = []
    for member in members:
        if member.unreachable is UnreachableReason.NOT_STARTED:
            # It has no name yet: only its peer URL tells which host it is.
            steps.append(
                Step(
                    f"{member.name}: Start it with --initial-cluster-state=existing, and check that the "
                    f"others reach it at {', '.join(member.peer_urls) or 'its peer URL'}.",
                    role=role,
                    effect=Effect.RESTORES_MEMBER | Effect.SETS_FLAG,
                )
            )
        else:
            names_by_reason.setdefault(member.unreachable or UnreachableReason.UNKNOWN, []).append(
                member.name
            )
    for why, member_names in names_by_reason.items():
        flag = Effect.SETS_FLAG if why is UnreachableReason.BAD_ADDRESS else Effect.NONE
        text = f"{', '.join(member_names)}: {why.advice_for_source_flag(_source_flag(facts))}"
        steps.append(Step(text, role=role, effect=Effect.RESTORES_MEMBER | flag))
        steps += [_RESTARTS] if why is UnreachableReason.REFUSED else []
    if UnreachableReason.OTHER_CLUSTER in names_by_reason:
        steps.append(_REJOIN)
    if UnreachableReason.OTHER_MEMBER in names_by_reason:
        steps.append(_OWN_ADDRESS)
    if gone := [each for each in members if each.may_be_down and removable]:
        commands = ", ".join(f"`{_removal_command(facts, each.member_id)}`" for each in gone)
        steps.append(
            Step(
                f"Only if it or its data is gone for good, run {commands}. Then add its replacement.",
                role=Role.ALTERNATIVE,
                effect=Effect.RESTORES_MEMBER,
            )
        )
    return steps
