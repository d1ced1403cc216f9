"""Finds out whether the members' volume or memory is unknown, and says what that limits and what to set.

An unknown size limits only what lets a writer go on without a person. Without either size, history is compacted
early, and a full etcd is rescued, only if the writer's raft log needs no more than NOSPACE alone admits. The
raft log guard decides that. Without the volume's size, a full etcd is not rescued or compacted at all, because
the pages that a compaction copies can fill the disk.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from etcdmaint.api.conditions import Condition
from etcdmaint.etcd.target import SettingNames, Target
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.hosts import hosts_of
from etcdmaint.protection.reasons import NotProtected

_NOT_LIMITED = "Regular compaction, defragmentation and brakes are not limited."


@dataclass(frozen=True, slots=True)
class UnknownSizes:
    """Which sizes are unknown for at least one member, and the `setting_names` that state them."""

    setting_names: SettingNames
    volume: bool = False
    memory: bool = False

    def __bool__(self) -> bool:
        return self.volume or self.memory

    @property
    def _volume_field(self) -> str:
        """The field without its object, which the memory's field names too."""
        return self.setting_names.volume_size.partition(" of ")[0]

    def __str__(self) -> str:
        """A phrase that names each missing size and its field."""
        if self.volume and self.memory:
            return (
                "the sizes of etcd's volume and memory are not known: "
                f"set {self._volume_field} and {self.setting_names.memory_size}"
            )
        if self.volume:
            return f"the size of etcd's volume is not known: set {self.setting_names.volume_size}"
        return f"the size of etcd's memory is not known: set {self.setting_names.memory_size}"

    def condition_before_outage(self, *, compacts_early: bool, rescues: bool) -> Condition:
        """Return the condition Protected while etcd accepts writes, given the actions that are turned on."""
        sentences = [f"Not protected, because {self}."]
        if self.volume and self.memory and self.setting_names == SettingNames():
            sentences.append("On a member's host, root and etcd's user need neither flag.")
        if self.volume:
            sentences.append("Until then, a full etcd is neither rescued nor compacted.")
        limited = {"Early compaction": compacts_early, "The rescue": rescues and not self.volume}
        sentences += (
            f"{action} works only for writers of small values."
            for action, is_on in limited.items()
            if is_on
        )
        return Condition(False, NotProtected.SIZE_UNKNOWN, " ".join((*sentences, _NOT_LIMITED)))

    def added_to(self, obstacle: Condition) -> Condition:
        """Return the obstacle with a sentence on the missing fields that it does not name yet."""
        rest = replace(
            self,
            volume=self.volume and self._volume_field not in obstacle.message,
            memory=self.memory and self.setting_names.memory_size not in obstacle.message,
        )
        return replace(obstacle, message=f"{obstacle.message} Also, {rest}.") if rest else obstacle

    @property
    def advice_when_full(self) -> str:
        """Why a full etcd is left alone, and the way out. It continues a sentence of the caller.

        The fields cannot be edited if they are stored in that etcd, so this names a command too.
        """
        flag = " --volume-size=SIZE" if self.volume else ""
        return f"{self}. If you cannot, stop the writer, and run `etcdmaint rescue{flag}`"


def unknown_sizes(target: Target, observation: ClusterStatus) -> UnknownSizes:
    """Return which sizes are neither stated nor measured."""
    hosts = hosts_of(target, observation).values()
    return UnknownSizes(
        target.setting_names,
        volume=not all(each.volume for each in hosts),
        memory=not all(each.memory for each in hosts),
    )
