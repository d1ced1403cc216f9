"""Each metric keeps to the conventions, is documented, and counts what its observer is told."""

import re
import runpy
from pathlib import Path

import pytest
from prometheus_client import REGISTRY, Counter, Gauge, Histogram, generate_latest

from etcdmaint.compaction.election import RoundResult
from etcdmaint.defrag.run import Instrumentation
from etcdmaint.observability.metrics import (
    COMPACTION_ROUNDS,
    DECLARED,
    DEFRAG_DURATION,
    MEMBER_DB_RECLAIMED,
    StateGauge,
)
from etcdmaint.observability.observers import (
    DefragRunCounter,
    count_compaction_round,
    count_rpc,
    observe_request,
    remove_round_series,
)

_ROOT = Path(__file__).parents[3]

Metric = Counter | Gauge | Histogram | StateGauge


def value(name: str, /, **labels: str) -> float:
    """What a scrape says now; -1 for no such series."""
    found = REGISTRY.get_sample_value(name, labels)
    return -1 if found is None else found


def name_of(metric: Metric) -> str:
    return metric.name if isinstance(metric, StateGauge) else metric._name


def test_the_reference_page_is_what_is_declared() -> None:
    script = runpy.run_path(str(_ROOT / "scripts" / "generate" / "metrics_reference.py"))
    assert script["PAGE"].read_text(encoding="utf-8") == script["page"](), "run `make docs`"


@pytest.mark.parametrize("metric", DECLARED, ids=name_of)
def test_a_metric_keeps_to_the_conventions(metric: Metric) -> None:
    name = name_of(metric)
    help_text = metric.documentation if isinstance(metric, StateGauge) else metric._documentation
    assert name.startswith("etcdmaint_") or name == "leader_election_master_status"
    assert re.fullmatch(r"[a-z][a-z0-9_]*", name)
    assert help_text.endswith(".")
    assert help_text[0].isupper()
    if isinstance(metric, Histogram):
        assert name.endswith("_seconds")
    removed_with_object = (COMPACTION_ROUNDS, MEMBER_DB_RECLAIMED)
    if {"namespace", "member_id"} & set(metric._labelnames) and metric not in removed_with_object:
        assert isinstance(metric, StateGauge), "only a gauge may carry the name of an object"


def test_the_buckets_of_a_turn_are_etcds_own_as_far_as_those_go() -> None:
    buckets = DEFRAG_DURATION._kwargs["buckets"]
    assert list(buckets[:13]) == pytest.approx([0.1 * 2**step for step in range(13)])
    assert buckets[-1] < 1800 < buckets[-1] * 2


def test_an_rpc_is_counted_by_method_and_code() -> None:
    count_rpc("Counted", "OK", 0.02)
    count_rpc("Counted", "OK", 0.2)
    count_rpc("Counted", "UNAVAILABLE", 3.0)
    name = "etcdmaint_etcd_rpc_duration_seconds"
    assert value(f"{name}_count", method="Counted", code="OK") == 2
    assert value(f"{name}_sum", method="Counted", code="OK") == pytest.approx(0.22)
    assert value(f"{name}_count", method="Counted", code="UNAVAILABLE") == 1


@pytest.mark.parametrize(
    ("status", "result"),
    [
        (200, "success"),
        (201, "success"),
        (401, "forbidden"),
        (403, "forbidden"),
        (404, "not_found"),
        (409, "conflict"),
        (422, "client_error"),
        (429, "throttled"),
        (500, "server_error"),
        (503, "server_error"),
        (None, "no_answer"),
    ],
)
def test_an_http_status_becomes_one_word(status: int | None, result: str) -> None:
    resource = f"answered-{status}"
    observe_request("patch", resource, status, 0.01)
    name = "etcdmaint_kubernetes_request_duration_seconds_count"
    assert value(name, verb="patch", resource=resource, result=result) == 1


def test_a_status_conflict_is_counted() -> None:
    before = value("etcdmaint_status_write_conflicts_total")
    observe_request("patch", "etcddefrags/status", 409, 0.01)
    assert value("etcdmaint_status_write_conflicts_total") == before + 1 >= 1


def test_a_run_its_members_and_its_times_are_counted() -> None:
    series: list[tuple[str, dict[str, str], float]] = [
        (
            "runs_terminal_total",
            {"operation": "defragment", "phase": "Complete", "reason": "Tried"},
            1,
        ),
        ("members_processed_total", {"outcome": "Skipped", "reason": "BelowThreshold"}, 1),
        # What a member grew by is no reclaimed space, and a counter never goes back.
        ("member_reclaimed_bytes_total", {}, 1000),
        ("member_defrag_duration_seconds_bucket", {"le": "0.4"}, 1),
        ("member_defrag_duration_seconds_bucket", {"le": "0.2"}, 0),
        ("sweep_overhead_seconds_sum", {}, 1.2),
        ("gate_deferrals_total", {"reason": "MemberUnreachable"}, 1),
        ("leadership_transfers_total", {"result": "moved"}, 1),
        ("leadership_transfers_total", {"result": "failed"}, 0),
    ]
    before = [max(0, value(f"etcdmaint_{name}", **labels)) for name, labels, _ in series]
    counts: Instrumentation = DefragRunCounter()
    counts.member_finished("Defragmented", "", 1000)
    counts.member_finished("Defragmented", "InferredFromSize", -300)
    counts.member_finished("Skipped", "BelowThreshold", 0)
    counts.defragment_seconds(0.3)
    counts.sweep_overhead_seconds(1.2)
    counts.deferred("MemberUnreachable")
    counts.leadership_transfer("moved")
    counts.run_finished("Complete", "Tried")
    for (name, labels, more), was in zip(series, before, strict=True):
        assert value(f"etcdmaint_{name}", **labels) == pytest.approx(was + more), (name, labels)


def test_known_endings_are_told_from_the_start_so_that_the_first_failure_is_an_increase() -> None:
    name = "etcdmaint_runs_terminal_total"
    assert value(name, operation="defragment", phase="Failed", reason="DeadlineExceeded") >= 0
    for outcome, reason in (("Failed", "RPCTimeout"), ("Defragmented", "")):
        assert value("etcdmaint_members_processed_total", outcome=outcome, reason=reason) >= 0
    assert value("etcdmaint_gate_deferrals_total", reason="NoLeader") >= 0
    assert value("etcdmaint_storage_audits_total", result="failed") >= 0


def test_the_rounds_of_an_object_begin_at_zero_and_go_with_it() -> None:
    name, cluster = "etcdmaint_compaction_rounds_total", "00000000000000ab"
    a, b = ({"namespace": each, "name": "etcd", "kind": "EtcdConnection"} for each in "ab")
    count_compaction_round(cluster, RoundResult.WON, 0, *a.values())
    count_compaction_round(cluster, RoundResult.WON, 1, *b.values())
    assert [value(name, cluster=cluster, result="won", **each) for each in (a, b)] == [0, 1]
    remove_round_series(*a.values())
    assert [value(name, cluster=cluster, result="won", **each) for each in (a, b)] == [-1, 1]


def test_no_created_series_and_the_process_own_metrics_are_there() -> None:
    text = generate_latest(REGISTRY)
    assert b"_created" not in text
    assert b"python_info" in text
    assert b"process_resident_memory_bytes" in text
    assert b"python_gc_collections_total" in text
