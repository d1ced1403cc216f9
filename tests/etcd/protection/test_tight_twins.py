"""On a known volume, no compaction of a full etcd kills a member, and care does not leave etcd full."""

import contextlib
import re

import pytest

from etcdmaint.etcd.types import prefix_end
from tests.controlplane.gateway import GatewayError
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import compacted_to
from tests.etcd.protecting import is_full, protect, wait_said
from tests.etcd.tight_twins import FLOOD, QUOTA, TightScene
from tests.etcd.twins import MIB

pytestmark = pytest.mark.etcd


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


def guard(scene, cluster, stack):
    """Fill an etcd that has tickets. Protection returns only then, so that it compacts nothing earlier."""
    with protect(cluster, "--volume-size=8Gi") as first:  # It only writes the tickets.
        wait_said(first, "The rescue is on")
    scene.fill(cluster)
    regular = ["--keep=1s", "--compaction-interval=1s"] * scene.regular
    return stack.enter_context(protect(cluster, f"--volume-size={scene.volume}", *regular))


def rescue(scene, cluster, etcdmaint):
    """These volumes have no room for the log of another fill, so protection leaves the rescue to a person."""
    said = etcdmaint("rescue", "--yes", f"--volume-size={scene.volume}", endpoints(cluster))
    assert (said.code, is_full(cluster)) == (0, False), said.everything


def test_a_flood_of_secrets_is_left_readable_and_healed_after_its_deletion(
    tmp_path, stack, etcdmaint
):
    scene = TightScene(spare=16 * MIB, new=1, regular=True)
    cluster = scene.start(tmp_path, stack)
    (member,), service = cluster.members, guard(scene, cluster, stack)
    wait_said(service, "Not rescued")
    wait_said(service, "is not compacted: a compaction can need")
    assert compacted_to(member) <= 1
    member.gateway.delete(FLOOD, prefix_end(FLOOD))
    wait_until(lambda: compacted_to(member) > 1, "the deleted Secrets are compacted", 120)
    rescue(scene, cluster, etcdmaint)


def test_one_hot_object_beside_helms_secrets_is_rescued(tmp_path, stack, etcdmaint):
    """The volume has room for the larger of the two copies and the reserve, but not for both."""
    scene = TightScene(spare=28 * MIB, new=0, helm=10 * MIB)
    scene.fill(cluster := scene.start(tmp_path, stack))
    rescue(scene, cluster, etcdmaint)


@pytest.mark.parametrize("new", [0, 1])
def test_a_persons_rescue_is_refused_only_for_copies_that_do_not_fit(
    tmp_path, stack, etcdmaint, new
):
    """The volume is larger than stated, so that a wrong compaction does not stop the member."""
    scene, stated = (TightScene(spare * MIB, new) for spare in (128, 16))
    scene.fill(cluster := scene.start(tmp_path, stack))
    said = etcdmaint("rescue", "--yes", f"--volume-size={stated.volume}", endpoints(cluster))
    assert ("not now: a compaction can need" in said.everything) == bool(new)
    assert (compacted_to(cluster.members[0]) > 1) != bool(new)


def test_a_writer_that_goes_on_is_stopped_by_nospace_before_its_log_fills_the_volume(
    tmp_path, stack
):
    """Without protection, NOSPACE comes within the log's first segment. The volume has no room for a third."""
    scene = TightScene(spare=28 * MIB, new=0, size=100_000)
    (member,) = (cluster := scene.start(tmp_path, stack)).members
    service = stack.enter_context(protect(cluster, f"--volume-size={scene.volume}", "--keep=1s"))
    wait_said(service, "The rescue is on")

    def write_until(said):
        def write():
            # Near the quota the writer slows down, so that it cannot outrun early compaction.
            is_near = member.status().db_size_in_use > 0.75 * QUOTA
            with contextlib.suppress(GatewayError):
                for _ in range(1 if is_near else 10):
                    member.gateway.put(FLOOD, b"x" * scene.size)
            return said in service.log_text()

        wait_until(write, said, 240, pause=0.1)

    write_until("History is not compacted early")
    write_until("Not rescued: with further writes")
    assert is_full(cluster)
    assert member.defrag_count() == 0


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(24))
def test_no_rescue_kills_a_member_whose_twin_lives(seed, tmp_path, stack, etcdmaint):
    print(scene := TightScene.draw(seed))
    twin, cluster = (scene.start(tmp_path / name, stack) for name in ("twin", "protected"))
    scene.fill(twin)
    assert is_full(twin), "the scene itself kills etcd"
    (member,), service = cluster.members, guard(scene, cluster, stack)

    def is_decided():
        said = service.log_text()
        had_round = not scene.regular or "not compacted" in said or compacted_to(member) > 1
        return had_round and re.search("Rescued:|Not rescued", said)

    wait_until(lambda: not member.server.running or is_decided(), "a decision", 120, pause=0.3)
    assert member.server.running, service.log_text()
    if not scene.new and 3 * (scene.helm + scene.size) < scene.spare:
        rescue(scene, cluster, etcdmaint)
