"""Steps that a person carries out by hand. Each scene ends with an etcd that works."""

import os
import re
import resource
import shutil
import socket
import subprocess
from contextlib import ExitStack
from itertools import count
from urllib.parse import urlsplit

import pytest

from etcdmaint.compression.frame import encode
from etcdmaint.compression.gateway_policy import GatewayRecord, markers_prefix, records_prefix
from etcdmaint.etcd.snapshot.wal import bytes_up_to
from etcdmaint.health import compacted as _compacted
from etcdmaint.health import versions
from tests.controlplane import build
from tests.controlplane.certificates import CertificateAuthority
from tests.controlplane.gateway import GatewayError, text
from tests.controlplane.processes import wait_until
from tests.controlplane.stalling import hold_snapshot
from tests.controlplane.tls import ClusterTls
from tests.etcd.advised import JOIN_BY_SNAPSHOT, MIB, history, orders
from tests.etcd.advised import start as start
from tests.etcd.commandline import held_defrag
from tests.etcd.diverging import change_value
from tests.etcd.gateways import policy, publish

pytestmark = [pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(600)]

SOON = "--dial-timeout=5s", "--command-timeout=5s"


def at(*members):
    return ["--endpoints=" + ",".join(each.client_url for each in members)]


def save(scene, path, member=None):
    scene.cluster.etcdctl("snapshot", "save", str(path), member=member or scene.first)
    return path


def restore(member, database, *flags):
    member.kill()
    shutil.rmtree(member.data_dir)
    peers = f"--initial-cluster={member.name}={member.peer_url}"
    own = f"--name={member.name}", f"--initial-advertise-peer-urls={member.peer_url}"
    words = "snapshot", "restore", database, f"--data-dir={member.data_dir}", peers, *own, *flags
    subprocess.run([build.program("etcdutl"), *words], check=True, capture_output=True)
    member.start()


def damage_log(scene, member):
    for _ in range(20):
        member.gateway.put(b"/mill/later", b"x" * 2000)
    member.stop()
    (segment,) = member.data_dir.glob("member/wal/*.wal")
    with segment.open("r+b") as file:
        file.seek(file.read(MIB).index(b"is kept"))
        file.write(b"X")
    assert scene.diagnose(at=[f"--file={member.data_dir}"]) == "DAMAGED"


def shorten_log(scene, member):
    for number in range(20):
        member.gateway.put(b"/mill/later", b"write %d" % number)
    applied = member.status().raft_applied_index
    member.stop()
    (segment,) = member.data_dir.glob("member/wal/*.wal")
    os.truncate(segment, bytes_up_to(segment, applied - 10))
    assert scene.diagnose(at=[f"--file={member.data_dir}"]) == "AT RISK"


def damage_database(scene, member):
    for _ in range(20):
        member.gateway.put(b"/mill/later", b"is damaged" * 200)
    member.stop()
    content = bytearray(member.db_file.read_bytes())
    for page in {each.start() // 4096 for each in re.finditer(b"is damaged", content)}:
        content[page * 4096 : (page + 1) * 4096] = bytes(4096)
    member.db_file.write_bytes(content)
    assert scene.diagnose(at=[f"--file={member.data_dir}"]) == "DAMAGED"


def test_a_member_that_was_removed_is_brought_back(start):
    scene = start(size=3)
    *others, gone = scene.cluster.members
    scene.etcdctl(f"member remove {gone.id_hex}")
    wait_until(lambda: not gone.server.running, "it exits", 60)
    scene.cluster.wait_healthy()
    scene.diagnose(at=[f"--file={gone.data_dir}"])
    scene.step("If it is needed, add it again")
    assert scene.diagnose() == "AT RISK"
    scene.step("To bring it back")
    scene.step("out of date, leave it out")
    assert scene.diagnose(at=at(*others)) == "WORKS"
    scene.step("Run an odd number of voters")

    def not_started():
        scene.diagnose(at=at(*others))
        scene.step(f"Start it with --initial-cluster-state=existing.* at {gone.peer_url}")

    scene.add_again(gone, learner=True, before_start=not_started)
    scene.assert_works()


@pytest.mark.parametrize("damage", [damage_log, damage_database], ids=["log", "database"])
def test_a_damaged_member_is_replaced(start, damage):
    scene = start(size=3)
    damage(scene, member := scene.cluster.members[2])
    scene.etcdctl(scene.step(r"nothing is lost. Run `etcdctl (member remove \w+) --endpoints=")[1])
    scene.add_again(member)
    scene.assert_works()


def test_a_member_whose_log_has_lost_its_end_is_replaced(start):
    scene = start(size=3)
    # A new leader would send the lost entries again. Only the one that has counted them makes it panic.
    leader = scene.cluster.leader()
    member = next(each for each in scene.cluster.members[1:] if each is not leader)
    shorten_log(scene, member)
    member.server.start()
    wait_until(lambda: not member.server.running, "it exits", 60)
    assert "is out of range [lastIndex" in member.server.log_text()
    scene.step("Keep this member stopped, and start the others")
    scene.etcdctl(scene.step(r"nothing is lost. Run `etcdctl (member remove \w+) --endpoints=")[1])
    scene.add_again(member)
    scene.assert_works()


def test_the_newest_database_is_restored_although_its_log_is_short(start, tmp_path):
    scene = start(size=2)
    member, lost = scene.cluster.members
    shorten_log(scene, member)
    lost.kill()
    kept = shutil.copy(member.db_file, tmp_path / "kept")
    restore(member, kept, scene.step("If it is the newest.* (--skip-hash-check)")[1])
    scene.add_again(lost)
    assert lost.gateway.get_value(b"/mill/later") == b"write 19"
    scene.assert_works()


def test_the_only_member_with_a_damaged_database_is_restored(start, tmp_path):
    scene = start()
    intact = save(scene, tmp_path / "intact")
    damage_database(scene, scene.first)
    assert "--skip-hash-check" not in scene.text
    flags = scene.step("Restore the newest intact backup.* (--bump-revision=.*) && chown")[1]
    restore(scene.first, intact, *flags.split())
    scene.assert_works()


def test_the_only_member_is_restored_from_its_database_or_an_intact_backup(start, tmp_path):
    scene = start()
    intact, cut = save(scene, tmp_path / "intact"), tmp_path / "cut"
    scene.first.stop()
    assert scene.diagnose(*SOON) == "UNKNOWN"
    scene.step("If a member does not start, give its data directory")
    scene.first.start()
    damage_log(scene, scene.first)
    scene.step("Keep a copy of this directory")
    kept = shutil.copy(scene.first.db_file, tmp_path / "kept")
    restore(scene.first, kept, scene.step("Restore this database, with (--skip-hash-check)")[1])
    scene.assert_works()

    cut.write_bytes(intact.read_bytes()[:-32] + bytes(32))
    assert scene.diagnose(at=[f"--file={cut}"]) == "DAMAGED"
    scene.step("take another backup")
    assert scene.diagnose(at=[f"--file={intact}"]) == "CHECKED"
    restore(scene.first, intact)
    scene.assert_works()


def test_a_lost_majority_is_started_again_and_then_restored(start, tmp_path):
    scene = start(size=3)
    survivor, *lost = members = scene.cluster.members
    for each in lost:
        each.kill()
    survivor.kill()
    survivor.server.start()
    wait_until(lambda: scene.diagnose(*SOON) == "NO MAJORITY", "it listens", 90)
    scene.step("Start each missing member with the data it has")
    for each in lost:
        each.server.start()
    for each in members:
        each.wait_serving()
    scene.assert_works()

    snapshot = save(scene, tmp_path / "snapshot")
    damage_log(scene, lost[0])
    lost[1].kill()
    scene.step("stop all members and copy their data directories")
    survivor.stop()
    scene.step("diagnose each member's directory")
    flags = scene.step("Or restore a snapshot.* (--bump-revision=.*) && chown")[1]
    scene.step("add the other members again empty")
    assert scene.diagnose(at=[f"--file={survivor.data_dir}"]) == "CHECKED"
    restore(survivor, snapshot, *flags.split())
    for each in lost:
        scene.add_again(each)
    scene.assert_works()


def test_a_member_that_was_started_anew_joins_again(start):
    scene = start(size=3)
    *right, odd = scene.cluster.members
    old_id = odd.id_hex
    odd.stop()
    shutil.rmtree(odd.data_dir)
    scene.restart(odd, f"--initial-cluster={odd.name}={odd.peer_url}")
    assert scene.diagnose() == "DAMAGED"
    scene.step("give only the endpoints of one")
    scene.refused("defrag --all", "members of one cluster")
    assert scene.diagnose(at=at(*right)) == "AT RISK"
    scene.step("Another cluster answers at this address")
    scene.step("Remove it from the right cluster")
    odd.stop()
    scene.etcdctl(f"member remove {old_id}")
    scene.add_again(odd)
    scene.assert_works()


def test_the_alarm_corrupt_is_disarmed_after_the_member_is_replaced(start, tmp_path):
    scene = start(size=3)
    change_value(odd := scene.cluster.members[2], b"is kept" * 9, b"is lost" * 9)
    scene.cluster.wait_healthy()
    alarm = {"action": "ACTIVATE", "memberID": odd.id, "alarm": "CORRUPT"}
    scene.first.gateway.post("/v3/maintenance/alarm", alarm)
    scene.refused("defrag --all", "replace the member whose data differs")
    assert scene.diagnose() == "DAMAGED"
    scene.step("Save a snapshot of each member.*remove it and add it again empty")
    for each in scene.cluster.members:
        save(scene, tmp_path / f"{each.name}.db", each)
    scene.etcdctl(f"member remove {odd.id_hex}")
    scene.add_again(odd)
    compare = scene.step("and run `etcdctl (.*?) --endpoints=")[1]
    disarm = scene.step("shows one hash, run `etcdctl (.*?) --endpoints=")[1]
    assert len({line.split(",")[1] for line in scene.etcdctl(compare).splitlines()}) == 1
    scene.etcdctl(disarm)
    scene.assert_works()


def test_a_member_that_advertises_a_wrong_address_is_reached_and_corrected(start):
    scene = start(size=2, metrics_urls=True)
    odd, one = scene.cluster.members[1], at(scene.first)
    for url, answers in ((odd.metrics_url, "program"), (scene.first.client_url, "member")):
        scene.restart(odd, f"--advertise-client-urls={url}")
        wait_until(
            lambda url=url: scene.etcdctl("member list").count(url) > (url in one[0]), url, 60
        )
        scene.refused("defrag --all", "list an address of each in --endpoints", at=one)
        assert scene.diagnose(at=one) == "AT RISK"
        scene.step(f"Another {answers} answers at this address: list an address of every member")
        scene.run("defrag --all --yes")
    scene.step("give each member its own --advertise-client-urls")
    scene.refused(
        "defrag --all --yes --accept-down=etcd-1", "start the members that are down", at=one
    )
    alarm = {"action": "ACTIVATE", "memberID": scene.first.id, "alarm": "NOSPACE"}
    scene.first.gateway.post("/v3/maintenance/alarm", alarm)
    scene.diagnose(at=one)
    scene.step("Make every member reachable from here")
    scene.run("rescue --yes")

    scene.restart(odd, "--advertise-client-urls=unix://unused:1")
    wait_until(lambda: "unix://" in scene.etcdctl("member list"), "its address", 60)
    assert scene.diagnose(at=one) == "AT RISK"
    scene.step("Correct the member's --advertise-client-urls")
    scene.restart(odd, f"--advertise-client-urls={odd.client_url}")
    wait_until(lambda: odd.client_url in scene.etcdctl("member list"), "its address", 60)
    scene.flags = one
    scene.assert_works()


def test_space_is_given_back_while_a_member_is_down_or_restarts(start):
    """The second time, etcd fills while it runs: a member is down, and a restart changes the advice."""
    scene = start(quota=64, size=3)
    restarting, gone = scene.cluster.members[1:]
    scene.fill(history, 0.82)
    history(scene.first.gateway, 0)
    scene.drop_history()
    gone.stop()
    scene.cluster.wait_healthy()
    scene.refused("defrag --all", "--accept-down MEMBER goes on without a member that is down")
    scene.diagnose()
    scene.step("cannot be brought back first.* etcdmaint defrag --accept-down=etcd-2")
    assert scene.first.status().db_size < MIB

    with pytest.raises(GatewayError, match="space exceeded"):
        all(scene.first.gateway.put(b"/mill/state", b"x" * 60_000) for _ in count())
    assert scene.diagnose() == "READ-ONLY"
    probe = scene.step(r"Change the probe to (\S+)\.")[1]
    assert [scene.first.gateway.get(path)[0] for path in ("/health", probe)] == [503, 200]
    scene.step("Leave out --accept-down for each member that you can bring back")
    scene.restart(restarting)
    scene.cluster.wait_healthy()
    scene.diagnose()
    scene.step("The rescue waits for members that restart")
    gone.start()
    scene.step(r"etcdmaint rescue --endpoints=\S+$")
    scene.assert_works()


def test_a_learner_is_promoted_and_then_defragmented(start):
    scene = start(quota=16, size=2, arguments=JOIN_BY_SNAPSHOT)
    scene.fill(history, 0.85)
    learner = scene.cluster.add_member()
    scene.drop_history()
    scene.diagnose()
    scene.step("Give free space back to the disk")
    scene.etcdctl(f"member promote {learner.id_hex}")
    scene.step("Or, if etcd-2 is to vote, promote it")
    assert learner.status().db_size < MIB
    scene.assert_works()


def test_the_flags_of_a_connection_are_corrected(start, tmp_path):
    tls = ClusterTls(tmp_path / "tls", server_names=["127.0.0.1"])
    scene, plain = start(tls=tls), start(metrics_urls=True)
    (url,), (ca, *client) = scene.flags, tls.etcdctl_arguments()
    other = CertificateAuthority("another CA").write(tmp_path)
    scene.flags += [ca, *client]
    for flags, advice in (
        ([url.replace("https", "http")], "Use https:// endpoints, and give the CA"),
        ([url, f"--cacert={other}", *client], "Add the CA that signed"),
        ([url, ca], "Give --cert and --key a certificate"),
        ([url.replace("127.0.0.1", "localhost"), ca, *client], "Use an address that the member's"),
        (
            [f"--endpoints=https{plain.first.metrics_url[4:]}", ca],
            "or use http:// without --cacert",
        ),
    ):
        assert scene.diagnose(*SOON, at=flags) == "UNKNOWN"
        scene.step(advice)
    scene.assert_works()
    plain.cluster.enable_auth()
    assert plain.diagnose("--user=root:wrong", "--allow-plaintext-password") == "UNKNOWN"
    plain.step("Give --user and the password of a user with the role root")
    plain.flags += ["--user=root:root", "--allow-plaintext-password"]
    plain.assert_works()


def test_releases_are_upgraded_and_a_downgrade_is_cancelled(start):
    scene = start(size=2, version="3.5.21")

    def upgrade(member, program):
        member.server.arguments[0] = str(build.program(program))
        scene.restart(member)
        scene.cluster.wait_healthy()

    scene.diagnose()
    scene.step("Upgrade to the latest patch release")
    for each in scene.cluster.members:
        upgrade(each, "etcd-3.5")
    assert (scene.diagnose(), "Upgrade" in scene.text) == ("WORKS", False)
    upgrade(scene.first, "etcd-3.6")
    assert scene.diagnose() == "AT RISK"
    scene.step("Finish the upgrade")
    upgrade(scene.cluster.members[1], "etcd-3.6")
    scene.etcdctl("downgrade enable 3.5")
    scene.etcdctl(scene.refused("defrag --all", "`etcdctl (downgrade cancel) ")[1])
    scene.run("defrag --all --yes")
    scene.assert_works()


def test_a_release_that_can_lose_data_is_rescued_with_consent(start, monkeypatch):
    """No such release is at hand, so this one is called one."""
    scene = start(quota=2)
    with monkeypatch.context() as patch:
        hazard = versions.Hazard(versions.HazardAction.REFUSE, "it eats data", fixed=((3, 7, 99),))
        patch.setattr(versions, "HAZARDS", (hazard,))
        scene.fill(history)
        scene.run(
            "rescue --yes",
            *scene.refused("rescue --yes", r"again with (--allow\S+ [\d.]*\d)")[1].split(),
        )
        scene.fill(history)
        scene.diagnose()
        scene.step("accept that with --allow-unsafe-version")
        scene.step("etcdmaint rescue --allow-unsafe-version=")
    scene.assert_works()


def test_what_is_in_progress_is_waited_for(start, tmp_path):
    scene = start(size=3)
    scene.cluster.fill(bytes_live=5 * MIB)
    with hold_snapshot(scene.first):
        scene.refused("defrag --all", "--wait DURATION waits for the cluster")
    scene.refused("defrag --all --wait=60s --volume-size=6Mi", "--volume-size overrides its stated")
    with held_defrag(scene.cluster, tmp_path, "--volume-size=1Gi") as (run, snapshot):
        scene.diagnose(*SOON)
        snapshot.close()
        assert run.ended()[0] == 0
    scene.step(r"Wait for etcd-\d, and do not restart it")
    scene.assert_works()


def test_a_leak_is_stopped_and_its_keys_are_deleted(start):
    scene = start(quota=16)
    scene.write(lambda gateway, n: gateway.put(b"/mill/orders/%d" % n, b"x" * 1500), 8)
    assert (scene.diagnose(), "burst" in scene.text) == ("AT RISK", False)
    scene.step("See who writes what")
    scene.step("Find out who writes /mill/orders/")
    scene.load.close()
    scene.assert_works()

    scene.fill(orders, 0.87)
    assert scene.diagnose() == "AT RISK"
    scene.step("Have the application that owns /mill/orders/ remove")
    scene.first.gateway.delete(b"/mill/orders/", b"/mill/orders0")
    scene.step("Only after a deletion: Drop all history")
    scene.step("Give free space back")
    scene.assert_works()


def test_a_quota_that_a_file_does_not_tell_is_doubled(start, tmp_path):
    scene = start(quota=4)
    scene.fill(orders)
    scene.diagnose(at=[f"--file={save(scene, tmp_path / 'db')}"])
    scene.step("double their --quota-backend-bytes")
    scene.restart(scene.first, f"--quota-backend-bytes={8 * MIB}")
    scene.run("rescue --yes")
    scene.assert_works()


def test_an_etcd_that_was_never_compacted_is_compacted(start, monkeypatch):
    """With a hundredth of the revisions."""
    monkeypatch.setattr(_compacted, "MANY_REVISIONS", 100)
    monkeypatch.setattr("etcdmaint.health.checks.compaction.MANY_REVISIONS", 100)
    scene = start()
    for _ in range(200):
        scene.first.gateway.put(b"/mill/state", b"x" * 1000)
    scene.diagnose()
    scene.follow()
    scene.assert_works()
    assert "never been compacted" not in scene.text


def test_a_denied_user_gets_the_role_root_and_then_compacts(start, monkeypatch):
    monkeypatch.setattr(_compacted, "MANY_REVISIONS", 100)
    monkeypatch.setattr("etcdmaint.health.checks.compaction.MANY_REVISIONS", 100)
    scene = start(arguments=["--bcrypt-cost=4"])
    for _ in range(200):
        scene.first.gateway.put(b"/mill/state", b"x" * 1000)
    scene.cluster.enable_auth(users={"shop": ("shop", ["shop"])})
    scene.flags += ["--user=shop:shop", "--allow-plaintext-password"]
    scene.diagnose()
    first, *_ = scene.found.about("never been compacted")["steps"]
    assert first["text"].startswith("Give the etcd user the role root")
    scene.step("the role root")
    scene.etcdctl("--user=root:root user grant-role shop root")
    scene.diagnose()
    assert "Give the etcd user" not in scene.text
    scene.run("compact --interval=1s")
    scene.diagnose()
    assert "never been compacted" not in scene.text


def test_a_busy_writer_is_looked_at(start):
    scene = start(quota=2048)
    puts = [{"request_put": {"key": text(b"/mill/%d" % n)}} for n in range(100)]
    scene.write(lambda gateway, _: gateway.post("/v3/kv/txn", {"success": puts}), 5)
    scene.diagnose()
    scene.findings = [scene.found.about("by one writer")]
    scene.step("See who writes what")
    scene.load.close()
    scene.assert_works()


def test_a_large_value_is_made_smaller(start):
    scene = start()
    for key, size, advice in (
        (b"/registry/pods/shop/a", 1_500_000, "Find what grows in it"),
        (b"/registry/secrets/shop/a", 1_020_000, "^Have its writer store less"),
    ):
        scene.first.gateway.put(key, b'{"a":"%s"}' % (b"x" * size))
        scene.diagnose()
        scene.step(advice)
        scene.first.gateway.put(key, b'{"a":""}')
        scene.assert_works()
        assert " is near " not in scene.text


def test_the_limit_of_open_files_is_raised(start):
    scene = start()
    _, most = resource.prlimit(scene.first.pid, resource.RLIMIT_NOFILE)
    with ExitStack() as connections:
        for _ in range(830):
            address = "127.0.0.1", urlsplit(scene.first.client_url).port
            connections.enter_context(socket.create_connection(address))
        wait_until(lambda: scene.first.metric("process_open_fds") > 830, "connections", 60)
        resource.prlimit(scene.first.pid, resource.RLIMIT_NOFILE, (1000, most))
        assert scene.diagnose() == "AT RISK"
        scene.step(r"or raise the limit \(LimitNOFILE\)")
        resource.prlimit(scene.first.pid, resource.RLIMIT_NOFILE, (800, most))
        assert scene.diagnose(*SOON) == "UNKNOWN"
        scene.step("If clients that are already connected still work.* or raise LimitNOFILE")
        resource.prlimit(scene.first.pid, resource.RLIMIT_NOFILE, (most, most))
        scene.assert_works()


def test_compressed_values_without_a_gateway_are_written_back(start, tmp_path):
    """A record and a policy in etcd stand in for the gateway."""
    scene, key, plain = start(), b"/registry/pods/d/a", b'{"a":"%s"}' % (b"x" * 9000)
    door, record = scene.first.gateway, records_prefix("/registry") + b"a"
    door.put(key, encode(plain))
    door.put(markers_prefix("/registry") + b"pods", b"")
    snapshot = save(scene, tmp_path / "db")
    assert scene.diagnose() == "AT RISK"
    scene.step("Start the gateways, or write the values back uncompressed")
    assert door.get_value(key) == plain
    scene.assert_works()

    restore(scene.first, snapshot)
    door.put(record, GatewayRecord("a", "1").render())
    for advice in ("See why, and whether they fit", "See the uncompressed size"):
        scene.diagnose()
        (words,) = re.findall(f'{advice}:", "command": "etcdmaint (.*?)"', scene.text)
        assert "Compressed values in etcd: 1 of pods" in scene.etcdmaint(*words.split()).out
        publish(scene.cluster, policy("pods"))

    restore(scene.first, snapshot)
    scene.diagnose(at=[f"--file={snapshot}"])
    scene.run(re.search('"etcdmaint (storage rewrite --to bare)"', scene.text)[1], "--yes")
    assert door.get_value(key) == plain
    scene.assert_works()
