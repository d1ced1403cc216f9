"""What the README tells an administrator to type works, and shows what it says."""

import re
import shlex

import pytest
import yaml

from tests.cluster.chart import CHART, helm
from tests.cluster.measured_team import MeasuredTeam
from tests.cluster.objects import condition, connect, defragmentations, phase_of
from tests.cluster.operators import ROOT, until
from tests.cluster.tables import only_row
from tests.cluster.team import CONNECTION, POLICY, PROTECTED, Team, reachable_plane
from tests.etcd.commandline import PatientCommandLine
from tests.node.guide import EXERCISE, GUIDE, commands

pytestmark = pytest.mark.cluster

# Each subsection counts as a section, so that `commands` finds it.
README = (ROOT / "README.md").read_text("utf-8").replace("\n### ", "\n## ")


def parsed(text):
    """The words and the here-document of a command."""
    line, _, document = text.replace("\\\n", "").partition("<<'END'\n")
    return shlex.split(line, comments=True), document.removesuffix("END")


def command(start, section="Defragment", page=README):
    """The arguments and the here-document of the one command that begins so."""
    (found,) = (each for each in commands(section, page) if each.startswith(start))
    words, document = parsed(found)
    return words[1:], document


def test_the_chart_takes_its_values_and_connects_the_control_plane(tmp_path, monkeypatch):
    monkeypatch.chdir(ROOT)
    (_, *words), _ = command("helm install", "On kind or minikube", EXERCISE.read_text())
    text = helm("template", *words, "--kube-version=1.30.0", folder=tmp_path).stdout
    assert "ghcr.io/etcdmaint/etcdmaint:" in text
    assert "--profile=kubeadm" in text


def test_its_manifest_defragments_three_members_and_its_metrics_are_served(
    plane, namespace, start_operator, etcd_cluster_factory
):
    """The test's namespace stands for kube-system, and its connection for that of the chart's Job."""

    def kubectl(verb):
        words, document = command(f"kubectl {verb}")
        words[words.index("kube-system")] = namespace
        return plane.kubectl(*words, stdin=document).stdout

    etcd = etcd_cluster_factory()
    etcd.fill(bytes_live=200_000, bytes_deleted=40_000_000)
    connect(plane, namespace, etcd, name="kube-etcd")
    operator = start_operator()
    kubectl("apply")
    until(lambda: phase_of(plane, namespace, "first") in ("Complete", "Failed"), "the run is over")
    assert phase_of(plane, namespace, "first") == "Complete"
    assert "condition met" in kubectl("wait")

    row = only_row(kubectl("get"))
    shown = only_row(README[README.index("NAME  ") :].partition("```")[0])
    assert list(row) == list(shown)
    varying = {"RECLAIMED": "", "BLOCKED": "", "AGE": ""}
    assert row | varying == shown | varying
    assert defragmentations(etcd) == [1, 1, 1]
    metrics = re.findall(r"`(etcdmaint_\w+)`", README)
    assert metrics
    until(lambda: all(f"\n{name}" in operator.metrics() for name in metrics), "all have samples")


def upgrade(team, section, page=README):
    """Run a section's Helm command, and the chart's Job if that is new. Return the Job's warnings and notes."""
    words, values = command("helm", section, page)
    release = f"upgrade etcdmaint {CHART.relative_to(ROOT)} --namespace etcdmaint".split()
    assert words[: len(release)] == release
    file = team.folder / "pasted.yaml"
    file.write_text(values)
    # No kubelet runs the Pods that Helm would wait for.
    flags = [word for word in words[len(release) :] if not word.startswith("--wait")]
    job = team.job()["metadata"]["uid"]
    team.helm("upgrade", "x", str(CHART), *(str(file) if word == "-" else word for word in flags))
    manifests = team.helm("get", "manifest", "x")
    team.manifests = list(filter(None, yaml.safe_load_all(manifests)))
    if team.job()["metadata"]["uid"] == job:
        return ""
    return team.run_job(manifests).err


def run_kubectl(plane, section, page=README):
    """What each kubectl command of a section prints."""
    found = (parsed(each) for each in commands(section, page) if each.startswith("kubectl"))
    return [plane.kubectl(*words[1:], stdin=document).stdout for words, document in found]


@pytest.mark.timeout(600)
@pytest.mark.platform
def test_compression_can_be_pasted_during_the_trial_and_the_guide_then_ends_it(
    tmp_path, capsys, monkeypatch
):
    with reachable_plane(tmp_path) as plane:
        team = MeasuredTeam(plane, tmp_path, PatientCommandLine(capsys, monkeypatch), monkeypatch)
        team.release(mode="observe")
        trial = team.specs()

        upgrade(team, "Compress")
        with team.operator():
            applied, _, table = run_kubectl(plane, "Compress")
            assert applied == "storagecompressionconfiguration.etcdmaint.io/kube-etcd created\n"
            assert "`etcdmaint gateway enable configmaps`" in table
            assert team.specs() == trial

            assert "(docs/getting-started.md#end-the-trial)" in README
            ending = "End the trial", GUIDE.read_text("utf-8")
            assert "only while the hosts have the memory" in upgrade(team, *ending)
            (waited,) = run_kubectl(plane, *ending)
            assert "condition met" in waited
            assert team.settings() == PROTECTED
            until(
                lambda: condition(team.get(CONNECTION), "Compacting").get("reason") == "Starting",
                "the operator has joined the election",
            )


@pytest.fixture
def trial(tmp_path, capsys, monkeypatch):
    """A team that has installed the chart for a trial."""
    with reachable_plane(tmp_path) as plane:
        team = Team(plane, tmp_path, PatientCommandLine(capsys, monkeypatch))
        team.release(mode="observe")
        yield team


def linked_page(name, section):
    """Return the text of a concept page, to whose section the README must link."""
    anchor = section.lower().replace(" ", "-")
    assert f"(docs/concepts/{name}#{anchor})" in README
    return (ROOT / "docs" / "concepts" / name).read_text("utf-8")


@pytest.mark.timeout(600)
@pytest.mark.platform
def test_compaction_can_be_turned_on_alone(trial):
    section = "Compaction alone"
    page = linked_page("compaction.md", section)
    assert "Quota protection is on" not in upgrade(trial, section, page)
    assert trial.settings() == {"compaction": {"interval": "5m"}}

    def has_joined_the_election():
        return condition(trial.get(CONNECTION), "Compacting").get("reason") == "Starting"

    def is_suspended():
        return condition(trial.get(POLICY), "Active").get("reason") == "Suspended"

    with trial.operator():
        until(has_joined_the_election, "the operator has joined the election")
        until(is_suspended, "the policy creates no runs")
        (table,) = run_kubectl(trial.plane, section, page)
    row = only_row(table)
    assert (row["PROTECTED"], row["COMPACTING"]) == ("Off", "Unknown")


@pytest.mark.timeout(600)
@pytest.mark.platform
def test_nightly_defragmentation_can_be_turned_on_alone(trial):
    section = "Nightly defragmentation alone"
    page = linked_page("defragmentation.md", section)
    upgrade(trial, section, page)
    assert trial.settings() == {}
    policy = trial.get(POLICY)["spec"]
    assert not any(policy.get(field) for field in ("when", "dryRun", "suspend"))

    def is_scheduled():
        return condition(trial.get(POLICY), "Active").get("reason") == "Scheduled"

    with trial.operator():
        until(is_scheduled, "the policy creates runs")
        (table,) = run_kubectl(trial.plane, section, page)
    assert "T03:" in only_row(table)["NEXT"]


@pytest.mark.timeout(600)
@pytest.mark.platform
def test_each_part_alone_can_be_pasted_after_the_other(trial):
    """Helm keeps the earlier values, which have turned that part off."""
    compaction = "Compaction alone"
    compaction_page = linked_page("compaction.md", compaction)
    nightly = "Nightly defragmentation alone"
    upgrade(trial, compaction, compaction_page)

    upgrade(trial, nightly, linked_page("defragmentation.md", nightly))
    assert not trial.get(POLICY)["spec"].get("suspend")

    upgrade(trial, compaction, compaction_page)
    assert trial.settings() == {"compaction": {"interval": "5m"}}


@pytest.mark.parametrize("page", ["compaction.md", "storage-compression-configuration.md"])
def test_the_manifest_of_a_linked_page_is_admitted(plane, page):
    text = (ROOT / "docs" / "concepts" / page).read_text("utf-8")
    (manifest,) = re.findall(r"(?s)```yaml\n(apiVersion:.*?)```", text)
    done = plane.kubectl("create", "--dry-run=server", "--validate=strict", "-f-", stdin=manifest)
    assert "created" in done.stdout
