"""`etcdmaint protect` on real etcd servers. tests/bench/bench_healer.py strikes at every step.

Where the running service must see etcd fill, `fill` writes until etcd refuses.
"""

import itertools
import re
import urllib.request
from functools import partial
from types import SimpleNamespace

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.defrag.locking.tickets import TICKETS_KEY
from etcdmaint.defrag.run import Timing
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.health import versions
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.dependencies import rescue_dependencies
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.protector import Protector
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.rescue.progress import LoggedProgress
from etcdmaint.quantities import format_size
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import compacted_to, compactions, connect, read_key, rpcs
from tests.etcd.full_members import fill_with_history, fill_with_values
from tests.etcd.planting import plant
from tests.etcd.protecting import (
    QUOTA,
    fill,
    heal_through,
    is_full,
    protect,
    wait_said,
    write_tickets,
)
from tests.sampling import soak
from tests.unit.protection.parts import ROOMY

pytestmark = pytest.mark.etcd

SMALL = QUOTA // 2
"""A quota for scenes in which it matters only that history fills it."""


@pytest.mark.parametrize("fault", ["SIGKILL:defragment:2", *soak("SIGSTOP:txn:3")])
def test_another_copy_finishes_for_a_healer_that_is_struck(etcd_cluster_factory, fault):
    assert heal_through(etcd_cluster_factory(quota_backend_bytes=SMALL), fault)


@pytest.mark.parametrize("version", ["3.7", "3.6.5", "3.5.15", "3.4", *soak("3.5")])
def test_it_heals_names_the_cause_and_shows_metrics(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=SMALL)
    with protect(cluster, "--listen-address=127.0.0.1:0", "--name=patroni") as service:
        wait_said(service, "The rescue is on")
        port = re.search(r"port=(\d+)", service.log_text())[1]

        def scrape():
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
                return answer.read().decode()

        at_zero = r"(?m)^etcdmaint_member_db_reclaimed_bytes_total\S+ 0.0$"
        wait_until(lambda: re.search(at_zero, scrape()), "the count begins at zero", 30)
        fill(cluster)
        wait_said(service, "Rescued: dropped history")
        said = service.log_text()
        shown = scrape()
    assert not is_full(cluster)
    assert "100 % of the latest bytes were /service/" in said
    assert "xxxx" not in said
    assert len(re.findall(r"The memory of member .*measured.*its volume is .*measured", said)) == 1
    # By these, the alerts tell it from an operator.
    assert '\netcdmaint_quota_protection_enabled{kind="Standalone",name="patroni"' in shown
    assert "\netcdmaint_build_info" not in shown
    assert re.findall(r"(\d) of 1 members? defragmented", said) == ["1"]
    assert said.count("the run has started") == 1
    reclaimed = re.search(r"^etcdmaint_member_reclaimed_bytes_total (.+)", shown, re.MULTILINE)
    member_id = cluster.members[0].gateway.post("/v3/maintenance/status", {})["header"]["member_id"]
    labels = f'kind="Standalone",member_id="{int(member_id):016x}",name="patroni",namespace=""'
    assert f"etcdmaint_member_db_reclaimed_bytes_total{{{labels}}} {reclaimed[1]}\n" in shown
    assert f"({format_size(int(float(reclaimed[1])))} reclaimed)" in said
    assert (
        'action_timestamp_seconds{kind="Standalone",name="patroni",namespace="",type="NoSpace"}'
        in shown
    )


def test_the_usage_of_a_stated_volume_includes_the_whole_log(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1)
    (member,) = cluster.members
    for _ in range(90):
        member.gateway.put(b"/service/state", b"x" * 1_000_000)
    logged = sum(each.stat().st_size for each in (member.db_file.parents[1] / "wal").iterdir())
    assert logged > 150_000_000, "the log has only the two segments of a new member"
    with protect(cluster, "--listen-address=127.0.0.1:0", "--volume-size=500M") as service:
        wait_said(service, "port=")
        port = re.search(r"port=(\d+)", service.log_text())[1]

        def shows_file_and_log():
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
                shown = re.search(r"volume_usage_ratio\{.* (\S+)", answer.read().decode())
            taken = member.gateway.status().db_size + logged
            return shown and float(shown[1]) == pytest.approx(taken / 500e6, abs=0.02)

        wait_until(shows_file_and_log, "the gauge shows the file and the log", timeout=60)


@pytest.mark.parametrize("version", ["3.5", "3.6"])
def test_live_data_stops_every_copy_until_it_fits(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=SMALL)
    (member,) = cluster.members
    write_tickets(cluster)
    written = fill_with_values(cluster, lambda batch, n: b"/live/%d/%d-%d" % (n % 2, batch, n))
    with protect(cluster) as first:
        wait_said(first, "live data needs about")
    with protect(cluster) as restarted:
        wait_said(restarted, "live data needs about")
        assert (member.defrag_count(), compacted_to(member) <= 0) == (0, True)
        keys = cluster.etcdctl("get", "--prefix", "--keys-only", "/live/").stdout.encode().split()
        assert set(keys) >= set(written)
        cluster.etcdctl("del", "--prefix", "/live/0/")
        wait_said(restarted, "Rescued:")
    assert member.defrag_count() == 1


def test_live_data_beside_auto_compaction_waits_for_a_raised_quota(etcd_cluster_factory):
    own = ["--auto-compaction-retention=300ms"]
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA // 2, extra_arguments=own)
    (member,) = cluster.members
    write_tickets(cluster)
    fill_with_values(cluster, lambda batch, n: b"/live/%d-%d" % (batch, n))
    with protect(cluster) as service:
        wait_said(service, "live data needs about")
        assert member.defrag_count() == 0
        member.stop()
        member.server.arguments.append(f"--quota-backend-bytes={QUOTA}")
        member.start()
        wait_said(service, "Rescued: disarmed NOSPACE")


def test_a_rescue_that_stopped_after_its_compaction_is_finished(etcd_cluster_factory):
    """Small live values lie between the history, so the compaction frees no page."""
    # Small batches copy as small a share of the pages as etcd's own do in a file of gigabytes.
    batches = ["--compaction-batch-limit=100", "--compaction-sleep-interval=1ms"]
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA, extra_arguments=batches)
    gateway = cluster.members[0].gateway
    write_tickets(cluster)
    fill_with_values(
        cluster, lambda batch, n: b"by-dev/meta/%d/%d" % (batch if n % 4 else 0, n), 400
    )
    tickets = cluster.etcdctl("get", "--prefix", "--keys-only", "etcdmaint.io/ticket/0").stdout
    take, release = tickets.encode().split()[:2]
    gateway.delete(take)
    gateway.compact(read_key(cluster.members[0]).head)
    with protect(cluster) as second:
        wait_said(second, "waiting: the cluster's lock is held by a rescue")
        gateway.delete(release)
        second.wait_until(lambda: re.search("Rescued:|live data", second.log_text()), "ends", 120)
    assert not is_full(cluster)


def test_it_heals_after_the_member_at_its_only_endpoint_was_removed(etcd_cluster_factory):
    cluster = etcd_cluster_factory(quota_backend_bytes=SMALL)
    gone = cluster.followers()[0]
    with protect(SimpleNamespace(client_urls=[gone.client_url], folder=cluster.folder)) as service:
        wait_said(service, "The rescue is on")
        remove = partial(cluster.etcdctl, "member", "remove", gone.id_hex, member=cluster.leader())
        gone.kill()
        wait_until(lambda: not remove(check=False).returncode, "the member is removed", 60)
        fill(cluster)
        service.wait_until(lambda: re.search("Rescued:|Unreach", service.log_text()), "ends", 120)
    assert "Rescued:" in service.log_text()


def test_it_writes_the_tickets_again_after_a_restore(etcd_cluster_factory, tmp_path):
    cluster = etcd_cluster_factory(size=1)
    cluster.etcdctl("snapshot", "save", str(tmp_path / "before.db"))
    with protect(cluster) as service:
        wait_said(service, "The rescue is on")
        cluster.restore(tmp_path / "before.db")
        wait_until(lambda: cluster.leader().gateway.get_value(TICKETS_KEY), "tickets", 120)


def test_it_refuses_another_etcd_than_that_of_the_flag(etcd_cluster_factory, etcdmaint):
    cluster = etcd_cluster_factory(size=1)
    refused = etcdmaint("protect", "--keep=1h", "--cluster-id=1", endpoints(cluster))
    assert refused.code != 0
    assert cluster.members[0].status().revision == 1
    with protect(cluster, re.search(r"--cluster-id=\w{16}", refused.err)[0]) as service:
        wait_said(service, "The rescue is on")


def test_without_tickets_only_a_person_rescues(etcd_cluster_factory, etcdmaint):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=SMALL)
    fill_with_history(cluster)
    with protect(cluster) as service:
        wait_said(service, "Run `etcdmaint rescue`")
        assert service.log_text().count("etcd refused writes") == 1
        assert compacted_to(cluster.members[0]) <= 0
        assert etcdmaint("rescue", "--yes", endpoints(cluster)).code == 0
        wait_said(service, "The rescue is on")


def test_its_tickets_do_not_raise_the_alarm_that_a_person_has_disarmed(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=SMALL)
    fill_with_history(cluster)
    cluster.etcdctl("alarm", "disarm")
    with protect(cluster) as service:
        wait_said(service, "Run `etcdmaint defrag`")
    assert not is_full(cluster)


def test_with_authentication_root_heals_and_another_user_is_told(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=SMALL)
    cluster.etcdctl("user", "add", "app:hunter2")
    write_tickets(cluster)
    fill_with_history(cluster)
    cluster.enable_auth("hunter2")
    with protect(cluster, "--user=app:hunter2", "--allow-plaintext-password") as app:
        wait_said(app, "PermissionDenied")
    with protect(cluster, "--user=root:hunter2", "--allow-plaintext-password") as root:
        wait_said(root, "Rescued:")
    assert "hunter2" not in app.log_text() + root.log_text()


def test_a_user_who_may_not_compact_is_told_before_the_outage(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1)
    cluster.enable_auth("hunter2", {"app": ("hunter2", ["writer"])})
    with protect(cluster, "--user=app:hunter2", "--allow-plaintext-password") as app:
        wait_said(app, "needs an etcd user with the role root")
    assert "The rescue is on" not in app.log_text()
    with protect(cluster, "--user=root:hunter2", "--allow-plaintext-password") as root:
        wait_said(root, "The rescue is on")
    assert compacted_to(cluster.members[0]) <= 0


@pytest.mark.parametrize("version", ["3.7", "3.4", *soak("3.5", "3.6")])
def test_an_idle_cluster_gets_no_probe_that_delays_its_writes(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version)
    with protect(cluster) as service:
        wait_said(service, "Early compaction is on")
    (member,) = cluster.members
    assert rpcs(member, "HashKV", "OutOfRange") > rpcs(member, "Compact", "OutOfRange") == 0


@pytest.mark.platform
def test_a_user_whom_an_older_etcd_lets_compact_needs_no_root_for_it(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, version="3.5.21")
    cluster.enable_auth("hunter2", {"app": ("hunter2", ["writer"])})
    login = "--user=app:hunter2", "--allow-plaintext-password"
    with protect(cluster, "--no-rescue", *login) as app:
        wait_said(app, "Early compaction is on")


@pytest.mark.parametrize("version", ["3.5.21", *soak("3.4")])
def test_a_user_who_may_compact_but_not_defragment_drops_no_history(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=SMALL)
    write_tickets(cluster)
    fill_with_history(cluster)
    cluster.enable_auth("hunter2", {"app": ("hunter2", ["writer"])})
    with protect(cluster, "--user=app:hunter2", "--allow-plaintext-password") as app:
        wait_said(app, "needs an etcd user with the role root")
    assert compacted_to(cluster.members[0]) <= 0


def test_a_full_learner_ends_the_promise_and_keeps_the_history(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=SMALL)
    voter, learner = cluster.members[0], cluster.add_member()
    with protect(cluster) as earlier:
        wait_said(earlier, "A rescue cannot help: etcd does not defragment the learner")
    fill_with_history(cluster)
    wait_until(lambda: learner.status().db_size > HEADROOM_LIMIT * SMALL, "a full learner", 60)
    with protect(cluster) as service:
        wait_said(service, "Not rescued: etcd does not defragment the learner")
        assert (voter.defrag_count(), compacted_to(voter) <= 0) == (0, True)
        cluster.etcdctl("member", "remove", learner.id_hex, member=voter)
        wait_said(service, "Rescued:")


def test_a_successor_finishes_the_record_of_a_healer_that_died_after_disarming(
    etcd_cluster_factory,
):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=SMALL)
    (member,) = cluster.members
    member.gateway.put(b"compact_rev_key", b"1")
    with protect(cluster, fault="SIGKILL:disarm:1") as first:
        wait_said(first, "The rescue is on")
        fill(cluster)
        wait_until(lambda: "STRUCK" in first.log_text(), "the fault", 120)
    with protect(cluster) as second:
        wait_said(second, f"Rescued: dropped history up to revision {compacted_to(member)}")
    assert int(read_key(member).value) == compacted_to(member)


def test_live_data_that_grew_after_an_early_compaction_keeps_the_history(etcd_cluster_factory):
    """By the sample that the service took for its compaction, a rescue would help.

    Writing until etcd refuses can end within a sample's error of the limit, where a rescue is rightly tried.
    So the service is paused while etcd is filled exactly.
    """
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    (member,), numbers = cluster.members, itertools.count()
    # Before the service starts. After a burst, it would wait until the rate that it has measured falls.
    fill_with_values(cluster, lambda batch, n: b"/live/%d-%d" % (batch, n), share=0.82)

    def create_until_compacted():
        member.gateway.put(b"/live/%d" % next(numbers), b"x" * 6000)
        return "Compacted history ahead" in service.log_text()

    with protect(cluster, "--keep=1s") as service:
        wait_said(service, "The rescue is on")
        wait_until(create_until_compacted, "an early compaction", 120, pause=0.05)
        service.pause()
        before = member.status()
        assert before.db_size_in_use < HEADROOM_LIMIT * QUOTA, "The scene is not set up."
        fill_with_values(cluster, lambda batch, n: b"/live/later-%d-%d" % (batch, n))
        service.resume()
        wait_said(service, "Not rescued: live data needs about")
    assert 1 < compacted_to(member) <= before.revision
    assert member.defrag_count() == 0


def test_a_second_rescue_does_not_let_the_same_writer_fill_the_disk(etcd_cluster_factory):
    """The stated volume holds the quota and two segments of the WAL, and a third fill needs another."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=28 << 20)
    with protect(cluster, "--volume-size=180Mi") as service:
        wait_said(service, "The rescue is on")
        fill(cluster)
        wait_said(service, "Rescued:")
        wait_until(lambda: service.log_text().count("The rescue is on") > 1, "new tickets", 120)
        fill(cluster)
        wait_said(service, "Not rescued: with further writes")
    assert cluster.members[0].defrag_count() == 1


@pytest.mark.platform
def test_etcd_3_4_is_judged_by_the_size_after_its_compaction(etcd_cluster_factory, etcdmaint):
    """The volume has room for the file and the WAL, and not for a copy of the history."""
    cluster = etcd_cluster_factory(size=1, version="3.4", quota_backend_bytes=QUOTA)
    fill_with_history(cluster)
    said = etcdmaint("rescue", "--yes", "--volume-size=150Mi", endpoints(cluster))
    assert said.code == 0, said.everything


def test_a_rescue_walks_the_keys_once(etcd_cluster_factory):
    cluster = etcd_cluster_factory(quota_backend_bytes=SMALL)
    with protect(cluster) as service:
        wait_said(service, "The rescue is on")
        fill(cluster)
        wait_said(service, "Rescued:")
    for member in cluster.members:
        assert (
            member.log_text().count("finished scheduled compaction") == member.defrag_count() == 1
        )


def test_two_copies_start_no_compaction_while_another_is_unfinished(etcd_cluster_factory):
    slow = ["--compaction-batch-limit=100", "--compaction-sleep-interval=100ms"]
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA, extra_arguments=slow)
    (member,) = cluster.members
    plant(cluster, [(b"/live/%d" % n, b"x" * 5000) for n in range(2100)])
    asked = set()

    def write():
        member.gateway.put(b"/hot", b"x" * 20_000)
        asked.add(compacted_to(member))
        log = member.log_text()
        finished = len(re.findall(r'finished scheduled compaction","compact-revision":\d\d', log))
        assert sum(revision > 9 for revision in asked) <= finished + 1
        return finished >= 3

    options = ("--keep=1s", "--no-rescue")
    with protect(cluster, *options) as first, protect(cluster, *options) as second:
        for each in (first, second):
            wait_said(each, "The rescue is off")
        wait_until(write, "three compactions", 120, pause=0.1)


@pytest.mark.parametrize(
    ("version", "metrics"), [("3.7", "read"), ("3.7", "not read"), ("3.6.5", "miss it")]
)
def test_a_snapshot_that_is_read_keeps_compactions_from_filling_etcd(
    etcd_cluster_factory, version, metrics
):
    """Live values lie between the history, so a whole compaction would copy a third of the quota."""
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=2 * QUOTA)
    (member,) = cluster.members
    if metrics == "miss it":
        member.restart_until_uncounted()
    plant(cluster, [(b"/app/%d" % (n if n % 2 else n % 100), b"x" * 700) for n in range(26_000)])
    options = ["--keep=1s"] + ["--metrics-port=1"] * (metrics == "not read")

    def write_until(share):
        member.gateway.put(b"/app/0", b"y" * 6000)
        return member.status().db_size > share * 2 * QUOTA

    with protect(cluster, *options) as service:
        wait_said(service, "The rescue is on")
        with cluster.hold_snapshot(member):
            wait_until(lambda: write_until(0.87), "the held pages near the quota", 120, pause=0.05)
            assert member.status().db_size < 0.93 * 2 * QUOTA
            assert len(compactions(member)) <= 2, "it stops once it has freed nothing"
        assert (compacted_to(member) > 1) == (metrics != "read")


@pytest.mark.parametrize("version", ["3.7", "3.6.5"])
def test_history_is_compacted_early_through_the_election(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=QUOTA)
    (member,) = cluster.members

    def write():
        # Slowly where it is nearly full, so that a busy machine does not decide.
        near = member.status().db_size_in_use > 0.82 * QUOTA
        # Large values would leave so many free pages that the file could reach the quota first.
        for _ in range(1 if near else 10):
            member.gateway.put(b"/apisix/routes/1", b"x" * (4_000 if near else 20_000))
        return compacted_to(member) > 10

    with protect(cluster, "--keep=1s", "--no-rescue") as service:
        wait_said(service, "The rescue is off")
        wait_until(write, "history is compacted", 120)
        wait_said(service, "Compacted history ahead")
    assert int(read_key(member).value) == compacted_to(member) < read_key(member).head
    # The disk of a member on this host is measured, so a hold can come, and needs tickets.
    keys = cluster.etcdctl("get", "--prefix", "--keys-only", "etcdmaint.io/").stdout.split()
    assert {key.rstrip("0123456789") for key in keys} == {TICKETS_KEY.decode()}


async def test_a_release_that_cannot_be_rescued_is_reported_before_the_outage(
    etcd_cluster_factory, monkeypatch
):
    # No such release is built, so the present one is declared unsafe.
    hazard = versions.Hazard(versions.HazardAction.REFUSE, "it loses data", fixed=((9, 0, 0),))
    monkeypatch.setattr(versions, "HAZARDS", (hazard,))
    deps = rescue_dependencies(None, LoggedProgress("milvus"), SystemClock(), None, Timing())
    protector = Protector(deps, None, ClusterClient.connect)
    async with await connect(etcd_cluster_factory(size=1)) as cluster:
        for rescue, reason in [(True, "UnsafeEtcdVersion"), (False, "Protected")]:
            await protector.step(
                cluster, Target(seeds=(), **ROOMY), AllowedActions(Retention(75, 10), rescue)
            )
            assert protector.condition.reason == reason


def test_a_regular_compaction_whose_copies_would_fill_etcd_is_left_out(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    plant(cluster, [(b"/meta/%d/%d" % (n % 2, n), b"x" * 31_000) for n in range(400)])
    cluster.etcdctl("del", "--prefix", "/meta/0/")
    with protect(cluster, "--keep=1s", "--compaction-interval=1s") as service:
        wait_until(lambda: service.log_text().count("leaving out") > 2, "three rounds", 120)
    assert compacted_to(cluster.members[0]) <= 1


def test_it_compacts_regularly_if_asked(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1)
    with protect(cluster, "--keep=1s", "--compaction-interval=1s"):
        wait_until(lambda: compacted_to(cluster.members[0]) > 1, "a regular compaction", 120)
        wait_until(lambda: read_key(cluster.members[0]).version >= 2, "a second round", 120)


@pytest.mark.parametrize(
    "arguments",
    [(), ("--keep=1m", "--keep-when-critical=2m"), ("--keep=1h", "--compaction-interval=5m")],
)
def test_it_must_be_told_how_much_history_to_keep(etcdmaint, arguments):
    said = etcdmaint("protect", "--endpoints=127.0.0.1:1", *arguments)
    assert (said.code, "--keep" in said.err) == (2, True)


def test_a_volume_size_below_the_file_is_ignored_with_one_warning(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    cluster.fill(bytes_live=4 << 20)
    warning = (
        "The volume size of 1Mi is ignored, because etcd's file is larger: correct --volume-size."
    )
    with protect(cluster, "--volume-size=1Mi") as service:
        wait_said(service, f"The rescue is on. {warning}")
        fill(cluster)
        wait_said(service, "Rescued: dropped history")
        assert service.log_text().count("VolumeSizeIgnored") == 1
