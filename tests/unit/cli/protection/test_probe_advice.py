"""After a failed rescue of an etcd in Pods, the advice to relax the probes follows if time may have lacked."""

from unittest.mock import Mock

import pytest

from etcdmaint.cli.protection import rescue_output
from etcdmaint.defrag.record import MemberRow, RunOutcome, RunState


@pytest.mark.parametrize(
    ("reason", "too_long"),
    [("TurnTooLong", True), ("MemberRestarted", True), ("NoDiskSpace", False)],
)
def test_a_refusal_or_a_restart_brings_the_advice(monkeypatch, reason, too_long):
    for printing in "rescue_result", "replace", "finish":
        monkeypatch.setattr(rescue_output, printing, Mock())
    state = RunState(rows=(MemberRow(member_id=1, name="etcd-0", reason=reason),))
    outcome = Mock(ending=RunOutcome.FAILED, runs=[Mock(state=state)])
    crash_loop = Mock()
    rescue_output.report_outcome(
        Mock(), outcome, Mock(), (), "", crash_loop=crash_loop, warned_of_log=False
    )
    crash_loop.advice.advise_of_restarts.assert_called_once_with(too_long=too_long)
