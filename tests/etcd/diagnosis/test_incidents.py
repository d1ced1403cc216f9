"""Incidents on real etcd. Each follows the advice of `diagnose`, and ends with a cluster that works."""

import re
import shlex
import shutil
from contextlib import closing

import pytest

from etcdmaint.cli.commands import diagnose as command
from etcdmaint.diagnosis.measuring import inventory
from etcdmaint.health.check_result import CheckName
from tests.controlplane.gateway import GatewayError
from tests.controlplane.ports import Ports
from tests.controlplane.processes import wait_until
from tests.controlplane.quota import fill_exactly
from tests.controlplane.tls import ClusterTls
from tests.diagnosing import FULL, NEARLY_FULL
from tests.etcd.advised import Load
from tests.etcd.commandline import endpoints
from tests.etcd.diverging import change_value, lose_writes
from tests.etcd.planting import plant
from tests.unit.compression import objects

pytestmark = pytest.mark.etcd

MIB = 1 << 20


class Scene:
    def __init__(self, etcdmaint, diagnose, cluster):
        self.etcdmaint, self._diagnose, self.cluster = etcdmaint, diagnose, cluster
        self.gateway = cluster.members[0].gateway

    def look(self, *flags, at=None, **how):
        tls = self.cluster.tls.etcdctl_arguments() if self.cluster.tls else []
        self.found = self._diagnose("-ojson", at or endpoints(self.cluster), *tls, *flags, **how)
        return self.found

    def diagnose(self, subject, *flags, **how):
        """Return the finding about this subject, which must be among the worst, and note its advice."""
        finding = self.look(*flags, **how).about(subject)
        assert finding["state"] == self.found.state, self.found.screen
        self.advice = " ".join(step["text"] for step in finding["steps"])
        self.commands = [
            shlex.split(step["command"])[1:] for step in finding["steps"] if step["command"]
        ]
        return finding

    def follow(self, *expected):
        assert [words[0] for words in self.commands] == list(expected)
        for words in self.commands:
            answer = {"rescue": ["--yes"], "top": ["--for=1s"]}.get(words[0], [])
            said = self.etcdmaint(*words, *answer)
            assert said.code == 0, said.everything

    def restart(self, member, *flags):
        member.stop()
        member.server.arguments += flags
        member.start()
        self.cluster.wait_healthy()

    def remove(self, member, words):
        """Run `etcdctl member remove`, which etcd refuses until its peers were connected for 5 s."""
        member.stop()
        self.cluster.members.remove(member)
        shutil.rmtree(member.data_dir)
        wait_until(
            lambda: not self.cluster.etcdctl(*words, check=False).returncode,
            "removed",
            60,
            pause=0.5,
        )

    def fill(self, key, value=b"x" * 30_000, share=1.0):
        fill_exactly(self.cluster, lambda n: self.gateway.put(key(n), value), share)

    def assert_works(self, *flags):
        self.gateway.put(b"probe", b"")
        found = self.look(*flags)
        assert found.state == "WORKS", found.screen
        assert {found.checks[name] for name in ("Alarms", "Members", "Space", "SameData")} == {
            "passed"
        }


@pytest.fixture
def start(etcd_cluster_factory, etcdmaint, diagnose):
    return lambda **how: Scene(etcdmaint, diagnose, etcd_cluster_factory(**how))


def test_a_smaller_quota_and_then_an_alarm_that_outlives_its_member(start):
    scene = start(quota_backend_bytes=64 * MIB)
    plant(
        scene.cluster,
        [(b"/registry/events/a/%d" % n, objects.event("e", "acme", 30_000)) for n in range(200)],
    )
    small = scene.cluster.members[2]
    wait_until(lambda: small.status().db_size > 4 * MIB, "the member has the events")
    scene.restart(small, f"--quota-backend-bytes={4 * MIB}")
    with pytest.raises(GatewayError, match="space exceeded"):
        small.gateway.put(b"a", b"")
    assert "etcd-2 has a smaller quota" in scene.diagnose(FULL)["cause"]
    assert "Delete" not in scene.advice
    scene.restart(small, re.search(r"--quota-backend-bytes=\d+", scene.advice)[0])
    scene.follow("rescue")
    scene.assert_works()

    scene.gateway.post(
        "/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": small.id, "alarm": "NOSPACE"}
    )
    scene.remove(small, ["member", "remove", small.id_hex])
    finding = scene.diagnose(FULL)
    assert (finding["state"], finding["evidence"]) == ("READ-ONLY", [])
    for text in (finding["summary"], scene.etcdmaint("status", endpoints(scene.cluster)).out):
        assert f"NOSPACE is armed for {small.id:016x}, which is not in the member list" in text
    scene.follow("rescue")
    scene.assert_works()


@pytest.mark.parametrize("deep", [[], ["--deep"]], ids=["lost writes", "a changed value"])
def test_a_member_with_other_data_is_named_and_removed(start, deep):
    scene = start()
    member = scene.cluster.members[2]
    if deep:
        scene.gateway.put(b"/a", b"the right value")
        change_value(member, b"the right value", b"the wrong value")
        scene.cluster.wait_healthy()
    else:
        lose_writes(scene.cluster, member)
        assert "SameData failed: etcd-2" in scene.etcdmaint("status", endpoints(scene.cluster)).out
    finding = scene.diagnose("^etcd-2 differs", *deep)
    assert finding["state"] == "DAMAGED"
    scene.remove(
        member, re.search(r"`etcdctl (member remove \w+) --endpoints=", scene.advice)[1].split()
    )
    scene.assert_works("--deep")
    assert scene.found.checks["SameHashes"] == "passed"


@pytest.mark.parametrize("read_whole", [128 * MIB, 0], ids=["read", "sampled"])
def test_history_is_blamed_on_its_bytes_and_not_on_the_latest_writer(
    start, monkeypatch, read_whole
):
    monkeypatch.setattr(inventory, "READ_WHOLE_BYTES", read_whole)
    scene = start(size=1, quota_backend_bytes=8 * MIB)
    scene.fill(lambda n: b"/service/db/members/m-%d" % (n % 3), b"x" * 32_000, 0.82)
    for _ in range(1100):
        scene.gateway.put(b"/other/heartbeat", b"")
    scene.gateway.post("/v3/maintenance/defragment", {}, 60)
    finding = scene.diagnose(NEARLY_FULL)
    assert finding["cause"].startswith("old revisions")
    assert [each["name"] for each in finding["evidence"]] == ["/service/db/members/m-*"]
    assert sum(scene.found.document["space"].values()) == scene.gateway.status().db_size
    if read_whole:
        scene.follow("compact", "defrag")
        flags = re.findall(r"--auto-compaction-\w+=\w+", scene.advice)
        assert len(flags) == 2
        scene.restart(scene.cluster.members[0], *flags)
        scene.assert_works()


def test_deleted_keys_are_history_too(start):
    scene = start(size=1, quota_backend_bytes=4 * MIB)
    scene.fill(lambda n: b"queue/jobs/%d" % n, b"x" * 15_000)
    scene.gateway.delete(b"queue/", b"queue0")
    finding = scene.diagnose(FULL)
    assert (finding["cause"][:13], finding["evidence"][0]["resource"]) == (
        "old revisions",
        "queue/jobs/",
    )
    assert finding["evidence"][0]["name"] == "queue/jobs/*"
    scene.follow("rescue")
    scene.assert_works()


def test_a_compaction_without_a_defragmentation_of_every_member(start):
    scene = start(size=2, quota_backend_bytes=4 * MIB)
    scene.fill(lambda n: b"/app/%d" % (n % 3))
    revision = scene.gateway.post("/v3/kv/range", {"key": "AA=="})["header"]["revision"]
    scene.cluster.etcdctl("compact", "--physical", revision)
    # Whether etcd reports the pages as free yet depends on when it commits.
    assert re.match(
        "(free|surplus) pages|not known.* may be free pages", scene.diagnose(FULL)["cause"]
    )
    scene.gateway.post("/v3/maintenance/defragment", {})
    assert re.match(
        "free pages|surplus pages.* etcd-1 lacks a defrag", scene.diagnose(FULL)["cause"]
    )
    scene.follow("rescue")
    scene.assert_works()


@pytest.mark.parametrize("at", [123, 0], ids=["missed", "met"])
def test_a_few_large_values_do_not_mislead_a_sample(start, monkeypatch, at):
    monkeypatch.setattr(inventory, "READ_WHOLE_BYTES", 0)
    monkeypatch.setattr(inventory, "_READ_SECONDS", 60)
    monkeypatch.setattr(command, "COUNTING_SECONDS", 120)
    scene = start(size=1)
    small, large = objects.event("e", "quiet"), objects.event("e", "acme", MIB)
    keys = [b"/registry/events/a/%04d" % n for n in range(3000)]
    plant(scene.cluster, [(key, large if n % 500 == at else small) for n, key in enumerate(keys)])
    scene.gateway.post("/v3/maintenance/defragment", {})
    scene.restart(scene.cluster.members[0], f"--quota-backend-bytes={7 * MIB}")
    finding = scene.diagnose(NEARLY_FULL)
    assert finding["cause"].startswith("live data")
    assert [(each["writer"], each["objects"]) for each in finding["evidence"]] == [("acme", 6)]
    if at:
        monkeypatch.setattr(inventory, "_READ_SECONDS", 0)
        assert scene.diagnose(NEARLY_FULL)["cause"].startswith("not known")


def test_the_live_data_of_another_application_is_never_purged(start):
    scene = start(size=1, quota_backend_bytes=16 * MIB)
    plant(scene.cluster, [(b"vec/meta/segments/%d" % n, b"x") for n in range(2000)])
    scene.fill(lambda n: b"vec/meta/tombstones/%d" % n)
    finding = scene.diagnose(FULL)
    assert [each["resource"] for each in finding["evidence"][:1]] == ["vec/meta/tombstones/"], (
        finding
    )
    assert "raise --quota-backend-bytes" in scene.advice
    scene.restart(scene.cluster.members[0], f"--quota-backend-bytes={64 * MIB}")
    scene.follow("rescue")
    scene.assert_works()


def test_the_tenant_that_fills_a_shared_etcd_is_named(start):
    scene = start(size=1, quota_backend_bytes=12 * MIB)
    scene.gateway.put(b"/one/configmaps/a/b", objects.protobuf())
    scene.fill(lambda n: b"/two/events/shop/e%d" % n, objects.event("e", "acme", 30_000))
    assert scene.diagnose(FULL)["evidence"][0]["resource"] == "/two/events"
    assert scene.commands[0][2:8] == [
        "events",
        "--namespace=shop",
        "--writer=acme",
        "--disposable",
        "--in-etcd",
        "--storage-prefix=/two",
    ]


def test_leases_are_no_old_revisions(start, tmp_path):
    scene = start(size=1, quota_backend_bytes=90_000)
    scene.gateway.put(b"/app/route", b"")
    fill_exactly(scene.cluster, lambda _: scene.gateway.post("/v3/lease/grant", {"TTL": 86400}))
    leases = [each["ID"] for each in scene.gateway.post("/v3/lease/leases", {})["leases"]]
    scene.cluster.etcdctl("snapshot", "save", str(tmp_path / "db"))
    for at in (f"--file={tmp_path / 'db'}", None):
        assert re.match(
            rf"leases.* holds {len(leases)} leases", scene.diagnose(FULL, at=at)["cause"]
        )
    assert "Revoke those without keys" in scene.advice
    for at in (f"--file={tmp_path / 'db'}", endpoints(scene.cluster)):
        scanned = scene.etcdmaint("storage", "scan", at).out
        assert re.search(r"\dKi leases", scanned), scanned
    rescued = scene.etcdmaint("rescue", "--yes", endpoints(scene.cluster))
    assert f"{len(leases)} leases take about" in rescued.err
    for lease in leases:
        scene.gateway.post("/v3/lease/revoke", {"ID": lease})
    scene.follow("rescue")
    scene.assert_works()


def test_bytes_that_no_key_explains_are_called_so_and_a_snapshot_explains_them(start, tmp_path):
    scene = start(size=1, quota_backend_bytes=2 * MIB)

    def add_role(number):
        scene.gateway.post("/v3/auth/role/add", {"name": f"{number:02}" + "r" * 15_000})

    fill_exactly(scene.cluster, add_role, 0.85)
    finding = scene.diagnose(NEARLY_FULL)
    assert (finding["cause"][:9], finding["evidence"]) == ("not known", [])
    assert "diagnose --file" in scene.advice
    scene.cluster.etcdctl("snapshot", "save", str(tmp_path / "db"))
    finding = scene.diagnose(
        NEARLY_FULL, "--quota-backend-bytes=2Mi", at=f"--file={tmp_path / 'db'}"
    )
    assert finding["cause"].startswith("users and roles")


def test_a_few_large_writes_give_a_rate_and_a_command(start):
    scene = start(size=1, quota_backend_bytes=256 * MIB)
    scene.gateway.put(b"/app/state", b"")
    with closing(Load(scene.gateway, lambda door, _: door.put(b"/app/state", bytes(MIB)), 2)):
        scene.diagnose(r"^history may fill etcd.* grows by [\d.]+[KM]i a second", still=False)
    assert "Find out who writes /app/state" in scene.advice
    scene.follow("compact", "top")
    scene.assert_works()


def test_an_expired_certificate_is_not_called_down(start, tmp_path):
    tls = ClusterTls(tmp_path / "tls")
    scene = start(tls=tls)
    member = scene.cluster.members[2]
    certificate, key = tls.authority.issue("", organizations=["etcd"]).write(tmp_path, "own")
    scene.restart(member, f"--cert-file={certificate}", f"--key-file={key}")
    member.stop()
    tls.authority.issue("", organizations=["etcd"], expired=True).write(tmp_path, "own")
    member.server.start()
    missing = "2 of 3 members answer"
    wait_until(lambda: "expired" in scene.diagnose(missing)["cause"], "the certificate is seen", 60)
    assert "etcd-2: Renew" in scene.advice
    assert not re.search("Start|remove|down", scene.advice + scene.found.about(missing)["summary"])
    tls.authority.issue("", organizations=["etcd"]).write(tmp_path, "own")
    scene.restart(member)
    scene.follow("status")
    scene.assert_works()


def test_a_second_member_that_never_starts_costs_the_majority(start):
    scene = start(size=1)
    with closing(Ports()) as ports:
        peer = f"http://127.0.0.1:{ports.take()}"
        scene.gateway.post("/v3/cluster/member/add", {"peerURLs": [peer], "isLearner": True})
        scene.diagnose("never started.*no other learner can join")
        assert "member promote" not in scene.found.screen
        scene.cluster.etcdctl(
            *re.search(r"`etcdctl (member remove \w+) --endpoints=", scene.advice)[1].split()
        )
        scene.assert_works()

        peer = f"http://127.0.0.1:{ports.take()}"
        scene.gateway.post("/v3/cluster/member/add", {"peerURLs": [peer]})
        wait_until(lambda: not scene.gateway.status().leader, "no leader", 30)
        finding = scene.diagnose("has never started. 1 of 2 members answer", "--command-timeout=5s")
        assert finding["state"] == "NO MAJORITY"
        assert (peer in scene.advice, "member remove" in scene.advice) == (True, False)
        scene.restart(scene.cluster.members[0], re.search(r"--force[\w-]+", scene.advice)[0])
    scene.assert_works()


def test_endpoints_of_two_clusters_and_of_none(start):
    scene, other = start(size=1), start(size=2).cluster
    mixed = scene.diagnose("clusters", endpoints(other), code=3)
    assert mixed["state"] == "DAMAGED"
    assert all(url in mixed["summary"] for url in other.client_urls)
    scene.cluster.members[0].stop()
    assert scene.diagnose("no member could be asked", code=1)["state"] == "UNKNOWN"
    assert (list(scene.found.checks), scene.found.checks["Alarms"]) == (
        list(CheckName),
        "not checked",
    )
    assert "Start the member" in scene.advice
    scene.cluster.members[0].start()
    scene.assert_works()


@pytest.mark.parametrize("version", ["3.5", "3.7"])
def test_disk_and_raft_are_read_from_real_metrics(start, diagnose, version):
    scene = start(version=version, unsafe_no_fsync=False)
    for _ in range(4):
        target = {"targetID": scene.cluster.followers()[0].id}
        scene.cluster.leader().gateway.post("/v3/maintenance/transfer-leadership", target)
        scene.cluster.wait_healthy()
    found = diagnose("-owide", endpoints(scene.cluster), of_the_machine=True)
    assert found.about("the leader changes often")["state"] == "AT RISK"
    for name in ("WalFsync", "BackendCommit", "Proposals", "Compaction", "SameQuota"):
        assert re.search(rf"^{name} +(passed|failed) ", found.screen, re.MULTILINE), found.screen
