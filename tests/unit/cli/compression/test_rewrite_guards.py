"""What `etcdmaint storage rewrite` and `gateway disable` check before they write. The servers are fakes."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.gateway_policy import GatewayPolicy
from etcdmaint.errors import MemberUnreachable
from etcdmaint.kube.api_servers.known_servers import ApiServerPod
from etcdmaint.rollout.servers.fleet import ApiServerSet
from tests.unit.cli.compressed_pods import (
    BARE,
    FRAME,
    KEY,
    MARKER,
    OTHER,
    POD,
    POLICY,
    REWRITTEN,
    compress,
)
from tests.unit.cli.fake_operator import FakeOperator, deflate, report
from tests.unit.cli.fake_plane import ENCRYPTED, FakePlane, key_of
from tests.unit.cli.fake_servers import servers
from tests.unit.compression.encryption import files
from tests.unit.compression.objects import DAMAGED_CHECKSUM, protobuf
from tests.unit.storage.fake_etcd import QUOTA

TO_BARE, TO_FRAMED = (("storage", "rewrite", f"--to={form}") for form in ("bare", "framed"))
DISABLE = "gateway", "disable", "configmaps"
MAY_REMOVE = "remove the gateways"


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    return FakePlane(etcdmaint, monkeypatch)


@pytest.fixture
def etcd(plane):
    plane.etcd.write(MARKER, b"")
    plane.etcd.write(KEY, FRAME, lease=7)
    return plane.etcd


@pytest.mark.parametrize("command", [TO_BARE, DISABLE])
def test_a_value_is_written_only_with_consent_and_keeps_its_lease(plane, etcd, command):
    plane.agrees, before = False, etcd.revision
    assert (plane.run(*command).code, etcd.revision) == (0, before)
    assert plane.run(*command, "--yes").code == 0
    assert (etcd.value(KEY), etcd.entries[KEY].lease) == (BARE, 7)


@pytest.mark.parametrize("newer", [protobuf("newer"), None])
def test_a_write_or_deletion_by_another_client_is_not_undone(plane, etcd, newer):
    etcd.before_txn = lambda _: etcd.write(KEY, newer)
    assert "0 values were written" in plane.run(*TO_BARE).out
    assert etcd.value(KEY) == newer


def test_keys_outside_of_the_prefix_or_the_resource_stay(plane, etcd):
    tenant = b"/registry-2/configmaps/shop/a"
    for key in (POD, tenant):
        etcd.write(key, FRAME)
    compress(etcd, "configmaps", "pods")
    plane.run(*TO_BARE, "--resource=/registry/configmaps/shop/", "--resource=jobs")
    assert (etcd.value(KEY), etcd.value(POD)) == (BARE, FRAME)
    assert GatewayPolicy.parse(etcd.value(POLICY)).compress == ("pods",)
    plane.run(*TO_BARE)
    assert (etcd.value(POD), etcd.value(tenant), etcd.value(POLICY)) == (BARE, FRAME, None)


def test_only_what_gateways_compress_is_compressed(plane, etcd):
    for key in (KEY, POD, b"/registry/unknown"):
        etcd.write(key, BARE)
    assert "needs gateways that compress" in plane.run(*TO_FRAMED).err
    compress(etcd, "configmaps")
    assert "1 value was compressed." in plane.run(*TO_FRAMED).out
    assert (etcd.value(KEY), etcd.value(POD)) == (FRAME, BARE)


def test_nothing_is_compressed_once_the_policy_has_changed(plane, etcd):
    etcd.write(KEY, BARE)
    compress(etcd, "configmaps")
    etcd.before_txn = lambda _: compress(etcd, "pods")
    assert (plane.run(*TO_FRAMED).code, etcd.value(KEY)) == (0, BARE)


@pytest.mark.parametrize(
    "value", [DAMAGED_CHECKSUM, ENCRYPTED + bytes(40)], ids=["damaged", "encrypted"]
)
def test_an_unreadable_value_stays_and_fails_the_command(plane, etcd, value):
    etcd.write(OTHER, value)
    assert (plane.run(*TO_BARE).code, etcd.value(KEY), etcd.value(OTHER)) == (1, BARE, value)


@pytest.mark.parametrize(
    ("state", "why", "compactions"),
    [
        ({"file": 0.96 * QUOTA}, "`etcdmaint compact` and `etcdmaint defrag --all`", 0),
        ({"in_use": 0.895 * QUOTA}, "raise --quota-backend-bytes", 1),
        ({"down": {3}}, "its free space is not known", 0),
        ({"quota": 0}, "of the EtcdConnection\n", 0),
    ],
)
def test_nothing_is_written_unless_every_member_has_room(plane, etcd, state, why, compactions):
    vars(etcd).update(state)
    assert why in plane.run(*TO_BARE).err
    assert (etcd.value(KEY), len(etcd.compactions)) == (FRAME, compactions)


def test_a_nearly_full_etcd_is_not_compacted_if_all_fits_at_once(plane, etcd):
    etcd.fill(0.85)
    assert (plane.run(*TO_BARE).code, etcd.value(KEY), etcd.compactions) == (0, BARE, [])


def test_a_rewrite_stops_before_the_values_fill_etcd(plane, etcd):
    for number in range(40):
        etcd.write(KEY + b"%d" % number, FRAME)
    etcd.fill(0.6)
    assert "raise --quota-backend-bytes" in plane.run(*TO_BARE).err
    assert 0.65 * QUOTA < etcd.peak <= 0.9 * QUOTA


def test_a_rewrite_goes_on_in_the_room_that_a_compaction_has_made(plane, etcd):
    for value in [BARE] * 10 + [None]:
        etcd.write(OTHER, value)
    etcd.fill(0.895)
    assert (plane.run(*TO_BARE).code, len(etcd.compactions)) == (0, 1)


def test_a_rewrite_goes_on_while_anything_fits(plane, etcd):
    for number in range(2):
        etcd.write(KEY + b"%d" % number, FRAME)
    etcd.fill(0.88)
    said = plane.run(*TO_BARE)
    assert (said.code, "2 values are left" in said.err, etcd.value(KEY)) == (3, True, BARE)


def test_earlier_history_is_compacted_first_if_its_copies_may_not_fit(plane, etcd):
    for number in range(30):
        etcd.write(POD + b"%d" % number, BARE)
    etcd.fill(0.4, file=0.8)
    assert (plane.run(*TO_BARE).code, len(etcd.compactions)) == (0, 1)


@pytest.mark.parametrize(("failures", "value"), [(1, BARE), (999, FRAME)], ids=["once", "for good"])
def test_a_failed_write_is_repeated_for_a_while(plane, etcd, failures, value):
    etcd.before_txn = Mock(side_effect=[MemberUnreachable("down")] * failures + [None])
    plane.run(*TO_BARE)
    assert etcd.value(KEY) == value


def test_a_frame_that_is_written_behind_the_scan_is_found(plane, etcd):
    etcd.before_txn = lambda put: put.key == KEY and etcd.write(OTHER, FRAME)
    assert "2 values were written" in plane.run(*TO_BARE).out


def test_a_member_that_is_behind_hides_no_frame(plane, etcd):
    etcd.lagging = {key: entry for key, entry in etcd.entries.items() if key != KEY}
    assert "1 value of configmaps is compressed" in plane.run(*DISABLE).out
    assert etcd.value(KEY) == BARE


def test_values_are_written_back_only_after_the_operator_has_stopped_the_gateways(
    etcdmaint, monkeypatch
):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("configmaps", "pods"), gateway={"compress": ["configmaps", "pods"]})
    operator.reports = [
        {"status": {"gateways": {"verified": names}}}
        for names in (["configmaps", "pods"], ["pods"])
    ]
    operator.etcd.write(KEY, FRAME)
    operator.etcd.before_txn = lambda _: operator.story.append("write")
    assert (operator.run(*DISABLE).code, operator.etcd.value(KEY)) == (0, BARE)
    assert operator.story[:3] == ["report", "report", "write"]
    assert operator.spec["gateway"] == {"compress": ["pods"]}


def test_encrypted_values_are_not_said_to_be_uncompressed(plane, etcd):
    etcd.write(OTHER, ENCRYPTED + bytes(40))
    assert "No value in etcd is compressed by a gateway." in plane.run(*DISABLE).out


def test_with_the_keys_encrypted_frames_are_written_back_too(plane, etcd, tmp_path):
    provider, config = files.keyed("aesgcm", "a"), tmp_path / "keys"
    config.write_bytes(files.document(files.entry([provider], "configmaps")))
    chain = EncryptionChain(files.configured(provider)).for_resource("", "secrets")
    etcd.write(OTHER, chain.to_storage(FRAME, OTHER))
    assert "2 values of configmaps" in plane.run(*DISABLE, f"--encryption-config={config}").out
    assert chain.decrypt(etcd.value(OTHER), OTHER).plaintext == BARE


def test_written_bytes_count_toward_the_rate(plane, etcd):
    for number in range(15):
        etcd.write(KEY + b"%d" % number, FRAME)
    times = []
    etcd.before_txn = lambda _: times.append(plane.loop.now)
    plane.run(*TO_BARE, "--limit-rate=10Ki")
    assert times[-1] - times[0] > 60


def test_a_finished_way_back_can_be_run_again_in_a_full_etcd(plane):
    plane.etcd.fill(0.95)
    assert "No value in etcd is compressed. " in plane.run(*DISABLE).out


def test_gateways_may_go_once_no_revision_has_a_frame(plane, etcd):
    assert MAY_REMOVE in plane.run(*DISABLE, "--history=9s").out
    ((revision, seconds),) = etcd.compactions
    assert revision >= etcd.entries[KEY].mod_revision
    assert (seconds, etcd.value(KEY), etcd.value(MARKER)) == (9, BARE, None)


@pytest.mark.parametrize(
    ("scene", "why"),
    [
        (FakePlane.become_another_cluster, "another API server's etcd"),
        (lambda plane: plane.etcd.fill(0.895), "would then use"),
    ],
)
def test_the_way_back_does_not_begin_where_it_cannot_end(plane, etcd, scene, why):
    scene(plane)
    assert why in plane.run(*DISABLE).err
    assert etcd.value(KEY) == FRAME


@pytest.mark.parametrize("still_compressed", ["configmaps", "pods"])
def test_no_resource_is_written_back_while_the_policy_compresses_any_of_them(
    etcdmaint, monkeypatch, still_compressed
):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(name="other", clusterRef={"name": "other"}, gateway={})
    operator.configure()
    operator.reports = [report("Converged")]
    etcd = operator.etcd
    etcd.write(KEY, FRAME)
    etcd.write(POD, FRAME)
    compress(etcd, still_compressed)
    assert f"still compresses {still_compressed}," in operator.run(*DISABLE, "pods").err
    assert (etcd.value(KEY), etcd.value(POD), etcd.compactions) == (FRAME, FRAME, [])


@pytest.mark.parametrize("value", [DAMAGED_CHECKSUM, FRAME], ids=["damaged", "written again"])
def test_gateways_stay_if_a_frame_is_left(plane, etcd, value):
    etcd.before_txn = lambda _: etcd.write(KEY, value)
    said = plane.run(*DISABLE)
    assert (said.code, etcd.value(MARKER), etcd.compactions) == (1, b"", [])
    assert MAY_REMOVE not in said.out


@pytest.mark.parametrize(
    ("change", "code"),
    [
        (lambda etcd: etcd.write(OTHER, FRAME), 1),
        (lambda etcd: compress(etcd, "configmaps"), 1),
        (lambda etcd: etcd.write(POD, FRAME), 0),
        (lambda etcd: compress(etcd, "pods"), 0),
    ],
)
def test_gateways_stay_if_compression_goes_on_meanwhile(plane, etcd, change, code):
    def meanwhile():
        etcd.lagging = dict(etcd.entries)
        change(etcd)

    etcd.on_compaction = meanwhile
    said = plane.run(*DISABLE)
    assert (said.code, MARKER in etcd.entries) == (code, bool(code))
    assert MAY_REMOVE not in said.out


@pytest.mark.parametrize("is_up", [True, False])
@pytest.mark.parametrize("verb", ["enable", "disable"])
def test_gateway_commands_refuse_once_an_api_server_has_a_file(plane, etcd, verb, is_up):
    pods = ApiServerPod("a", {}), ApiServerPod("b", {"--storage-compression-config": "file"})
    up = ApiServerSet(servers().servers + servers("sha256:a", host="b").servers)
    plane.fleet = up if is_up else replace(servers(missing="b"), pods=pods)
    said = plane.run("gateway", verb, "configmaps")
    assert f"use `etcdmaint compression {verb} configmaps`" in said.err
    assert (said.code, etcd.value(KEY)) == (1, FRAME)


def test_a_rewrite_asks_for_an_audit_after_its_last_write(plane, etcd):
    assert plane.run(*TO_BARE).code == 0
    assert etcd.entries[REWRITTEN].mod_revision > etcd.entries[KEY].mod_revision


@pytest.mark.parametrize("has_policy", [True, False])
def test_a_rewrite_of_nothing_asks_for_an_audit_only_where_gateways_have_a_policy(
    plane, etcd, has_policy
):
    etcd.write(KEY, BARE)
    if has_policy:
        compress(etcd, "pods")
    assert "0 values were written" in plane.run(*TO_BARE, "--resource=configmaps").out
    assert (REWRITTEN in etcd.entries) is has_policy


def test_the_way_back_of_one_resource_leaves_the_frames_and_the_marker_of_another(plane, etcd):
    marker = MARKER.replace(b"configmaps", b"pods")
    etcd.write(POD, FRAME)
    etcd.write(marker, b"")
    assert "Keep the API servers' flags" in plane.run(*DISABLE).out
    assert [etcd.value(each) for each in (KEY, MARKER, POD, marker)] == [BARE, None, FRAME, b""]


def test_every_resource_of_the_policy_is_compressed_and_every_named_one_is_written_back(
    plane, etcd
):
    for key in (KEY, POD):
        etcd.write(key, BARE)
    compress(etcd, "configmaps", "pods")
    assert "2 values were compressed" in plane.run(*TO_FRAMED).out
    etcd.write(job := key_of("jobs/shop/a"), FRAME)
    plane.run(*TO_BARE, "--resource=pods", "--resource=configmaps")
    assert [etcd.value(key) for key in (KEY, POD, job, POLICY)] == [BARE, BARE, FRAME, None]


def test_the_way_back_of_several_resources_waits_for_each_and_compacts_once(etcdmaint, monkeypatch):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("configmaps", "pods"), gateway={"compress": ["configmaps", "pods"]})
    operator.reports = [{"status": {"gateways": {"verified": names}}} for names in (["pods"], [])]
    stored = {KEY: FRAME, POD: FRAME, MARKER: b"", MARKER.replace(b"configmaps", b"pods"): b""}
    for key, value in stored.items():
        operator.etcd.write(key, value)
    assert MAY_REMOVE in operator.run(*DISABLE, "pods").out
    assert (len(operator.writes), operator.story) == (1, ["report", "report", "compact"])
    assert list(map(operator.etcd.value, stored)) == [BARE, BARE, None, None]


def test_names_that_are_joined_by_a_comma_are_not_taken_for_one_without_frames(plane, etcd):
    said = plane.run("gateway", "disable", "a.example.com,b.example.com", "--yes")
    assert (said.code, said.out, etcd.compactions) == (2, "", [])
