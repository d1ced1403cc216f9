"""The chart's Job beside people, other tools and the Jobs of earlier releases."""

import json
import random

import pytest
import yaml

from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.kube.client import KubeApi, Rejected, Unavailable
from tests.cluster.objects import install_crds, path_of
from tests.cluster.team import (
    CONNECTION,
    HOST,
    POLICY,
    PROTECTED,
    Team,
    reachable_plane,
    wait_schema,
)
from tests.controlplane.etcd import EtcdCluster
from tests.etcd.commandline import PatientCommandLine
from tests.unit.kube.targets.objects import pod

pytestmark = [pytest.mark.cluster, pytest.mark.etcd]

WEEKLY = {"schedule": {"cron": "@weekly"}}


class Owners(Team):
    def job(self, *flags, policy=True, code=0, **values):
        said = self.connect(f"--values={json.dumps(values)}", *["--policy"] * policy, *flags)
        assert said.code == code, said.everything
        return said.err

    def protect(self):
        """Leave what 0.12.0 made of a profile alone: protection without a mode."""
        self.job(mode="protect")
        self.job()

    def refused(self, **values):
        before = self.specs()
        said = self.job(code=2, **values)
        assert self.specs() == before
        return said

    def is_off(self):
        return self.get(POLICY)["spec"]["suspend"] and not self.settings().keys() & PROTECTED.keys()

    def patch(self, path, **spec):
        self.plane.api.request("PATCH", f"{path}?fieldManager=kubectl-patch", {"spec": spec})

    def apply(self, manager, path=CONNECTION, kind=None, metadata=None, **spec):
        like = self.get(path)
        metadata = {"name": "kube-etcd", "namespace": "kube-system", **(metadata or {})}
        body = {"apiVersion": like["apiVersion"], "kind": kind or like["kind"], "spec": spec}
        flags = ("--server-side", f"--field-manager={manager}", "-f-")
        self.plane.kubectl("apply", *flags, stdin=json.dumps(body | {"metadata": metadata}))

    def old_job(self):
        """Stands in for 0.2.0 on an existing connection, which applied what others had set too."""
        spec = self.get(CONNECTION)["spec"]
        self.apply("etcdmaint", **{k: v for k, v in spec.items() if k != "volumeSize"})


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with reachable_plane(tmp_path_factory.mktemp("values")) as plane:
        install_crds(plane)
        wait_schema(plane)
        yield plane


@pytest.fixture
def team(plane, tmp_path, capsys, monkeypatch):
    yield Owners(plane, tmp_path, PatientCommandLine(capsys, monkeypatch))
    plane.kubectl("delete", "ec,edfp,storagecompressionconfigurations", "--all", "-A")


@pytest.mark.parametrize("first", [{}, {"policy": False}, {"mode": "observe"}, {"mode": "off"}])
def test_every_way_to_turn_it_on_gives_the_setup_of_connect_protect(team, first):
    team.connect("--protect")
    expected = team.specs()
    for path in (CONNECTION, POLICY):
        team.plane.api.request("DELETE", path)
    team.job(**first)
    assert team.settings() == {}
    team.job(mode="protect")
    assert team.specs() == expected


@pytest.mark.parametrize("mode", ["", "protect", "observe", "off"])
def test_policy_false_changes_nothing_and_says_what_stays_on(team, mode):
    team.protect()
    team.job(mode=mode)
    before = team.specs()
    for _ in range(2):
        said = team.job(policy=False)
        assert team.specs() == before
        for on in ("spec.quotaProtection.rescue", "stays on: defragmentation"):
            assert (on in said) is (mode in ("", "protect"))


def test_a_rollback_to_values_without_a_policy_suspends_it(team):
    team.job(policy=False)
    team.job(mode="protect")
    team.job(policy=False)
    assert team.settings() == {}
    assert team.get(POLICY)["spec"]["suspend"]
    for values in ({}, {"defragPolicy": WEEKLY}):
        team.job(**values)
        assert (team.settings(), team.get(POLICY)["spec"]["suspend"]) == ({}, True)


@pytest.mark.parametrize("upgraded", [False, True])
def test_the_same_values_give_the_same_specs_whatever_came_between(team, upgraded):
    if upgraded:
        team.connect("--protect", "--quota-backend-bytes=1Gi")
        team.patch(CONNECTION, quotaProtection=None, maxTurn="3m")
        team.old_job()
    choices = [
        {},
        {"mode": "observe", "connection": {"compaction": {"interval": "10m"}}},
        {"mode": "off", "defragPolicy": {"when": "", "leaderTransfer": "Never"}},
        {"mode": "protect", "connection": {"quotaProtection": {"rescue": False}}},
        {"connection": {"compaction": "", "quotaBackendBytes": "4Gi"}, "defragPolicy": WEEKLY},
        {"defragPolicy": {"schedule": "", "rule": {"all": True}, "dryRun": True}},
    ]
    seen = {}
    for index in [*range(6), *random.Random(1).choices(range(6), k=18), 0]:
        team.job(**choices[index])
        assert seen.setdefault(index, team.specs()) == team.specs(), index
    assert "compaction" not in seen[1][0] | seen[4][0]
    assert "when" not in seen[2][1]
    assert seen[3][0]["quotaProtection"] == {"earlyCompaction": True, "rescue": False}
    assert seen[4][1]["schedule"] == {"cron": "@weekly", "jitterSeconds": 3600}
    assert (seen[5][1].get("schedule"), seen[5][1]["rule"]) == (None, {"all": True})


@pytest.mark.parametrize("recorded", [False, True])
@pytest.mark.parametrize(
    "patched",
    [
        {"quotaProtection": None, "compaction": None, "kubernetesStorage": None},
        {"quotaProtection": {"rescue": False}, "compaction": {"interval": "1h"}},
        {"volumeSize": "20Gi", "endpoints": ["https://mine.example:2379"]},
    ],
)
def test_unchanged_values_keep_every_setting_and_every_absence(team, recorded, patched):
    team.protect() if recorded else team.connect("--protect")
    team.patch(CONNECTION, **patched)
    team.patch(POLICY, when=None, **WEEKLY)
    team.old_job()
    before = team.specs()
    for _ in range(2):
        said = team.job()
        assert 'spec.schedule.cron stays "@weekly"' in said or "stays on: defragmentation" in said
        assert team.specs() == before
    team.plane.api.request("DELETE", POLICY)
    assert "kube-etcd stays absent" in team.job()
    assert team.specs() == before[:1]


def test_without_a_record_only_new_values_are_applied(team):
    team.connect("--quota-backend-bytes=1Gi")
    team.patch(CONNECTION, quotaBackendBytes="2Gi")
    for _ in range(2):
        said = team.job("--quota-backend-bytes=1Gi", connection={"volumeSize": "9Gi"})
        assert "set connect.mode=protect" in said
        assert team.settings() == {"quotaBackendBytes": "2Gi", "volumeSize": "9Gi"}
        assert len(team.specs()) == 1


def test_a_trial_can_follow_an_earlier_release(team):
    team.connect("--protect")
    before = team.specs()
    team.job(mode="observe")
    assert (team.settings(), team.get(POLICY)["spec"]["dryRun"]) == ({}, True)
    team.job()
    assert team.specs() == before


@pytest.mark.parametrize("by_hand", [False, True])
def test_git_can_change_and_remove_the_fields_that_an_old_job_took(team, by_hand):
    team.connect()
    (found,) = team.specs()
    team.apply("git", **found, **PROTECTED, maxTurn="1m")
    team.old_job()
    team.connect() if by_hand else team.job(policy=False)
    team.apply("git", maxTurn="2m")
    assert team.specs() == [found | {"maxTurn": "2m"}]


def test_a_conflict_names_the_field_and_its_owner_until_the_values_take_it(team):
    team.connect("--protect")
    team.patch(CONNECTION, volumeSize="20Gi")
    team.job(connection={"volumeSize": "20Gi"})
    larger = {"connection": {"volumeSize": "30Gi"}, "defragPolicy": WEEKLY}
    assert 'kubectl-patch has set spec.volumeSize to "20Gi"' in team.refused(**larger)
    team.job(forceConflicts=True, **larger)
    team.job(connection={"volumeSize": "40Gi"})
    assert team.settings()["volumeSize"] == "40Gi"
    team.job()
    assert team.settings()["volumeSize"] == "20Gi"


@pytest.mark.parametrize("order", [1, -1])
def test_a_later_patch_of_the_rule_stays_valid_until_the_value_changes(team, order):
    value, patched = [{"all": True}, {"fragmentationAbove": "30%"}][::order]
    team.job(defragPolicy={"rule": value})
    team.patch(POLICY, rule=dict.fromkeys(value) | patched)
    before = team.specs()
    for _ in range(2):
        assert "That setting stays" in team.job(defragPolicy={"rule": value})
        assert team.specs() == before
    assert "rule" in team.refused(defragPolicy={"rule": {"fragmentationAbove": "20%"}})
    team.job(defragPolicy={"rule": value}, forceConflicts=True)
    assert team.get(POLICY)["spec"]["rule"] == value


def test_protection_that_a_person_has_turned_off_is_a_conflict(team):
    team.job(policy=False)
    team.patch(CONNECTION, quotaProtection={"rescue": False}, compaction={"interval": "0s"})
    team.job(mode="observe")
    assert "spec.quotaProtection.rescue" in team.refused(mode="protect")


def test_another_owners_action_fails_a_trial(team):
    team.job(mode="observe")
    team.patch(CONNECTION, quotaProtection={"rescue": True})
    team.connect("--protect")
    team.patch(POLICY, dryRun=False, suspend=False)
    said = team.refused(mode="observe")
    assert "etcdmaint has set spec.compaction.interval" in said
    assert "kubectl-patch has set spec.quotaProtection.rescue" in said
    assert "spec.dryRun" in said
    team.job(mode="observe", forceConflicts=True)
    assert team.settings() == {}


@pytest.mark.parametrize("mode", ["", "protect"])
def test_off_overrides_and_names_other_owners_and_gives_their_fields_back(team, mode):
    team.protect()
    team.job(mode=mode)
    team.patch(CONNECTION, compaction=None)
    team.apply("git", compaction={"interval": "1h"}, quotaProtection={"rescue": True})
    team.patch(POLICY, suspend=False)
    before = team.specs()
    said = team.job(mode="off")
    assert 'git had set spec.compaction.interval to "1h"' in said
    assert "kubectl-patch had set spec.suspend to false" in said
    assert "a GitOps tool can put its fields back" in said
    assert team.is_off()
    team.job(mode="off")
    team.job(mode="observe")
    assert (team.settings(), team.get(POLICY)["spec"]["dryRun"]) == ({}, True)
    for _ in range(2):
        team.job(mode=mode)
        assert team.specs() == before
    team.apply("git", quotaProtection={"rescue": True})
    assert "compaction" not in team.settings()


def test_leaving_off_keeps_what_was_changed_since(team):
    team.protect()
    team.patch(CONNECTION, compaction={"interval": "1h"})
    team.patch(POLICY, suspend=False)
    team.job(mode="off")
    team.patch(CONNECTION, compaction={"interval": "2h"}, quotaProtection={"rescue": False})
    team.apply("git", POLICY, suspend=True)
    team.job()
    assert team.settings() == {
        "compaction": {"interval": "2h"},
        "quotaProtection": {"earlyCompaction": True, "rescue": False},
    }
    assert team.get(POLICY)["spec"]["suspend"]


@pytest.mark.parametrize("recorded", [False, True])
@pytest.mark.parametrize("obstacle", ["conflict", "invalid", "no etcd"])
def test_off_holds_although_the_job_fails(team, monkeypatch, recorded, obstacle):
    async def unreachable(*_, **__):
        raise ClusterNotHealthy("MemberUnreachable", "no member answers")

    team.protect() if recorded else team.connect("--protect")
    team.patch(CONNECTION, volumeSize="20Gi", kubernetesStorage=None)
    before = team.specs()
    with monkeypatch.context() as patch:
        if obstacle == "no etcd":
            patch.setattr(ClusterClient, "connect", unreachable)
            team.job(mode="off", code=3)
        else:
            bad = {"volumeSize": "30Gi"} if obstacle == "conflict" else {"maxTurn": "soon"}
            assert "off is applied, but no other" in team.job(mode="off", code=2, connection=bad)
    assert team.is_off()
    team.job()
    assert team.specs() == before


@pytest.mark.parametrize("managers", ["cleared", "one has only the map"])
def test_off_works_with_unusual_managers(team, managers):
    team.protect()
    if managers == "cleared":
        team.plane.api.request("PATCH", CONNECTION, {"metadata": {"managedFields": [{}]}})
    else:
        team.patch(CONNECTION, compaction=None)
        team.plane.api.request("PATCH", CONNECTION, {"spec": {"compaction": {"interval": "2h"}}})
        team.patch(CONNECTION, compaction={"interval": "1h"})
    before = team.specs()
    team.job(mode="off")
    assert team.is_off()
    team.job()
    assert team.specs() == before


def test_off_goes_on_after_a_refused_write_and_remembers_the_owner(team, monkeypatch):
    real = KubeApi.apply

    async def apply(api, resource, *arguments, **options):
        if resource.kind == "EtcdDefragPolicy":
            raise Rejected("denied")
        return await real(api, resource, *arguments, **options)

    team.protect()
    team.patch(POLICY, suspend=False)
    with monkeypatch.context() as patch:
        patch.setattr(KubeApi, "apply", apply)
        team.job(mode="off", code=1)
    assert team.settings() == {}
    assert "kubectl-patch had set spec.suspend" in team.job(mode="off")
    assert team.is_off()


def test_a_trial_names_other_objects_that_would_change_this_etcd(team):
    team.job(mode="observe")
    connection, policy = team.specs()
    elsewhere = connection | {"endpoints": ["https://other.example"]}
    team.apply("git", metadata={"name": "unrelated"}, **elsewhere, **PROTECTED)
    team.apply("git", POLICY, metadata={"name": "dry"}, **policy)
    team.job(mode="observe")
    team.apply("git", metadata={"namespace": "sys"}, **connection, **PROTECTED)
    team.apply("git", POLICY, metadata={"name": "real"}, **policy | {"dryRun": False})
    migrating = {"clusterRef": policy["clusterRef"], "migration": {"enabled": True}}
    team.apply("git", kind="StorageCompressionConfiguration", **migrating)
    said = team.refused(mode="observe")
    for named in ("sys/kube-etcd: spec.compaction", "kube-system/real", "spec.migration.enabled"):
        assert named in said
    assert "does not stop EtcdDefragPolicy kube-system/real" in team.job(mode="off")


@pytest.mark.parametrize(
    ("values", "cause"),
    [
        ({"connection": {"compaction": {"interval": "1m"}}, "defragPolicy": WEEKLY}, "at least 5m"),
        ({"defragPolicy": {"schedule": {"cron": "0 25 * * *"}}}, "hour"),
        ({"defragPolicy": {"schedule": {"timezone": "Europe/Nowhere"}}}, "timezone"),
        ({"mode": "on"}, "mode"),
    ],
)
def test_invalid_values_change_no_object(team, values, cause):
    assert cause in team.refused(**values)
    team.job()
    assert cause in team.refused(**values)


@pytest.mark.parametrize("writes", [1, 2])
def test_a_job_that_is_cut_off_is_finished_by_the_next(team, monkeypatch, writes):
    real, done = KubeApi.apply, []

    async def apply(*arguments, **options):
        if "manager" in options:
            done.append(options)
            if len(done) == writes + 1:
                raise Unavailable("cut off")
        return await real(*arguments, **options)

    monkeypatch.setattr(KubeApi, "apply", apply)
    assert team.connect("--policy", "--values={}").code not in (0, 2)
    team.job()
    assert team.settings() == {}
    assert team.get(POLICY)["spec"]["dryRun"]
    assert "suspend" not in team.get(POLICY)["spec"]


def test_an_etcd_for_events_follows_the_mode_also_while_it_is_down(team, tmp_path):
    main = team.plane.etcd
    options = {"tls": main.tls, "advertise": lambda _, url: [url.replace("127.0.0.1", HOST)]}
    path = path_of("etcdconnections", "kube-system", "kube-etcd-events")
    with EtcdCluster(tmp_path / "events", size=1, **options) as events:
        (member,) = events.members
        with (tmp_path / "map").open("a") as addresses:
            addresses.write(f"{member.advertised[0]} {member.client_url}\n")
        server = pod("kube-apiserver", None)
        server["spec"]["containers"][0]["args"] = [
            f"--etcd-servers={main.client_urls[0]}",
            f"--etcd-servers-overrides=/events#{member.client_url}",
        ]
        (manifests := tmp_path / "host/etc/kubernetes/manifests").mkdir()
        (manifests / "kube-apiserver.yaml").write_text(yaml.safe_dump(server))
        own = {"maxTurn": "2m", "quotaBackendBytes": "8Gi"}
        team.job(mode="protect", connection=own, eventsConnection={"volumeSize": "5Gi"})
    spec = team.get(path)["spec"]
    assert (PROTECTED | {"maxTurn": "2m", "volumeSize": "5Gi"}).items() <= spec.items()
    assert "quotaBackendBytes" not in spec
    team.job(mode="off")
    assert team.get(path)["spec"] == {k: spec[k] for k in ("endpoints", "tls", "kubernetesStorage")}
    assert [each["suspend"] for each in team.specs()[2:]] == [True, True]


@pytest.mark.parametrize("mode", ["observe", "off", "protect"])
def test_removing_the_first_mode_after_an_upgrade_turns_nothing_on(team, mode):
    team.connect("--protect")
    team.patch(CONNECTION, quotaProtection=None, compaction=None)
    before = team.specs()
    team.job(mode=mode)
    team.job()
    assert team.specs() == before
