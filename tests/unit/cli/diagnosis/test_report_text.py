"""How the HTML report sets the commands within a sentence."""

from datetime import UTC, datetime

from etcdmaint.cli.diagnosis.html_report import render
from etcdmaint.cli.diagnosis.report import Diagnosis
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, Finding, FindingLevel
from etcdmaint.health.check_result import CheckName


def test_commands_and_flags_are_code_and_stay_text():
    finding = Finding(
        FindingLevel.AT_RISK, "", steps=(AdviceStep("Run `top <b>` with --for=5s on a--b`<i>."),)
    )
    found = Diagnosis(finding.state, (finding,), (), 1.0)
    page = render(found, DiagnosisFacts(members=()), datetime.now(UTC), of_file=False)
    assert "Run <code>top &lt;b&gt;</code> with <code>--for=5s</code> on a--b`&lt;i&gt;." in page


def test_so_are_those_of_a_summary_and_a_check_and_no_flag_of_a_command_can_break():
    finding = Finding(
        FindingLevel.AT_RISK, "See `top`.", steps=(AdviceStep("Run:", "top -o `a` --for=<b>"),)
    )
    checks = (CheckName.QUORUM.failed("give --metrics-port to `status`"),)
    found = Diagnosis(finding.state, (finding,), (), 1.0, checks=checks)
    page = render(found, DiagnosisFacts(members=()), datetime.now(UTC), of_file=False)
    assert "See <code>top</code>." in page
    assert "give <code>--metrics-port</code> to <code>status</code>" in page
    assert "<pre>top <span>-o</span> `a` <span>--for</span>=&lt;b&gt;</pre>" in page
