"""The chart's Job and its CronJob record their host, with their own rights, and the operator shows it."""

import pytest

from etcdmaint.kube.targets.host_record import ANNOTATION
from tests.cluster.chart import CHART, ROOT
from tests.cluster.measured_team import MeasuredTeam
from tests.cluster.objects import condition
from tests.cluster.team import CONNECTION, PROTECTED, Team, reachable_plane
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import PatientCommandLine

pytestmark = [pytest.mark.cluster, pytest.mark.etcd, pytest.mark.timeout(600)]

CHART_0_12 = ROOT / "tests/compat/charts/0b170741.tgz"
HAND_WRITTEN = """
apiVersion: etcdmaint.io/v1alpha1
kind: EtcdConnection
metadata: {name: %s, namespace: default}
spec: {endpoints: ["127.0.0.1:1"], %s}
"""


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with reachable_plane(tmp_path_factory.mktemp("hosts")) as plane:
        yield plane


@pytest.fixture
def team(plane, tmp_path, capsys, monkeypatch):
    yield MeasuredTeam(plane, tmp_path, PatientCommandLine(capsys, monkeypatch), monkeypatch)
    Team(plane, tmp_path, None).helm("uninstall", "x", "--no-hooks", "--ignore-not-found")
    plane.kubectl("delete", "jobs,secrets,crds", "--all", "-A")


def test_an_upgrade_measures_the_cron_job_follows_and_turning_it_off_ends_protection(team):
    def wait_shown(protected, memory):
        def shown():
            found = team.get(CONNECTION)
            (host,) = found.get("status", {}).get("hosts") or [{}]
            state = condition(found, "Protected").get("status"), host.get("memory")
            return host if state == (protected, memory) else None

        return wait_until(shown, f"Protected is {protected}, and the memory {memory}", 150)

    # The chart of 0.12.0 runs today's Job here. Its own Job had measured nothing.
    team.sync("--set=connect.profile=kubeadm,connect.mode=protect", chart=CHART_0_12)
    team.plane.kubectl("annotate", "-n", "kube-system", "secret/kube-etcd-ca", f"{ANNOTATION}-")
    team.helm("upgrade", "x", str(CHART), "--reuse-values")
    # The new operator can start before the new Job does.
    team.read(team.helm("get", "manifest", "x"))
    with team.operator():
        wait_shown("False", "unknown")
        said = team.run_job(team.helm("get", "manifest", "x"))
        assert "can have 200Mi of memory" in said.err
        assert "set spec.volumeSize" not in said.err
        host = wait_shown("True", "200Mi")
    assert (host["memorySource"], host["volumeSource"]) == ("Measured", "Measured")
    assert (host["snapshotCount"], team.settings()) == (10000, PROTECTED)

    team.limit("190Mi")
    team.renew()
    assert (team.memory(), team.settings()) == ([190], PROTECTED)

    team.sync("--reuse-values", "--set=connect.measure.enabled=false")
    assert team.memory() == []
    with team.operator():
        wait_shown("False", "unknown")

    team.helm("rollback", "x", "1")
    team.run_job(team.helm("get", "manifest", "x"))
    assert team.settings() == PROTECTED


def test_the_notes_of_an_upgrade_name_the_hand_written_connections_that_lack_a_size(team):
    team.release(mode="protect")
    protection = "quotaProtection: {rescue: true}"
    for name, fields in (
        ("half", f"{protection}, volumeSize: 9Gi"),
        ("stated", f"{protection}, volumeSize: 9Gi, memorySize: 4Gi"),
        ("watched", ""),
    ):
        team.plane.kubectl("apply", "-f-", stdin=HAND_WRITTEN % (name, fields))
    notes = team.helm("upgrade", "x", str(CHART), "--reuse-values")
    (line,) = (each.strip() for each in notes.splitlines() if ": set " in each)
    assert line.startswith("default/half: set spec.memorySize, unless")
