"""What is wrong with an etcd, what causes it, and what to do, from what was seen of it.

Pure: facts go in, findings come out, the worst first. A finding says only what the facts show; what they leave
open is in `Diagnosis.unknown`. Every command can be run as it stands: it asks before it changes anything.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from fractions import Fraction
from typing import TYPE_CHECKING

from etcdmaint.cli import console
from etcdmaint.compression.resources import BUILT_IN
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.quantities import format_bytes, rough_duration

if TYPE_CHECKING:
    from etcdmaint.cli.cluster_report import MemberReport
    from etcdmaint.defrag.rule import MemberSizes

_MIB = 1 << 20
# Of the quota: a rescue disarms the alarm once every member is below 90 %.
_ROOM = 0.85
NEARLY_FULL = Fraction(4, 5)
_BUSY = 100.0
"""Writes a second."""
# Kubernetes does not work without them.
_NEEDED = ("kube", "etcd")
# With them go the objects and APIs that they define.
_NEVER_PURGED = (
    "customresourcedefinitions.apiextensions.k8s.io",
    "apiservices.apiregistration.k8s.io",
)
SOON_SECONDS = 72 * 3600.0
HISTORY_SECONDS = 600.0
"""kube-apiservers keep between five and ten minutes of history."""
_STALLED_SECONDS = 3600.0
# Revisions. A new cluster writes fewer before its first compaction.
_NEVER_COMPACTED = 100_000
# As in the alert etcdDatabaseHighFragmentationRatio.
_FRAGMENTED, _FRAGMENTED_BYTES = Fraction(1, 2), 100 * _MIB


class State(StrEnum):
    """How bad it is, the worst first."""

    DAMAGED = "DAMAGED"
    NO_MAJORITY = "NO MAJORITY"
    READ_ONLY = "READ-ONLY"
    AT_RISK = "AT RISK"
    BUSY = "BUSY"
    WORKS = "WORKS"


@dataclass(frozen=True, slots=True)
class Evidence:
    """Objects that cause it: of one resource and namespace, with what their names have in common.

    `objects` are those that were seen. `bytes` are of the values that they hold or, where history is the cause,
    of their old revisions; null where that is not known. `percent` of all that were counted with them.
    """

    resource: str
    namespace: str = ""
    name: str = ""
    writer: str = ""
    objects: int = 0
    bytes: int | None = None
    percent: int = 0

    def __str__(self) -> str:
        place = "/".join(filter(None, (self.resource, self.namespace, self.name)))
        parts = [
            f"{self.percent}%",
            f"about {format_bytes(self.bytes)}" if self.bytes else "",
            f"{self.objects} object{'s' if self.objects > 1 else ''}",
            f"by {self.writer}" if self.writer else "",
        ]
        return f"{place}: {', '.join(filter(None, parts))}"


@dataclass(frozen=True, slots=True)
class Step:
    """What to do: a sentence, and the command for it, if there is one."""

    text: str
    command: str = ""


@dataclass(frozen=True, slots=True)
class Finding:
    """One thing that is wrong."""

    state: State
    summary: str
    cause: str = ""
    evidence: tuple[Evidence, ...] = ()
    steps: tuple[Step, ...] = ()


@dataclass(frozen=True, slots=True)
class Diagnosis(console.CommandResult):
    """What was found, the worst first, and what is not known. `state` is the worst."""

    state: State
    findings: tuple[Finding, ...]
    unknown: tuple[str, ...]
    seconds: float

    def tell(self, *, wide: bool) -> None:
        """Each finding with its cause and steps; commands stand alone on their lines, to be copied."""
        for number, finding in enumerate(self.findings):
            if number:
                console.print_line()
            console.print_line(f"{finding.state}: {finding.summary}")
            if finding.cause:
                console.print_line(f"Cause: {finding.cause}")
            for each in finding.evidence:
                console.print_indented(str(each))
            for position, step in enumerate(finding.steps, start=1):
                console.print_line(f"{position}. {step.text}")
                if step.command:
                    console.print_indented(step.command)
        if self.unknown:
            console.print_line()
            console.print_line("Not known:")
            for text in self.unknown:
                console.print_indented(text)


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """What was seen. `largest`: what live data consists of; `rewritten`: what wrote the latest old revisions.

    `live` bytes are those of all keys and values, None where they were not counted. `writers` are those of the
    last seconds, by their writes, of all `writes_per_second`. `full_in`: seconds until the quota is reached,
    and `full_by` what says so. `majority`: whether a read was answered that takes one; None where that is not
    known. `never_compacted`: how many revisions are kept where none was ever dropped. `file_fault`: what of a
    file is missing or damaged. `flags` lead a command to this etcd; `storage_prefix` is where its keys are, ""
    where that is known without.
    """

    members: tuple[MemberReport, ...]
    majority: bool | None = None
    file_fault: str = ""
    alarms: frozenset[AlarmKind] = frozenset()
    live: int | None = None
    largest: tuple[Evidence, ...] = ()
    rewritten: tuple[Evidence, ...] = ()
    writers: tuple[Evidence, ...] = ()
    writes_per_second: float = 0.0
    bytes_per_second: float = 0.0
    full_in: float | None = None
    full_by: str = ""
    compacted_seconds_ago: float | None = None
    never_compacted: int = 0
    flags: str = ""
    storage_prefix: str = ""
    unknown: tuple[str, ...] = ()

    @property
    def voters(self) -> list[MemberReport]:
        """The members that count for a majority."""
        return [member for member in self.members if member.role not in ("learner", "unstarted")]

    @property
    def silent(self) -> list[MemberReport]:
        """The voters that do not answer, although nothing defragments them."""
        return [member for member in self.voters if member.error and not member.defragmenting]

    @property
    def measured(self) -> tuple[MemberReport, ...]:
        """The members that told their sizes, the fullest first."""
        found = (member for member in self.members if member.db_size is not None)
        return tuple(sorted(found, key=lambda member: -(member.db_size or 0)))

    def command(self, *words: str) -> str:
        """A command for this etcd. What objects say of themselves does not become words of the shell."""
        return f"etcdmaint {shlex.join(words)} {self.flags}".rstrip()


def conclude(facts: Facts, seconds: float) -> Diagnosis:
    """Find what is wrong. Without anything wrong, one finding says so."""
    rules = (
        *(_damaged, _damaged_file, _without_majority, _full, _stalled),
        *(_defragmenting, _busy, _fragmented),
    )
    found = [finding for rule in rules for finding in rule(facts)] or [_healthy(facts)]
    found.sort(key=lambda finding: list(State).index(finding.state))
    unknown = facts.unknown
    if not facts.flags and any(step.command for finding in found for step in finding.steps):
        where = "Where this etcd is: add --profile, --connection or --endpoints to these commands."
        unknown = (*unknown, where)
    return Diagnosis(found[0].state, tuple(found), unknown, seconds)


def _damaged(facts: Facts) -> Iterator[Finding]:
    if AlarmKind.CORRUPT in facts.alarms:
        yield Finding(
            State.DAMAGED,
            "the alarm CORRUPT is armed: the members do not hold the same data. etcd takes no writes.",
            steps=(
                Step("Change nothing, and do not defragment. Save a snapshot of each member."),
                Step(
                    "Find the member that differs, remove it, and add it again empty: "
                    "https://etcd.io/docs/v3.6/op-guide/data_corruption/"
                ),
            ),
        )


def _damaged_file(facts: Facts) -> Iterator[Finding]:
    if facts.file_fault:
        yield Finding(
            State.DAMAGED,
            f"{facts.file_fault}.",
            steps=(
                Step("Do not restore it while there is another one: take that of another member."),
            ),
        )


def _without_majority(facts: Facts) -> Iterator[Finding]:
    voters, silent = facts.voters, facts.silent
    if not silent:
        # A single member has it as soon as it answers again.
        if facts.majority is False and not any(member.defragmenting for member in voters):
            yield Finding(
                State.NO_MAJORITY,
                "each member answers, but etcd as a whole does not. Perhaps the members do not reach each "
                "other, or are overloaded.",
                steps=(
                    Step(
                        "See what it says, and look into the members' logs:",
                        facts.command("status"),
                    ),
                ),
            )
        return
    names = ", ".join(member.name for member in silent)
    answer = len(voters) - len(silent)
    if 2 * answer <= len(voters) and facts.majority:
        yield Finding(
            State.AT_RISK,
            f"{names} cannot be reached from here. etcd has a majority all the same, so at least one runs.",
            steps=(
                Step("Ask again from a host that reaches all members:", facts.command("status")),
            ),
        )
        return
    if 2 * answer <= len(voters):
        yield Finding(
            State.NO_MAJORITY,
            f"{names} {_are(silent)} down: {answer} of {len(voters)} members answer. etcd takes no writes, and "
            "the Kubernetes API does not work.",
            steps=(
                Step(f"Start {names}. Do not remove a member, and do not restore a snapshot yet."),
                Step("See whether the members are back:", facts.command("status")),
            ),
        )
        return
    spare = answer - len(voters) // 2 - 1
    more = (
        "one more loss ends it"
        if spare == 0
        else f"{spare} more member{'s' if spare > 1 else ''} may fail"
    )
    steps = [Step(f"Start {names}.")]
    if any(_due(member) for member in facts.measured):
        flags = (f"--accept-down={member.name}" for member in silent)
        steps.append(
            Step(
                "If it cannot start, and the others must give space back now (each one stalls for "
                f"{_turn(facts)}):",
                _defrag(facts, *flags),
            )
        )
    yield Finding(
        State.AT_RISK,
        f"{names} {_are(silent)} down. {answer} of {len(voters)} members answer: there is a majority, and "
        f"{more}.",
        steps=tuple(steps),
    )


def _defragmenting(facts: Facts) -> Iterator[Finding]:
    for member in facts.members:
        if member.defragmenting:
            yield Finding(
                State.BUSY,
                f"{member.name} is being defragmented, and does not answer until that has ended.",
                steps=(Step("Wait for it, and do not restart it:", facts.command("status")),),
            )


def _full(facts: Facts) -> Iterator[Finding]:
    """NOSPACE, or soon: what fills it decides what helps."""
    armed = AlarmKind.NOSPACE in facts.alarms
    fullest = max(facts.measured, key=_usage, default=None)
    if fullest is None:
        return
    soon = ""
    if facts.full_in is not None:
        soon = f"full in about {rough_duration(_rounded(facts.full_in))}, {facts.full_by}"
    told = f"{fullest.name} has {format_bytes(fullest.db_size or 0)}{_of_quota(fullest)}."
    if armed:
        state = State.READ_ONLY
        summary = f"the alarm NOSPACE is armed: etcd takes no writes. {told}"
    elif _usage(fullest) > NEARLY_FULL:
        state, summary = State.AT_RISK, f"etcd is nearly full. {told}"
        summary += f" It is {soon}." if soon else ""
    elif soon:
        state, summary = State.AT_RISK, f"etcd is {soon}. {told}"
    else:
        return
    cause, evidence = _cause(facts, fullest)
    steps = []
    if evidence:
        steps.append(_stop(evidence, armed=armed))
    if evidence and evidence is facts.largest:
        steps += _deletions(facts, evidence[0])
        raising = "If everything is needed, raise --quota-backend-bytes of each member, one by one."
        steps.append(Step(raising))
    if armed:
        again = "Make etcd accept writes again. Only old revisions are lost:"
        steps.append(Step(again, facts.command("rescue")))
    elif _due(fullest) and not facts.silent:
        steps.append(Step("Give free space back to the disk:", _defrag(facts)))
    elif not steps:
        steps.append(Step("See who writes what, live:", facts.command("top")))
    yield Finding(state, summary, cause, evidence, tuple(steps))


def _cause(facts: Facts, member: MemberReport) -> tuple[str, tuple[Evidence, ...]]:
    """What most of the file consists of, and whose it is."""
    if facts.live is None:
        return "not known: the keys could not be read.", facts.rewritten
    in_use = member.db_size_in_use or 0
    live = min(facts.live, in_use)
    parts = {
        "live data": (live, facts.largest),
        "old revisions": (in_use - live, facts.rewritten),
        "free pages": ((member.db_size or 0) - in_use, ()),
    }
    most = max(parts, key=lambda part: parts[part][0])
    told = ", ".join(f"{format_bytes(size)} {part}" for part, (size, _) in parts.items())
    tight = 0 < _ROOM * (member.quota or 0) < live
    more = " Dropping history will not suffice." if tight else ""
    return f"{most} ({told}).{more}", parts[most][1]


def _stop(evidence: tuple[Evidence, ...], *, armed: bool) -> Step:
    """Who has to be stopped. Nothing can be scaled down or deleted by kubectl while etcd takes no writes."""
    writer = next((each.writer for each in evidence if each.writer), "")
    if not writer:
        most = evidence[0]
        what = "/".join(filter(None, (most.resource, most.namespace, most.name)))
        return Step(f"Find out who writes {what}, or etcd fills again.")
    if writer.startswith(_NEEDED):
        return Step(f"Find out why {writer} writes so much, or etcd fills again.")
    later = (
        " If that takes kubectl, do it right after the last step: it cannot change anything now."
    )
    return Step(f"Stop {writer}, or etcd fills again.{later if armed else ''}")


def _deletions(facts: Facts, most: Evidence) -> Iterator[Step]:
    """How to delete the most of it, where it may be more than is needed: Events and custom resources."""
    plural = most.resource.partition(".")[0]
    built_in = plural in BUILT_IN and plural != "events"
    if built_in or most.resource in _NEVER_PURGED or most.resource.startswith(("/", "(")):
        yield Step(f"Delete the {most.resource} that are not needed.")
        return
    scope = [f"--namespace={most.namespace}"] if most.namespace else []
    scope += [f"--writer={most.writer}"] if most.writer else []
    scope += [f"--storage-prefix={facts.storage_prefix}"] if facts.storage_prefix else []
    yield Step(
        f"Delete the {most.resource} that are not needed. This command counts them first, and asks:",
        facts.command("storage", "purge", most.resource, *scope),
    )


def _busy(facts: Facts) -> Iterator[Finding]:
    if facts.writes_per_second < _BUSY or not facts.writers:
        return
    share = facts.writers[0].percent
    whose = "nearly all" if share > 80 else f"{share}%"
    rates = (
        f"{facts.writes_per_second:.0f} writes and {format_bytes(round(facts.bytes_per_second))}"
    )
    yield Finding(
        State.BUSY,
        f"{rates} a second, {whose} of them by one writer.",
        evidence=facts.writers,
        steps=(Step("See who writes what, live:", facts.command("top")),),
    )


def _fragmented(facts: Facts) -> Iterator[Finding]:
    if AlarmKind.NOSPACE in facts.alarms or facts.silent:
        return
    due = [member for member in facts.measured if _due(member)]
    if not due:
        return
    worst = max(due, key=lambda member: member.reclaimable or 0)
    text = (
        f"{format_bytes(worst.reclaimable or 0)} of {worst.name}'s {format_bytes(worst.db_size or 0)} are "
        "free pages."
    )
    if _alerts(worst):
        text += " The alert etcdDatabaseHighFragmentationRatio fires for this."
    yield Finding(
        State.WORKS,
        text,
        steps=(
            Step(
                f"Give them back to the disk, one member at a time, about {_turn(facts)} for each:",
                _defrag(facts),
            ),
        ),
    )


def _stalled(facts: Facts) -> Iterator[Finding]:
    ago, summary = facts.compacted_seconds_ago, ""
    if facts.never_compacted > _NEVER_COMPACTED:
        summary = (
            f"this etcd has never been compacted: all {facts.never_compacted} revisions are kept."
        )
    elif ago is not None and ago > _STALLED_SECONDS:
        summary = (
            f"nothing has compacted this etcd for {rough_duration(ago)}: old revisions pile up."
        )
    if summary:
        yield Finding(
            State.AT_RISK,
            summary,
            steps=(Step("See who should, and why it does not:", facts.command("status")),),
        )


def _healthy(facts: Facts) -> Finding:
    fullest = max(facts.measured, key=_usage, default=None)
    text = "nothing is wrong with this etcd."
    if facts.live is None:
        text = "nothing wrong was found, but what etcd holds could not be looked at."
    if fullest is not None:
        text += (
            f" The fullest member, {fullest.name}, has "
            f"{format_bytes(fullest.db_size or 0)}{_of_quota(fullest)}; "
            f"{facts.writes_per_second:.0f} writes a second."
        )
    return Finding(State.WORKS, text, evidence=facts.largest)


def _sizes(member: MemberReport) -> MemberSizes:
    from etcdmaint.defrag.rule import MemberSizes, effective_quota

    quota = effective_quota(member.quota or 0)
    return MemberSizes(member.db_size or 0, member.db_size_in_use or 0, quota)


def _usage(member: MemberReport) -> Fraction:
    quota = member.quota or 0
    return Fraction(member.db_size or 0, quota) if quota > 0 else Fraction(0)


def _alerts(member: MemberReport) -> bool:
    from etcdmaint.defrag.rule import is_fragmented

    sizes = _sizes(member)
    return is_fragmented(_FRAGMENTED, sizes) and sizes.db_size > _FRAGMENTED_BYTES


def _due(member: MemberReport) -> bool:
    """Whether the command of `_defrag` does something for it."""
    from etcdmaint.cli.run_options import rule_from
    from etcdmaint.defrag.rule import evaluate

    rule = rule_from(quota_usage_above=NEARLY_FULL, fragmentation_above=_FRAGMENTED)
    return evaluate(rule, _sizes(member))[0]


def _defrag(facts: Facts, *flags: str) -> str:
    """The command that defragments each member that is due, with options only where the defaults do not."""
    from etcdmaint.defrag.rule import DEFAULT_FREE_SPACE_ABOVE

    due = (member.reclaimable or 0 for member in facts.measured if _due(member))
    if any(free <= DEFAULT_FREE_SPACE_ABOVE for free in due):
        flags = (*flags, "--quota-usage-above=80%", "--fragmentation-above=50%")
    return facts.command("defrag", *flags)


def _of_quota(member: MemberReport) -> str:
    return f" of its quota of {format_bytes(quota)}" if (quota := member.quota or 0) > 0 else ""


def _turn(facts: Facts) -> str:
    """How long the defragmentation of one member takes."""
    from etcdmaint.defrag.turn_limit import predict

    sizes = [member.db_size_in_use or 0 for member in facts.measured]
    return rough_duration(max(predict(0, max(sizes, default=0), (), ()).seconds, 1.0))


def _rounded(seconds: float) -> float:
    """To the hour or the minute: more would pretend to be known."""
    unit = 3600 if seconds > 2 * 3600 else 60
    return max(round(seconds / unit), 1) * unit


def _are(members: list[MemberReport]) -> str:
    return "is" if len(members) == 1 else "are"
