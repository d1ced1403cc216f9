"""Builds the findings on the members: whether they have the same data, a majority, and answer. Pure.

`conclusions.py` applies the rules `damage_findings` and `silent`. `diagnose` uses `connection_failure_finding`
if it reaches no cluster at all. A *silent* member does not answer from here, which does not prove that
it is down.

- `may_be_down`: a member's connection fails as that of a stopped member does, for example by a refusal.
- `facts.accept_down`: the flags with which a command goes on without the silent members. It is empty if one of
  them is known to run, or if half of the voters are silent.
- `facts.quorum_read_succeeded`: whether a read that needs a majority was answered; None if that is not known.

A *rescue* compacts and defragments a full etcd, and disarms its alarm NOSPACE.

A step's `StepPurpose` decides its position in the plan: a preparation comes before every cure, and a
follow-up after it. Its `StepEffect` lets the plan fit it to other findings' steps.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from etcdmaint.defrag.rule import DefragRule
from etcdmaint.diagnosis.analysis.snapshots import steps_to_end_snapshot
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, Finding, FindingLevel, StepPurpose
from etcdmaint.diagnosis.findings.fragmentation import (
    defrag_duration,
    is_due_for_defrag,
    unsafe_release_warnings,
)
from etcdmaint.diagnosis.findings.majority import hanging_endpoints_finding, lost_majority_steps
from etcdmaint.diagnosis.model.calls import AdvisedCommand
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.remedies.defrag_steps import (
    adapt_to_leader_transfer,
    advised_run,
    narrowest_rule_selecting,
)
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
_REJOIN = AdviceStep(
    "If a member was restored or started anew on its own, its clients see other data. Stop it and keep a copy "
    "of its data. Remove it from the right cluster with `etcdctl member remove`, add it again, and start it "
    "with an empty data directory and --initial-cluster-state=existing.",
    effect=StepEffect.SETS_FLAG,
)
_OWN_ADDRESS = AdviceStep(
    "Clients that take their addresses from the member list reach the wrong member too. If there are such "
    "clients, give each member its own --advertise-client-urls, and restart them one at a time.",
    role=StepPurpose.FOLLOW_UP,
    effect=StepEffect.RECONFIGURES,
)
# 150 is etcd's reservedInternalFDNum.
_OPEN_FILES = AdviceStep(
    "If clients that are already connected still work, the member may be at its limit of open files. On its "
    "host, compare `ls /proc/PID/fd | wc -l` with /proc/PID/limits: etcd accepts 150 fewer connections than "
    "the limit. Then stop the client with the most connections (`ss -tn`) or raise LimitNOFILE, and "
    "skip the other steps."
)
_SLOW_LOGIN = (
    AdviceStep(
        "Run this again with a longer --command-timeout. Logins are slow while many clients log in."
    ),
    AdviceStep(
        "If two minutes do not suffice, read the members' logs. A login also needs a majority, and a member "
        "that is not being defragmented. A stuck backup holds up a defragmentation: end that backup."
    ),
)
_RESTARTS = AdviceStep(
    "If it does not stay up, read its log, and check that its disk has free space and that no liveness probe "
    "kills it. /health fails while an alarm is armed.",
    role=StepPurpose.NOTE,
)
_CHANGE_NOTHING = AdviceStep(
    "Do not compact or defragment: that may destroy the only good copy.", role=StepPurpose.DO_NOT
)


def damage_findings(facts: DiagnosisFacts) -> Iterator[Finding]:
    """Yield the findings that the members' data differ, that CORRUPT is armed, or that a file is damaged."""
    for each in facts.differences:
        again = AdviceStep(
            "Compare the members again:",
            facts.command("diagnose", "--deep"),
            role=StepPurpose.FOLLOW_UP,
        )
        yield Finding(
            FindingLevel.DAMAGED,
            f"{each.message}.",
            steps=(
                _CHANGE_NOTHING,
                AdviceStep(each.advice_with(partial(_removal_command, facts))),
                again,
            ),
        )
    if AlarmKind.CORRUPT in facts.alarms:
        # etcd's periodic check compares only with the leader, which may be the one that differs.
        suspects = [each.member for each in facts.armed_alarms if each.alarm is AlarmKind.CORRUPT]
        differing_ids = {each for difference in facts.differences for each in difference.member_ids}
        names = ", ".join(each.name for each in facts.members if each.member_id in differing_ids)
        names = names or ", ".join(filter(None, suspects))
        hashes = facts.command_builder.etcdctl("endpoint", "hashkv", "--cluster")
        which = f"If it confirms that {names}" if names else "If it shows a member that"
        yield Finding(
            FindingLevel.DAMAGED,
            f"{facts.describe_alarm(AlarmKind.CORRUPT)}: "
            f"etcd found that its members do not hold the same data, and "
            "takes no writes.",
            steps=(
                _CHANGE_NOTHING,
                AdviceStep(
                    f"Save a snapshot of each member, and run `{hashes}`. "
                    f"{which} differs from the majority, remove it and add it again empty: "
                    "https://etcd.io/docs/v3.6/op-guide/data_corruption/"
                ),
                AdviceStep(
                    f"When that command shows one hash, "
                    f"run `{facts.command_builder.etcdctl('alarm', 'disarm')}`."
                ),
            ),
        )
    if facts.file_fault:
        step = AdviceStep(
            "Do not restore it while there is an intact one: take another backup, or the database of "
            "another member."
        )
        yield Finding(FindingLevel.DAMAGED, f"{facts.file_fault}.", steps=(step,))


def connection_failure_finding(
    error: EtcdmaintError, *, leaderless: bool, login: bool, way: str
) -> Finding:
    """Return the finding for endpoints that do not lead to one cluster, from the `error` of connecting.

    - `leaderless`: the metrics of one endpoint say that it has no leader.
    - `login`: the first call was a login. If that times out, it has reached a member that serves.
    - `way`: the flag that names this etcd, such as --connection; "" if etcdctl's flags do.
    """
    faults = endpoint_faults(error) if isinstance(error, EtcdError) else []
    if login and not leaderless and any(isinstance(each, RPCTimeout) for each in faults):
        return Finding(
            FindingLevel.UNKNOWN, "the login takes too long.", f"{error}.", steps=_SLOW_LOGIN
        )
    # Pods that crash-loop one after another have no majority either, and need no restore.
    pods = sum(why_unreachable(each) is UnreachableReason.POD_NOT_RUNNING for each in faults)
    if 2 * pods >= len(faults) > 0:
        error = MemberUnreachable(str(error), unreachable_reason=UnreachableReason.POD_NOT_RUNNING)
    # That finding is for endpoints that accept connections and do not answer.
    if isinstance(error, EtcdError) and (
        finding := hanging_endpoints_finding(error, leaderless=leaderless)
    ):
        if finding.state is FindingLevel.UNKNOWN:
            return replace(finding, steps=(_OPEN_FILES, *finding.steps))
        return finding
    if isinstance(error, UnknownCluster):
        return Finding(FindingLevel.UNKNOWN, "another etcd answers at the endpoints.", f"{error}.")
    if error.reason == MIXED_CLUSTERS:
        steps = (
            AdviceStep(
                "If these are separate clusters on purpose, give only the endpoints of one."
            ),
            _REJOIN,
        )
        return Finding(FindingLevel.DAMAGED, f"{error}.", steps=steps)
    why = why_unreachable(error) if isinstance(error, EtcdError) else UnreachableReason.UNKNOWN
    # The advice depends on `way`, because such a flag refuses some of the flags that the usual advice names.
    advice = [AdviceStep(why.advice_for_source_flag(way))]
    if why.may_be_down and why not in (
        UnreachableReason.POD_NOT_RUNNING,
        UnreachableReason.NOT_FORWARDED,
    ):
        advice += [_RESTARTS] if why is UnreachableReason.REFUSED else []
        advice.append(
            AdviceStep("If a member does not start, give its data directory to `diagnose --file`.")
        )
    return Finding(
        FindingLevel.UNKNOWN, "no member could be asked.", f"{error}.", steps=tuple(advice)
    )


def unreachable_member_findings(facts: DiagnosisFacts) -> Iterator[Finding]:
    """Yield the findings on members that do not answer, and on a majority that is lost.

    The advice follows what each connection showed.
    """
    again = AdviceStep(
        "See whether every member answers:",
        facts.command("status"),
        role=StepPurpose.FOLLOW_UP,
        effect=StepEffect.MEASURES,
    )
    blocked = sum(bool(member.defragmenting) for member in facts.voters)
    if missing := facts.unreachable_voters:
        state, consequence = _judge_majority(facts)
        steps = _while_missing(facts, state)
        summary = f"{_describe_missing(missing)}. {consequence}"
        cause = " ".join(filter(None, map(_why_silent, missing)))
        yield Finding(state, summary, cause, steps=(*steps, _after_return(facts) or again))
    # If the majority needs a blocked member, it is back when that defragmentation ends.
    elif facts.quorum_read_succeeded is False and 2 * blocked < len(facts.voters):
        who = "most members answer" if blocked else "each member answers"
        summary = f"{who}, but etcd as a whole does not: it takes no writes."
        yield Finding(FindingLevel.NO_MAJORITY, summary, steps=(AdviceStep(CHECK_PEERS), again))
    for member in facts.members:
        if member.defragmenting:
            text = f"Wait for {member.name}, and do not restart it:"
            # A defragmentation waits for a backup that is being read. `sends_backup`: the metrics show one.
            # `hides_backup`: those of this release can miss one.
            if member.hides_backup and not member.sends_backup:
                text = f"{MAYBE_BEHIND_BACKUP}. {text}"
            wait = AdviceStep(
                text, facts.command("status"), role=StepPurpose.PREPARATION, effect=StepEffect.WAITS
            )
            yield Finding(
                FindingLevel.BUSY,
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
            steps = _advice(
                facts,
                [member],
                StepPurpose.CURE,
                removable=facts.quorum_read_succeeded is not False,
            )
            yield Finding(FindingLevel.AT_RISK, summary, _why_silent(member), steps=(*steps, again))


def _after_return(facts: DiagnosisFacts) -> AdviceStep | None:
    """Return the step that defragments a member which has missed the rescue; None if none will miss it.

    Such a member keeps its full file, and arms NOSPACE again.
    """
    # The advised rescue waits for members that have just restarted or run in Pods, so none misses it.
    is_awaited = facts.just_restarted_members or facts.statefulset
    if AlarmKind.NOSPACE not in facts.alarms or not facts.accept_down_flags or is_awaited:
        return None
    names = frozenset(each.name for each in facts.unreachable_voters if each.role != "unstarted")
    if not names:
        return None
    others = ". Change --member to --accept-down for each that is still down" * (len(names) > 1)
    call = advised_run(
        facts, AdvisedCommand.DEFRAG, DefragRule(all=True, members=names), accept_down=False
    )
    return AdviceStep(
        "If a member has missed the rescue, its old file can make etcd read-only again. "
        f"Only then, run this directly after its start{others}:",
        facts.command(call.verb, *call.run_flags, "--wait=1m"),
        role=StepPurpose.FOLLOW_UP,
        effect=StepEffect.SHRINKS_RETURNED,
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


def _while_missing(facts: DiagnosisFacts, state: FindingLevel) -> list[AdviceStep]:
    """Return the steps while voters do not answer: bring them back, and what to do if that fails."""
    missing = facts.unreachable_voters
    # A rescue goes on without members that are down, but not without others that it cannot reach.
    steps = _bring_back(
        facts, StepPurpose.CURE if facts.accept_down_flags else StepPurpose.PREPARATION
    )
    if state is FindingLevel.NO_MAJORITY:
        if 2 * len(missing) < len(facts.voters) or not all(each.may_be_down for each in missing):
            steps.append(AdviceStep(CHECK_PEERS))
        # The remedies for a lost majority lose data, so a read that has timed out is not evidence enough.
        down = sum(each.may_be_down for each in missing)
        if 2 * down >= len(facts.voters) and not facts.has_leader:
            steps += lost_majority_steps(facts)
    elif (
        facts.accept_down_flags
        and not facts.alarms
        and (due := list(filter(is_due_for_defrag, facts.members_with_sizes)))
    ):
        text = "If it stays down, and the others must give space back now (each one stalls for {}):"
        call = advised_run(facts, AdvisedCommand.DEFRAG, narrowest_rule_selecting(due))
        step = facts.step(text.format(defrag_duration(facts)), call, StepPurpose.FOLLOW_UP)
        # `adapt_to_leader_transfer` adapts the step if a new leader, which renews all leases, would
        # overfill the quota.
        steps += [*unsafe_release_warnings(facts), *adapt_to_leader_transfer(facts, step, due)]
    return steps


def _bring_back(facts: DiagnosisFacts, role: StepPurpose) -> list[AdviceStep]:
    removable = _judge_majority(facts)[0] is FindingLevel.AT_RISK and bool(facts.accept_down_flags)
    return _advice(facts, facts.unreachable_voters, role, removable=removable)


def _removal_command(facts: DiagnosisFacts, member_id: int) -> str:
    return facts.command_builder.etcdctl("member", "remove", f"{member_id:x}")


def _why_silent(member: MemberReport) -> str:
    """Say what the member's connection showed, without what the finding says anyway."""
    if member.unreachable is UnreachableReason.NOT_STARTED:
        return ""
    why = (member.error or "").removeprefix(f"{member.name} gives no status: ")
    return f"{member.name}: {why.removeprefix(f'member {member.name} cannot be reached: ')}."


def steps_before_restart(facts: DiagnosisFacts, role: StepPurpose) -> Iterator[AdviceStep]:
    """Yield what goes before a restart of the members, if those that answer are only just a majority."""
    answering = len(facts.voters) - len(facts.unreachable_voters)
    if facts.unreachable_voters and 2 * (answering - 1) <= len(facts.voters) < 2 * answering:
        # Without `accept_down`, `_while_missing` has made their return a preparation, which comes first anyway.
        if facts.accept_down_flags and role in (StepPurpose.CURE, StepPurpose.FOLLOW_UP):
            yield from _bring_back(facts, role)
        names = ", ".join(each.name for each in facts.unreachable_voters)
        text = f"Without {names}, etcd may have no majority during each restart."
        yield AdviceStep(text, role=StepPurpose.WARNING)


def _judge_majority(facts: DiagnosisFacts) -> tuple[FindingLevel, str]:
    """Return the state of an etcd with silent voters, and a sentence on its majority."""
    voters = len(facts.voters)
    answering = voters - len(facts.unreachable_voters)
    counted = format_part_of_whole(answering, voters, "member", "answers", "answer")
    if not answering and facts.quorum_read_succeeded is not False:
        return FindingLevel.UNKNOWN, "No member gave its status, so sizes and alarms are not known."
    if facts.quorum_read_succeeded is False or (
        2 * answering <= voters and not facts.quorum_read_succeeded
    ):
        return FindingLevel.NO_MAJORITY, f"{counted}, with no majority: writes there fail."
    if 2 * answering <= voters:
        return FindingLevel.AT_RISK, "etcd has a majority all the same, so at least one runs."
    if not all(member.may_be_down for member in facts.unreachable_voters):
        return FindingLevel.AT_RISK, f"{counted}: there is a majority."
    # The voters beyond a majority: with 4 of 5 answering, one more may fail.
    spare = answering - voters // 2 - 1
    more = (
        f"{spare} more member{'s' if spare > 1 else ''} may fail"
        if spare
        else "losing one more member ends the majority"
    )
    names = ", ".join(member.name for member in facts.unreachable_voters)
    verb = "is" if len(facts.unreachable_voters) == 1 else "are"
    return FindingLevel.AT_RISK, f"{counted}: there is a majority. If {names} {verb} down, {more}."


def _source_flag(facts: DiagnosisFacts) -> str:
    """Return the flag by which the user has named this etcd; "" for etcdctl's flags."""
    named = {
        "--connection": facts.connection,
        "--statefulset": facts.statefulset,
        "--profile": facts.profile,
    }
    return next((flag for flag, name in named.items() if name), "")


def _advice(
    facts: DiagnosisFacts, members: list[MemberReport], role: StepPurpose, *, removable: bool
) -> list[AdviceStep]:
    """Return the steps that bring these members back, one for each reason why they cannot be reached.

    With `removable`, the removal of those that may be down is offered as an alternative.
    """
    names_by_reason: dict[UnreachableReason, list[str]] = {}
    steps = []
    for member in members:
        if member.unreachable is UnreachableReason.NOT_STARTED:
            # It has no name yet: only its peer URL tells which host it is.
            steps.append(
                AdviceStep(
                    f"{member.name}: Start it with --initial-cluster-state=existing, and check that the "
                    f"others reach it at {', '.join(member.peer_urls) or 'its peer URL'}.",
                    role=role,
                    effect=StepEffect.RESTORES_MEMBER | StepEffect.SETS_FLAG,
                )
            )
        else:
            names_by_reason.setdefault(member.unreachable or UnreachableReason.UNKNOWN, []).append(
                member.name
            )
    for why, member_names in names_by_reason.items():
        flag = StepEffect.SETS_FLAG if why is UnreachableReason.BAD_ADDRESS else StepEffect.NONE
        text = f"{', '.join(member_names)}: {why.advice_for_source_flag(_source_flag(facts))}"
        steps.append(AdviceStep(text, role=role, effect=StepEffect.RESTORES_MEMBER | flag))
        steps += [_RESTARTS] if why is UnreachableReason.REFUSED else []
    if UnreachableReason.OTHER_CLUSTER in names_by_reason:
        steps.append(_REJOIN)
    if UnreachableReason.OTHER_MEMBER in names_by_reason:
        steps.append(_OWN_ADDRESS)
    if gone := [each for each in members if each.may_be_down and removable]:
        commands = ", ".join(f"`{_removal_command(facts, each.member_id)}`" for each in gone)
        steps.append(
            AdviceStep(
                f"Only if it or its data is gone for good, run {commands}. Then add its replacement.",
                role=StepPurpose.ALTERNATIVE,
                effect=StepEffect.RESTORES_MEMBER,
            )
        )
    return steps
