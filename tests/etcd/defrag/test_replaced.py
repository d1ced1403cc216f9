"""A run on three real members, of which some are restored under another cluster ID during a defragmentation."""

import asyncio
from contextlib import ExitStack
from dataclasses import replace

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.defrag.cluster.replacement import _ask
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.defrag.run import Timing
from etcdmaint.defrag.runner import Runner
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.reachability import UnreachableReason
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access, Login
from etcdmaint.etcd.transport.calls import MemberIdentity
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.protection.dependencies import rescue_dependencies

pytestmark = pytest.mark.etcd


class StalledRun:
    """The environment and the recorder of a run whose first defragmentation does not end."""

    def __init__(self, cluster, stack):
        self.cluster = cluster
        self.stack = stack
        self.target = Target(seeds=tuple(map(Endpoint.parse, cluster.client_urls)))
        self.member = None
        self.reasons = []
        self.looks = 0

    async def run(self):
        timing = Timing(queue_interval=0.1, longest_retry_interval=0.5)
        deps = rescue_dependencies(self, self, SystemClock(), asyncio.Event(), timing)
        request = replace(
            deps.request, rule=DefragRule(all=True), uid="run", wait_limit_seconds=30.0
        )
        return await Runner(replace(deps, request=request)).run()

    def is_defragmenting(self):
        return self.member is not None and "starting defragment" in self.member.log_text()

    async def look(self):
        self.looks += 1
        return self.target

    async def probes(self, *_):
        return Probes()

    async def record(self, state):
        self.reasons.append(state.reason)

    def event(self, *_):
        pass

    def turn(self, turn):
        if self.member is None:
            self.member = next(each for each in self.cluster.members if each.name == turn.row.name)
            self.stack.enter_context(self.cluster.hold_snapshot(self.member))


async def until(condition):
    async with asyncio.timeout(90):
        while not condition():  # noqa: ASYNC110 - there is no event for a member's log
            await asyncio.sleep(0.05)


@pytest.fixture
def backup(tmp_path):
    return tmp_path / "backup.db"


@pytest.fixture
async def stalled(etcd_cluster_factory, backup):
    """The run, with its `task`, once a member defragments."""
    cluster = etcd_cluster_factory(size=3)
    cluster.etcdctl("snapshot", "save", str(backup), member=cluster.members[0])
    cluster.fill(bytes_live=12 << 20, value_size=100_000, compact=False)
    with ExitStack() as stack:
        run = StalledRun(cluster, stack)
        run.task = asyncio.create_task(run.run())
        await until(lambda: run.task.done() or run.is_defragmenting())
        assert not run.task.done(), run.task.result()
        yield run
        run.task.cancel()
        await asyncio.wait([run.task])


async def restore(run, backup, members):
    token = "--initial-cluster-token=restored"
    await asyncio.to_thread(run.cluster.restore, backup, token, members=members)


async def require_end(run):
    state = (await asyncio.wait_for(run.task, 120)).state
    assert state.reason == "OutcomeUnknown"
    assert f"another etcd has replaced the cluster of member {run.member.name}" in state.message


async def test_a_run_ends_once_all_members_are_restored(stalled, backup):
    await restore(stalled, backup, stalled.cluster.members)
    await require_end(stalled)


async def test_a_run_ends_beside_one_restored_member_only_once_the_others_have_stopped(
    stalled, backup
):
    restored, other = (each for each in stalled.cluster.members if each is not stalled.member)
    other.kill()
    stalled.member.pause()
    await restore(stalled, backup, [restored])
    await until(lambda: "WaitingForMember" in stalled.reasons)
    # Each attempt to ask the member looks at the target once, so two whole attempts have then failed.
    looks = stalled.looks
    await until(lambda: stalled.looks >= looks + 3 or stalled.task.done())
    assert not stalled.task.done()
    stalled.member.kill()
    await require_end(stalled)


async def test_with_a_password_the_probe_keeps_a_member_whose_login_waits(etcd_cluster_factory):
    """A member answers no login while it defragments. A frozen one does not even accept a connection."""
    cluster = etcd_cluster_factory(size=1)
    (member,) = cluster.members
    cluster.fill(bytes_live=12 << 20, value_size=100_000, compact=False)
    cluster.enable_auth()
    access = Access(login=Login("root", "root"), allow_plaintext_password=True)
    async with MemberClient(Endpoint.parse(cluster.client_urls[0]), access, timeout=30) as client:
        header = (await client.member_list(linearizable=False)).header
        identity = MemberIdentity(header.cluster_id, header.member_id)
        with cluster.hold_snapshot(member):
            defragmenting = asyncio.create_task(client.defragment(90, last_check=lambda: None))
            await until(lambda: "starting defragment" in member.log_text())
            assert await _ask(client.endpoint, identity, access, 3) is None
        await defragmenting
        member.pause()
        assert await _ask(client.endpoint, identity, access, 1) is UnreachableReason.NOT_RESPONDING
        member.kill()
