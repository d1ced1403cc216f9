"""What quota protection knows of a cluster at one moment. Does no I/O.

A decision that read the members' sizes, alarms or settings from different moments could contradict itself. So
`ClusterSampler` makes a new `Sample` whenever it learns something, and changes none. Decisions take one.

The parts of a sample differ in age on purpose, because most samples ask only one member, and /metrics are
costly. A decision that needs recent /metrics says how recent, with `with_metrics_since`.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Self

from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import MemberUnreachable
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.observation import ClusterStatus

_DOWN_AFTER_SECONDS = 60.0
_NO_TARGET = Target(seeds=())
_NO_ANSWERS = ClusterStatus(members=(), statuses={})


@dataclass(frozen=True, slots=True, kw_only=True)
class Sample:
    """The defaults stand for a cluster that has not been sampled. Times are monotonic seconds."""

    at: float = -math.inf
    """When the latest status arrived."""
    stated_target: Target = _NO_TARGET
    """All of the user's settings."""
    target: Target = _NO_TARGET
    """The settings that decisions rely on: see `ClusterSampler.without_disproved_settings`."""
    quota_contradiction: str = ""
    """Why the quota that the user has stated cannot be right, or ""."""
    observation: ClusterStatus = _NO_ANSWERS
    """Each member's latest status, and the last /metrics that it has served, however old."""
    metrics_read_at: Mapping[int, float] = field(default_factory=dict)
    sizes: Mapping[int, MemberSizes] = field(default_factory=dict)
    """The sizes of the members that answer, by ID."""
    alarms: frozenset[AlarmKind] = frozenset()
    """The alarms at the last time that a voter answered."""
    fullest_id: int = 0
    """The voter that uses most of its quota. Protection measures growth there, and sends its requests there."""
    absent_since: Mapping[str, float] = field(default_factory=dict)
    """Since when each voter, by name, has not answered or has had no leader."""

    @property
    def is_full(self) -> bool:
        """Whether NOSPACE is armed."""
        return AlarmKind.NOSPACE in self.alarms

    @property
    def fullest_status(self) -> MemberStatus:
        """The status of the fullest voter. Raises MemberUnreachable if no voter has answered."""
        if (status := self.observation.status(self.fullest_id)) is None:
            raise MemberUnreachable("no voter answers")
        return status

    @property
    def working_voter_ids(self) -> set[int]:
        """The voters that answer, and have a leader."""
        statuses = (status for _, status in self.observation.voter_statuses())
        return {each.header.member_id for each in statuses if each.leader} & self.sizes.keys()

    @property
    def down_voters(self) -> list[str]:
        """The voters without an answer or a leader for a minute, which is longer than most restarts."""
        absences = self.absent_since.items()
        return [name for name, since in absences if self.at - since >= _DOWN_AFTER_SECONDS]

    def with_metrics_since(self, since: float) -> Self:
        """Return the sample with only the /metrics that were read after this time."""
        read_at = {member_id: at for member_id, at in self.metrics_read_at.items() if at > since}
        metrics = {member_id: self.observation.metrics[member_id] for member_id in read_at}
        observation = replace(self.observation, metrics=metrics)
        return replace(self, observation=observation, metrics_read_at=read_at)
