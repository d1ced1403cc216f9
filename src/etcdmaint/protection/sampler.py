"""Reads the members' database sizes and alarms for quota protection, with as few requests as possible.

Protection samples etcd all the time, so a sample has to be cheap. Every member reports the alarms of all, and
all grow alike, so most samples ask only the fullest member.

An old etcd does not report its quota in Status. The quota then comes from /metrics, or from what the user has
stated. A stated quota or volume size can be wrong, so it is ignored once the samples contradict it.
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

_TIMEOUT_SECONDS = 2.0
_DOWN_AFTER_SECONDS = 60.0
_ASK_ALL_EVERY_SAMPLES = 8
# How often /metrics are read for a quota that is not in Status: usually, and with an alarm or without a quota.
_QUOTA_READ_SECONDS = 300.0
_URGENT_QUOTA_READ_SECONDS = 10.0
# Growth is measured at one member, so we change to another one only if that is fuller by this factor.
_SWITCH_IF_FULLER_BY = 1.05
_UNLIMITED_QUOTA = 2**63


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
        self._restore_detector = RestoreDetector()
        # The fullest voter, which most samples ask alone.
        self._followed_id = 0
        self._sample_count = 0
        self._quotas_read_at = -math.inf
        # Since when each voter, by name, has not answered or has had no leader.
        self._absent_since: dict[str, float] = {}
        # `quota_contradiction` is about these values, so it ends when the user states others.
        self._last_stated_quotas: set[int | None] = set()

    @property
    def down_voters(self) -> list[str]:
        """The voters without an answer or a leader for a minute, which is longer than most restarts."""
        now = self._clock.monotonic()
        return [
            name for name, since in self._absent_since.items() if now - since >= _DOWN_AFTER_SECONDS
        ]

    @property
    def working_voter_ids(self) -> set[int]:
        """The voters that answer, and have a leader."""
        statuses = (status for _, status in self.observation.voter_statuses())
        return {each.header.member_id for each in statuses if each.leader} & self.sizes.keys()

    def without_disproved_settings(self, target: Target) -> Target:
        """Return the target with the sizes that decisions should rely on.

        A stated quota or volume size is dropped if the samples contradict it. For members whose volume is not
        measured, the smallest measured one is added as a fallback.
        """
        return with_other_volume(self._drop_wrong_settings(target), self.observation)

    def _drop_wrong_settings(self, target: Target) -> Target:
        """Drop a stated volume size that is smaller than a database file, and a contradicted quota."""
        if any(each.db_size > (target.volume_size or math.inf) for each in self.sizes.values()):
            target = replace(target, volume_size=None)
        if self.quota_contradiction and _stated_quotas(target) == self._last_stated_quotas:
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

        `everyone` asks all members, but counts only while no voter is absent. While one is, all members are
        asked to notice its return, unless the sample is too `urgent` to wait for that voter's timeout.
        """
        before = self.observation
        was_full = bool(self.alarms)
        if (stated := _stated_quotas(target)) != self._last_stated_quotas:
            self._last_stated_quotas = stated
            self.quota_contradiction = ""
        status = await self._ask_members(cluster, target, urgent=urgent, everyone=everyone)
        if self._restore_detector.is_restored(answers_in(self.observation)):
            self._forget_after_restore()
            return await self._ask_members(cluster, target, urgent=urgent, everyone=everyone)
        earlier = before.status(status.header.member_id)
        if earlier and not was_full and (why := self._contradicts_quota(earlier, status)):
            self.quota_contradiction = why
            believed = self.without_disproved_settings(target)
            self.sizes = {i: member_sizes(believed, self.observation, i) for i in self.sizes}
        return status

    def _forget_after_restore(self) -> None:
        self.restore_count += 1
        self.sizes = {}
        self.observation = ClusterStatus(members=(), statuses={})
        self.quota_contradiction = ""
        self._quotas_read_at = -math.inf

    def _contradicts_quota(self, earlier: MemberStatus, status: MemberStatus) -> str:
        """Say how two samples show that the stated quota is wrong, or return ""."""
        member_id = status.header.member_id
        metrics = self.observation.metrics.get(member_id)
        quota = self.sizes[member_id].quota
        # The member reports its own quota, or none is stated.
        if status.db_size_quota or (metrics and metrics.quota) or not quota:
            return ""
        stated = format_size(quota)
        largest_db_size = max(each.db_size for each in self.sizes.values())
        if AlarmKind.NOSPACE in self.alarms:
            # Every member has answered, and no file is above 90 % of the stated quota.
            if largest_db_size <= HEADROOM_LIMIT * quota and len(self.sizes) == len(
                self.observation.members
            ):
                return f"etcd was full at {format_size(largest_db_size)}, below the stated quota of {stated}"
        elif earlier.db_size > quota and status.header.revision > earlier.header.revision:
            return f"etcd takes writes at {format_size(largest_db_size)}, above the stated quota of {stated}"
        return ""

    async def _ask_members(
        self, cluster: ClusterClient, target: Target, *, urgent: bool, everyone: bool
    ) -> MemberStatus:
        """Ask only the fullest member, unless all are due, or it shows an alarm or may have a new quota."""
        target = self._drop_wrong_settings(target)
        self._sample_count += 1
        fullest = self.sizes.get(self._followed_id)
        needs_quota = bool(self.alarms) or (fullest is not None and fullest.quota == UNKNOWN_QUOTA)
        caller_wants_all = everyone
        if self._absent_since:
            caller_wants_all = not urgent
        are_all_due = self._sample_count % _ASK_ALL_EVERY_SAMPLES == 0
        if fullest and not (needs_quota or caller_wants_all or are_all_due):
            with contextlib.suppress(EtcdError):
                status = await cluster.client(self._followed_id).status(timeout=_TIMEOUT_SECONDS)
                if not (status.errors or self._may_have_new_quota(self._followed_id, status)):
                    statuses = {**self.observation.statuses, self._followed_id: status}
                    self.observation = replace(self.observation, statuses=statuses)
                    self.sizes[self._followed_id] = member_sizes(
                        target, self.observation, self._followed_id
                    )
                    return status
        quota_read_seconds = _URGENT_QUOTA_READ_SECONDS if needs_quota else _QUOTA_READ_SECONDS
        return await self._ask_all_members(cluster, target, quota_read_seconds)

    async def _ask_all_members(
        self, cluster: ClusterClient, target: Target, quota_read_seconds: float
    ) -> MemberStatus:
        """Ask all members, choose the fullest voter, and return its status.

        A member whose Status has no quota has its /metrics read every `quota_read_seconds`.
        """
        statuses = await cluster.statuses(_TIMEOUT_SECONDS)
        answers = {i: each for i, each in statuses.items() if isinstance(each, MemberStatus)}
        metrics = dict(self.observation.metrics)
        now = self._clock.monotonic()
        due = now - self._quotas_read_at >= quota_read_seconds
        if due:
            self._quotas_read_at = now
        for member_id, status in answers.items():
            is_unknown = member_id not in self.sizes or self._may_have_new_quota(member_id, status)
            if not status.db_size_quota and (due or is_unknown):
                response = await cluster.metrics(member_id, timeout=_TIMEOUT_SECONDS)
                metrics[member_id] = response or metrics.get(member_id)
        observation = ClusterStatus(members=cluster.members, statuses=statuses, metrics=metrics)
        self.observation = observation
        self.sizes = {
            member_id: member_sizes(target, observation, member_id) for member_id in answers
        }
        self._note_absent_voters(now)
        voters = [member_id for member_id, status in answers.items() if not status.is_learner]
        if not voters:
            faults = (each for each in statuses.values() if isinstance(each, EtcdError))
            raise next(faults, MemberUnreachable("no voter answers"))
        self.alarms = frozenset(alarm.kind for alarm in observation.alarms)
        self._followed_id = self._choose_fullest(voters, answers)
        return answers[self._followed_id]

    def _note_absent_voters(self, now: float) -> None:
        working_ids = self.working_voter_ids
        absent = (str(each) for each in self.observation.voters if each.id not in working_ids)
        # A member that is absent at the first sample counts as down at once: nothing suggests a restart.
        since = -math.inf if self._sample_count == 1 else now
        self._absent_since = {name: self._absent_since.get(name, since) for name in absent}

    def _choose_fullest(self, voters: list[int], answers: dict[int, MemberStatus]) -> int:
        """Return the voter that uses most of its quota, with a bonus for the one that we follow already."""
        favored_id = self._followed_id
        if favored_id not in voters:
            # Begin with the leader, because a follower with a slow disk would show the growth late.
            favored_id = answers[voters[0]].leader

        def rank(member_id: int) -> tuple[bool, float]:
            sizes = self.sizes[member_id]
            bonus = _SWITCH_IF_FULLER_BY if member_id == favored_id else 1.0
            # A member without a leader is cut off and its figures stand still, so it ranks last.
            has_leader = answers[member_id].leader != 0
            return has_leader, bonus * sizes.db_size_in_use / (sizes.quota or _UNLIMITED_QUOTA)

        return max(voters, key=rank)

    def _may_have_new_quota(self, member_id: int, status: MemberStatus) -> bool:
        """Whether a member whose quota comes from its /metrics may have restarted since the last sample."""
        if status.db_size_quota or not self.observation.metrics.get(member_id):
            return False
        return may_have_restarted(self.observation.status(member_id), status)


def _stated_quotas(target: Target) -> set[int | None]:
    """Return the quotas that are stated for the whole cluster and for its single members."""
    return {target.quota_bytes, *(each.quota_bytes for each in target.desired_members or ())}
