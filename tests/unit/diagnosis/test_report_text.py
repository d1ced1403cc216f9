"""How the HTML report sets the commands within a sentence."""

from datetime import UTC, datetime

from etcdmaint.cli.reports.conclusions import Diagnosis
from etcdmaint.cli.reports.html_report import render
from etcdmaint.diagnosis.findings import Facts, Finding, State, Step


def test_commands_and_flags_are_code_and_stay_text():
    finding = Finding(State.AT_RISK, "", steps=(Step("Run `top <b>` with --for=5s on a--b`<i>."),))
    found = Diagnosis(finding.state, (finding,), (), 1.0)
    page = render(found, Facts(members=()), datetime.now(UTC), of_file=False)
    assert "Run <code>top &lt;b&gt;</code> with <code>--for=5s</code> on a--b`&lt;i&gt;." in page
