"""Groups each advised step with all that belongs to it, so that they are moved or dropped together. Pure.

`Finding.steps` is a flat list, as in the JSON output. There a warning stands before its step. Its notes,
*sequels* (steps that continue it) and *alternatives* (steps that replace it) stand after it. The modules of
`planning/` turn that list into `Advice` with `group_steps`, change it, and flatten it again.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from etcdmaint.diagnosis.facts import Role, Step
from etcdmaint.diagnosis.model.effects import Effect

# The roles that begin an `Advice`, in the order of a plan.
ORDER = (Role.DO_NOT, Role.PREPARATION, Role.CURE, Role.FOLLOW_UP, Role.PREVENTION, Role.DETAIL)
AT_ONCE = (Role.PREPARATION, Role.CURE, Role.FOLLOW_UP)


@dataclass(frozen=True, slots=True)
class AnnotatedStep:
    """One step that gets a number in the plan, with the warnings before it and the notes after it."""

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
        """The role that decides its position in a plan."""
        return self.lead.role if self.lead.role in ORDER else Role.CURE

    @property
    def steps(self) -> tuple[Step, ...]:
        """All its steps, warnings and notes, as a flat list."""
        return tuple(s for each in self.items for s in (*each.warnings, each.step, *each.notes))

    def does(self, effect: Effect) -> bool:
        """Whether any of its steps has any of these effects."""
        return any(each.step.effect & effect for each in self.items)

    def as_role(self, role: Role) -> Advice:
        """Return the same advice with another role, and so at another position in the plan."""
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
            # Such a role begins a new `Advice`. A sequel or an alternative joins the last one.
            if step.role in ORDER or not groups:
                groups.append([])
            groups[-1].append(AnnotatedStep(step, warnings))
            warnings = ()
    # Warnings that no step follows stand alone.
    groups += [[AnnotatedStep(each)] for each in warnings]
    return sorted((Advice(tuple(each)) for each in groups), key=lambda each: ORDER.index(each.role))


def flatten_steps(advice: Iterable[Advice]) -> tuple[Step, ...]:
    """Return the advice as the flat steps of a `Finding`."""
    return tuple(step for each in advice for step in each.steps)


def without_steps(steps: Iterable[Step], drop: Callable[[Step], bool]) -> tuple[Step, ...]:
    """Drop steps with their warnings, notes and sequels. An alternative takes the place of its step."""
    remaining = []
    for advice in group_steps(steps):
        items = []
        is_dropped = False
        for each in advice.items:
            is_dropped = drop(each.step) or (is_dropped and each.step.role is Role.SEQUEL)
            items += [] if is_dropped else [each]
        if items:
            remaining.append(Advice(tuple(items)).as_role(advice.lead.role))
    return flatten_steps(remaining)


def does_at_once(steps: Iterable[Step], effect: Effect) -> bool:
    """Whether a step that is neither prevention nor a detail has any of these effects."""
    return any(each.role in AT_ONCE and each.does(effect) for each in group_steps(steps))
