"""The purges that `diagnose` prints are pasted, beside the real garbage collector and encrypted Secrets."""

import json
import random
import re
import shlex

import pytest

from etcdmaint.purge.safety.disposable import DISPOSABLE_KINDS, RULE_BY_RESOURCE
from tests.cluster import incidents
from tests.cluster.chart import helm
from tests.cluster.purging import KINDS, path_of, reference, started
from tests.etcd.commandline import endpoints
from tests.unit.diagnosis.owner_trees import Forest, follow

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(600)]

# The flood, whether NOSPACE is armed, and the kinds that are purged.
INCIDENTS = [
    (incidents.events, True, "Event"),
    (incidents.evicted_pods_of_an_operator, False, "Pod"),
    (incidents.jobs_of_a_cronjob, True, "Pod Job"),
    (incidents.jobs_of_a_client, False, "Job"),
    (incidents.workflows_of_a_cronworkflow, True, "Workflow"),
    (incidents.submitted_workflows, False, "Workflow"),
    (incidents.pipeline_runs, False, "PipelineRun"),
    (incidents.task_runs_of_pipelines, False, "Pod TaskRun"),
    (incidents.requests_with_larger_orders, True, "CertificateRequest"),
    (incidents.admission_reports, False, "AdmissionReport"),
    (incidents.ephemeral_reports, True, "EphemeralReport"),
    (incidents.policy_reports, False, "PolicyReport"),
    (incidents.open_reports, True, "Report"),
    (incidents.vulnerability_reports, True, "VulnerabilityReport"),
]


@pytest.fixture(scope="module")
def shared_site(tmp_path_factory):
    with started(tmp_path_factory.mktemp("site")) as site:
        yield site


@pytest.fixture
def site(shared_site):
    shared_site.begin()
    return shared_site


@pytest.fixture
def cure(site, etcdmaint, diagnose):
    def cure(kinds, *flags, is_full):
        """Paste the printed purges, which must be deletions of these kinds. Return the paths that are gone."""
        before = site.settle()
        steps = site.printed_purges(diagnose, *flags, is_full=is_full)
        commands = [shlex.split(step["command"])[1:] for step in steps]
        purged = [words[2].partition(".")[0] for words in commands]
        assert purged == [KINDS[kind].plural for kind in kinds.split()], steps
        for words in commands:
            has = [flag in words for flag in ("--disposable", "--dry-run", "--in-etcd")]
            assert has == [True, False, is_full], steps
            said = site.paste(etcdmaint, words)
            assert said.code == 0, said.everything
        site.make_room()
        return before - site.settle()

    return cure


def test_each_row_of_the_table_has_an_incident():
    kinds = ["Secret", *(kind for *_, some in INCIDENTS for kind in some.split())]
    assert {RULE_BY_RESOURCE[KINDS[kind].group, KINDS[kind].plural] for kind in kinds} == set(
        DISPOSABLE_KINDS
    )


@pytest.mark.parametrize(("write", "is_full", "kinds"), INCIDENTS)
def test_the_printed_purge_deletes_an_ordinary_flood_and_leaves_what_is_needed(
    site, cure, write, is_full, kinds
):
    flood = set(map(path_of, write(site)))
    assert cure(kinds, is_full=is_full) == flood


@pytest.mark.parametrize(
    ("write", "who", "setting"),
    [
        (incidents.submitted_workflows, "the client that creates workflows in .* as argo,", "podGC"),
        (incidents.pods_of_scheduled_workflows, "CronWorkflow/etl, which creates", "ttlStrategy"),
        (incidents.task_runs_of_pipelines, "the client .* pipelineruns .* as eventlistenersink,", "pruner"),
    ],
)  # fmt: skip
def test_the_submitter_of_runs_is_stopped_and_a_snapshot_names_the_same(
    site, diagnose, tmp_path, write, who, setting
):
    write(site)
    texts = [each["text"] for each in site.printed_steps(diagnose, is_full=True)]
    of_file = [each["text"] for each in site.steps_for_a_snapshot(diagnose, tmp_path / "db")]
    for told in (texts, of_file):
        (stop,) = (each for each in told if "Stop " in each)
        assert re.search(f"Stop {who}.* controller running", stop), told
        assert any(setting in each for each in told), told


def test_a_snapshot_tells_that_superseded_requests_are_disposable(site, diagnose, tmp_path):
    incidents.issuances(site)
    site.printed_steps(diagnose, is_full=False)
    steps = site.steps_for_a_snapshot(diagnose, tmp_path / "db")
    (purge,) = (each["command"] for each in steps if " storage purge " in each["command"])
    assert re.search("purge certificaterequests.* --disposable (?!.*--dry-run)", purge), steps


def test_finished_requests_go_once_their_certificate_is_deleted_and_others_stay(site, etcdmaint):
    superseded, latest = incidents.issuances(site)
    certificate = latest[0]["metadata"]["ownerReferences"][0]
    pending = site.create(
        "CertificateRequest", "shop-next", "cert-manager", ownerReferences=[certificate]
    )
    other = site.create("Certificate", "mill", "helm", {"spec": {"secretName": "mill"}})
    current = site.create("CertificateRequest", "mill-1", "cert-manager", below=other)
    site.patch(current, "cert-manager", status={"certificate": "e30="})
    words = ["storage", "purge", "certificaterequests.cert-manager.io", "--disposable", "-ojson"]
    with site.without_collector():
        site.delete(certificate | {"metadata": {"name": "shop", "namespace": site.namespace}})
        said = site.paste(etcdmaint, [*words, endpoints(site.plane.etcd)])
    told = json.loads(said.out)
    assert told["deleted"] == len(superseded + latest) // 2, said.everything
    assert {each["reason"]: each["example"] for each in told["notDisposable"]} == {
        "NotFinished": path_of(pending).partition("/")[2],
        "NotSuperseded": path_of(current).partition("/")[2],
    }
    assert path_of(current) in site.settle()


def test_the_collector_follows_a_kind_in_lowercase_and_so_does_the_purge(site, etcdmaint, cure):
    flood = incidents.jobs_of_a_client(site)
    job, pod, *others = flood
    owners = [reference(job) | {"kind": "job"}]
    claim = site.create("PersistentVolumeClaim", "scratch", "script", ownerReferences=owners)
    assert cure("Job", is_full=False) == set(map(path_of, others))
    words = [
        "storage",
        "purge",
        "jobs",
        f"--namespace={site.namespace}",
        endpoints(site.plane.etcd),
    ]
    assert site.paste(etcdmaint, [*words, f"--name-prefix={job['metadata']['name']}"]).code == 0
    assert not site.settle() & set(map(path_of, (job, pod, claim)))


def test_helms_encrypted_history_is_deleted_with_the_key_and_the_release_still_upgrades(
    site, cure, tmp_path
):
    def run(*words):
        where = f"--namespace={site.namespace}"
        return helm(*words, where, folder=tmp_path, kubeconfig=site.plane.kubeconfig()).stdout

    (chart := tmp_path / "till").mkdir()
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: till, version: 1.0.0}")
    (chart / "prices").write_bytes(random.randbytes(250_000))
    for _ in range(9):
        run("upgrade", "--install", "till", str(chart))
    gone = cure("Secret", f"--encryption-config={site.keys}", is_full=False)
    assert gone == {f"secrets/{site.namespace}/sh.helm.release.v1.till.v{n}" for n in range(1, 9)}
    run("upgrade", "till", str(chart))
    assert [each["revision"] for each in json.loads(run("history", "till", "-ojson"))] == [9, 10]


@pytest.mark.parametrize(
    ("kind", "is_full"), [("Pod", True), ("Job", False), ("PipelineRun", False)]
)
def test_the_real_collector_takes_nothing_of_a_drawn_store_that_is_not_disposable(
    site, etcdmaint, diagnose, kind, is_full
):
    namespaces = site.namespace, site.new_namespace()
    forests = (Forest(random, kind, namespaces, is_real=True) for _ in range(100))
    objects = next(each for each in forests if each.has_work_for_the_collector).objects
    site.plant(objects)

    def run(words):
        said = site.paste(etcdmaint, words)
        assert said.code == 0, said.everything
        site.make_room()
        left = site.settle()
        return {each for each in objects if each.path not in left}

    (step,) = site.printed_purges(diagnose, is_full=is_full)
    gone = follow(step["text"], step["command"], objects, run)
    assert any(each.name.startswith("part-") for each in gone)
