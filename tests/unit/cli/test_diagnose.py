"""What `etcdmaint diagnose` makes of everything that a file holds."""

from __future__ import annotations

from etcdmaint.cli.commands.diagnose import _counted
from etcdmaint.storage.groups import Group, Heaviest


def test_a_cause_that_is_spread_over_namespaces_is_told_as_one() -> None:
    """A million reports of one operator are not 200 reports in the first of 5,000 namespaces."""
    counts = Heaviest[Group]()
    for number in range(100):
        counts.add(Group("reports.example.com", f"ns-{number}", "kyverno"), 10, 1000)
    counts.add(Group("events", "shop", "acme-scaler"), 40, 30_000)
    counts.add(Group("events", "kube-system", "kubelet"), 1, 100)
    reports, events = _counted(counts)
    assert (reports.resource, reports.namespace, reports.writer) == (
        "reports.example.com", "", "kyverno",
    )  # fmt: skip
    assert (reports.objects, reports.percent) == (1000, 76)
    assert (events.namespace, events.writer, events.objects) == ("shop", "acme-scaler", 40)
