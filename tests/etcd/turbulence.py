"""Surveys a cluster under load, while its leader changes, a follower lags and history is compacted."""

import asyncio
import contextlib
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.health.survey import take_survey
from tests.controlplane.gosource import go_program
from tests.controlplane.processes import wait_until
from tests.controlplane.programs import MODULES
from tests.etcd.dialling import seeds

RATE = 2200
"""Writes a second that are sent: changes of leader drop some, and 2,000 should arrive."""


@dataclass
class Outcome:
    surveys: int = 0
    damaged: int = 0
    unchecked: int = 0
    unequal_statuses: int = 0
    largest_lag: int = 0
    leader_changes: int = 0
    writes_per_second: int = 0


@contextlib.contextmanager
def writing(members):
    program = go_program(Path(__file__).with_name("steady_writer.go"), MODULES / "etcd37")
    before = members[0].status().revision
    command = [program, str(RATE), *(member.client_url for member in members)]
    with subprocess.Popen(command, stdin=subprocess.PIPE):
        wait_until(lambda: members[0].status().revision > before + 100, "writes arrive")
        yield


async def _lag(client, member):
    while True:
        member.pause()
        try:
            await asyncio.sleep(0.4)
        finally:
            member.resume()
        # On a busy machine it would fall behind for good, and never be compared.
        with contextlib.suppress(EtcdError):
            await client.client(member.id).range(b"any")
        await asyncio.sleep(1)


async def _move_and_compact(client, members, outcome):
    revision = 1
    while True:
        with contextlib.suppress(EtcdError):
            status = await client.client(members[0].id).status()
            target = next(member.id for member in members if member.id != status.leader)
            await client.client(status.leader).move_leader(
                target, timeout=2, last_check=lambda: None
            )
            outcome.leader_changes += 1
            older, revision = revision, status.header.revision
            await client.client(target).compact(older, timeout=2)
        await asyncio.sleep(3)


async def survey_under_load(cluster, surveys):
    """Take at least so many surveys, and go on until the leader has changed. The last member lags."""
    *steady, lagging = cluster.members
    outcome = Outcome()
    with writing(steady):
        async with (
            await ClusterClient.connect(Target(seeds=seeds(cluster)), timeout=20) as client,
            asyncio.TaskGroup() as group,
        ):
            began, revision = time.monotonic(), steady[0].status().revision
            lag = group.create_task(_lag(client, lagging))
            moves = group.create_task(_move_and_compact(client, steady, outcome))
            while outcome.surveys < surveys or not outcome.leader_changes:
                found = await take_survey(
                    client,
                    asyncio.sleep(0),
                    now=time.time(),
                    timeout=10,
                    count_keys=True,
                    quota_bytes=None,
                )
                revisions = [status.header.revision for _, _, status in found.answers()]
                outcome.surveys += 1
                outcome.damaged += bool(found.data.differences)
                outcome.unchecked += bool(found.data.unchecked)
                outcome.unequal_statuses += len(set(revisions)) > 1
                outcome.largest_lag = max(outcome.largest_lag, max(revisions) - min(revisions))
                await asyncio.sleep(0.1)
            written = steady[0].status().revision - revision
            outcome.writes_per_second = round(written / (time.monotonic() - began))
            lag.cancel()
            moves.cancel()
    return outcome
