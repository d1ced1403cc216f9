"""Describes an advised command as fields, from which both its flags and its checks follow.

`diagnose` runs a command's checks in advance (`cli/diagnosis/advice_checks.py`), to warn if it would refuse to
begin.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from fractions import Fraction

from etcdmaint.api.brake import BrakeScope
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE

ADVISED_DEFRAG_RULE = DefragRule(
    quota_usage_above=NEARLY_FULL_SHARE, fragmentation_above=Fraction(1, 2)
)
"""The members whose defragmentation is advised."""


class AdvisedCommand(StrEnum):
    """The advised commands that change something, and so have checks."""

    DEFRAG = "defrag"
    RESCUE = "rescue"
    COMPACT = "compact"
    BRAKE = "brake"
    PURGE = "storage purge"
    REWRITE = "storage rewrite"


_EFFECTS = {
    AdvisedCommand.DEFRAG: StepEffect.DEFRAGMENTS,
    AdvisedCommand.RESCUE: StepEffect.RESCUES,
    AdvisedCommand.COMPACT: StepEffect.COMPACTS,
    AdvisedCommand.PURGE: StepEffect.DELETES,
}


@dataclass(frozen=True, slots=True)
class AdvisedCall:
    """The options of an advised command that decide whether it may begin.

    - `rule`: which members are defragmented; None for the command's default.
    - `accept_down`: the members without which it goes on.
    - `unsafe_versions`: the value of --allow-unsafe-version.
    - `leader_may_stay`: whether the leader may be defragmented without a transfer.
    - `brake`: which new objects are denied.
    - `resource` and `in_etcd`: what a purge deletes, and whether it goes past the API server.
    """

    verb: AdvisedCommand
    rule: DefragRule | None = None
    accept_down: tuple[str, ...] = ()
    unsafe_versions: str = ""
    leader_may_stay: bool = False
    brake: BrakeScope | None = None
    resource: str = ""
    after_compaction: bool = False
    """Whether the `rule` counts on pages that are not free yet."""
    in_etcd: bool = False
    without_alarm: bool = False
    """Whether a rescue begins although NOSPACE is not armed."""

    @property
    def effect(self) -> StepEffect:
        """What the command does."""
        braking = StepEffect.STOPS_WRITER if self.brake else StepEffect.NONE
        return _EFFECTS.get(self.verb, StepEffect.NONE) | braking

    @property
    def run_flags(self) -> list[str]:
        """These options as flags of `defrag` and `rescue`."""
        rule = self.rule or DefragRule()
        flags = ["--without-alarm", "--keep=5s"] * self.without_alarm
        flags += ["--move-leader=auto"] * self.leader_may_stay
        if brake := self.brake:
            flags += [f"--brake={brake.resource}", *brake.with_user_placeholder.flags("--brake-")]
        flags += [f"--member={name}" for name in sorted(rule.members)] or ["--all"] * rule.all
        flags += [f"--accept-down={name}" for name in self.accept_down]
        shares = {"quota-usage": rule.quota_usage_above, "fragmentation": rule.fragmentation_above}
        flags += [f"--{name}-above={float(share):.0%}" for name, share in shares.items() if share]
        if self.unsafe_versions:
            flags.append(f"--allow-unsafe-version={self.unsafe_versions}")
        return flags
