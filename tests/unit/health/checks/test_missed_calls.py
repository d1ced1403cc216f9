"""What is concluded from the /metrics of etcd 3.6.0 to 3.6.5, which count only one client listener."""

from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.vocabulary import LeaderTransfer
from etcdmaint.defrag.members import why_leadership_stays
from etcdmaint.diagnosis.model.growth import growth_since
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.checks.load import LoadKind, loads_of, overview
from etcdmaint.health.checks.performance import leader_changes
from etcdmaint.health.checks.readings import readings
from etcdmaint.health.checks.symptoms import slow_requests
from etcdmaint.health.defragmenting import append_backup_hint
from etcdmaint.health.leadership.lease_sample import LeaseSampler
from tests.unit.health.observations import MIB, observation
from tests.unit.health.surveys import NOW, loaded, survey

MISSES = {"undercounts_grpc_calls": True}


def m2(surveyed):
    return list(readings(surveyed))[1]


@pytest.mark.parametrize(("ranges", "large"), [(9000, False), (20, True)])
def test_the_bytes_of_all_clients_are_not_divided_by_the_requests_of_some(ranges, large):
    surveyed = loaded(
        of_member=MISSES, sent_bytes=116 * MIB, requests_by_method={"Range": 15}, ranges=ranges
    )
    told = [each.text for each in loads_of(m2(surveyed)) if each.kind is LoadKind.READS]
    words = "large reads or a backup: it sent 116Mi for at most 20 range requests in the last 5s"
    assert told == [words] * large


def test_counts_of_calls_are_named_as_bounds():
    text = overview(
        m2(loaded({"ranges": 100}, of_member=MISSES, requests_by_method={"Txn": 7}, ranges=130))
    ).text
    assert text.startswith("at least 7 requests (7 Txn)")
    assert "at most 130 range requests since its start" in text


@pytest.mark.parametrize(("ranges", "fails"), [(9000, False), (40, True)])
def test_slow_requests_are_a_share_of_the_reads_of_all_clients(ranges, fails):
    check = slow_requests(loaded(of_member=MISSES, slow_requests=30, ranges=ranges))
    assert (check.has_failed, f"30 of at most {ranges} " in check.message) == (fails, True)


@pytest.mark.parametrize("before", [None, {}])
@pytest.mark.parametrize("misses", [False, True])
def test_defragmentations_explain_no_change_of_leader_without_a_counted_transfer(before, misses):
    started = {"process_start_unix_time": NOW - 60} if before is None else {}
    page = {"undercounts_grpc_calls": misses, "leader_changes": 5, "defrag_count": 4}
    check = leader_changes(survey(None, before, 900, **page, **started))
    assert (check.has_failed, "by a transfer" in check.message) == (True, False)
    assert ("may not count transfers" in check.message) is misses


@pytest.mark.parametrize(
    ("page", "snapshot"), [({}, False), (MISSES, None), (MISSES | {"snapshot_streams": 1}, True)]
)
def test_diagnose_does_not_rule_out_a_backup(page, snapshot):
    assert growth_since(survey(**page), {}, 5)["m2"].is_sending_snapshot is snapshot


@pytest.mark.parametrize("misses", [False, True])
async def test_a_leader_that_may_send_a_backup_is_not_taken_to_be_blocked_briefly(misses):
    seen = observation(metrics={1: MemberMetrics(undercounts_grpc_calls=misses)})
    assert bool(why_leadership_stays(LeaderTransfer.AUTO, seen, 0.1, no_backup=False)) is not misses
    leader, clock = Mock(lease_ids=AsyncMock(return_value=[])), Mock(monotonic=lambda: 0.0)
    leases = await LeaseSampler(clock, 5).sample(leader, seen, "/registry")
    assert leases.metrics_show_snapshots is not misses


@pytest.mark.parametrize("misses", [False, True])
def test_a_blocked_member_that_may_hide_a_backup_says_to_end_one(misses):
    said = append_backup_hint(
        "m2 is being defragmented", MemberMetrics(undercounts_grpc_calls=misses)
    )
    assert ("If a backup of that member runs, end it" in said) is misses
