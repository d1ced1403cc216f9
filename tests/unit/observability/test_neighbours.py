"""The alerts beside another installation, `etcdmaint protect`, a renamed job, and kube-prometheus-stack."""

import pytest

from etcdmaint.observability import gateway, metrics
from tests.unit.observability.alerts import RULES
from tests.unit.observability.causes import DAY, HOUR, runs_protect, without_connections
from tests.unit.observability.stories import firing, labelled, page

pytestmark = pytest.mark.slow

ABSENT = "EtcdmaintAbsent"
NOT_SCRAPED = "EtcdmaintNotScraped"
TARGET = {"job": "j", "namespace": "a", "service": "s", "pod": "p", "instance": "1"}
POD_MONITOR_TARGET = {"job": "j", "namespace": "a", "pod": "p", "instance": "1"}
OTHER_POD = {"pod": "q", "instance": "2"}


@pytest.mark.parametrize(
    "other",
    [{"namespace": "b"}, {"job": "k", "service": "t"}, {"job": "k", "service": ""}],
    ids=["one name", "one namespace", "scraped by hand"],
)
async def test_the_end_of_one_of_two_installations_pages(tmp_path, other):
    well = await page()
    stays = labelled(well, **TARGET)
    both = stays | labelled(well, **TARGET | OTHER_POD | other)
    assert firing(tmp_path, lambda minute: both if minute < 10 else stays, 20) == {ABSENT}


@pytest.mark.parametrize("happens", [lambda _: None, runs_protect], ids=["operator", "protect"])
async def test_a_job_that_was_there_before_is_no_new_name_of_a_lost_one(tmp_path, happens):
    stays = labelled(await page(happens), **TARGET)
    both = stays | labelled(stays, job="k")

    def story(minute):
        return both if minute < DAY + HOUR else stays

    assert firing(tmp_path, story, DAY + 2 * HOUR, only={ABSENT}, every=20) == {ABSENT}


async def test_a_second_installation_may_take_the_new_name_a_day_later(tmp_path):
    before = labelled(await page(), **TARGET)
    after = labelled(before, job="renamed")
    first = labelled(after, namespace="b", **OTHER_POD)

    def story(minute):
        return first | (before if minute < DAY + HOUR else after)

    assert not firing(tmp_path, story, DAY + 2 * HOUR, only={ABSENT}, every=20)


async def test_a_job_that_gains_the_label_namespace_does_not_page(tmp_path):
    before = labelled(await page(), instance="1")
    after = labelled(before, **TARGET)
    assert not firing(tmp_path, lambda minute: before if minute < 10 else after, 30, only={ABSENT})


@pytest.mark.parametrize(
    ("happens", "target", "change"),
    [
        (lambda _: None, TARGET, OTHER_POD),
        (lambda _: None, POD_MONITOR_TARGET, OTHER_POD),
        (lambda _: None, {"instance": "1"}, {}),
        (runs_protect, {"instance": "1"}, {}),
    ],
    ids=["in a rollout", "by a PodMonitor", "a fixed target", "protect"],
)
async def test_a_renamed_job_raises_nothing(tmp_path, happens, target, change):
    before = labelled(await page(happens), **target)
    after = labelled(before, job="renamed", **change)

    def story(minute):
        return (before if minute <= HOUR else {}) | (after if minute >= HOUR else {})

    assert not firing(tmp_path, story, DAY + 3 * HOUR, every=20)


@pytest.mark.parametrize(
    ("label", "expected"), [("node", set()), ("cluster", {ABSENT, NOT_SCRAPED})]
)
async def test_a_new_label_raises_alerts_only_if_it_is_cluster(tmp_path, label, expected):
    """The series without `cluster` look like a cluster that is gone. The manual says what to silence."""
    before = labelled(await page(), **TARGET)
    after = labelled(before, **{label: "new"})

    def story(minute):
        return before if minute < HOUR else after

    found = firing(tmp_path, story, DAY + 3 * HOUR, only={ABSENT, NOT_SCRAPED}, every=20)
    assert found == expected


async def test_the_pods_of_a_pod_monitor_may_be_replaced_after_its_job_is_renamed(tmp_path):
    before = labelled(await page(), **POD_MONITOR_TARGET)
    renamed = labelled(before, job="renamed")
    replaced = labelled(renamed, **OTHER_POD)

    def story(minute):
        if minute < HOUR:
            return before
        return renamed if minute < 3 * HOUR else replaced

    assert not firing(tmp_path, story, DAY + 3 * HOUR, only={ABSENT}, every=20)


@pytest.mark.parametrize(
    ("ends_at", "expected"),
    [(HOUR, set()), (DAY + HOUR, {ABSENT})],
    ids=["not on the first day", "after a day"],
)
async def test_the_end_of_one_of_two_pod_monitors_in_a_namespace_pages(tmp_path, ends_at, expected):
    """On the first day, the job that stays looks like a new name. The manual states that limit."""
    stays = labelled(await page(), **POD_MONITOR_TARGET)
    both = stays | labelled(stays, job="k", **OTHER_POD)

    def story(minute):
        return both if minute < ends_at else stays

    assert firing(tmp_path, story, ends_at + HOUR, only={ABSENT}, every=20) == expected


@pytest.mark.parametrize(
    ("ends", "stays"), [("operator", "protect"), ("protect", "operator"), ("protect", "nothing")]
)
async def test_neither_protect_nor_the_operator_stands_in_for_the_other(tmp_path, ends, stays):
    """They even share a job."""
    pages = {"operator": await page(), "protect": await page(runs_protect), "nothing": {}}

    def story(minute):
        return pages[stays] | (pages[ends] if minute < HOUR else {})

    def at(minute):
        return firing(tmp_path, story, minute, since=minute, only={ABSENT, NOT_SCRAPED}, every=10)

    assert [at(50), at(70), at(3 * DAY)] == [set(), {ABSENT}, {NOT_SCRAPED}]


@pytest.mark.parametrize(("name", "expected"), [("etcd", set()), ("another", {ABSENT})])
async def test_only_a_copy_for_the_same_etcd_stands_in_for_protect(tmp_path, name, expected):
    stays = labelled(await page(runs_protect), instance="1")
    both = stays | labelled(stays, instance="2", name=name)
    assert firing(tmp_path, lambda minute: both if minute < 10 else stays, 20) == expected


async def test_protect_does_not_hide_an_operator_that_measures_nothing(tmp_path):
    both = await page(runs_protect) | await page(without_connections)
    assert firing(tmp_path, lambda _: both, 7 * HOUR, every=20) == {"EtcdNotMeasured"}


def test_no_series_can_be_taken_for_one_of_etcd_or_kubernetes():
    """kube-prometheus-stack 88.5.3 reads some of their names in any job, and all others by the label job."""
    ours = ("etcdmaint_", "apiserver_storage_compression_", "leader_election_master_status")
    for metric in (*metrics.DECLARED, *gateway.DECLARED):
        (family,) = (metric,) if isinstance(metric, metrics.StateGauge) else metric.describe()
        assert family.name.startswith(ours)
        assert not {"job", "instance", "service", "pod"} & set(metric._labelnames), family.name
    # Its InfoInhibitor fires for any alert with the severity info.
    assert {each["labels"]["severity"] for each in RULES} == {"warning", "critical"}
