"""What `gateway enable` checks before it compresses, compacts and defragments. The servers are fakes."""

from unittest.mock import Mock

import pytest

from etcdmaint.cli import console
from etcdmaint.kube.api_servers.refused_probe import refused_probe_message
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, POD, compress
from tests.unit.cli.fake_operator import FakeOperator, deflate, report

ENABLE = "gateway", "enable", "configmaps"


def gateways(*revisions, proven="configmaps"):
    rows = [{"name": f"g{each}", "version": "1", "policyRevision": each} for each in revisions]
    return {"policyRevision": 7, "proven": [proven], "gateways": rows}


@pytest.fixture
def operator(etcdmaint, monkeypatch):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("pods"), gateway={"compress": ["pods"]})
    operator.reports = [report("Converged")]
    compress(operator.etcd, "configmaps", "pods")
    for key in (KEY, POD):
        operator.etcd.write(key, BARE)
    return operator


@pytest.mark.parametrize("consents", [0, 1, 2])
def test_the_rewrite_and_the_compaction_each_need_consent(operator, monkeypatch, consents):
    monkeypatch.setattr(console, "confirm", Mock(side_effect=[True] * consents + [False]))
    assert operator.run(*ENABLE).code == 0
    assert (operator.etcd.value(KEY), operator.etcd.value(POD)) == (
        FRAME if consents else BARE,
        BARE,
    )
    assert operator.story[1:] == (["compact", "defragment"] if consents == 2 else [])
    assert [key for key in operator.etcd.entries if b"unfinished" in key] == []


def test_verifying_compresses_nothing(operator):
    assert operator.run(*ENABLE, "--verify", "--yes").code == 0
    assert (operator.spec["gateway"], operator.etcd.value(KEY)) == ({"compress": ["pods"]}, BARE)


def test_a_second_run_does_not_defragment(operator):
    operator.etcd.write(KEY, FRAME)
    assert (operator.run(*ENABLE).code, operator.story) == (0, ["report"])


def test_a_failed_defragmentation_fails_the_command_and_only_the_next_run_repeats_it(operator):
    operator.reports *= 3
    operator.defrag_phase = "Failed"
    said = operator.run(*ENABLE)
    assert (said.code, "EtcdDefrag run: Failed" in said.err) == (1, True)
    operator.defrag_phase = "Complete"
    for _ in range(2):
        assert (operator.run(*ENABLE).code, operator.story.count("defragment")) == (0, 2)


def test_a_rewrite_that_is_not_complete_fails(operator):
    operator.etcd.before_txn = lambda _: operator.etcd.write(KEY, BARE)
    assert (operator.run(*ENABLE).code, operator.story) == (1, ["report"])


def test_nothing_is_compressed_before_the_resource_is_proven_and_all_gateways_follow(operator):
    operator.plane.agrees = False
    operator.reports = [
        report("Converged", observedGeneration=0),
        report("NoGateway"),
        report("NotThisCluster", gateways=gateways(7)),
        report("Encrypted", gateways=gateways()),
        report("NotThroughGateways", gateways=gateways(7, proven="pods")),
        report("NotThroughGateways", gateways=gateways(7, 6)),
        report("NotThroughGateways", gateways=gateways(7)),
    ]
    assert operator.run(*ENABLE, "--yes").code == 0
    assert operator.story == ["report"] * 7 + ["compact", "defragment"]


@pytest.mark.parametrize("is_refused", [True, False])
def test_a_refused_probe_names_the_charts_value_and_not_the_api_servers_flags(operator, is_refused):
    fault = (
        refused_probe_message("configmaps") if is_refused else "API server a reads etcd directly"
    )
    waiting = report("NotThroughGateways", fault, gateways=gateways(7, proven="pods"))
    operator.reports = [waiting, report("Converged")]
    said = operator.run(*ENABLE, "--verify", "--yes")
    assert ("compression.probedResources" in said.err) == is_refused
    assert ("flags" in said.out + said.err) != is_refused


@pytest.mark.parametrize("reason", ["InvalidSpec", "Encrypted"])
def test_a_refused_resource_leaves_the_policy_as_it_was(operator, reason):
    before, operator.reports = operator.spec, [report(reason, "not configmaps, sorry")]
    assert "sorry" in operator.run(*ENABLE).err
    assert (operator.spec, operator.etcd.value(KEY)) == (before, BARE)


def test_a_mistyped_resource_is_not_selected(operator):
    assert "serves no wigdets" in operator.run(*ENABLE, "wigdets.example.com").err
    assert operator.writes == []


@pytest.mark.parametrize(
    ("words", "compressed"), [("configmaps", ["pods", "configmaps"]), ("pods --verify", [])]
)
def test_the_other_resources_keep_their_settings(operator, words, compressed):
    others = deflate("jobs.batch", minSize="4Ki")
    operator.configure(deflate("pods"), others, gateway={"compress": ["pods"]})
    assert operator.run("gateway", "enable", *words.split()).code == 0
    assert (operator.spec["gateway"]["compress"], others in operator.spec["resources"]) == (
        compressed,
        True,
    )


def test_several_resources_share_one_edit_one_wait_and_one_defragmentation(operator):
    operator.configure()
    operator.reports.insert(0, report("NotThroughGateways", gateways=gateways(7)))
    assert operator.run(*ENABLE, "pods", "cm").code == 0
    assert (len(operator.writes), operator.spec["gateway"]["compress"]) == (
        1,
        ["configmaps", "pods"],
    )
    assert operator.story == ["report", "report", "compact", "defragment"]
    assert (operator.etcd.value(KEY), operator.etcd.value(POD)) == (FRAME, FRAME)


def test_only_the_encrypted_one_of_several_resources_leaves_the_policy_again(operator):
    operator.reports = [report("Encrypted", "the API server encrypts jobs.batch, and so on")]
    said = operator.run(*ENABLE, "jobs")
    assert (said.code, "again without jobs.batch" in said.err) == (1, True)
    assert operator.spec["gateway"]["compress"] == ["pods", "configmaps"]
