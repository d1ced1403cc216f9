"""Measures the health of one etcd again and again, and keeps the readings that the checks compare.

A *survey* asks all members for their status, and a `Measurement` is the verdict on a survey. A *scrape* is a
read of the members' /metrics. It costs more, so most surveys reuse the last one.

`EtcdMonitor` in `etcd_monitor.py` owns the connection, and calls `Surveyor.measure` with it. Both ask
`ShiftedPeriods` when their periodic work is due.
"""

from __future__ import annotations

import contextlib
import logging
import math
import zlib
from dataclasses import replace

from etcdmaint.clock import Clock
from etcdmaint.errors import EtcdError, PermissionDenied
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter, voter_clients
from etcdmaint.etcd.target import Target
from etcdmaint.handlers.monitor.scrape_history import ScrapeHistory
from etcdmaint.health.check_result import Check
from etcdmaint.health.compacted import CompactionObserver, compacted_revision_in
from etcdmaint.health.measurement import Measurement, measurement_of
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.outdated import is_scrape_outdated
from etcdmaint.health.restore_detection import RestoreDetector, answers_in
from etcdmaint.health.room.hosts import hosts_of
from etcdmaint.health.survey import Survey, scrape, take_survey
from etcdmaint.kube.targets.pod_hosts import PodHosts


class ShiftedPeriods:
    """Divides time into periods that begin at a different moment for each object, to spread out costly work.

    The shift is a fixed fraction that follows from the object's UID. With a period of 300 s and a shift of
    0.1, the periods begin at 270 s, 570 s and so on.
    """

    def __init__(self, clock: Clock, uid: str) -> None:
        self._clock = clock
        self._shift = zlib.crc32(uid.encode()) / 2**32

    def is_due(self, last: float, period: float) -> bool:
        """Return whether a new period has begun since the monotonic time `last`. 0 is always due."""
        now = self._clock.monotonic()
        return not period or now - last > (now + self._shift * period) % period


# Log lines show this name, and it is the monitor's work that they report.
log = logging.getLogger("etcdmaint.handlers.monitor.etcd_monitor")

HEALTH_READ_TIMEOUT_SECONDS = 2.0
"""The seconds that a health read may take. Its result is reused for half of that time."""


class Surveyor:
    """Takes the surveys of one etcd, and decides when a new scrape or a count of keys is due.

    Both are due every `period` seconds. `timeout` limits each request. Each scrape also updates
    `compaction_observer`, the observer of how far etcd is compacted.

    A scrape also happens without an earlier survey, after `expire_scrape`, and if a survey shows that the last
    one is outdated. A survey's `latest_scrape` is its scrape, and `earlier_scrape` an older one to
    compare that with.
    """

    def __init__(
        self,
        clock: Clock,
        periods: ShiftedPeriods,
        compaction_observer: CompactionObserver,
        *,
        period: float,
        timeout: float,
    ) -> None:
        self._clock = clock
        self._periods = periods
        self._witness = compaction_observer
        self._period = period
        self._timeout = timeout
        self._health_read = _CachedHealthRead(clock)
        self._restore_detector = RestoreDetector()
        # The earlier readings.
        self._survey: Survey | None = None
        self._checks: tuple[Check, ...] = ()
        self._scrapes = ScrapeHistory()
        # What makes the next scrape or count due.
        self._scraped_at = -math.inf
        self._keys_counted_at = -math.inf
        self._compacted_revision = 0
        self._compacted_since_scrape = False

    def expire_scrape(self) -> None:
        """Have the next survey scrape /metrics."""
        self._scraped_at = -math.inf

    def record_compaction(self, revision: int) -> None:
        """Record that history is compacted up to `revision`, which may make the last scrape outdated."""
        self._compacted_since_scrape |= revision > self._compacted_revision
        self._compacted_revision = revision

    def forget_readings(self) -> None:
        """Drop the earlier survey and scrapes, so that the checks do not compare the next ones with them."""
        self._survey = None
        self._scrapes = ScrapeHistory()

    @property
    def observation(self) -> ClusterStatus | None:
        """What the last survey has seen, with the latest /metrics. Most surveys read none themselves."""
        if self._survey is None:
            return None
        return replace(self._survey.observation, metrics=self._survey.latest_scrape.members)

    def forget_if_restored(self, survey: Survey) -> bool:
        """Return whether the survey shows a restore from a backup. If so, drop what was known before."""
        if not self._restore_detector.is_restored(answers_in(survey.observation)):
            return False
        self.forget_readings()
        self._witness.forget()
        return True

    async def measure(
        self, client: ClusterClient, target: Target, compaction_gap: float
    ) -> tuple[Survey, Measurement]:
        """Take one survey, and return it with its verdict. `compaction_gap` is as in `Survey`."""
        if isinstance(target.hosts, PodHosts):
            await target.hosts.refresh(client.members)
        now = self._clock.monotonic()
        survey, has_new_scrape = await self._take_survey(client, target, now)
        if has_new_scrape:
            survey = self._record_scrape(survey, now)
            await self._observe_compaction(client, survey, target.kubernetes_prefix)
        survey = replace(
            survey.with_disks(target),
            compaction_evidence=self._witness.evidence,
            compaction_gap_seconds=compaction_gap,
        )
        previous = self._survey
        self._survey = survey
        # The checks of /metrics need not be computed again for the same scrape and the same members.
        has_same_metrics = (
            not has_new_scrape
            and previous
            and previous.observation.members == survey.observation.members
        )
        measurement = measurement_of(
            survey, reusable_checks=self._checks if has_same_metrics else ()
        )
        measurement.hosts = hosts_of(target, survey.observation)
        self._checks = measurement.checks
        return survey, measurement

    async def _take_survey(
        self, client: ClusterClient, target: Target, now: float
    ) -> tuple[Survey, bool]:
        """Return a new survey, and whether it has a new scrape and not the last one."""
        scrape_due = self._survey is None or self._periods.is_due(self._scraped_at, self._period)
        # Members that differ in their keys stop the compactor. So the measurement must show a difference,
        # and counts the keys every time until the difference is gone.
        members_differ = bool(self._survey and self._survey.data.differences)
        count_due = scrape_due and self._periods.is_due(self._keys_counted_at, self._period)
        count_keys = count_due or members_differ
        if count_keys:
            self._keys_counted_at = now
        survey = await take_survey(
            client,
            self._health_read.error(client, target.kubernetes_prefix),
            now=self._clock.now().timestamp(),
            timeout=self._timeout,
            quota_bytes=target.quota_bytes,
            count_keys=count_keys,
            previous=None if scrape_due else self._survey,
        )
        if scrape_due or not self._is_scrape_outdated(survey):
            return survey, scrape_due
        latest = await scrape(
            client,
            survey.observation.statuses,
            now=self._clock.now().timestamp(),
            timeout=self._timeout,
        )
        return replace(survey, latest_scrape=latest), True

    def _is_scrape_outdated(self, survey: Survey) -> bool:
        """Return whether a restart, defragmentation or compaction has made the last scrape outdated."""
        return self._survey is not None and is_scrape_outdated(
            self._survey, self._checks, survey, was_compacted=self._compacted_since_scrape
        )

    def _record_scrape(self, survey: Survey, now: float) -> Survey:
        """Store the survey's new scrape, and return the survey with an earlier one to compare it with."""
        self._compacted_since_scrape = False
        self._scraped_at = now
        earlier, latest = self._scrapes.add(survey.latest_scrape)
        return replace(survey, latest_scrape=latest, earlier_scrape=earlier)

    async def _observe_compaction(self, client: ClusterClient, survey: Survey, prefix: str) -> None:
        """Find out how far etcd is compacted: from the new scrape, or else by a read at an old revision."""
        revisions = {member_id: status.header.revision for member_id, _, status in survey.answers()}
        if not revisions:
            return
        head = max(revisions.values())
        if (compacted := compacted_revision_in(survey.latest_scrape.members.values())) is not None:
            self._witness.record(compacted, head, survey.latest_scrape.at)
        elif survey.read_error is None:
            try:
                voters = voter_clients(client)
                if answering := [
                    voters[member_id] for member_id in revisions if member_id in voters
                ]:
                    key = _health_key(prefix)
                    await self._witness.poll(answering[0], key, head, survey.latest_scrape.at)
            except PermissionDenied:
                self._witness.forget()
            except EtcdError as error:
                log.debug("cannot see whether etcd is compacted", extra={"error": str(error)})


class _CachedHealthRead:
    """Calls `health_read_error` at most once a second, however often the cluster is measured."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._read_at = -math.inf
        self._error: EtcdError | None = None

    async def error(self, client: ClusterClient, prefix: str) -> EtcdError | None:
        """Return why etcd answers no read, or None if it does."""
        now = self._clock.monotonic()
        if now - self._read_at >= HEALTH_READ_TIMEOUT_SECONDS / 2:
            self._read_at = now
            self._error = await health_read_error(client, prefix)
        return self._error


def _health_key(prefix: str) -> bytes:
    return f"{prefix}/health".encode()


async def health_read_error(client: ClusterClient, prefix: str) -> EtcdError | None:
    """Make one linearizable read, and return why no voter answers it, or None if one does.

    This is kube-apiserver's health check (its factory/etcd3.go). Any voter will do, because one that is being
    defragmented does not answer. A refusal for lack of rights counts as an answer.
    """
    key = _health_key(prefix)
    # Try one voter first: it nearly always answers at once, and each RPC costs an idle operator CPU time.
    with contextlib.suppress(EtcdError):
        first, *others = voter_clients(client).values()
        if others:
            await first.range(key, timeout=HEALTH_READ_TIMEOUT_SECONDS / 8)
            return None
    try:
        await ask_any_voter(
            client, lambda member: member.range(key, timeout=HEALTH_READ_TIMEOUT_SECONDS)
        )
    except PermissionDenied:
        return None
    except EtcdError as error:
        return error
    return None
