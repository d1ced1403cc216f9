"""A step with all that belongs to it. Whatever moves or drops a step does so here, and takes all along. Pure.

`Finding.steps` is flat, as JSON has it: there a warning stands before its step, and the rest after it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from etcdmaint.diagnosis._model.effects import Effect
from etcdmaint.diagnosis.findings import Role, Step

ORDER = (Role.DO_NOT, Role.PREPARATION, Role.CURE, Role.FOLLOW_UP, Role.PREVENTION, Role.DETAIL)
AT_ONCE = (Role.PREPARATION, Role.CURE, Role.FOLLOW_UP)


@dataclass(frozen=True, slots=True)
class AnnotatedStep:
    """One numbered step."""

    step: Step
    warnings: tuple[Step, ...] = ()
    notes: tuple[Step, ...] = ()


@dataclass(frozen=True, slots=True)
class Advice:
    """A step, followed by its sequels and alternatives."""

    items: tuple[AnnotatedStep, ...]

    @property
    def lead(self) -> Step:
        """The step that the others continue or replace."""
        return self.items[0].step

    @property
    def role(self) -> Role:
        """Its place in a plan."""
        return self.lead.role if self.lead.role in ORDER else Role.CURE

    @property
    def steps(self) -> tuple[Step, ...]:
        """All of it, flat."""
        return tuple(s for each in self.items for s in (*each.warnings, each.step, *each.notes))

    def does(self, effect: Effect) -> bool:
        """Whether any of its steps has any of these effects."""
        return any(each.step.effect & effect for each in self.items)

    def as_role(self, role: Role) -> Advice:
        """The same at another place of the plan."""
        first = replace(self.items[0], step=replace(self.lead, role=role))
        return Advice((first, *self.items[1:]))


def group_steps(steps: Iterable[Step]) -> list[Advice]:
    """Group flat steps, and sort them by their roles. Those of one role keep their order."""
    groups: list[list[AnnotatedStep]] = []
    warnings: tuple[Step, ...] = ()
    for step in steps:
        if step.role is Role.WARNING:
            warnings += (step,)
        elif step.role is Role.NOTE and groups:
            last = groups[-1][-1]
            groups[-1][-1] = replace(last, notes=(*last.notes, step))
        else:
            if step.role in ORDER or not groups:
                groups.append([])
            groups[-1].append(AnnotatedStep(step, warnings))
            warnings = ()
    groups += [[AnnotatedStep(each)] for each in warnings]
    return sorted((Advice(tuple(each)) for each in groups), key=lambda each: ORDER.index(each.role))


def flatten_steps(advice: Iterable[Advice]) -> tuple[Step, ...]:
    """The steps for a `Finding`."""
    return tuple(step for each in advice for step in each.steps)


def without_steps(steps: Iterable[Step], drop: Callable[[Step], bool]) -> tuple[Step, ...]:
    """Drop steps with their warnings, notes and sequels. An alternative takes the place of its step."""
    found = []
    for advice in group_steps(steps):
        kept, is_dropped = [], False
        for each in advice.items:
            is_dropped = drop(each.step) or (is_dropped and each.step.role is Role.SEQUEL)
            kept += [] if is_dropped else [each]
        if kept:
            found.append(Advice(tuple(kept)).as_role(advice.lead.role))
    return flatten_steps(found)


def does_at_once(steps: Iterable[Step], effect: Effect) -> bool:
    """Whether a step that is neither prevention nor a detail has any of these effects."""
    return any(each.role in AT_ONCE and each.does(effect) for each in group_steps(steps))
