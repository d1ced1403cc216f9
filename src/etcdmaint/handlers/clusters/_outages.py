"""Says which clusters are in an outage, or depend on routine work to get out of one."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from etcdmaint.api.objects import ClusterKey
from etcdmaint.handlers.clusters.cluster_object import ClusterObjectController
from etcdmaint.handlers.clusters.protection import ProtectionController
from etcdmaint.handlers.policy import PolicyController


@dataclass(frozen=True, slots=True)
class Outages:
    """What the controllers of one process know of full clusters."""

    protections: Sequence[ProtectionController]
    measurements: Sequence[ClusterObjectController]
    policies: PolicyController

    def is_rescuing(self) -> bool:
        """Whether any rescue is at work."""
        return any(it.protector.is_rescuing for each in self.protections for it in each)

    def is_urgent(self, cluster: ClusterKey) -> bool:
        """Whether the cluster was last seen full, or only its policy would heal it."""
        protected = list(filter(None, (each.find(cluster) for each in self.protections)))
        measured = list(filter(None, (each.find(cluster) for each in self.measurements)))
        if any(it.was_full for it in protected) or any(it.was_full for it in measured):
            return True
        has_rescue = any(it.allowed and it.allowed.rescue for it in protected)
        return not has_rescue and any(self.policies.acts_on_no_space(it.ref) for it in measured)
