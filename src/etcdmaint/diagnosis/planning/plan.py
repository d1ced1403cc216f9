"""Orders the steps of all findings into one numbered plan, which the reports of `diagnose` print. Pure.

The `StepPurpose` of a step decides its position, and whether it is shown only among the details. A
step that several findings advise is written once. No step's text is changed. An `StepGroup` is a step together
with its warnings, notes, sequels and alternatives.

A finding is *urgent* unless it has one of the `CALM_STATES`. The roles `IMMEDIATE_PURPOSES` are
preparation, cure and follow-up. A step has a `call` if it runs a command of etcdmaint that changes something.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from etcdmaint.diagnosis.analysis.step_groups import IMMEDIATE_PURPOSES, StepGroup, group_steps
from etcdmaint.diagnosis.facts import AdviceStep, Finding, FindingLevel, StepPurpose
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.health.check_result import CheckName

CALM_STATES = (FindingLevel.BUSY, FindingLevel.WORKS, FindingLevel.CHECKED)
_CHANGES = StepEffect.RESCUES | StepEffect.DELETES | StepEffect.RESTARTS_MEMBERS


@dataclass(frozen=True, slots=True)
class PlannedStep:
    """A numbered step. Its `warnings` stand before its command, and its `notes` after it."""

    number: int
    role: StepPurpose
    text: str
    command: str = ""
    warnings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    source: AdviceStep | None = field(
        default=None, compare=False, repr=False, metadata={"shown": False}
    )


@dataclass(frozen=True, slots=True)
class Section:
    """Steps below one heading, which may be empty."""

    heading: str
    steps: tuple[PlannedStep, ...]


@dataclass(frozen=True, slots=True)
class PlanPart:
    """A finding with its steps, or steps that several findings share."""

    finding: Finding | None
    label: str = ""
    """What stands before the summary. It is the state, unless that would call a faulty etcd fine."""
    do_not: tuple[str, ...] = ()
    sections: tuple[Section, ...] = ()


@dataclass(frozen=True, slots=True)
class Plan:
    """The `parts` are always shown. The `details` have the rest, and `also` sums up their findings."""

    parts: tuple[PlanPart, ...]
    also: tuple[str, ...]
    details: tuple[PlanPart, ...]

    @property
    def steps(self) -> list[PlannedStep]:
        """All steps, by their numbers."""
        sections = (each for part in (*self.parts, *self.details) for each in part.sections)
        return [step for section in sections for step in section.steps]


def plan_of(findings: Sequence[Finding]) -> Plan:
    """Make the plan. The `findings` have the worst first."""
    worst = findings[0]
    shown = _main_findings(findings)
    minor = [each for each in findings if each not in shown]
    writer = _PlanWriter(worst.state)
    parts = []
    for finding in shown:
        preparations = (
            _advice_with_role(findings, StepPurpose.PREPARATION) if _changes_etcd(finding) else []
        )
        parts.append(
            writer.part(
                finding,
                [
                    *preparations,
                    *_advice_with_role([finding], StepPurpose.DO_NOT, *IMMEDIATE_PURPOSES),
                ],
            )
        )
    # Prevention comes after every cure: a restart of the members needs all of them.
    parts += writer.shared("To prevent it", _advice_with_role(shown, StepPurpose.PREVENTION))
    # Leave out a minor finding if a warning above has reported its failed check already.
    not_yet_mentioned = [each for each in minor if each.check not in writer.warned_of]
    details = writer.shared("More steps", _advice_with_role(shown, StepPurpose.DETAIL))
    details += [writer.part(each, group_steps(each.steps)) for each in minor]
    also = tuple(
        f"{_minor_label(each)}: {each.summary.partition('. ')[0].rstrip('.')}."
        for each in not_yet_mentioned
    )
    return Plan(tuple(parts), also, tuple(details))


def _minor_label(finding: Finding) -> str:
    return "Also" if finding.state is FindingLevel.CHECKED else "Also found"


def _main_findings(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings that are always shown: the urgent ones, and busy ones with something to wait for.

    If none is urgent, they are the first finding and the first that has a cure, preferably by a command.
    """
    if urgent := [each for each in findings if each.state not in CALM_STATES]:
        busy = (each for each in findings if each.state is FindingLevel.BUSY)
        return urgent + [
            each for each in busy if _advice_with_role([each], StepPurpose.PREPARATION)
        ]
    curable = [
        each
        for each in findings
        if _advice_with_role([each], StepPurpose.PREPARATION, StepPurpose.CURE)
    ]
    best = [each for each in curable if any(step.call for step in each.steps)] or curable
    first = findings[0]
    steps_of_same_state = (
        step for each in best[:1] if each.state is first.state for step in each.steps
    )
    # The first finding may only report a failed `check`, which a warning of the best one repeats
    # (`repeats_check`).
    if first.check and any(step.repeats_check is first.check for step in steps_of_same_state):
        return best[:1]  # Its warning says what the first one does.
    return [each for each in findings if each is first or each in best[:1]]


def _changes_etcd(finding: Finding) -> bool:
    """Return whether the finding's steps change etcd, and so must wait for all findings' preparations."""
    steps = (
        step for each in _advice_with_role([finding], *IMMEDIATE_PURPOSES) for step in each.steps
    )
    return any(step.call or step.effect & _CHANGES for step in steps)


def _advice_with_role(findings: Iterable[Finding], *roles: StepPurpose) -> list[StepGroup]:
    return [
        advice for each in findings for advice in group_steps(each.steps) if advice.role in roles
    ]


class _PlanWriter:
    """Numbers the steps, and leaves out what it has written before."""

    def __init__(self, state: FindingLevel) -> None:
        self._worst_state = state
        self._number = 0
        self._written_steps: set[AdviceStep] = set()
        self._written_commands: set[str] = set()
        self.warned_of: set[CheckName] = set()

    def part(self, finding: Finding, groups: Sequence[StepGroup]) -> PlanPart:
        """Return the part of the plan for a finding with these steps."""
        banned = (step for each in groups if each.role is StepPurpose.DO_NOT for step in each.steps)
        do_not = tuple(step.text for step in banned if self._is_new(step))
        heading = (
            "What helps" if finding.state in CALM_STATES else "Then" if self._number else "Do now"
        )
        sections = self._sections(
            heading, [each for each in groups if each.role is not StepPurpose.DO_NOT]
        )
        # A label such as WORKS would mislead below a worse finding.
        state_fits = finding.state not in CALM_STATES or finding.state is self._worst_state
        return PlanPart(
            finding, finding.state if state_fits else _minor_label(finding), do_not, sections
        )

    def shared(self, heading: str, groups: Sequence[StepGroup]) -> list[PlanPart]:
        """Write steps of several findings, if any is new."""
        sections = self._sections(heading, groups, later=heading)
        return [PlanPart(None, sections=sections)] if sections else []

    def _sections(
        self, first: str, groups: Sequence[StepGroup], later: str = "Then"
    ) -> tuple[Section, ...]:
        """Put the steps below headings: `first`, then `later` once the cures have ended, and "Or".

        Each alternative begins a section "Or".
        """
        sections: list[Section] = []
        heading = first
        for advice in groups:
            if sections and (
                heading == "Or" or advice.role not in (StepPurpose.PREPARATION, StepPurpose.CURE)
            ):
                heading = later
            for index, step in enumerate(self._numbered(advice)):
                is_alternative = step.role is StepPurpose.ALTERNATIVE and index > 0
                heading = "Or" if is_alternative else heading
                if is_alternative or not sections or sections[-1].heading != heading:
                    sections.append(Section(heading, ()))
                sections[-1] = Section(heading, (*sections[-1].steps, step))
        # One finding may need a command twice. Another finding's run of it is the same step.
        self._written_commands |= {
            step.command for each in groups for step in each.steps if step.call
        }
        return tuple(sections)

    def _numbered(self, advice: StepGroup) -> Iterator[PlannedStep]:
        """Yield the advice as numbered steps, or nothing if its first step or command was written before."""
        if advice.main_step.command in self._written_commands or not self._is_new(advice.main_step):
            return
        self.warned_of |= {each.repeats_check for each in advice.steps if each.repeats_check}
        for item in advice.items:
            self._number += 1
            before, after = (
                tuple(each.text for each in filter(self._is_new, remarks))
                for remarks in (item.warnings, item.notes)
            )
            step = item.step
            # A person may have skipped an earlier restart, and its warnings.
            if StepEffect.RESTARTS_MEMBERS in step.effect:
                before = tuple(each.text for each in item.warnings)
            yield PlannedStep(self._number, step.role, step.text, step.command, before, after, step)

    def _is_new(self, step: AdviceStep) -> bool:
        """Return whether the step has not been written yet, and record it as written."""
        same = replace(
            step, role=StepPurpose.CURE
        )  # A step that was moved forward has another role.
        is_new = same not in self._written_steps
        self._written_steps.add(same)
        return is_new
