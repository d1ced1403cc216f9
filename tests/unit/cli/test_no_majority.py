"""What commands say when members are down, against the model of etcd."""

import json
from unittest.mock import AsyncMock

import pytest

from etcdmaint.errors import RPCTimeout
from tests.unit.cli.modelled_etcd import ModelledEtcd


@pytest.fixture
def model(etcdmaint, monkeypatch):
    return ModelledEtcd(etcdmaint, monkeypatch)


def lose_majority(model):
    for member in model.members[1:]:
        member.stop()


@pytest.mark.parametrize("command", ["compact", "storage rewrite --to=bare --yes"])
def test_a_lost_majority_is_not_called_a_timeout(model, command):
    lose_majority(model)
    said = model.run(*command.split())
    assert (said.code, "--command-timeout" in said.err) == (3, False), said.err
    assert "etcd has no leader, and no answer comes from m2, m3." in said.err


def test_defrag_names_every_member_that_is_down(model):
    lose_majority(model)
    said = model.run("defrag", "--all")
    text = " ".join(said.err.split())
    assert (said.code, "m2" in text, "No answer comes from m3 either" in text) == (3, True, True), (
        text
    )


@pytest.mark.parametrize("seconds", [0, 100], ids=["from the start", "during the wait"])
def test_compact_prints_a_lost_majority_as_its_document(model, seconds):
    model.loop.call_later(seconds, lose_majority, model)
    found = json.loads(model.run("compact", "-o", "json").out)
    assert (found["exitCode"], found["reason"], found["revision"]) == (3, "NoLeader", 0)


def test_a_timeout_beside_a_leader_stays_one(model, monkeypatch):
    model.members[2].stop()
    slow = AsyncMock(side_effect=RPCTimeout("no answer"))
    monkeypatch.setattr("etcdmaint.cli.compaction.compacting.state_before_round", slow)
    said = model.run("compact")
    assert (said.code, "a longer --command-timeout" in said.err) == (1, True)


def test_no_check_promises_a_spare_member_while_one_is_down(model):
    model.members[2].stop()
    checks = {
        each["name"]: each for each in json.loads(model.run("status", "-ojson").out)["checks"]
    }
    assert checks["Voters"]["message"] == "3 of 3 members are voters, and a majority needs 2"


def test_the_dry_run_of_a_rescue_does_not_wait_for_a_member(model):
    model.fill(1.01)
    model.members[2].stop()
    said = model.run("rescue", "--dry-run")
    assert (said.code, "--accept-down" in said.err, "waiting" in said.err) == (3, True, False)
    assert model.loop.now < 30
