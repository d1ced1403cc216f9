"""Waiting for an operator to let go of its Lease, on a clock that is moved by hand."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from click.testing import CliRunner

from etcdmaint.api.names import Resource
from etcdmaint.api.object_name import ObjectName
from etcdmaint.cli.commands import finalizers
from etcdmaint.cli.commands.finalizers import wait_for_release
from etcdmaint.kube.client import NotFound
from etcdmaint.kube.resources import PODS
from tests.unit.clock import FakeClock

LEASE = ObjectName("sys", "etcdmaint")
START = datetime(2026, 1, 1, tzinfo=UTC)


Held = Callable[[float], tuple[str, float] | None]


@dataclass
class Leases:
    """Stands in for the API: gives what `lease` says of the time; the holder's Pod is there until `gone`."""

    clock: FakeClock
    lease: Held
    gone: float
    duration: int = 20

    async def get(self, resource: Resource, namespace: str, name: str) -> dict[str, Any]:
        assert namespace == LEASE.namespace
        if resource is PODS:
            if self.clock.time >= self.gone:
                raise NotFound(name)
            return {}
        assert name == LEASE.name
        found = self.lease(self.clock.time)
        if found is None:
            raise NotFound(name)
        holder, renewed = found
        when = (START + timedelta(seconds=renewed)).isoformat()
        spec = {"holderIdentity": holder, "renewTime": when, "leaseDurationSeconds": self.duration}
        return {"spec": spec}


async def waited(lease: Held, *, gone: float = 1000.0) -> float:
    """After how many seconds it went on; `gone` is when the holder's Pod is."""
    clock = FakeClock()
    api: Any = Leases(clock, lease, gone)
    await wait_for_release(api, LEASE, clock, patience=60)
    return clock.time


@pytest.mark.parametrize(
    ("lease", "gone", "seconds"),
    [
        (lambda _now: None, 1000, 0),
        (lambda now: ("pod-1" if now < 42 else "", now), 1000, 42),
        # An operator that was killed leaves its Lease behind: it is not waited for.
        (lambda _now: ("pod-1", -9999), 3, 3),
    ],
    ids=["no Lease", "released", "its Pod is gone"],
)
async def test_it_waits_until_no_operator_can_act(lease: Held, gone: float, seconds: float) -> None:
    assert await waited(lease, gone=gone) == seconds


async def test_patience_ends_where_an_operator_keeps_renewing(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert await waited(lambda now: ("pod-1", now)) == 60
    assert capsys.readouterr().err == "etcdmaint: pod-1 still holds Lease sys/etcdmaint; going on\n"


GOOD = ["--stop-deployment=a/b", "--lease=a/b"]


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (GOOD, "say which cluster is meant"),
        (GOOD[1:], "--stop-deployment"),
        (GOOD[:1], "--lease"),
        ([*GOOD, "--lease", "x"], "NAMESPACE/NAME"),
        ([*GOOD, "--lease", "a/.."], "not a name"),
        ([*GOOD, "--wait", "soon"], "--wait"),
    ],
)
def test_wrong_usage_names_what_is_missing(
    arguments: list[str], complaint: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A current context is not a choice: KUBECONFIG alone acts on nothing."""
    monkeypatch.setenv("KUBECONFIG", "/nonexistent")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    done = CliRunner().invoke(finalizers.finalizers, arguments)
    assert done.exit_code == 2
    assert complaint in done.output
