"""One cause fires one critical alert, which names the writer. No incident is silent.

Playing the scenes is slow, so paging.json has their series. `make soak` plays them again. To record them:
`ETCDMAINT_REWRITE=1 pytest -m soak tests/life/test_paging.py`.
"""

import itertools
import json
import os
from pathlib import Path

import pytest

from tests.life.paging import RULES, SCENES, alerts, record

pytestmark = pytest.mark.slow

RECORDING = Path(__file__).with_name("paging.json")
FULL, HOLD, BRAKE = "EtcdNoSpace", "EtcdProtectionHolds", "EtcdBrakeInForce"
FLOOD, SOON, CANNOT_ACT = "EtcdLiveDataGrows", "EtcdFullInMinutes", "EtcdProtectionCannotAct"
RESCUED, NO_LEADER = "EtcdWasRescued", "EtcdmaintDoesNotLead"
WRITER = "The writer is price-sync, which writes prices.example.com in namespace shop. Stop the"

# The alerts that fire together, one stage after the other, and what some of them say at first.
EXPECTED = {
    "hold": ([{HOLD}, {FULL}], {HOLD: WRITER, FULL: f"{WRITER} writer first"}),
    "rescue": ([{RESCUED}], {RESCUED: WRITER}),
    "brake": ([{HOLD}, {BRAKE}], {BRAKE: "Fix or stop price-sync first."}),
    "flood": (
        [{FLOOD}, {FLOOD, SOON}, {FLOOD, FULL}, {FLOOD, FULL, CANNOT_ACT}],
        {FLOOD: "written by scanner", FULL: "The writer is scanner, which writes reports"},
    ),
    "lost member": (
        [{"EtcdUnreachable"}],
        {"EtcdUnreachable": "Member host-2 does not answer. etcd still has a quorum. First check"},
    ),
}


def recorded(scene):
    return json.loads(RECORDING.read_text())[scene]


def stages(found):
    """From the first alert on. A gap is an empty set."""
    names = itertools.dropwhile(lambda each: not each, map(set, found))
    return [each for each, _ in itertools.groupby(names)]


def check(folder, scene, series):
    found = alerts(folder, series)
    firing, texts = EXPECTED[scene]
    assert stages(found) == firing
    for name, text in texts.items():
        assert text in next(each[name] for each in found if name in each)


@pytest.mark.parametrize("scene", SCENES)
def test_a_recorded_incident_has_one_critical_alert_at_a_time(tmp_path, scene):
    check(tmp_path, scene, recorded(scene))


@pytest.mark.soak
@pytest.mark.parametrize("scene", SCENES)
def test_an_incident_has_one_critical_alert_at_a_time(tmp_path, scene):
    series = record(SCENES[scene]())
    if os.environ.get("ETCDMAINT_REWRITE"):
        scenes = json.loads(RECORDING.read_text()) | {scene: series}
        RECORDING.write_text(json.dumps(scenes, indent=1) + "\n")
    check(tmp_path, scene, series)


@pytest.mark.parametrize(
    ("scene", "excluded", "at_the_end"),
    [
        ("hold", {FULL}, {HOLD, NO_LEADER}),
        ("hold", {FULL, HOLD}, {NO_LEADER, CANNOT_ACT}),
        ("brake", {BRAKE}, {HOLD}),
    ],
)
def test_no_alert_yields_to_one_that_is_left_out(tmp_path, scene, excluded, at_the_end):
    names = {FULL, HOLD, BRAKE, NO_LEADER, CANNOT_ACT} - excluded
    rules = [each for each in RULES if each["alert"] in names]
    assert stages(alerts(tmp_path, recorded(scene), rules))[-1] == at_the_end


def test_another_full_etcd_does_not_explain_a_lost_lease(tmp_path):
    series = {name.replace("kube-system", "shop"): each for name, each in recorded("hold").items()}
    rules = [each for each in RULES if each["alert"] in (FULL, NO_LEADER)]
    assert stages(alerts(tmp_path, series, rules))[-1] == {FULL, NO_LEADER}


@pytest.mark.parametrize(
    ("full", "hold", "brake", "expected"),
    [
        pytest.param("0x2 1x2 0x20", "1x5 0x20", "_", [{HOLD}, {FULL}, set()], id="rescued"),
        pytest.param("0", "1x25", "_x2 9000x23", [{HOLD}, {BRAKE}, {BRAKE, HOLD}], id="in vain"),
        pytest.param(
            "0", "0x5 1x20", "9000x2 stale", [{BRAKE}, {BRAKE, HOLD}, {HOLD}], id="lifted"
        ),
        pytest.param("0x2 1x2 0x20", "0", "9000x25", [{BRAKE}, {FULL}, {BRAKE}], id="brake stays"),
    ],
)
def test_an_alert_that_has_yielded_returns_only_if_its_cause_lasts(
    tmp_path, full, hold, brake, expected
):
    series = {
        "etcdmaint_build_info": "1x25",
        'etcdmaint_cluster_alarm{name="a", alarm="NOSPACE"}': full,
        'etcdmaint_quota_protection_holds{name="a"}': hold,
        'etcdmaint_brake_end_timestamp_seconds{name="a", automatic="true"}': brake,
    }
    rules = [each for each in RULES if each["alert"] in (FULL, HOLD, BRAKE)]
    assert stages(alerts(tmp_path, series, rules)) == expected


def test_the_worst_alerts_yield_to_none():
    for rule in RULES:
        if rule["alert"] in (FULL, "EtcdVolumeNearlyFull", "EtcdMembersDiffer"):
            assert "ALERTS" not in rule["expr"].replace(f'ALERTS{{alertname="{rule["alert"]}"', "")
