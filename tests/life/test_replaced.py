"""A rescue ends if another etcd has replaced its own, and goes on while its member may still work.

The real operator runs on the virtual clock, with one replica: a second would hide that the first is stuck.
"""

import asyncio
from dataclasses import replace

import pytest

from etcdmaint.api.names import ACCEPT_CLUSTER_ID_ANNOTATION
from etcdmaint.chart.connect.objects import NAME, NAMESPACE
from etcdmaint.defrag.run import Timing
from etcdmaint.errors import TLSFailed
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Tls
from etcdmaint.kube.targets.clusters import TargetFinder
from tests.cluster.objects import path_of
from tests.life.scenes import Scene
from tests.life.virtual.etcd import Etcd
from tests.life.virtual.loop import VirtualLoop
from tests.life.virtual.rpc import _Call
from tests.life.virtual.stage import VirtualStage
from tests.life.virtual.store import Store

pytestmark = pytest.mark.slow

CALM = replace(Scene.draw(0), events=(), chore=None, load="none", silent=0, nightly=None)
CONNECTION = path_of("etcdconnections", NAMESPACE, NAME)
NOTICED_WITHIN = 120
"""Seconds after which a restored etcd has to be protected."""
GIVES_UP = "another etcd has replaced"


class Stage(VirtualStage):
    def __init__(self):
        super().__init__(replace(CALM, file=CALM.live), with_product=True)
        del self.replicas[1:]

    def play(self, story):
        async def main():
            try:
                await self.start()
                assert await self.until(self.is_protected, 120)
                await self.back_up()
                await story()
            finally:
                self.replicas[0].kill()
                print(*self.log, sep="\n")

        with self.attached(), asyncio.Runner(loop_factory=VirtualLoop) as runner:
            runner.run(main())
        assert self.complaints() == []

    def protection(self):
        """Return the condition behind the metric. A full etcd can store no status."""
        controllers = self.replicas[0].operator._etcds.controllers
        return next(
            (it.protection.reportable_condition for each in controllers for it in each), None
        )

    def is_protected(self):
        return bool(self.replicas[0].operator and self.protection() and self.protection().status)

    def has_said(self, text):
        return any(text in line for line in self.log)

    async def fill_until(self, action, nth=1):
        """Fill etcd until its rescue is a second into an action. Return the member whose turn that is."""
        await self.fill()
        _, host = await self.actions.expect(action, nth)
        await self.sleep(1)
        assert self.is_full()
        return None if host is None else self._at_host[host]

    async def restore_at(self, names):
        """Stop every member, and restore the backup under new IDs on the hosts of these names."""
        old = self.etcd
        store, leases, file = self._backup
        self.api.go_down()
        for member in old.members:
            member.stop()
        await self.sleep(40)
        self._found(store.copy(), [(self._new_id(), name) for name in names], self._new_id())
        self.etcd.restored_at = store.revision
        for member in self.etcd.members:
            member.file = file
        for lease, (ttl, _) in leases.items():
            self.etcd.grant(ttl, lease)
        await self.sleep(10)
        self.api.etcd = self.etcd
        self.api.up = True

    def lead_astray(self, member):
        """Have the member's address lead to an etcd that must not be changed. The member runs on."""
        scene = self.scene
        other = Etcd(Store([]), self._new_id(), scene.version, scene.disk, 0, self._context)
        stranger = other.add(self._new_id(), "stranger")
        stranger.start()
        self._strangers.append(other)
        self.reroute(member, stranger)

    def reroute(self, member, to):
        """Break the member's connections, and have its address lead to another member, or with None nowhere."""
        member.boot += 1
        self.network.hosts[f"{member.name}.invalid"] = to
        self.etcd.changed()

    def change_target(self, monkeypatch, *, tls, seeds=None):
        """Give the EtcdConnection other credentials, and perhaps endpoints. A full etcd takes no PATCH."""
        find = TargetFinder.find

        async def find_changed(*arguments):
            target = await find(*arguments)
            memory = replace(target.access.memory, last_seen=None, vacant_seeds=set())
            access = replace(target.access, tls=tls, memory=memory)
            return replace(target, seeds=seeds or target.seeds, access=access)

        monkeypatch.setattr(TargetFinder, "find", find_changed)

    def refuse(self, tls):
        """Have the members of this etcd fail each handshake with these credentials."""
        connect = self.network._connect

        async def connect_or_refuse(call, now):
            await connect(call, now)
            if call.caller._connection._tls is tls and call.member.etcd is self.etcd:
                raise TLSFailed("the certificate is of another CA")

        self.network._connect = connect_or_refuse

    async def require_protection(self):
        assert await self.until(self.is_protected, NOTICED_WITHIN)
        await self.fill()
        assert await self.until(lambda: not self.is_full(), 300)


@pytest.fixture
def stage():
    return Stage()


@pytest.mark.parametrize(("action", "nth"), [("turn", 1), ("turn", 3), ("compaction", 1)])
def test_an_etcd_that_is_restored_during_a_rescue_is_protected(stage, action, nth):
    async def story():
        await stage.fill_until(action, nth)
        await stage.restore_at([member.name for member in stage.etcd.members])
        await stage.require_protection()

    stage.play(story)


def test_a_restore_on_the_majority_of_hosts_does_not_wait_for_the_dead_one(stage):
    async def story():
        dead = await stage.fill_until("turn")
        await stage.restore_at([each.name for each in stage.etcd.members if each is not dead])
        await stage.require_protection()

    stage.play(story)


@pytest.mark.parametrize("kept_hosts", [0, 1])
def test_beside_silent_hosts_a_person_ends_the_rescue_by_changing_the_endpoints(stage, kept_hosts):
    async def story():
        await stage.fill_until("turn")
        await stage.restore_at(["host-0"] if kept_hosts else ["new-0", "new-1", "new-2"])
        await stage.sleep(Timing().settle_limit)
        assert not stage.has_said(GIVES_UP)
        if kept_hosts:
            assert (stage.protection().status, stage.protection().reason) == (False, "WrongMember")
        await stage.correct_endpoints()
        await stage.require_protection()

    stage.play(story)


WHOSE_ADDRESS = pytest.mark.parametrize("is_own", [True, False], ids=["its own", "another's"])


@WHOSE_ADDRESS
def test_a_rescue_outlasts_an_address_that_leads_elsewhere(stage, is_own):
    async def story():
        at_work = await stage.fill_until("turn")
        members = stage.etcd.members
        others = [each for each in members if each is not at_work]
        stage.reroute(at_work, None)
        stage.lead_astray(at_work if is_own else others[0])
        await stage.sleep(2 * Timing().settle_limit)
        assert [each.defragmentations for each in others] == [0, 0]
        for member in members:
            stage.reroute(member, member)
        assert await stage.until(lambda: not stage.is_full(), 300)
        assert [each.defragmentations for each in members] == [1, 1, 1]
        assert not stage.has_said("OutcomeUnknown")

    stage.play(story)


@WHOSE_ADDRESS
def test_one_address_that_leads_elsewhere_ends_no_rescue_whose_members_are_cut_off(stage, is_own):
    async def story():
        at_work = await stage.fill_until("turn")
        others = [each for each in stage.etcd.members if each is not at_work]
        for member in stage.etcd.members:
            stage.reroute(member, None)
        stage.lead_astray(at_work if is_own else others[0])
        await stage.sleep(2 * Timing().settle_limit)
        assert not stage.has_said("OutcomeUnknown")
        assert stage.protection().status is False
        assert f"waits for member {at_work.name}" in stage.protection().message

    stage.play(story)


def test_the_credentials_of_another_etcd_do_not_hide_that_the_voters_answer(stage, monkeypatch):
    async def story():
        at_work = await stage.fill_until("turn")
        stage.lead_astray(at_work)
        stage._strangers.clear()  # A person chooses that etcd, so it may be changed.
        tls = Tls(ca=b"of the other etcd")
        stage.refuse(tls)
        stage.change_target(monkeypatch, tls=tls, seeds=(Endpoint.parse(at_work.url),))
        await stage.sleep(Timing().settle_limit)
        assert not stage.has_said(GIVES_UP)

    stage.play(story)


def test_members_that_were_cut_off_are_probed_with_their_own_credentials(stage, monkeypatch):
    async def story():
        at_work = await stage.fill_until("turn")
        for member in stage.etcd.members:
            stage.reroute(member, None)
        stage.lead_astray(at_work)
        stage._strangers.clear()
        await stage.sleep(30)
        for member in stage.etcd.members:
            if member is not at_work:
                stage.reroute(member, member)
        await stage.sleep(30)
        tls = Tls(ca=b"of the other etcd")
        stage.refuse(tls)
        stage.change_target(monkeypatch, tls=tls, seeds=(Endpoint.parse(at_work.url),))
        await stage.sleep(Timing().settle_limit)
        assert not stage.has_said(GIVES_UP)

    stage.play(story)


def test_a_restore_with_another_ca_shows_with_the_new_credentials(stage, monkeypatch):
    async def story():
        await stage.fill_until("turn")
        old = stage.etcd
        tls = Tls(ca=b"of the restored etcd")
        connect = stage.network._connect

        async def connect_with_the_right_ca(call, now):
            await connect(call, now)
            if (call.caller._connection._tls is tls) == (call.member.etcd is old):
                raise TLSFailed("the certificate is of another CA")

        stage.network._connect = connect_with_the_right_ca
        await stage.restore_at([member.name for member in old.members])
        stage.change_target(monkeypatch, tls=tls)
        assert await stage.until(stage.is_protected, NOTICED_WITHIN)
        assert stage.has_said(GIVES_UP)

    stage.play(story)


def test_a_renewed_certificate_is_no_choice_of_another_etcd(stage, monkeypatch):
    async def story():
        at_work = await stage.fill_until("turn")
        for member in stage.etcd.members:
            stage.reroute(member, None)
        stage.lead_astray(at_work)
        stage.change_target(monkeypatch, tls=Tls(ca=b"renewed"))
        await stage.sleep(Timing().settle_limit)
        assert not stage.has_said(GIVES_UP)

    stage.play(story)


@pytest.fixture
def shared_advertised_address(monkeypatch):
    """As with k0s, all members advertise one address. It leads to the first, and endpoints list them all."""
    member_list = _Call.MemberList

    def with_one_address(call, request):
        answer = member_list(call, request)
        for member in answer.members:
            member.client_urls = ["http://host-0.invalid:2379"]
        return answer

    monkeypatch.setattr(_Call, "MemberList", with_one_address)


def test_one_advertised_address_does_not_stand_for_all_voters(stage, shared_advertised_address):
    async def story():
        await stage.fill_until("turn")
        for member in stage.etcd.members:
            stage.reroute(member, None)
        stage.lead_astray(stage.etcd.members[0])
        await stage.sleep(Timing().settle_limit)
        assert not stage.has_said(GIVES_UP)

    stage.play(story)


def test_a_restore_shows_at_the_addresses_that_were_in_use(stage, shared_advertised_address):
    async def story():
        await stage.fill_until("turn")
        await stage.restore_at(["host-1", "host-2"])
        assert await stage.until(lambda: stage.has_said(GIVES_UP), NOTICED_WITHIN)

    stage.play(story)


def test_an_etcd_that_has_taken_an_address_is_left_alone_until_a_person_accepts_it(stage):
    def is_refused():
        return stage.protection().reason == "UnknownCluster"

    async def story():
        for member in stage.etcd.members:
            stage.reroute(member, None)
        stage.lead_astray(stage.etcd.members[0])
        (other,) = stage._strangers
        await stage.sleep(1800)
        assert is_refused()
        stage.replicas[0].kill()
        await stage.replicas[0].start()
        await stage.sleep(1800)
        assert is_refused()
        assert stage.complaints() == []
        stage._strangers.clear()
        accepted = {ACCEPT_CLUSTER_ID_ANNOTATION: f"{other.id:016x}"}
        stage.api.serve("PATCH", CONNECTION, {"metadata": {"annotations": accepted}})
        assert await stage.until(stage.is_protected, NOTICED_WITHIN)

    stage.play(story)
