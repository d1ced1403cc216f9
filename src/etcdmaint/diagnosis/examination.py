"""Gathers the facts of a diagnosis, from a cluster. It changes nothing."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import dataclass, field, replace
from statistics import median_low

from etcdmaint.api.names import ETCDMAINT_GROUP
from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.compression.stored_value import Decrypt
from etcdmaint.defrag._locking.tickets import TICKETS_KEY, read_tickets
from etcdmaint.defrag._member.recorded_turns import read_turns_for_advice
from etcdmaint.diagnosis import evidence
from etcdmaint.diagnosis._meaning.missed_writes import (
    MeasuredWrites,
    what_was_missed,
    without_minor_writers,
)
from etcdmaint.diagnosis._meaning.snapshots import members_with_snapshot
from etcdmaint.diagnosis._measuring.compactor import history_stays, with_roles
from etcdmaint.diagnosis._measuring.contents import ContentsReader, best_effort
from etcdmaint.diagnosis._model.growth import NOISE_BYTES, growth_since
from etcdmaint.diagnosis._model.pace import HOUR, GrowthSigns, TurnoverActivity, pace_of
from etcdmaint.diagnosis._remedies.writers import next_fill_warning
from etcdmaint.diagnosis.brake import has_brake_policy
from etcdmaint.diagnosis.findings import Facts
from etcdmaint.diagnosis.fragmentation import is_due
from etcdmaint.diagnosis.gateways import with_gateways
from etcdmaint.diagnosis.overload import loads_behind
from etcdmaint.diagnosis.summary import ClusterSummary
from etcdmaint.diagnosis.time_left import _deadline
from etcdmaint.errors import ClusterNotHealthy, EtcdError, EtcdmaintError
from etcdmaint.etcd._link import Link
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health._distance import distant_leader
from etcdmaint.health._latency import slowest_disk
from etcdmaint.health._lease_sample import LeaseSampler
from etcdmaint.health.checks import run_checks
from etcdmaint.health.consistency import Comparison
from etcdmaint.health.performance import RECENT_SECONDS
from etcdmaint.health.quota import NEARLY_FULL
from etcdmaint.health.readings import readings
from etcdmaint.health.result import Check, CheckName
from etcdmaint.health.survey import Scrape, Survey, scrape
from etcdmaint.health.symptoms import SLOW_SECONDS
from etcdmaint.health.timed_reads import time_reads
from etcdmaint.quantities import format_size
from etcdmaint.storage.activity import Activity, follow
from etcdmaint.storage.source import ClusterSource, choose

# An overloaded member is slow to give the metrics that show it.
_METRICS_SECONDS = 4.0
_TICKET_HELD = "Another client holds the lock that a rescue takes."
_CONNECTIONS = Location(
    "apiextensions.k8s.io", "customresourcedefinitions", "", f"etcdconnections.{ETCDMAINT_GROUP}"
)

DecryptFor = Callable[[str, str], Decrypt | None]


class _OneMember(ClusterSource):
    """Always reads from the same member, so that no time of a short watch goes into choosing one."""

    def __init__(self, cluster: ClusterClient, client: MemberClient) -> None:
        super().__init__(cluster)
        self._client = client

    async def reader(self) -> RangeReader:
        return RangeReader(self._client)


@dataclass(slots=True)
class Examination:
    """Looks at what a surveyed cluster stores and who writes, within the given seconds.

    `counting_seconds` are for a member near by. The time on the way to a distant one is added.
    """

    cluster: ClusterClient
    survey: Survey
    report: ClusterSummary
    keyspace: Keyspace
    decrypt_for: DecryptFor
    counting_seconds: float
    watching_seconds: float
    _unknown: list[str] = field(default_factory=list)
    protected: bool | None = None
    """Whether quota protection is on; None if that is not known."""

    async def facts(
        self,
        compare_hashes: Callable[[], Awaitable[Comparison]] | None = None,
        compare_cache: Callable[[], Awaitable[Comparison]] | None = None,
    ) -> Facts:
        """Return what could be seen. What could not is listed in `Facts.unknown`."""
        led = any(status.leader for _, _, status in self.survey.answers())
        facts = evidence.of_summary(self.report)
        compacting = frozenset(
            each.name for each in readings(self.survey) if each.now.is_compacting
        )
        facts = replace(
            facts, majority=self.survey.has_quorum, has_leader=led, compacting=compacting
        )
        if (member_id := self._reader()) is not None:
            facts = await self._of_member(facts, member_id)
        if compare_cache is not None and facts.kubernetes and facts.majority:
            self.survey = replace(self.survey, cache=await compare_cache())
        if compare_hashes is not None:
            # Last, so that the members' latencies do not include it.
            self.survey = replace(self.survey, hashes=await compare_hashes())
        seen = self.survey.observation
        voters = [each.id for each in seen.voters]
        facts = replace(
            facts,
            differences=self.survey.data.differences or self.survey.hashes.differences,
            checks=tuple(_by_bytes(each, facts) for each in run_checks(self.survey)),
            restarted=tuple(
                each.name
                for each in readings(self.survey)
                if (each.uptime or RECENT_SECONDS) < RECENT_SECONDS
                and 10 * (each.now.put_bytes or 0) < (each.now.in_use or 0)
            ),
            distant_leader=distant_leader(
                self.survey.latest.members, voters, seen.leader, self.survey.reads.values()
            ),
            loads=loads_behind(self.survey),
            slow_disk=slowest_disk(self.survey),
            taken_at=self.survey.latest.at,
            deep=compare_hashes is not None,
            unknown=tuple(self._unknown),
        )
        if member_id is not None and facts.majority and history_stays(facts, self.survey):
            page = self.survey.latest.members.get(member_id)
            facts = await with_roles(facts, self.cluster.client(member_id), page)
        return facts

    async def is_overtaken(self, facts: Facts) -> bool:
        """Whether a rescue has ended since these facts were gathered, so that their sizes are outdated."""
        if AlarmKind.NOSPACE in facts.alarms and facts.majority and (member_id := self._reader()):
            client = self.cluster.client(member_id)
            with suppress(EtcdError):
                alarms = await client.alarms(timeout=_METRICS_SECONDS)
                if all(each.kind is not AlarmKind.NOSPACE for each in alarms):
                    return True
                if facts.ticket_held:
                    return not (await read_tickets(client, timeout=_METRICS_SECONDS)).held
        return False

    async def _link_to(self, member_id: int) -> Link:
        """A member whose reads were slow counts as near by: it must not get more requests at once."""
        client, timed = self.cluster.client(member_id), self.survey.reads.get(member_id)
        if timed is None or not timed.seconds:
            return await Link.to(client)
        if median_low(timed.seconds) - timed.on_the_way > SLOW_SECONDS:
            return Link()
        # Also on loopback, which may be a forwarded port.
        return await Link.measured(client, timed.round_trip)

    async def _of_member(self, facts: Facts, member_id: int) -> Facts:
        client, status = self.cluster.client(member_id), self.survey.observation.status(member_id)
        assert status is not None
        # Before anything slow: a rescue may end meanwhile.
        facts = await self._with_rescue(facts, client)
        link = await self._link_to(member_id)
        self.counting_seconds = link.allow(self.counting_seconds)
        facts = replace(facts, round_trip=link.round_trip)
        # The read needs a majority. A plan under NOSPACE leaves the prediction to the rescue.
        if facts.majority and AlarmKind.NOSPACE not in facts.alarms:
            turns = await read_turns_for_advice(self.cluster, SystemClock().now())
            facts = replace(facts, turns=turns)
        sampler = LeaseSampler(SystemClock(), self.counting_seconds)
        facts = await self._with_leases(facts, sampler)
        metrics = self.survey.latest.members.get(member_id) or MemberMetrics()
        reading = self.keyspace, self.decrypt_for, self.counting_seconds, self._unknown
        contents = ContentsReader(client, status.db_size_in_use, *reading, link)
        facts = await contents.add_to(facts, self.report.history, metrics.put_bytes)
        if facts.kubernetes:
            facts = await self._with_installed(facts, client)
        facts = replace(facts, protected=await self._is_protected(client))
        written, strays = await asyncio.gather(self._written(facts, member_id), self._strays())
        facts = await contents.with_submitters(replace(written, strays=strays))
        if facts.lease_sample:
            facts = await self._with_leases(facts, sampler)
        if AlarmKind.NOSPACE not in facts.alarms:
            return facts
        facts = await self._with_rescue(facts, client)
        why = next_fill_warning(self.survey, may_be_protected=facts.protected is not False)
        return replace(facts, next_fill=why)

    async def _with_installed(self, facts: Facts, client: MemberClient) -> Facts:
        """Add which parts of etcdmaint the Kubernetes of this etcd has."""
        async with self._trying("What gateways have compressed", self.counting_seconds / 2):
            prefix = self.keyspace.root.decode("utf-8", "replace")
            facts = await with_gateways(facts, client, prefix)
        async with self._trying("Whether brakes are installed", self.counting_seconds / 2):
            facts = replace(facts, brake_policy=await has_brake_policy(client, self.keyspace))
            key = self.keyspace.key(_CONNECTIONS)
            defined = await client.range(key, count_only=True, serializable=True)
            return replace(facts, has_operator=bool(defined.count))
        return facts

    def _reader(self) -> int | None:
        """The member that is best to read from, or else the one that has applied most."""
        seen = self.survey.observation
        with suppress(ClusterNotHealthy):
            return choose(seen.members, seen.statuses, seen.metrics).id
        ranked = ((not s.is_learner, s.raft_applied_index, i) for i, _, s in self.survey.answers())
        return best[2] if (best := max(ranked, default=None)) else None

    async def _with_leases(self, facts: Facts, sampler: LeaseSampler) -> Facts:
        """Sample the leases if the leader's defragmentation may be advised. A second call finds renewals."""
        seen = replace(self.survey.observation, metrics=self.survey.latest.members)
        large = any(is_due(each) or each.usage > NEARLY_FULL for each in facts.measured)
        if large and seen.status(seen.leader) and len(facts.voters) > 1 and not facts.alarms:
            async with self._trying("Whether expiring keys have room", self.counting_seconds):
                leader = self.cluster.client(seen.leader)
                if facts.lease_sample:
                    return replace(facts, lease_sample=await sampler.check_renewals(leader))
                prefix = self.keyspace.root.decode("utf-8", "replace")
                return replace(facts, lease_sample=await sampler.sample(leader, seen, prefix))
        return facts

    async def _with_rescue(self, facts: Facts, client: MemberClient) -> Facts:
        """Under NOSPACE, add the signs of a rescue that show now. Those of an earlier call stay."""
        if AlarmKind.NOSPACE not in facts.alarms:
            return facts
        with suppress(EtcdError):
            if facts.majority:
                tickets = await read_tickets(client, timeout=self.counting_seconds)
                facts = replace(facts, held=tickets.left_to_a_person and not tickets.held)
                if tickets.held:
                    return replace(facts, ticket_held=True, rescuing=_TICKET_HELD)
        # Only quota protection writes tickets, and a busy etcd may not answer that read.
        busy = [each.name for each in readings(self.survey) if each.now.is_compacting]
        if busy and facts.just_compacted and not facts.rescuing:
            return replace(facts, rescuing=f"{busy[0]} is dropping all history, as in a rescue.")
        return facts

    async def _is_protected(self, client: MemberClient) -> bool | None:
        if self.protected is None:
            with suppress(EtcdError):
                if (await client.range(TICKETS_KEY, serializable=True)).count:
                    return None  # Tickets outlive the process that wrote them.
        return bool(self.protected)

    async def _strays(self) -> tuple[str, ...]:
        """The given endpoints that no member advertises, and at which none answers."""
        members = {each.id for each in self.cluster.members}

        async def stray(client: MemberClient) -> str:
            with suppress(EtcdError):
                if (await client.status(timeout=_METRICS_SECONDS)).header.member_id in members:
                    return ""
            return client.endpoint.url

        found = await asyncio.gather(*map(stray, self.cluster.other_endpoints(members)))
        return tuple(filter(None, found))

    def _trying(self, what: str, seconds: float) -> AbstractAsyncContextManager[None]:
        return best_effort(self._unknown, what, seconds)

    async def _watched(self, facts: Facts, member_id: int) -> Activity:
        now = TurnoverActivity(SystemClock(), self.keyspace, self.decrypt_for)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(self.watching_seconds):
                    await follow(_OneMember(self.cluster, self.cluster.client(member_id)), now)
        except EtcdmaintError as error:
            self._unknown.append(f"Who writes: {error}.")
            if facts.majority:
                await asyncio.sleep(self.watching_seconds - now.seconds)
        return now

    async def _scrape(self, member_ids: list[int]) -> Scrape:
        seconds = _METRICS_SECONDS
        return await scrape(
            self.cluster, member_ids, now=time.time(), timeout=seconds, longest=seconds
        )

    async def _statuses(self, member_ids: list[int]) -> dict[int, MemberStatus]:
        found = {}

        async def ask(member_id: int) -> None:
            with suppress(EtcdError):
                found[member_id] = await self.cluster.client(member_id).status()

        await asyncio.gather(*map(ask, member_ids))
        return found

    async def _written(self, facts: Facts, member_id: int) -> Facts:
        """Watch the writes and time some reads, between two readings of the metrics.

        The first reading is taken anew, so that our own counting is not taken for the clients' load.
        """
        first = self.survey.latest
        surveyed = {each: told for each, told in self.survey.latest.members.items() if told}
        answering = [each for each, _, _ in self.survey.answers()]
        earlier = await self._scrape([*{*surveyed, *answering}])
        async with asyncio.TaskGroup() as group:
            timing = self.watching_seconds if facts.majority else 0.0
            reads = group.create_task(time_reads(self.cluster, timing))
            now = await self._watched(facts, member_id)
        facts = evidence.with_writers(facts, now)
        latest = await self._scrape([each for each, told in earlier.members.items() if told])
        self.survey = replace(self.survey, earlier=earlier, latest=latest, reads=reads.result())
        seconds = max(latest.at - earlier.at, self.watching_seconds)
        before = earlier.members.get(member_id)
        after = latest.members.get(member_id)
        growth = _grown(before, after) / seconds
        elapsed = max(time.time() - first.at, seconds)
        members = growth_since(self.survey, await self._statuses(answering), elapsed)
        by_status = members[self.survey.observation.name(member_id)]
        file_growth = by_status.file / elapsed
        # The member that has run longest has seen most compactions.
        oldest = min(surveyed, key=lambda each: surveyed[each].process_start or 0, default=0)
        signs = GrowthSigns(
            before=surveyed.get(oldest) or MemberMetrics(),
            after=latest.members.get(oldest) or MemberMetrics(),
            at=first.at,
            in_use_growth=growth,
            file_growth=file_growth,
            live=facts.live or 0,
            old=facts.old or 0,
            kubernetes=facts.kubernetes,
            may_be_protected=facts.protected is not False,
        )
        pace = pace_of(self.report, now, signs)
        full_in, full_by = _deadline(self.report, pace, now.seconds)
        # Without /metrics, only the statuses show the growth.
        measured = MeasuredWrites(seconds=elapsed, put=None, in_use=by_status.in_use)
        if before and after and before.put_bytes is not None and after.put_bytes is not None:
            put = after.put_bytes - before.put_bytes
            measured = MeasuredWrites(seconds=seconds, put=put, in_use=_grown(before, after))
        facts = without_minor_writers(replace(facts, growth=members, pace=pace), now, measured)
        self._unknown += what_was_missed(facts, now)
        held = any(facts.growth_of(each).full_in < HOUR for each in members_with_snapshot(facts))
        if self.report.forecast is None and full_in is None and not (facts.alarms or held):
            self._unknown.append(
                "When etcd will be full: that takes hours of measurements. To see those of the operator, "
                "name etcd only by --connection."
                + (f" {facts.pace.seen}" if facts.pace and facts.pace.history_rate else "")
            )
        full_in = full_in and max(full_in - elapsed, 0)
        return replace(facts, full_in=full_in, full_by=full_by)


def _grown(before: MemberMetrics | None, after: MemberMetrics | None) -> int:
    """The bytes in use that writes have added."""
    if not (before and after and before.in_use and after.in_use):
        return 0
    # What was written just before the survey is committed just after it: that is no growth.
    grown, moving = (
        after.in_use - before.in_use,
        before.proposals_applied != after.proposals_applied,
    )
    return grown if moving and grown > NOISE_BYTES else 0


def _by_bytes(check: Check, facts: Facts) -> Check:
    """Judge a lack of compaction by the bytes of old revisions, which the check itself cannot know."""
    member, old = facts.fullest, facts.old
    if check.name is not CheckName.COMPACTION or not check.has_failed or not member or old is None:
        return check
    if (
        facts.live is not None
        and 10 * max(old, (member.db_size_in_use or 0) // 2 - facts.live) < facts.live
    ):
        return check.name.passed(f"old revisions take only about {format_size(old)}")
    beside_live = (member.db_size_in_use or 0) - (facts.live or 0)
    return replace(check, urgent=check.urgent and 10 * beside_live > (member.quota or 0))
