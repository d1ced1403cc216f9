"""A CronJob that was changed from etcd-defrag keeps its variables."""

import pytest

from tests.unit.cli.modelled_etcd import ModelledEtcd


@pytest.fixture
def fragmented(etcdmaint, monkeypatch):
    model = ModelledEtcd(etcdmaint, monkeypatch)
    model.fill(0.3)
    model.compact()
    return model


def is_defragmented(model):
    return any(each.defragmentations for each in model.members)


@pytest.mark.parametrize("value", ["true", "1", "True"])
def test_the_dry_run_of_etcd_defrag_blocks_no_member(fragmented, monkeypatch, value):
    monkeypatch.setenv("ETCD_DEFRAG_DRY_RUN", value)
    refused = fragmented.run("defrag")
    assert refused.code == 2
    assert "Add --dry-run, or unset the variable" in refused.err
    assert fragmented.run("defrag", "--dry-run").code == 0
    assert not is_defragmented(fragmented)


def test_a_dry_run_that_is_turned_off_changes_nothing(fragmented, monkeypatch):
    monkeypatch.setenv("ETCD_DEFRAG_DRY_RUN", "false")
    assert fragmented.run("defrag").code == 0
    assert is_defragmented(fragmented)
