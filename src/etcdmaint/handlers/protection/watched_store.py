"""Holds what the operator remembers about the floods and brakes of one etcd.

A *flood* is a stream of new objects that is filling etcd. A *brake* (an EtcdBrake) denies such objects for a
while. `FloodController` in `floods.py` creates one `FloodAndBrakeState` for each object that it tracks.

A brake's *scope* is what it denies: a resource, perhaps narrowed to a namespace or user. The operator has to
guess that user. A *brake test* checks the guess by whether the flood stops, usually under a short *test brake*.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.api.brake import BrakeScope
from etcdmaint.api.objects import nested_mapping
from etcdmaint.handlers.protection.brake_tests import BrakeTests
from etcdmaint.handlers.protection.brakes import AutomaticBrakes
from etcdmaint.handlers.runtime.controller import TrackedObject
from etcdmaint.protection.brakes.brake_testing import is_test_brake
from etcdmaint.protection.brakes.flood import Flood
from etcdmaint.protection.brakes.flood_watch import FloodWatch

# A flood that goes on gets another Event after this long.
_REPORT_AGAIN_SECONDS: Final = 1800.0


@dataclass(slots=True, eq=False, kw_only=True)
class FloodAndBrakeState(TrackedObject):
    """The state of one EtcdConnection or EtcdCluster between two reconciles. Times are monotonic."""

    flood_watch: FloodWatch
    """Finds the floods."""
    brakes: AutomaticBrakes
    """Reads and writes the EtcdBrakes."""
    brake_tests: BrakeTests = field(default_factory=BrakeTests)
    """Shows whether each brake on a user names the right one."""
    tracked_since: float
    """When this process began to track the object."""

    # Only the methods of this class write these two.
    condition_fingerprint: str = ""
    """A fingerprint of the condition Protected and the brakes, without their figures."""
    flood_reported_at: dict[str, float] = field(default_factory=dict)
    """When the flood of each resource was last reported in an Event."""

    # Only `BrakingStep` writes these six.
    action_message: str = ""
    """A sentence for the condition Protected: what the operator does about the fastest flood."""
    retry_at: float = -math.inf
    """When to handle the fastest flood again, after an error of the Kubernetes API."""
    brakes_read_at: float = -math.inf
    """When the brakes were last read."""
    flooded_at: dict[str, float] = field(default_factory=dict)
    """When each resource was last seen flooding, or braked."""
    braked_flood_rates: dict[BrakeScope, float] = field(default_factory=dict)
    """The automatic brakes in force, each with its flood's bytes per second, or 0 if no step here set it."""
    renewable_scope_bytes: dict[BrakeScope, int] = field(default_factory=dict)
    """The brakes that are past half their time and may be renewed, with the bytes stored in their scope."""

    @property
    def has_brake_records(self) -> bool:
        """Whether this process or `status.brakes` has a record of a brake."""
        return bool(self.brakes.records or nested_mapping(self.obj, "status").get("brakes"))

    @property
    def is_testing_brake(self) -> bool:
        """Whether a brake test is running, or a short test brake still exists."""
        return self.brake_tests.is_running or any(map(is_test_brake, self.brakes.brakes))

    def take_floods_to_report(self, now: float) -> list[Flood]:
        """Return the floods that are due for an Event, and record them as reported."""
        due = {
            resource: flood
            for resource, flood in self.flood_watch.floods.items()
            if now - self.flood_reported_at.get(resource, -math.inf) >= _REPORT_AGAIN_SECONDS
        }
        self.flood_reported_at |= dict.fromkeys(due, now)
        return list(due.values())

    def report_next_flood(self, resource: str) -> None:
        """Make the next flood of a resource due for an Event, however recent the last Event is."""
        self.flood_reported_at.pop(resource, None)

    def update_fingerprint(self, fingerprint: str) -> bool:
        """Store the fingerprint in `condition_fingerprint`, and return whether it has changed."""
        has_changed = fingerprint != self.condition_fingerprint
        self.condition_fingerprint = fingerprint
        return has_changed
