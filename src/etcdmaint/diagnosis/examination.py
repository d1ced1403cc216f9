"""Gathers the facts of a diagnosis, from a cluster. It changes nothing."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace

from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import Keyspace
from etcdmaint.compression.stored_value import Decrypt
from etcdmaint.defrag._locking.tickets import TICKETS_KEY, read_tickets
from etcdmaint.diagnosis import evidence
from etcdmaint.diagnosis._growth import NOISE_BYTES, growth_since
from etcdmaint.diagnosis._pace import HOUR, Signs, Watch, pace_of
from etcdmaint.diagnosis._snapshots import holders
from etcdmaint.diagnosis._writers import next_fill
from etcdmaint.diagnosis.brake import has_brake_policy
from etcdmaint.diagnosis.findings import Facts
from etcdmaint.diagnosis.fragmentation import is_due
from etcdmaint.diagnosis.gateways import with_gateways
from etcdmaint.diagnosis.overload import loads_behind
from etcdmaint.diagnosis.summary import ClusterSummary
from etcdmaint.diagnosis.time_left import _deadline
from etcdmaint.errors import ClusterNotHealthy, EtcdError, EtcdmaintError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health._distance import distant_leader
from etcdmaint.health._lease_sample import LeaseSampler
from etcdmaint.health.checks import run_checks
from etcdmaint.health.consistency import Comparison
from etcdmaint.health.performance import RECENT_SECONDS
from etcdmaint.health.quota import NEARLY_FULL
from etcdmaint.health.readings import readings
from etcdmaint.health.result import Check, CheckName
from etcdmaint.health.survey import Scrape, Survey, scrape
from etcdmaint.health.timed_reads import time_reads
from etcdmaint.quantities import format_size
from etcdmaint.storage.account import LEASE_BYTES, LEASES, may_hold_leases
from etcdmaint.storage.activity import Activity, follow
from etcdmaint.storage.inventory import Inventory
from etcdmaint.storage.source import ClusterSource, choose

# An overloaded member is slow to give the metrics that show it.
_METRICS_SECONDS = 4.0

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
    """Looks at what a surveyed cluster stores and who writes, within the given seconds."""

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
            sampler = LeaseSampler(SystemClock(), self.counting_seconds)
            facts = await self._with_leases(facts, sampler)
            facts, client = await self._stored(facts, member_id), self.cluster.client(member_id)
            if facts.kubernetes:
                async with self._trying("What gateways have compressed", self.counting_seconds / 2):
                    prefix = self.keyspace.root.decode("utf-8", "replace")
                    facts = await with_gateways(facts, client, prefix)
                async with self._trying("Whether brakes are installed", self.counting_seconds / 2):
                    installed = await has_brake_policy(client, self.keyspace)
                    facts = replace(facts, brake_policy=installed)
            facts = replace(facts, protected=await self._is_protected(client))
            written, strays = await asyncio.gather(self._written(facts, member_id), self._strays())
            facts = replace(written, strays=strays)
            if facts.lease_sample:
                facts = await self._with_leases(facts, sampler)
            if AlarmKind.NOSPACE in facts.alarms:
                facts = await self._before_rescue(facts, client)
        if compare_cache is not None and facts.kubernetes and facts.majority:
            self.survey = replace(self.survey, cache=await compare_cache())
        if compare_hashes is not None:
            # Last, so that the members' latencies do not include it.
            self.survey = replace(self.survey, hashes=await compare_hashes())
        seen = self.survey.observation
        voters = [each.id for each in seen.voters]
        return replace(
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
            deep=compare_hashes is not None,
            unknown=tuple(self._unknown),
        )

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
                    return replace(facts, lease_sample=await sampler.look_again(leader))
                prefix = self.keyspace.root.decode("utf-8", "replace")
                return replace(facts, lease_sample=await sampler.sample(leader, seen, prefix))
        return facts

    async def _before_rescue(self, facts: Facts, client: MemberClient) -> Facts:
        """Add whether a rescue may be running, and whether the members bear what it lets in."""
        why = next_fill(self.survey, may_be_protected=facts.protected is not False)
        facts = replace(facts, next_fill=why)
        with suppress(EtcdError):
            if facts.majority and (await read_tickets(client, timeout=_METRICS_SECONDS)).held:
                return replace(facts, ticket_held=True)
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

    @asynccontextmanager
    async def _trying(self, what: str, seconds: float) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(seconds):
                yield
        except (EtcdmaintError, TimeoutError) as error:
            self._unknown.append(f"{what}: {str(error) or f'it takes more than {seconds:g} s'}.")

    async def _stored(self, facts: Facts, member_id: int) -> Facts:
        client, status = self.cluster.client(member_id), self.survey.observation.status(member_id)
        assert status is not None
        in_use = status.db_size_in_use
        found = Inventory(client, in_use, self.keyspace, self.decrypt_for)
        async with self._trying(
            "What fills etcd (`storage scan` counts it)", self.counting_seconds
        ):
            await found.count_live()
            facts = _with_inventory(facts, found)
        if facts.live is None or (history := self.report.history) is None:
            return facts
        async with self._trying("Whose the old revisions are", self.counting_seconds / 2):
            await found.count_old(history.compacted_revision, history.revision)
        if found.estimated and 3 * (in_use - facts.live - found.old_bytes) > in_use:
            async with self._trying("Whether a few values are large", self.counting_seconds / 2):
                await found.recount_live()
                facts = _with_inventory(facts, found)
        if facts.largest and facts.fullest and facts.fullest.usage > NEARLY_FULL:
            async with self._trying(
                "Whether the largest objects can be deleted", self.counting_seconds / 2
            ):
                resource = facts.largest[0].resource
                stuck = await found.picks.orphaned(client, resource) or found.picks.held(resource)
                facts = replace(facts, undeletable=stuck)
        live = found.live_size.likely
        rest = max(in_use - live, 0)
        old = attributed = min(found.old_bytes, rest)
        metrics = self.survey.latest.members.get(member_id)
        if metrics and metrics.put_bytes and not history.compacted_revision and not found.estimated:
            # Everything that was ever written is still there.
            old = max(old, min(metrics.put_bytes - live, rest))
        if 2 * attributed > old:
            rewritten = evidence.of_old(found.old, attributed, self.keyspace, self.decrypt_for)
            rewritten = tuple(replace(each, sampled=found.old_sampled) for each in rewritten)
            facts = replace(facts, rewritten=rewritten)
        if may_hold_leases(in_use, live):
            async with self._trying("How many leases there are", self.counting_seconds / 2):
                leases = await client.lease_count(timeout=self.counting_seconds)
                facts = replace(facts, leases=leases, other={LEASES: leases * LEASE_BYTES})
        return replace(facts, old=old)

    async def _watched(self, facts: Facts, member_id: int) -> Activity:
        now = Watch(SystemClock(), self.keyspace, self.decrypt_for)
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
        before, after, grown = earlier.members.get(member_id), latest.members.get(member_id), 0
        if before and after and before.in_use and after.in_use:
            grown = after.in_use - before.in_use
        seconds = max(latest.at - earlier.at, self.watching_seconds)
        # What was written just before the survey is committed just after it: that is no growth.
        moving = before and after and before.proposals_applied != after.proposals_applied
        growth = grown / seconds if moving and grown > NOISE_BYTES else 0.0
        elapsed = max(time.time() - first.at, seconds)
        members = growth_since(self.survey, await self._statuses(answering), elapsed)
        file_growth = members[self.survey.observation.name(member_id)].file / elapsed
        # The member that has run longest has seen most compactions.
        oldest = min(surveyed, key=lambda each: surveyed[each].process_start or 0, default=0)
        signs = Signs(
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
        facts = replace(facts, growth=members)
        held = any(facts.growth_of(each).full_in < HOUR for each in holders(facts))
        if self.report.forecast is None and full_in is None and not (facts.alarms or held):
            self._unknown.append(
                "When etcd will be full: that takes hours of measurements. --connection shows those of the "
                "operator." + (f" {pace.seen}" if pace and pace.history_rate else "")
            )
        full_in = full_in and max(full_in - elapsed, 0)
        return replace(facts, pace=pace, full_in=full_in, full_by=full_by)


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


def _with_inventory(facts: Facts, found: Inventory) -> Facts:
    facts = evidence.with_live(facts, found.live, found.samples, found.live_size)
    return replace(facts, estimated=found.estimated)
