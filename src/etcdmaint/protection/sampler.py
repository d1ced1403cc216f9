"""Reads a cluster's sizes and alarms for the protector, as cheaply as possible.

Every member reports the alarms of all, and all grow alike. So most samples ask only the fullest member.
A quota or volume size that the user has stated is ignored if the samples contradict it.

`desired_members` has the members that the operator of the cluster expects, each perhaps with a stated quota.
`voter_statuses` yields the voters that have answered.
"""

from __future__ import annotations

import contextlib
import math
from dataclasses import replace

from etcdmaint.clock import Clock
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.rule import UNKNOWN_QUOTA, MemberSizes
from etcdmaint.errors import EtcdError, MemberUnreachable
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.outdated import may_have_restarted
from etcdmaint.health.restore_detection import RestoreDetector, answers_in
from etcdmaint.health.room.hosts import with_other_volume
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.quantities import format_size

_TIMEOUT = 2.0
_DOWN_AFTER = 60.0
_ALL_EVERY = 8
"""Every so many samples ask all members."""
_QUOTA_INTERVAL = 300.0
_QUOTA_INTERVAL_WHEN_NEEDED = 10.0
"""Seconds between two readings of /metrics, where etcd is too old to report its quota in Status."""
_FULLER = 1.05
"""Growth is measured at one member, so another one is followed only if it is fuller by this factor."""


class ClusterSampler:
    """Keeps the latest `sizes` of the members that answer, the `alarms`, and the whole `observation`.

    `quota_contradiction` says why the stated quota cannot be right, or is "". `restore_count` counts
    how often etcd was restored from a snapshot while it was sampled.
    """

    def __init__(self, clock: Clock) -> None:
        self.sizes: dict[int, MemberSizes] = {}
        self.alarms: frozenset[AlarmKind] = frozenset()
        self.quota_contradiction = ""
        self.restore_count = 0
        self._clock = clock
        self.observation = ClusterStatus(members=(), statuses={})
        self._detector = RestoreDetector()
        self._fullest = self._samples = 0
        self._scraped_at = -math.inf
        self._silent_since: dict[str, float] = {}
        self._stated: set[int | None] = set()

    @property
    def down_voters(self) -> list[str]:
        """The voters without an answer or a leader for a minute, which is longer than most restarts."""
        now = self._clock.monotonic()
        return [name for name, since in self._silent_since.items() if now - since >= _DOWN_AFTER]

    @property
    def working_voter_ids(self) -> set[int]:
        """The voters that answer, and have a leader."""
        statuses = (status for _, status in self.observation.voter_statuses())
        return {each.header.member_id for each in statuses if each.leader} & self.sizes.keys()

    def without_disproved_settings(self, target: Target) -> Target:
        """Return the target without the settings that the samples contradict, and with `other_volume`."""
        return with_other_volume(self._uncontradicted(target), self.observation)

    def _uncontradicted(self, target: Target) -> Target:
        if any(each.db_size > (target.volume_size or math.inf) for each in self.sizes.values()):
            target = replace(target, volume_size=None)
        if self.quota_contradiction and _stated_quotas(target) == self._stated:
            desired = target.desired_members and tuple(
                replace(d, quota_bytes=None) for d in target.desired_members
            )
            target = replace(target, quota_bytes=None, desired_members=desired)
        return target

    async def sample(
        self,
        cluster: ClusterClient,
        target: Target,
        *,
        urgent: bool = False,
        everyone: bool,
    ) -> MemberStatus:
        """Take a sample, and return the status of the fullest voter. Raises EtcdError if none answers.

        While a voter does not answer, each sample asks all members, unless it is `urgent`. With `everyone`, all
        members are asked as long as all voters answer.
        """
        before = self.observation
        was_full = bool(self.alarms)
        if (stated := _stated_quotas(target)) != self._stated:
            self._stated = stated
            self.quota_contradiction = ""
        status = await self._sample(cluster, self._uncontradicted(target), urgent, everyone)
        if self._detector.is_restored(answers_in(self.observation)):
            self.restore_count += 1
            self.sizes = {}
            self.observation = ClusterStatus(members=(), statuses={})
            self.quota_contradiction = ""
            self._scraped_at = -math.inf
            return await self._sample(cluster, self._uncontradicted(target), urgent, everyone)
        earlier = before.status(status.header.member_id)
        if earlier and not was_full and (why := self._contradicts_quota(earlier, status)):
            self.quota_contradiction = why
            believed = self.without_disproved_settings(target)
            self.sizes = {i: member_sizes(believed, self.observation, i) for i in self.sizes}
        return status

    def _contradicts_quota(self, earlier: MemberStatus, status: MemberStatus) -> str:
        """Say how two samples show that the stated quota is wrong, or return ""."""
        member_id = status.header.member_id
        metrics = self.observation.metrics.get(member_id)
        quota = self.sizes[member_id].quota
        # The member reports its own quota, or none is stated.
        if status.db_size_quota or (metrics and metrics.quota) or not quota:
            return ""
        stated = format_size(quota)
        file = max(each.db_size for each in self.sizes.values())
        if AlarmKind.NOSPACE in self.alarms:
            # Every member has answered, and no file is above 90 % of the stated quota.
            if file <= HEADROOM_LIMIT * quota and len(self.sizes) == len(self.observation.members):
                return f"etcd was full at {format_size(file)}, below the stated quota of {stated}"
        elif earlier.db_size > quota and status.header.revision > earlier.header.revision:
            return f"etcd takes writes at {format_size(file)}, above the stated quota of {stated}"
        return ""

    async def _sample(
        self, cluster: ClusterClient, target: Target, urgent: bool, everyone: bool
    ) -> MemberStatus:
        """Ask only the fullest member, unless all are due, or it shows an alarm or may have a new quota."""
        self._samples += 1
        fullest = self.sizes.get(self._fullest)
        needs_quota = bool(self.alarms) or (fullest is not None and fullest.quota == UNKNOWN_QUOTA)
        # `_silent_since` has the voters that do not answer, or have no leader.
        ask_all = needs_quota or (not urgent if self._silent_since else everyone)
        if fullest and self._samples % _ALL_EVERY and not ask_all:
            with contextlib.suppress(EtcdError):
                status = await cluster.client(self._fullest).status(timeout=_TIMEOUT)
                if not (status.errors or self._may_have_new_quota(self._fullest, status)):
                    statuses = {**self.observation.statuses, self._fullest: status}
                    self.observation = replace(self.observation, statuses=statuses)
                    self.sizes[self._fullest] = member_sizes(
                        target, self.observation, self._fullest
                    )
                    return status
        interval = _QUOTA_INTERVAL_WHEN_NEEDED if needs_quota else _QUOTA_INTERVAL
        return await self._sample_all(cluster, target, interval)

    async def _sample_all(
        self, cluster: ClusterClient, target: Target, interval: float
    ) -> MemberStatus:
        """Ask all members, choose the fullest voter, and return its status.

        A member whose Status has no quota has its /metrics read every `interval` seconds.
        """
        statuses = await cluster.statuses(_TIMEOUT)
        answers = {i: each for i, each in statuses.items() if isinstance(each, MemberStatus)}
        metrics = dict(self.observation.metrics)
        now = self._clock.monotonic()
        if due := now - self._scraped_at >= interval:
            self._scraped_at = now
        for member_id, status in answers.items():
            is_unknown = member_id not in self.sizes or self._may_have_new_quota(member_id, status)
            if not status.db_size_quota and (due or is_unknown):
                response = await cluster.metrics(member_id, timeout=_TIMEOUT)
                metrics[member_id] = response or metrics.get(member_id)
        observation = self.observation = ClusterStatus(
            members=cluster.members, statuses=statuses, metrics=metrics
        )
        self.sizes = {
            member_id: member_sizes(target, observation, member_id) for member_id in answers
        }
        absent_voters = (
            str(each) for each in observation.voters if each.id not in self.working_voter_ids
        )
        # A member that is absent at the first sample counts as down at once: nothing suggests a restart.
        since = -math.inf if self._samples == 1 else now
        self._silent_since = {name: self._silent_since.get(name, since) for name in absent_voters}
        voters = [member_id for member_id, status in answers.items() if not status.is_learner]
        if not voters:
            faults = (each for each in statuses.values() if isinstance(each, EtcdError))
            raise next(faults, MemberUnreachable("no voter answers"))
        self.alarms = frozenset(alarm.kind for alarm in observation.alarms)
        if self._fullest not in voters:
            # A follower with a slow disk would show the growth late.
            self._fullest = answers[voters[0]].leader
        # A member without a leader is cut off, and its figures stand still.
        self._fullest = max(voters, key=lambda i: (answers[i].leader != 0, self._fullness(i)))
        return answers[self._fullest]

    def _may_have_new_quota(self, member_id: int, status: MemberStatus) -> bool:
        """Whether a member whose quota comes from its /metrics may have restarted since the last sample."""
        if status.db_size_quota or not self.observation.metrics.get(member_id):
            return False
        return may_have_restarted(self.observation.status(member_id), status)

    def _fullness(self, member_id: int) -> float:
        """Return the share of its quota that a member uses, with a bonus for the one that is followed."""
        sizes = self.sizes[member_id]
        bonus = _FULLER if member_id == self._fullest else 1.0
        return bonus * sizes.db_size_in_use / (sizes.quota or 2**63)


def _stated_quotas(target: Target) -> set[int | None]:
    return {target.quota_bytes, *(each.quota_bytes for each in target.desired_members or ())}
