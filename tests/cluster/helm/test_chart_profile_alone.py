"""What a release with only `connect.profile` does to etcd, and what its uninstall leaves of etcd's key."""

import json

import pytest
import yaml

from etcdmaint.api.names import RECORD_ANNOTATION
from etcdmaint.chart.secrets import MADE_BY
from tests.cluster.chart import CHART, ROOT
from tests.cluster.objects import condition
from tests.cluster.team import CONNECTION, POLICY, PROTECTED, RenderingTeam, Team, reachable_plane
from tests.cluster.uninstalling import Release
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import PatientCommandLine

pytestmark = [pytest.mark.cluster, pytest.mark.etcd, pytest.mark.timeout(600)]

PROFILE = "--set=connect.profile=kubeadm"
CHART_0_12 = ROOT / "tests/compat/charts/0b170741.tgz"
SECRETS = "/api/v1/namespaces/kube-system/secrets"
BOTH = {"kube-etcd-ca", "kube-etcd-client"}
GUARD = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: guard}
spec:
  matchConstraints:
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], resources: [secrets], operations: [DELETE]}
  validations:
  - expression: oldObject.metadata.name != "kube-etcd-client"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: guard}
spec: {policyName: guard, validationActions: [Deny]}
"""


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with reachable_plane(tmp_path_factory.mktemp("defaults")) as plane:
        yield plane


@pytest.fixture
def team(request, plane, tmp_path, capsys, monkeypatch):
    team = getattr(request, "param", Team)(plane, tmp_path, PatientCommandLine(capsys, monkeypatch))
    yield team
    team.helm("uninstall", "x", "--no-hooks", "--ignore-not-found")
    if isinstance(team, RenderingTeam):
        team.uninstall()
    plane.kubectl("delete", "jobs,secrets,crds", "--all", "-A")


def as_0_12_left_it(team):
    """The chart of 0.12.0 runs today's Job here. Its own Job had turned everything on, and marked no Secret."""
    team.plane.kubectl("delete", "ec,edfp", "--all", "-A")
    assert team.connect("--policy", '--values={"mode": "protect"}').code == 0
    for path in (CONNECTION, POLICY):
        found = json.loads(team.get(path)["metadata"]["annotations"][RECORD_ANNOTATION]).get(
            "found"
        )
        record = json.dumps({"policy": True, "found": found or {}})
        team.plane.api.request(
            "PATCH", path, {"metadata": {"annotations": {RECORD_ANNOTATION: record}}}
        )
    team.plane.kubectl("annotate", "secrets", "--all", "-n", "kube-system", f"{MADE_BY}-")


def delete_jobs(team):
    """So that the same values get a Job again."""
    team.plane.kubectl("delete", "jobs", "--all", "-n", "kube-system")


def secrets(team):
    return {each["metadata"]["name"] for each in team.get(SECRETS)["items"]}


def uninstall(team):
    release = Release(team.plane, team.folder, team.etcdmaint)
    release.hooks = team.helm("get", "hooks", "x")
    with release.uninstalling():
        release.run_hook(quiet=False)


@pytest.mark.parametrize("values", [{}, {"mode": None}, {"policy": True}], ids=str)
def test_a_profile_alone_begins_the_trial_and_a_rollback_returns_to_it(team, values):
    said = team.release(**values).err
    assert "This is a trial" in said
    assert said.count("connect.mode=protect") == 1
    trial = team.specs()
    assert (team.settings(), trial[1]["dryRun"]) == ({}, True)
    team.release(mode="protect")
    assert team.settings() == PROTECTED
    team.rollback()
    assert team.specs() == trial


@pytest.mark.parametrize("policy", [False, None])
def test_values_that_forbid_the_policy_get_none(team, policy):
    team.release(policy=policy)
    assert (team.settings(), len(team.specs())) == ({}, 1)


@pytest.mark.parametrize("flag", ["--reuse-values", "--reset-then-reuse-values"])
def test_a_release_that_a_profile_alone_has_protected_stays_protected(team, flag):
    team.sync(PROFILE, chart=CHART_0_12)
    as_0_12_left_it(team)
    before = team.specs()
    for is_deleted in (True, False, True):
        if is_deleted:
            team.plane.api.request("DELETE", CONNECTION)
        delete_jobs(team)
        team.sync(flag)
        assert (team.specs(), team.settings()) == (before, PROTECTED)
    team.sync(flag, "--set=connect.mode=off")
    team.helm("rollback", "x", "1")
    team.run_job(team.helm("get", "manifest", "x"))
    assert team.specs() == before


@pytest.mark.parametrize("team", [RenderingTeam], indirect=True)
def test_so_does_one_that_is_rendered_for_each_sync(team):
    team.release()
    as_0_12_left_it(team)
    before = team.specs()
    team.release(mode="observe")
    team.rollback()
    assert team.specs() == before
    team.plane.api.request("DELETE", CONNECTION)
    delete_jobs(team)
    team.release()
    assert (team.specs(), team.settings()) == (before, PROTECTED)


def test_an_uninstall_deletes_the_key_and_a_reinstall_brings_it_back(team):
    def reachable():
        return (condition(team.get(CONNECTION), "Reachable") or {}).get("status")

    team.sync(PROFILE, chart=CHART_0_12)
    as_0_12_left_it(team)
    before = team.specs()
    delete_jobs(team)
    team.sync("--reuse-values")
    uninstall(team)
    assert secrets(team) == set()

    # The operator starts before the Job has made the Secrets.
    team.helm("install", "x", str(CHART), PROFILE)
    manifests = team.helm("get", "manifest", "x")
    team.manifests = list(filter(None, yaml.safe_load_all(manifests)))
    with team.operator():
        wait_until(lambda: reachable() == "False", "the operator misses the Secrets", 120)
        assert "The operator reaches the etcd" in team.run_job(manifests).err
    assert (secrets(team), team.specs()) == (BOTH, before)


def test_an_uninstall_keeps_the_secrets_that_another_connection_names(team):
    team.release()
    mine = {key: team.get(CONNECTION)[key] for key in ("apiVersion", "kind", "spec")}
    del mine["spec"]["tls"]["clientCertSecretRef"]
    team.plane.api.request(
        "POST", CONNECTION.rpartition("/")[0], mine | {"metadata": {"name": "mine"}}
    )
    uninstall(team)
    assert secrets(team) == {"kube-etcd-ca"}


def test_an_uninstall_keeps_the_secret_that_a_person_has_made(team):
    words = ("secret", "generic", "kube-etcd-ca", "--from-literal=ca.crt=old", "-n", "kube-system")
    team.helm("install", "x", str(CHART), PROFILE)
    team.plane.kubectl("create", *words)
    team.run_job(team.helm("get", "manifest", "x"))
    uninstall(team)
    assert secrets(team) == {"kube-etcd-ca"}


def test_an_uninstall_keeps_the_secrets_for_another_release(team):
    """As while the operator moves to another release, or after a second one was installed by mistake."""
    team.release()
    kinds = ("etcdDefrag", "etcdDefragPolicy", "etcdConnection", "storageCompressionConfiguration")
    team.helm(
        "install", "y", str(CHART), PROFILE, *(f"--set=crds.{k}.install=false" for k in kinds)
    )
    try:
        uninstall(team)
    finally:
        team.helm("uninstall", "y", "--no-hooks")
    assert secrets(team) == BOTH


@pytest.mark.platform
def test_a_policy_that_guards_a_secret_does_not_fail_the_uninstall(team):
    """A failed hook would keep the release `uninstalling`, with its operator stopped."""
    team.sync(PROFILE, "--set=crds.keep=false")
    team.plane.apply(GUARD)
    delete = ("delete", "secret", "kube-etcd-client", "-n", "kube-system", "--dry-run=server")
    try:
        wait_until(lambda: team.plane.kubectl(*delete, check=False).returncode, "the policy", 60)
        uninstall(team)
    finally:
        team.plane.kubectl("delete", "-f-", stdin=GUARD)
        wait_until(lambda: not team.plane.kubectl(*delete, check=False).returncode, "its end", 60)
    assert secrets(team) == {"kube-etcd-client"}
