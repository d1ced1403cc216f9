"""The Events of the chart's Job. The API server and etcd are fakes."""

from unittest.mock import AsyncMock

import pytest

from etcdmaint.chart.connect.facts import ConnectionFacts
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.kube.client import Forbidden
from tests.unit.cli.fake_plane import FakePlane

RIVAL = "by its name, CronJob ops/etcd-defrag may also defragment this etcd: if so, suspend it"
STORED = {
    "kind": "EtcdConnection",
    "metadata": {"namespace": "kube-system", "name": "kube-etcd", "uid": "u"},
    "spec": {},
}


@pytest.mark.parametrize("refusal", [None, Forbidden("no right")])
def test_a_rival_cron_job_is_named_in_an_event_whose_refusal_fails_nothing(
    etcdmaint, monkeypatch, refusal
):
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.create = AsyncMock(side_effect=refusal)
    facts = ConnectionFacts([], other_defragmenters=[RIVAL])
    monkeypatch.setattr(KubernetesOptions, "access", AsyncMock())
    monkeypatch.setattr("etcdmaint.chart.connect.plan.gather_facts", AsyncMock(return_value=facts))
    job = "etcdmaint.cli.connect.chart_job"
    monkeypatch.setattr(f"{job}.store.require_crd", AsyncMock())
    monkeypatch.setattr(f"{job}.apply_values", AsyncMock(return_value=[({}, STORED)]))
    monkeypatch.setattr(f"{job}.wait_for_operator", AsyncMock())
    said = plane.run("connect", "--values={}")
    assert said.code == 0, said.err
    assert RIVAL in " ".join(said.err.split())
    (call,) = plane.create.await_args_list
    event = call.args[-1]
    assert (event["type"], event["reason"]) == ("Warning", "OtherDefragmenter")
    assert event["involvedObject"]["uid"] == "u"
    assert RIVAL in event["message"]
    assert ("no Event records" in said.err) is bool(refusal)
