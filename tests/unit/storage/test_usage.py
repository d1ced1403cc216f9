"""Whose the bytes of a file are."""

from __future__ import annotations

from etcdmaint.storage.groups import Group, Heaviest
from etcdmaint.storage.usage import by_resource


def test_a_cause_that_is_spread_over_namespaces_is_told_as_one() -> None:
    """A million reports of one operator are not 200 reports in the first of 5,000 namespaces."""
    counts = Heaviest[Group]()
    for number in range(100):
        counts.add(Group("reports.example.com", f"ns-{number}", "kyverno"), 10, 1000)
    counts.add(Group("events", "shop", "acme-scaler"), 40, 30_000)
    counts.add(Group("events", "kube-system", "kubelet"), 1, 100)
    assert {group: count.values for group, count in by_resource(counts)} == {
        Group("reports.example.com", "", "kyverno"): 1000,
        Group("events", "shop", "acme-scaler"): 40,
    }
