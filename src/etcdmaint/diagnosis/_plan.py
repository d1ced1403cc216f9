"""What a person should do first: one plan from all findings. Pure.

The roles of the steps decide their order, and what is left out unless all is asked for. No text is changed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from etcdmaint.diagnosis._calls import Verb
from etcdmaint.diagnosis.findings import Finding, Role, State, Step

_ORDER = (Role.DO_NOT, Role.PREPARATION, Role.CURE, Role.FOLLOW_UP, Role.PREVENTION, Role.DETAIL)
_AT_ONCE = (Role.PREPARATION, Role.CURE, Role.FOLLOW_UP)
_CALM = (State.BUSY, State.WORKS, State.CHECKED)


@dataclass(frozen=True, slots=True)
class PlannedStep:
    """A numbered step. Its `warnings` stand before its command, and its `notes` after it."""

    number: int
    role: Role
    text: str
    command: str = ""
    warnings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Section:
    """Steps below one heading, which may be empty."""

    heading: str
    steps: tuple[PlannedStep, ...]


@dataclass(frozen=True, slots=True)
class Part:
    """A finding with its steps, or steps that several findings share."""

    finding: Finding | None
    label: str = ""
    """What stands before the summary. It is the state, unless that would call a faulty etcd fine."""
    do_not: tuple[str, ...] = ()
    sections: tuple[Section, ...] = ()


@dataclass(frozen=True, slots=True)
class Plan:
    """The `parts` are always shown. The `details` have the rest, and `also` sums up their findings."""

    parts: tuple[Part, ...]
    also: tuple[str, ...]
    details: tuple[Part, ...]

    @property
    def steps(self) -> list[PlannedStep]:
        """All steps, by their numbers."""
        sections = (each for part in (*self.parts, *self.details) for each in part.sections)
        return [step for section in sections for step in section.steps]


@dataclass(frozen=True, slots=True)
class _Chain:
    """A step with all that belongs to it: its warnings, notes, sequels and alternatives."""

    role: Role
    steps: tuple[Step, ...]

    @property
    def has_call(self) -> bool:
        return any(step.call for step in self.steps)


def in_order(steps: Iterable[Step]) -> tuple[Step, ...]:
    """Sort the steps of one finding by their roles. Those of one role keep their order."""
    return tuple(step for chain in _chains(steps) for step in chain.steps)


def plan_of(findings: Sequence[Finding]) -> Plan:
    """Make the plan. The `findings` have the worst first."""
    worst = findings[0]
    if worst.state is State.DAMAGED:
        findings = [f if f.state is State.DAMAGED else replace(f, steps=()) for f in findings]
    shown = _shown(findings)
    minor = [each for each in findings if each not in shown]
    writer, parts = _Writer(worst.state), []
    for finding in shown:
        first = _preparations(findings) if finding is shown[0] else []
        parts.append(writer.part(finding, [*first, *_having([finding], Role.DO_NOT, *_AT_ONCE)]))
    # It comes after every cure: a restart of the members needs all of them.
    parts += writer.shared("To prevent it", _having(shown, Role.PREVENTION))
    news = [each for each in minor if not writer.has_told(each.summary)]
    details = writer.shared("More steps", _having(shown, Role.DETAIL))
    details += [writer.part(each, _chains(each.steps)) for each in minor]
    also = tuple(f"{_also(each)}: {each.summary.partition('. ')[0].rstrip('.')}." for each in news)
    return Plan(tuple(parts), also, tuple(details))


def _also(finding: Finding) -> str:
    return "Also" if finding.state is State.CHECKED else "Also found"


def _shown(findings: Sequence[Finding]) -> list[Finding]:
    """The urgent findings, and what to wait for. Else the first, and the one for which most can be done."""
    if urgent := [each for each in findings if each.state not in _CALM]:
        busy = (each for each in findings if each.state is State.BUSY)
        return urgent + [each for each in busy if _having([each], Role.PREPARATION)]
    cured = [each for each in findings if _having([each], Role.PREPARATION, Role.CURE)]
    best = [each for each in cured if any(step.call for step in each.steps)] or cured
    first = findings[0]
    alike = (step for each in best[:1] if each.state is first.state for step in each.steps)
    if any(step.role is Role.WARNING and step.text.startswith(first.summary) for step in alike):
        return best[:1]  # Its warning says what the first one does.
    return [each for each in findings if each is first or each in best[:1]]


def _preparations(findings: Sequence[Finding]) -> list[_Chain]:
    """What other findings need done before the first one's commands change etcd."""
    changes = any(each.has_call for each in _having(findings[:1], *_AT_ONCE))
    return _having(findings, Role.PREPARATION) if changes else []


def _having(findings: Iterable[Finding], *roles: Role) -> list[_Chain]:
    return [chain for each in findings for chain in _chains(each.steps) if chain.role in roles]


def _chains(steps: Iterable[Step]) -> list[_Chain]:
    chains: list[_Chain] = []
    waiting: list[Step] = []
    for step in steps:
        waiting.append(step)
        if step.role is Role.WARNING:
            continue
        if step.role in _ORDER or not chains:
            chains.append(_Chain(step.role if step.role in _ORDER else Role.CURE, tuple(waiting)))
        else:
            chains[-1] = _Chain(chains[-1].role, (*chains[-1].steps, *waiting))
        waiting = []
    chains += [_Chain(Role.CURE, tuple(waiting))] if waiting else []
    return sorted(chains, key=lambda chain: _ORDER.index(chain.role))


class _Writer:
    """Numbers the steps, and leaves out what it has written before."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._number = 0
        self._told: set[tuple[str, str]] = set()
        self._run: set[str] = set()

    def part(self, finding: Finding, chains: Sequence[_Chain]) -> Part:
        """Write a finding with these steps."""
        banned = (step for each in chains if each.role is Role.DO_NOT for step in each.steps)
        do_not = tuple(step.text for step in banned if self._is_new(step))
        first = "What helps" if finding.state in _CALM else "Then" if self._number else "Do now"
        sections = self._sections(first, [each for each in chains if each.role is not Role.DO_NOT])
        is_true = finding.state not in _CALM or finding.state is self._state
        return Part(finding, finding.state if is_true else _also(finding), do_not, sections)

    def shared(self, heading: str, chains: Sequence[_Chain]) -> list[Part]:
        """Write steps of several findings, if any is new."""
        sections = self._sections(heading, chains, later=heading)
        return [Part(None, sections=sections)] if sections else []

    def has_told(self, text: str) -> bool:
        """Whether a step or its warning has said this."""
        return any(told.startswith(text) for told, _ in self._told)

    def _sections(
        self, first: str, chains: Sequence[_Chain], later: str = "Then"
    ) -> tuple[Section, ...]:
        sections: list[Section] = []
        heading = first
        for chain in chains:
            if sections and (heading == "Or" or chain.role not in (Role.PREPARATION, Role.CURE)):
                heading = later
            for place, step in enumerate(self._numbered(chain)):
                is_other = step.role is Role.ALTERNATIVE and place > 0
                heading = "Or" if is_other else heading
                if is_other or not sections or sections[-1].heading != heading:
                    sections.append(Section(heading, ()))
                sections[-1] = Section(heading, (*sections[-1].steps, step))
        # One finding may need a command twice. Another finding's run of it is the same step.
        self._run |= {
            name for chain in chains for step in chain.steps if step.call for name in _names(step)
        }
        return tuple(sections)

    def _numbered(self, chain: _Chain) -> Iterator[PlannedStep]:
        for warnings, step, notes in _attached(chain.steps):
            if self._run.isdisjoint(_names(step)) and self._is_new(step):
                self._number += 1
                before, after = (
                    tuple(each.text for each in told if self._is_new(each))
                    for told in (warnings, notes)
                )
                yield PlannedStep(self._number, step.role, step.text, step.command, before, after)

    def _is_new(self, step: Step) -> bool:
        is_new = (step.text, step.command) not in self._told
        self._told.add((step.text, step.command))
        return is_new


def _names(step: Step) -> set[str]:
    """What a step's run is known by. One cure by defragmentation is enough, whatever its rule."""
    defragments = step.role is Role.CURE and step.call and step.call.verb is Verb.DEFRAG
    return {step.command, Verb.DEFRAG} if defragments else {step.command}


def _attached(steps: Sequence[Step]) -> list[tuple[list[Step], Step, list[Step]]]:
    """Return each step with its warnings and its notes. A warning without a step is one itself."""
    found: list[tuple[list[Step], Step, list[Step]]] = []
    warnings: list[Step] = []
    for step in steps:
        if step.role is Role.WARNING:
            warnings.append(step)
        elif step.role is Role.NOTE and found:
            found[-1][2].append(step)
        else:
            found.append((warnings, step, []))
            warnings = []
    return found + [([], each, []) for each in warnings]
