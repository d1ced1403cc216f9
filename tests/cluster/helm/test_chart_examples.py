"""The examples leave the chart's objects alone, and a deleted connection returns as the manual says."""

import re
import shlex

import pytest
import yaml

from tests.cluster.chart import CHART, ROOT, helm
from tests.cluster.team import CONNECTION, Team, reachable_plane
from tests.etcd.commandline import PatientCommandLine

pytestmark = [pytest.mark.cluster, pytest.mark.etcd]


@pytest.fixture
def team(tmp_path, capsys, monkeypatch):
    with reachable_plane(tmp_path) as plane:
        team = Team(plane, tmp_path, PatientCommandLine(capsys, monkeypatch))
        team.release(mode="protect")
        yield team


def names(objects):
    """Without namespaces: a reader chooses those."""
    return {(each["kind"], each["metadata"]["name"]) for each in objects if each}


def made_by_the_job(team):
    listed = team.plane.kubectl("get", "ec,edfp,secrets", "--namespace=kube-system", "-oyaml")
    return yaml.safe_load(listed.stdout)["items"]


def test_every_example_is_applied_and_deleted_beside_the_charts_objects(team):
    before = made_by_the_job(team)
    assert {kind for kind, _ in names(before)} == {"EtcdConnection", "EtcdDefragPolicy", "Secret"}
    # The manual's release has another name than the team's.
    values = ROOT / "tests/cluster/renderings/everything-values.yaml"
    words = ("template", "etcdmaint", str(CHART), f"--values={values}", "--kube-version=1.34.0")
    rendered = yaml.load_all(helm(*words, folder=team.folder).stdout, yaml.CSafeLoader)
    taken = names([*before, *rendered])
    for example in sorted((ROOT / "examples").glob("*.yaml")):
        assert not names(yaml.safe_load_all(example.read_text())) & taken, example.name
    for verb in ("apply", "delete"):
        team.plane.kubectl(verb, "--namespace=kube-system", f"--filename={ROOT}/examples")
    assert made_by_the_job(team) == before


def test_a_deleted_connection_returns_only_after_the_job_is_deleted(team):
    specs = team.specs()
    job = team.job()["metadata"]
    # The test writes this in place of the Job controller. The hook passes over a Job without it.
    status = f"/apis/batch/v1/namespaces/kube-system/jobs/{job['name']}/status"
    team.plane.api.request("PATCH", status, {"status": {"uncountedTerminatedPods": {}}})
    team.plane.api.request("DELETE", CONNECTION)
    team.helm("upgrade", "x", str(CHART), "--reuse-values")
    assert team.job()["metadata"]["uid"] == job["uid"]

    page = (ROOT / "docs/how-to/connect.md").read_text()
    section = page.partition("## Restore a deleted connection")[2]
    team.plane.kubectl(*shlex.split(re.search(r"\$ kubectl (.*)", section)[1]))
    team.sync("--reuse-values")
    assert team.specs() == specs
