"""What `compression enable`, `disable` and `migrate` check before any change. The servers are fakes."""

from unittest.mock import AsyncMock

import pytest

from etcdmaint.rollout.servers.fleet import ApiServerSet
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, POD
from tests.unit.cli.fake_operator import CLUSTER, COMPLETE, FakeOperator, deflate
from tests.unit.cli.fake_plane import ENCRYPTED, key_of
from tests.unit.cli.fake_servers import servers
from tests.unit.rollout.policies import V1_37

ENABLE, DISABLE = ("compression", "enable", "pods"), ("compression", "disable", "configmaps")
MIGRATE = "compression", "migrate"
each_command = pytest.mark.parametrize("command", [ENABLE, DISABLE, MIGRATE], ids=lambda c: c[1])


@pytest.fixture
def operator(etcdmaint, monkeypatch):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("configmaps"))
    for plural in ("configmaps", "pods"):
        operator.plane.create(f"{plural}/shop/small")
    return operator


def refusal(operator, *command):
    said = operator.run(*command)
    assert said.code
    assert (operator.writes, operator.story) == ([], [])
    return said.err


@each_command
def test_a_migration_begins_only_with_consent(operator, command):
    operator.plane.agrees = False
    assert (operator.run(*command).code, operator.writes) == (0, [])
    assert operator.run(*command, "--yes").code == 0
    assert (operator.spec["migration"], operator.story) == ({"enabled": True}, ["Complete"])


@each_command
def test_every_api_server_must_be_up_and_new_and_use_this_etcd(operator, command):
    operator.plane.fleet = servers(version=V1_37)
    assert "needs Kubernetes 1.38" in refusal(operator, *command)
    operator.plane.fleet = servers(missing="one is down")
    assert "one is down" in refusal(operator, *command)
    operator.plane.fleet = servers()
    operator.plane.become_another_cluster()
    assert "another API server's etcd" in refusal(operator, *command)


@each_command
def test_an_edit_during_the_question_stays(operator, command):
    operator.plane.while_asking = lambda: operator.configure(deflate("jobs.batch"))
    assert "another client has changed the policy" in refusal(operator, *command)


@each_command
def test_a_file_that_no_object_describes_is_not_replaced(operator, command):
    operator.objects.clear()
    operator.plane.fleet = servers("sha256:by-hand")
    assert "no StorageCompressionConfiguration" in refusal(operator, *command)


@pytest.mark.parametrize("command", [ENABLE, DISABLE[:2]])
def test_the_first_command_creates_the_object(operator, command):
    operator.objects.clear()
    assert (operator.run(*command).code, operator.spec["clusterRef"]) == (0, CLUSTER)


def test_only_the_oldest_object_of_this_etcd_is_edited(operator):
    operator.configure(name="younger", created="2027-01-01T00:00:00Z")
    operator.configure(name="other", created="2025-01-01T00:00:00Z", clusterRef={"name": "other"})
    operator.run(*ENABLE)
    assert [name for _, name, _ in operator.writes] == ["kube-etcd"]


@pytest.mark.parametrize(
    ("command", "why"),
    [
        ((*ENABLE, "wigdets.example.com"), "serves no wigdets"),
        ((*DISABLE, "wigdets.example.com"), "does not serve it"),
        ((*ENABLE, "--min-size=1"), "the policy cannot be used"),
    ],
)
def test_a_mistyped_argument_changes_nothing(operator, command, why):
    assert why in refusal(operator, *command)


EXCEPTED = {"resources": ["configmaps"], "algorithm": "None"}


@pytest.mark.parametrize(
    ("before", "command", "after"),
    [
        (deflate("configmaps"), ENABLE, [deflate("pods"), deflate("configmaps")]),
        (
            deflate("configmaps"),
            (*ENABLE, "jobs"),
            [deflate("jobs.batch"), deflate("pods"), deflate("configmaps")],
        ),
        (deflate("configmaps", "pods", "events"), (*DISABLE, "pods"), [deflate("events")]),
        (deflate("*.*", minSize="4Ki"), ENABLE, [deflate("*.*", minSize="4Ki")]),
        (deflate("pods"), (*ENABLE, "--min-size=2Ki"), [deflate("pods", minSize="2Ki")]),
        (deflate("configmaps", "pods"), DISABLE, [deflate("pods")]),
        (deflate("*.*"), DISABLE, [EXCEPTED, deflate("*.*")]),
        (deflate("*.*"), DISABLE[:2], []),
        (deflate("gone.example.com"), (*DISABLE[:2], "gone.example.com"), []),
        (deflate("pods"), DISABLE, [deflate("pods")]),
    ],
)
def test_only_the_named_resources_change(operator, before, command, after):
    operator.configure(before)
    operator.plane.fleet = servers("sha256:earlier")
    code = 15 if "gone.example.com" in command else 0  # An empty scan proves nothing.
    assert (operator.run(*command).code, operator.spec["resources"]) == (code, after)


@pytest.mark.parametrize("command", [ENABLE, DISABLE])
@pytest.mark.parametrize(
    ("value", "down", "why"),
    [
        (FRAME, (), "has no room"),
        (FRAME, {3}, "not known whether the uncompressed values fit"),
        (ENCRYPTED + bytes(400), (), "give --encryption-config"),
    ],
    ids=["too large", "a member is down", "encrypted"],
)
def test_values_may_grow_only_where_they_are_shown_to_fit(operator, command, value, down, why):
    operator.configure()
    operator.etcd.write(KEY, value)
    operator.etcd.fill(0.895)
    operator.etcd.down, operator.plane.fleet = (
        down,
        servers("sha256:earlier", framed=["configmaps"]),
    )
    operator.plane.agrees = False
    assert why in refusal(operator, *command)
    assert (operator.run(*command, "--accept-growth").code, operator.plane.questions) == (0, 1)


def test_disable_leaves_gateways_alone_until_api_servers_have_taken_over(operator):
    operator.configure(deflate("configmaps"), gateway={"compress": ["configmaps"]})
    assert "use `etcdmaint gateway disable`" in refusal(operator, *DISABLE)
    operator.plane.fleet = servers("sha256:earlier")
    assert (operator.run(*DISABLE).code, "gateway" in operator.spec) == (0, False)


@pytest.mark.parametrize(("denied", "code"), [((), 0), ({POD}, 1)])
def test_gateways_are_switched_off_only_after_a_whole_migration(operator, denied, code):
    operator.configure(deflate("pods"), gateway={"compress": ["pods"]})
    operator.etcd.write(POD, BARE)
    operator.denied, operator.reports = denied, [COMPLETE] * 2
    assert (operator.run(*ENABLE).code, "gateway" in operator.spec) == (code, bool(denied))


@pytest.mark.parametrize(("denied", "code"), [((), 0), ({KEY}, 15), ({POD}, 1)])
def test_the_way_back_succeeds_only_if_it_is_whole_and_verified(operator, denied, code):
    operator.configure(deflate("configmaps", "pods"))
    operator.etcd.write(KEY, FRAME)
    operator.etcd.write(POD, BARE)
    operator.denied, operator.reports = denied, [COMPLETE] * 3
    assert operator.run(*DISABLE).code == code
    assert operator.etcd.value(KEY) == (FRAME if KEY in denied else BARE)


def test_the_file_of_one_api_server_is_enough_to_keep_enable_from_replacing_it(operator):
    operator.objects.clear()
    operator.plane.fleet = ApiServerSet(
        servers().servers + servers("sha256:by-hand", host="b").servers
    )
    assert "no StorageCompressionConfiguration" in refusal(operator, *ENABLE)


def test_the_status_remembers_encrypted_frames_that_restarted_api_servers_have_not_read(operator):
    operator.configure()["status"] = {"migration": {"compressed": ["configmaps"]}}
    operator.etcd.write(KEY, ENCRYPTED + bytes(400))
    operator.etcd.fill(0.895)
    assert "may not fit" in refusal(operator, *DISABLE)
    operator.plane.agrees = False
    assert "warning: the uncompressed size" in operator.run(*MIGRATE).err


def test_an_old_crd_that_drops_the_migration_is_not_waited_for(operator):
    operator.replace = AsyncMock(return_value=operator.configure())
    assert "upgrade the chart" in refusal(operator, *ENABLE)


@each_command
@pytest.mark.parametrize("host", ["0.invalid", "z.invalid"], ids=["first", "last"])
def test_one_old_api_server_among_new_ones_is_enough(operator, command, host):
    operator.plane.fleet = ApiServerSet(
        servers().servers + servers(version=V1_37, host=host).servers
    )
    assert f"{host}:6443 runs" in refusal(operator, *command)


@pytest.mark.parametrize("command", [ENABLE, DISABLE], ids=lambda c: c[1])
def test_a_mistyped_resource_before_a_good_one_changes_nothing(operator, command):
    assert "wigdets" in refusal(operator, *command[:2], "wigdets.example.com", command[2])


@pytest.mark.parametrize(("denied", "code"), [((), 0), ({KEY}, 15), ({POD}, 15)])
@pytest.mark.parametrize("names", [(), ("configmaps", "pods")], ids=["all", "both"])
def test_the_way_back_is_verified_for_every_resource(operator, names, denied, code):
    operator.configure(deflate("configmaps", "pods"))
    for key in (KEY, POD):
        operator.etcd.write(key, FRAME)
    operator.denied, operator.reports = denied, [COMPLETE] * 3
    assert operator.run("compression", "disable", *names).code == code
    assert [operator.etcd.value(key) == FRAME for key in (KEY, POD)] == [
        KEY in denied,
        POD in denied,
    ]


def test_values_of_one_resource_must_fit_although_those_of_another_shrink(operator):
    operator.etcd.write(POD, BARE)
    operator.etcd.write(key_of("jobs/shop/a"), FRAME)
    operator.etcd.fill(0.895)
    assert "has no room" in refusal(operator, *ENABLE)


def test_the_way_back_asks_every_api_server_for_its_file(operator):
    operator.plane.fleet = ApiServerSet(servers().servers + servers("sha256:old", host="b").servers)
    operator.restarts = False
    said = operator.run(*DISABLE)
    assert (said.code, "https://b:6443 works with the policy sha256:old" in said.out) == (15, True)


@pytest.mark.parametrize("file", ["", "sha256:earlier"])
def test_without_an_object_status_says_nothing_of_what_a_loaded_file_compresses(operator, file):
    operator.objects.clear()
    operator.plane.fleet = servers(file)
    said = operator.run("compression", "status")
    assert ("compresses" in said.out, "current" in said.out) == (False, False)
    assert "refers to the EtcdConnection kube-system/kube-etcd" in said.out
    assert said.code == bool(file)


def configure_another_connection(operator, reason, status):
    operator.objects.clear()
    other = operator.configure(deflate("pods"), name="other", clusterRef=CLUSTER | {"name": "main"})
    other["status"] = {"conditions": [{"type": "Converged", "status": status, "reason": reason}]}


@pytest.mark.parametrize(
    "command",
    [ENABLE, DISABLE, DISABLE[:2], MIGRATE, ("compression", "status")],
    ids=" ".join,
)
@pytest.mark.parametrize(("reason", "status"), [("Converged", "True"), ("NotLoaded", "False")])
def test_the_object_of_another_connection_is_named(operator, command, reason, status):
    configure_another_connection(operator, reason, status)
    said = refusal(operator, *command)
    assert "refers to the EtcdConnection kube-system/kube-etcd" in said
    assert "kube-system/other: name etcd by --connection=kube-system/main" in said


def test_an_object_that_has_lost_a_conflict_is_not_the_one_to_follow(operator):
    configure_another_connection(operator, "Conflict", "False")
    winner = operator.configure(name="winner", clusterRef=CLUSTER | {"name": "first"})
    winner["status"] = {"conditions": [{"type": "Converged", "status": "True"}]}
    assert "--connection=kube-system/first" in refusal(operator, *ENABLE)


def test_the_object_of_another_cluster_is_no_obstacle(operator):
    configure_another_connection(operator, "NotThisCluster", "Unknown")
    assert (operator.run(*ENABLE).code, operator.spec["clusterRef"]) == (0, CLUSTER)


def test_the_status_needs_no_right_in_other_namespaces(operator):
    operator.objects.clear()
    operator.forbidden = {""}
    assert operator.run("compression", "status").code == 0
