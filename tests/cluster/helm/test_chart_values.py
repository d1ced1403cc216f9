"""A values file decides what runs, from a trial to the uninstall."""

import base64
import json
import random

import pytest
import yaml

from scripts.generate import chart_schema
from tests.cluster.chart import CHART, ROOT, template
from tests.cluster.objects import condition, path_of
from tests.cluster.team import CONNECTION, POLICY, PROTECTED, RenderingTeam, Team, reachable_plane
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import PatientCommandLine

pytestmark = [pytest.mark.cluster, pytest.mark.etcd]

MIB = 1 << 20
RUNS = path_of("etcddefrags", "kube-system")
CONFIGMAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture
def team(request, tmp_path, capsys, monkeypatch):
    with reachable_plane(tmp_path, quota=48 * MIB) as plane:
        kind = getattr(request, "param", Team)
        yield kind(plane, tmp_path, PatientCommandLine(capsys, monkeypatch))


def write(team, size):
    body = {
        "metadata": {"name": "a"},
        "data": {"a": base64.b64encode(random.randbytes(size)).decode()},
    }
    try:
        return team.plane.api.request("PUT", f"{CONFIGMAPS}/a", body)
    except ApiError as error:
        if "database space exceeded" not in str(error):
            raise
        return None


def check_that_it_only_observes(team):
    etcd = team.plane.etcd

    def complete():
        runs = team.get(RUNS)["items"]
        return [each for each in runs if each.get("status", {}).get("phase") == "Complete"]

    wait_until(lambda: len(complete()) >= 2, "the first dry run, and one for the condition", 240)
    *_, first, run = complete()
    assert first["metadata"]["name"].startswith("kube-etcd-dry-")
    assert [each["spec"]["dryRun"] for each in (first, run)] == [True, True]
    assert etcd.members[0].defrag_count() == 0
    # Nothing was compacted, so the file has every key that was ever written.
    etcd.etcdctl("get", "any", "--rev=1")
    keys = etcd.etcdctl("get", "", "--prefix", "--keys-only").stdout.split()
    assert [key for key in keys if not key.startswith("/registry/")] == []
    etcd.etcdctl("snapshot", "save", str(team.folder / "snapshot"))
    assert b"etcdmaint.io/lock" not in (team.folder / "snapshot").read_bytes()

    mine = {key: run[key] for key in ("apiVersion", "kind")} | {"metadata": {"name": "mine"}}
    team.plane.api.request("POST", RUNS, mine | {"spec": run["spec"] | {"dryRun": False}})
    wait_until(lambda: "mine" in [r["metadata"]["name"] for r in complete()], "a person's run", 120)
    assert etcd.members[0].defrag_count() == 1


@pytest.mark.timeout(600)
@pytest.mark.parametrize("team", [Team, RenderingTeam], indirect=True)
@pytest.mark.platform
def test_trial_on_another_schedule_rollback_off_and_uninstall(team):
    """The running operator must see etcd fill, so the test writes until etcd refuses."""

    def protected():
        return (condition(team.get(CONNECTION), "Protected") or {}).get("status")

    def next_run():
        return team.get(POLICY)["status"].get("nextScheduleTime", "")

    disk = {"volumeSize": "20Gi", "memorySize": "16Gi"}
    eager = {"when": {"quotaUsageAbove": "1%"}, "rule": {"all": True}}
    assert "trial" in team.release(mode="observe", connection=disk, defragPolicy=eager).err
    assert team.settings() == disk
    with team.operator():
        check_that_it_only_observes(team)

        team.release(mode="protect", connection=disk)
        assert team.settings() == PROTECTED | disk
        example = yaml.safe_load((ROOT / "examples/etcddefragpolicy.yaml").read_text())
        example["spec"]["clusterRef"]["name"] = "kube-etcd"
        defaulted = team.plane.api.request(
            "POST", f"{POLICY.rpartition('/')[0]}?dryRun=All", example
        )
        assert team.get(POLICY)["spec"] == defaulted["spec"]
        on = team.specs()
        wait_until(lambda: protected() == "True", "Protected", 120)

        schedule = {"cron": "30 12 * * 0", "jitterSeconds": 0}
        team.release(mode="protect", connection=disk, defragPolicy={"schedule": schedule})
        wait_until(lambda: "T12:30:00" in next_run(), "the other schedule", 60)
        team.rollback()
        assert team.specs() == on
        wait_until(lambda: "T12:30:00" not in next_run(), "the first schedule", 60)

        # On a slow machine, early compaction would keep etcd from filling.
        team.release(mode="protect", connection=disk | {"quotaProtection": {"minHistory": "1h"}})
        team.plane.api.request("POST", CONFIGMAPS, {"metadata": {"name": "a"}})
        assert any(not write(team, 700_000) for _ in range(1000))
        etcd = team.plane.etcd
        wait_until(
            lambda: write(team, 700_000) and etcd.members[0].gateway.status().db_size < 24 * MIB,
            "etcd has healed",
            180,
            pause=1,
        )

        # As YAML reads `mode: off`.
        team.release(mode=False, connection=disk)
        assert team.specs()[1] == on[1] | {"suspend": True}
        wait_until(lambda: protected() is None, "protection has ended", 60)
    team.uninstall()
    kinds = "deployments,jobs,cronjobs,roles,clusterroles,clusterrolebindings"
    assert not team.plane.kubectl("get", kinds, "-A", "-lapp.kubernetes.io/instance=x").stdout
    assert team.settings() == disk


def test_an_upgrade_that_reuses_the_values_of_the_last_release_changes_no_setting(team):
    team.sync("--set=connect.profile=kubeadm", chart=ROOT / "tests/compat/charts/302b06fa.tgz")
    # That release's own Job left no record, and turned everything on.
    team.plane.kubectl("delete", "ec,edfp", "--all", "-A")
    team.connect("--protect")
    team.plane.api.request("PATCH", CONNECTION, {"spec": {"quotaProtection": None}})
    before = team.specs()
    assert "quota protection is off" in team.sync("--reuse-values").err
    assert team.specs() == before
    team.sync("--reuse-values", "--set=connect.mode=protect")
    assert team.settings() == PROTECTED
    team.rollback()
    assert team.specs() == before


@pytest.mark.platform
def test_values_get_a_new_job_beside_the_one_that_a_failed_upgrade_has_left(team):
    def jobs():
        return set(
            team.plane.kubectl("get", "jobs", "-n", "kube-system", "-o", "name").stdout.split()
        )

    def upgrade(mode, *flags):
        values = f"--set=connect.profile=kubeadm,connect.mode={mode}"
        team.helm("upgrade", "--install", "x", str(CHART), values, *flags)

    upgrade("observe")
    with pytest.raises(AssertionError, match="UPGRADE FAILED"):
        upgrade("protect", "--wait", "--timeout=1s")  # no Pod starts here
    for mode in ("observe", "protect"):
        before = jobs()
        upgrade(mode)
        assert len(jobs() - before) == 1


def test_the_schema_has_the_fields_of_the_crds():
    found = json.loads(chart_schema.SCHEMA.read_text())
    assert found == chart_schema.schema(), "run python -m scripts.generate.chart_schema"


@pytest.mark.parametrize(
    "setting",
    [
        "mode=true",
        "connection.volumeSize=20GB",
        "connection.volumesize=20Gi",
        "connection.quotaProtection.rescue=never",
        "eventsConnection.maxTurn=soon",
        "defragPolicy.schedule.cron=nightly",
        "defragPolicy.schedule=@daily",
        "defragPolicy.rule.fragmentationAbove=45",
        "defragPolicy.clusterRef=other",
        "profile=,connect.mode=observe",
    ],
)
def test_helm_refuses_a_bad_value_and_names_it(tmp_path, setting):
    done = template(tmp_path, f"--set=connect.profile=kubeadm,connect.{setting}", check=False)
    assert done.returncode
    assert setting.partition("=")[0].rpartition(".")[2] in done.stderr
