"""Gathers the `DiagnosisFacts` of a diagnosis from a running etcd. It changes nothing.

The command `diagnose` first takes a *survey*: every member's status and /metrics. `Examination.facts` then
measures what one member stores, watches the writes for some seconds, and runs the health checks on the result.
A measurement that fails or takes too long is listed in `DiagnosisFacts.unknown`, and the others go on.
`conclusions.py` turns the facts into findings.

A *rescue* compacts and defragments a full etcd, and disarms its alarm NOSPACE. *Quota protection* compacts
early, and rescues by itself. A *brake* makes the API server deny new objects of one resource for a while. A
*gateway* is the proxy that compresses values between an API server and etcd.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import dataclass, field, replace
from statistics import median_low

from etcdmaint.api.names import ETCDMAINT_GROUP
from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import Location
from etcdmaint.defrag.locking.tickets import TICKETS_KEY, read_tickets
from etcdmaint.defrag.member.turns import read_turns_for_advice
from etcdmaint.diagnosis.analysis.missed_writes import (
    MeasuredWrites,
    what_was_missed,
    without_minor_writers,
)
from etcdmaint.diagnosis.analysis.snapshots import members_with_snapshot
from etcdmaint.diagnosis.analysis.time_left import time_left
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.findings.fragmentation import is_due_for_defrag
from etcdmaint.diagnosis.findings.gateways import with_gateways
from etcdmaint.diagnosis.findings.overload import loads_behind
from etcdmaint.diagnosis.measuring import counts as evidence
from etcdmaint.diagnosis.measuring.compactor import history_stays, with_roles
from etcdmaint.diagnosis.measuring.contents import ContentsReader, best_effort
from etcdmaint.diagnosis.model.growth import NOISE_BYTES, growth_since
from etcdmaint.diagnosis.model.pace import (
    HOUR,
    GrowthSigns,
    TurnoverActivity,
    estimate_growth_rates,
)
from etcdmaint.diagnosis.remedies.brake import has_brake_policy
from etcdmaint.diagnosis.remedies.writers import describe_refill_risk
from etcdmaint.diagnosis.summary import ClusterSummary
from etcdmaint.errors import ClusterNotHealthy, EtcdError, EtcdmaintError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.check_result import Check, CheckName
from etcdmaint.health.checks.checklist import run_checks
from etcdmaint.health.checks.latency import slowest_disk
from etcdmaint.health.checks.performance import RECENT_SECONDS
from etcdmaint.health.checks.readings import readings
from etcdmaint.health.checks.symptoms import ENOUGH_READS, SLOW_SECONDS
from etcdmaint.health.consistency import Comparison
from etcdmaint.health.leadership.distance import distant_leader
from etcdmaint.health.leadership.lease_sample import LeaseSampler
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE
from etcdmaint.health.survey import Scrape, Survey, scrape
from etcdmaint.health.timed_reads import READ_INTERVAL_SECONDS, time_member, time_reads
from etcdmaint.quantities import format_size
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.source import ReaderSource, choose
from etcdmaint.storage.writes.activity import WriteActivity, follow
from etcdmaint.task_group import TaskGroup

# An overloaded member is slow to give the metrics that show it.
_METRICS_SECONDS = 4.0
# Under NOSPACE nobody writes, and the watch only has to time enough reads.
_WATCH_WHEN_FULL = 1.25
# So many reads, so many seconds apart, show whether the member struggles.
_FIRST_READS = 3
_FIRST_READS_EVERY = 0.02
_TICKET_HELD = "Another client holds the lock that a rescue takes."
_CONNECTION_CRD = Location(
    "apiextensions.k8s.io", "customresourcedefinitions", "", f"etcdconnections.{ETCDMAINT_GROUP}"
)


class _OneMember(ReaderSource):
    """Always reads from the same member, so that no time of a short watch goes into choosing one."""

    def __init__(self, cluster: ClusterClient, client: MemberClient) -> None:
        super().__init__(cluster)
        self._client = client

    async def reader(self) -> RangeReader:
        return RangeReader(self._client)


@dataclass(slots=True)
class Examination:
    """Measures what a surveyed cluster stores and who writes, within the given seconds.

    `counting_seconds` limits each count on a member near by. For a distant one, the network's time is added.
    `watching_seconds` is how long the writes are watched, unless etcd is full. `survey` is updated with the
    later readings.
    """

    cluster: ClusterClient
    survey: Survey
    report: ClusterSummary
    object_reader: ObjectReader
    counting_seconds: float
    watching_seconds: float
    _unknown: list[str] = field(default_factory=list)
    protected: bool | None = None
    """Whether quota protection is on; None if that is not known."""
    target: Target = field(default_factory=lambda: Target(seeds=()))
    """What is known of the members' hosts."""
    exits_when_full: bool = False
    """Whether the members' processes exit on a full etcd. Only a whole watch may show that."""

    async def facts(
        self,
        compare_hashes: Callable[[], Awaitable[Comparison]] | None,
        compare_cache: Callable[[], Awaitable[Comparison]],
    ) -> DiagnosisFacts:
        """Return what could be measured. What could not is listed in `DiagnosisFacts.unknown`.

        `compare_hashes` compares the members' checksums, and `compare_cache` the API server's cache with etcd.
        """
        has_leader = any(status.leader for _, _, status in self.survey.answers())
        facts = evidence.facts_from_summary(self.report)
        compacting = frozenset(
            each.name for each in readings(self.survey) if each.latest_metrics.is_compacting
        )
        facts = replace(
            facts,
            quorum_read_succeeded=self.survey.has_quorum,
            has_leader=has_leader,
            compacting=compacting,
        )
        if (member_id := self._member_to_read()) is not None:
            facts = await self._measure_member(facts, member_id)
        if facts.is_kubernetes and facts.quorum_read_succeeded:
            self.survey = replace(self.survey, cache=await compare_cache())
        if compare_hashes is not None:
            # Last, so that the members' latencies do not include it.
            self.survey = replace(self.survey, hash_comparison=await compare_hashes())
        observation = self.survey.observation
        voters = [each.id for each in observation.voters]
        facts = replace(
            facts,
            differences=self.survey.data.differences or self.survey.hash_comparison.differences,
            checks=tuple(_judge_by_old_bytes(each, facts) for each in run_checks(self.survey)),
            # Members that have started in the last 15 minutes, and whose writes since are under a tenth of
            # their size in use.
            just_restarted_members=tuple(
                each.name
                for each in readings(self.survey)
                if (each.uptime or RECENT_SECONDS) < RECENT_SECONDS
                and 10 * (each.latest_metrics.put_bytes or 0)
                < (each.latest_metrics.db_size_in_use or 0)
            ),
            distant_leader=distant_leader(
                self.survey.latest_scrape.members,
                voters,
                observation.leader,
                self.survey.reads.values(),
            ),
            loads=loads_behind(self.survey),
            slow_disk=slowest_disk(self.survey),
            deep=compare_hashes is not None,
            unknown=tuple(self._unknown),
        )
        # Old revisions are not being compacted, so find out whether a missing role in etcd is the reason.
        if (
            member_id is not None
            and facts.quorum_read_succeeded
            and history_stays(facts, self.survey)
        ):
            metrics = self.survey.latest_scrape.members.get(member_id)
            facts = await with_roles(facts, self.cluster.client(member_id), metrics)
        return facts

    async def is_overtaken(self, facts: DiagnosisFacts) -> bool:
        """Return whether a rescue has ended since these facts were gathered, so that they are outdated."""
        if (
            AlarmKind.NOSPACE in facts.alarms
            and facts.quorum_read_succeeded
            and (member_id := self._member_to_read())
        ):
            client = self.cluster.client(member_id)
            with suppress(EtcdError):
                alarms = await client.alarms(timeout=_METRICS_SECONDS)
                if all(each.kind is not AlarmKind.NOSPACE for each in alarms):
                    return True
                if facts.rescue_lock_is_held:
                    return not (await read_tickets(client, timeout=_METRICS_SECONDS)).held
        return False

    async def _measure_member(self, facts: DiagnosisFacts, member_id: int) -> DiagnosisFacts:
        """Add all that is read from one member: its contents, the writes, and the state of etcdmaint there."""
        client = self.cluster.client(member_id)
        status = self.survey.observation.status(member_id)
        assert status is not None
        # Before anything slow: a rescue may end meanwhile.
        facts = await self._with_rescue_signs(facts, client)
        link = (
            await _link_to(client)
            if facts.quorum_read_succeeded
            else await RequestPipeline.for_member(client)
        )
        self.counting_seconds = link.time_limit_for(self.counting_seconds)
        facts = replace(facts, round_trip=link.round_trip_seconds)
        # The read needs a majority. A plan under NOSPACE leaves the prediction to the rescue.
        if facts.quorum_read_succeeded and AlarmKind.NOSPACE not in facts.alarms:
            turns = await read_turns_for_advice(self.cluster, SystemClock().now())
            facts = replace(facts, turns=turns)
        sampler = LeaseSampler(SystemClock(), self.counting_seconds)
        facts = await self._with_leases(facts, sampler)
        metrics = self.survey.latest_scrape.members.get(member_id) or MemberMetrics()
        contents = ContentsReader(
            client,
            status.db_size_in_use,
            self.object_reader,
            self.counting_seconds,
            self._unknown,
            link,
        )
        facts = await contents.add_to(facts, self.report.history, metrics.put_bytes)
        if facts.is_kubernetes:
            facts = await self._with_installed(facts, client)
        facts = replace(facts, has_quota_protection=await self._is_protected(client))
        every = READ_INTERVAL_SECONDS
        if AlarmKind.NOSPACE in facts.alarms and not self.exits_when_full:
            self.watching_seconds = min(self.watching_seconds, _WATCH_WHEN_FULL)
            every = _WATCH_WHEN_FULL / ENOUGH_READS
        written, strays = await asyncio.gather(
            self._with_writes(facts, member_id, every), self._stray_endpoints()
        )
        facts = await contents.with_submitters(replace(written, stray_endpoints=strays))
        # Some seconds have passed, so a second reading shows which leases are renewed.
        if facts.lease_sample:
            facts = await self._with_leases(facts, sampler)
        if AlarmKind.NOSPACE not in facts.alarms:
            return facts
        facts = await self._with_rescue_signs(facts, client)
        why = describe_refill_risk(self.survey, self.target, facts.history_bytes or 0)
        return replace(facts, refill_risk=why)

    async def _with_installed(self, facts: DiagnosisFacts, client: MemberClient) -> DiagnosisFacts:
        """Add which parts of etcdmaint the Kubernetes of this etcd has."""
        keyspace = self.object_reader.keyspace
        async with self._best_effort("What gateways have compressed", self.counting_seconds / 2):
            prefix = keyspace.root.decode("utf-8", "replace")
            facts = await with_gateways(facts, client, prefix)
        async with self._best_effort("Whether brakes are installed", self.counting_seconds / 2):
            facts = replace(facts, has_brake_policy=await has_brake_policy(client, keyspace))
            key = keyspace.key(_CONNECTION_CRD)
            defined = await client.range(key, count_only=True, serializable=True)
            return replace(facts, has_operator=bool(defined.count))
        return facts

    def _member_to_read(self) -> int | None:
        """Return the ID of the member that is best to read from; None if none answers.

        If none qualifies, take the one that has applied most, and a voter before a learner.
        """
        observation = self.survey.observation
        with suppress(ClusterNotHealthy):
            # `choose` raises if no member is healthy enough.
            return choose(observation.members, observation.statuses, observation.metrics).id
        ranked = ((not s.is_learner, s.raft_applied_index, i) for i, _, s in self.survey.answers())
        return best[2] if (best := max(ranked, default=None)) else None

    async def _with_leases(self, facts: DiagnosisFacts, sampler: LeaseSampler) -> DiagnosisFacts:
        """Sample the leases if the leader's defragmentation may be advised. A second call finds renewals."""
        observation = replace(self.survey.observation, metrics=self.survey.latest_scrape.members)
        may_be_defragmented = any(
            is_due_for_defrag(each) or each.usage > NEARLY_FULL_SHARE
            for each in facts.members_with_sizes
        )
        if (
            may_be_defragmented
            and observation.status(observation.leader)
            and len(facts.voters) > 1
            and not facts.alarms
        ):
            async with self._best_effort("Whether expiring keys have room", self.counting_seconds):
                leader = self.cluster.client(observation.leader)
                if facts.lease_sample:
                    return replace(facts, lease_sample=await sampler.check_renewals(leader))
                prefix = self.object_reader.keyspace.root.decode("utf-8", "replace")
                return replace(
                    facts, lease_sample=await sampler.sample(leader, observation, prefix)
                )
        return facts

    async def _with_rescue_signs(
        self, facts: DiagnosisFacts, client: MemberClient
    ) -> DiagnosisFacts:
        """Under NOSPACE, add the signs that a rescue is running. Those of an earlier call stay.

        A *ticket* is a key, written in advance, that replaces the lock while etcd refuses writes.
        """
        if AlarmKind.NOSPACE not in facts.alarms:
            return facts
        with suppress(EtcdError):
            if facts.quorum_read_succeeded:
                tickets = await read_tickets(client, timeout=self.counting_seconds)
                # `facts.held`: quota protection is on hold, and leaves the rescue to a person. `tickets.held`
                # is something else: a client has the lock now.
                facts = replace(
                    facts, protection_is_on_hold=tickets.hold_is_recorded and not tickets.held
                )
                if tickets.held:
                    return replace(
                        facts, rescue_lock_is_held=True, sign_of_running_rescue=_TICKET_HELD
                    )
        # Only quota protection writes tickets, and a busy etcd may not answer that read.
        busy = [each.name for each in readings(self.survey) if each.latest_metrics.is_compacting]
        if busy and facts.just_compacted and not facts.sign_of_running_rescue:
            return replace(
                facts, sign_of_running_rescue=f"{busy[0]} is dropping all history, as in a rescue."
            )
        return facts

    async def _is_protected(self, client: MemberClient) -> bool | None:
        """Return whether quota protection is on; None if only its tickets show that it has run here."""
        if self.protected is None:
            with suppress(EtcdError):
                if (await client.range(TICKETS_KEY, serializable=True)).count:
                    return None  # Tickets outlive the process that wrote them.
        return bool(self.protected)

    async def _stray_endpoints(self) -> tuple[str, ...]:
        """Return the given endpoints that no member advertises, and at which no member answers."""
        members = {each.id for each in self.cluster.members}

        async def stray(client: MemberClient) -> str:
            with suppress(EtcdError):
                if (await client.status(timeout=_METRICS_SECONDS)).header.member_id in members:
                    return ""
            return client.endpoint.url

        urls = await asyncio.gather(*map(stray, self.cluster.clients_of_unmatched_seeds(members)))
        return tuple(filter(None, urls))

    def _best_effort(self, what: str, seconds: float) -> AbstractAsyncContextManager[None]:
        return best_effort(self._unknown, what, seconds)

    async def _watch_writes(self, facts: DiagnosisFacts, member_id: int) -> WriteActivity:
        """Watch the writes for `watching_seconds`. A failure is listed as unknown, and the rest is kept."""
        activity = TurnoverActivity(SystemClock(), self.object_reader)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(self.watching_seconds):
                    await follow(_OneMember(self.cluster, self.cluster.client(member_id)), activity)
        except EtcdmaintError as error:
            self._unknown.append(f"Who writes: {error}.")
            if facts.quorum_read_succeeded:
                # Still wait, so that the metrics around the watch show the growth.
                await asyncio.sleep(self.watching_seconds - activity.seconds)
        return activity

    async def _scrape(self, member_ids: list[int]) -> Scrape:
        seconds = _METRICS_SECONDS
        return await scrape(
            self.cluster, member_ids, now=time.time(), timeout=seconds, longest=seconds
        )

    async def _statuses(self, member_ids: list[int]) -> dict[int, MemberStatus]:
        statuses = {}

        async def ask(member_id: int) -> None:
            with suppress(EtcdError):
                statuses[member_id] = await self.cluster.client(member_id).status()

        await asyncio.gather(*map(ask, member_ids))
        return statuses

    async def _with_writes(
        self, facts: DiagnosisFacts, member_id: int, every: float
    ) -> DiagnosisFacts:
        """Add the writers, the growth and the time until etcd is full, and update `survey`.

        The writes are watched, and a read is timed `every` so many seconds, between two readings of the
        metrics. The first reading is taken anew, so that our own counting is not taken for the clients' load.
        """
        survey_scrape = self.survey.latest_scrape
        surveyed = {
            each: metrics for each, metrics in self.survey.latest_scrape.members.items() if metrics
        }
        answering = [each for each, _, _ in self.survey.answers()]
        earlier = await self._scrape([*{*surveyed, *answering}])
        async with TaskGroup() as group:
            timing = self.watching_seconds if facts.quorum_read_succeeded else 0.0
            reads = group.create_task(time_reads(self.cluster, timing, every))
            activity = await self._watch_writes(facts, member_id)
        facts = evidence.with_writers(facts, activity)
        latest = await self._scrape([each for each, metrics in earlier.members.items() if metrics])
        self.survey = replace(
            self.survey, earlier_scrape=earlier, latest_scrape=latest, reads=reads.result()
        )
        seconds = max(latest.at - earlier.at, self.watching_seconds)
        before = earlier.members.get(member_id)
        after = latest.members.get(member_id)
        growth = _in_use_growth(before, after) / seconds
        elapsed = max(time.time() - survey_scrape.at, seconds)
        growth_by_member = growth_since(self.survey, await self._statuses(answering), elapsed)
        by_status = growth_by_member[self.survey.observation.name(member_id)]
        file_growth = by_status.file / elapsed
        # The member that has run longest has seen most compactions.
        oldest = min(
            surveyed, key=lambda each: surveyed[each].process_start_unix_time or 0, default=0
        )
        signs = GrowthSigns(
            before=surveyed.get(oldest) or MemberMetrics(),
            after=latest.members.get(oldest) or MemberMetrics(),
            at=survey_scrape.at,
            in_use_growth=growth,
            file_growth=file_growth,
            live=facts.live_bytes or 0,
            old=facts.history_bytes or 0,
            kubernetes=facts.is_kubernetes,
            may_be_protected=facts.has_quota_protection is not False,
        )
        pace = estimate_growth_rates(self.report, activity, signs)
        full_in, full_by = time_left(self.report, pace, activity.seconds)
        # Without /metrics, only the statuses show the growth.
        measured = MeasuredWrites(
            seconds=elapsed, put_bytes=None, in_use_growth_bytes=by_status.in_use
        )
        if before and after and before.put_bytes is not None and after.put_bytes is not None:
            put = after.put_bytes - before.put_bytes
            measured = MeasuredWrites(
                seconds=seconds, put_bytes=put, in_use_growth_bytes=_in_use_growth(before, after)
            )
        facts = without_minor_writers(
            replace(facts, growth=growth_by_member, growth_rates=pace), activity, measured
        )
        self._unknown += what_was_missed(facts, activity)
        snapshot_fills_etcd = any(
            facts.growth_of(each).seconds_until_full < HOUR for each in members_with_snapshot(facts)
        )
        if (
            self.report.forecast is None
            and full_in is None
            and not (facts.alarms or snapshot_fills_etcd)
        ):
            self._unknown.append(
                "When etcd will be full: that takes hours of measurements. To see those of the operator, "
                "name etcd only by --connection."
                + (
                    f" {facts.growth_rates.description}"
                    if facts.growth_rates and facts.growth_rates.history_bytes_per_second
                    else ""
                )
            )
        full_in = full_in and max(full_in - elapsed, 0)
        return replace(facts, seconds_until_full=full_in, forecast_basis=full_by)


async def _link_to(client: MemberClient) -> RequestPipeline:
    """Return the link to a member, whose round trip decides how many requests are sent at once.

    A member whose reads are slow counts as near by: it must not get more requests at once. The reads need a
    majority.
    """
    timed = await time_member(client, _FIRST_READS, _FIRST_READS_EVERY)
    if not timed.seconds:
        return await RequestPipeline.for_member(client)
    # Without the network's part (`network_seconds`), this is the time that the member itself took.
    if median_low(timed.seconds) - timed.network_seconds > SLOW_SECONDS:
        return RequestPipeline()
    # Also on loopback, which may be a forwarded port.
    return RequestPipeline(timed.round_trip)


def _in_use_growth(before: MemberMetrics | None, after: MemberMetrics | None) -> int:
    """Return the bytes by which writes have grown the size in use; 0 if that is unknown or only noise."""
    if not (before and after and before.db_size_in_use and after.db_size_in_use):
        return 0
    # What was written just before the survey is committed just after it: that is no growth.
    grown = after.db_size_in_use - before.db_size_in_use
    moving = before.proposals_applied != after.proposals_applied
    return grown if moving and grown > NOISE_BYTES else 0


def _judge_by_old_bytes(check: Check, facts: DiagnosisFacts) -> Check:
    """Judge a failed compaction check again by the bytes of old revisions, which the check cannot know.

    It passes if they take under a tenth of the live data, unless live data explains too little of the size in
    use. It stays urgent only if what is in use apart from live data takes over a tenth of the quota. Any other
    check is returned as it is.
    """
    member = facts.fullest
    old = facts.history_bytes
    if check.name is not CheckName.COMPACTION or not check.has_failed or not member or old is None:
        return check
    non_live_bytes = (member.db_size_in_use or 0) - (facts.live_bytes or 0)
    if facts.history_omits_deleted_keys:
        old = max(old, non_live_bytes)
    if (
        facts.live_bytes is not None
        # The second term allows for half-empty pages: only half of the size in use must be explained.
        and 10 * max(old, (member.db_size_in_use or 0) // 2 - facts.live_bytes) < facts.live_bytes
    ):
        return check.name.passed(f"old revisions take only about {format_size(old)}")
    return replace(check, urgent=check.urgent and 10 * non_live_bytes > (member.quota or 0))
