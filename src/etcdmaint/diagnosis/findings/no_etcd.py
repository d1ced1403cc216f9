"""The finding for a person who has named no etcd, on a host that has none. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from etcdmaint.diagnosis.facts import Finding, Role, State, Step
from etcdmaint.diagnosis.model.route import with_api


def no_etcd_finding(cause: str, kubernetes_flags: Sequence[str]) -> Finding:
    """Return the finding whose steps name each means to reach an etcd, and what to do without access to one."""
    scan = with_api(kubernetes_flags, "etcdmaint", "storage", "scan", "--from-apiserver")
    delete = with_api(kubernetes_flags, "kubectl", "delete")
    steps = (
        Step(
            "If you have access to etcd, run this on a control-plane host, or give --endpoints or "
            "--connection. For an etcd in Pods, give --statefulset."
        ),
        Step(
            "If you have only a kubeconfig, as on EKS, AKS or GKE, ask the API server what it stores:",
            scan,
            role=Role.ALTERNATIVE,
        ),
        Step(
            "If that cluster's etcd is full, stop the client that creates the objects, and delete those that "
            f"you do not need with `{delete}`. Only the provider can defragment etcd and disarm its "
            "alarm. If writes or deletions still fail, ask the provider to do that.",
            role=Role.SEQUEL,
        ),
        Step(
            "If a member should run on this host, start it. If it does not stay up, give its data directory "
            "to `diagnose --file`.",
            role=Role.ALTERNATIVE,
        ),
    )
    summary = "no etcd was named, and none was found on this host."
    return Finding(State.UNKNOWN, summary, cause, steps=steps)
