"""Defines what one reconcile knows of a StorageCompressionConfiguration. `decision.decide` reads nothing else.

The controller in handlers/compression builds an `RolloutState`. Each action that `decide` asks for returns a
copy with more fields filled. A *frame* is a compressed value, and a *gateway* is a proxy that writes frames for
API servers before Kubernetes 1.38.

A *migration* writes the stored objects again, one resource after another. The *next resource* is the first that
is still pending. An *audit* is the operator's regular count of the stored values by their form.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any

from etcdmaint.api.compression import (
    ApiServerStatus,
    AuditStatus,
    GatewaysStatus,
    MigrationStatus,
    StorageCompressionSpec,
    StorageCompressionStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.api.metadata import is_paused
from etcdmaint.api.names import MIGRATED_ANNOTATION
from etcdmaint.defrag.record import RunState
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.target import Target
from etcdmaint.health.room.fit import QuotaUsage
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.rollout.plan import ResourcePlan
from etcdmaint.rollout.published_policy import PolicyFile
from etcdmaint.rollout.servers.fleet import ApiServerSet
from etcdmaint.storage.frames.gateway_keys import GatewayKeys

NOT_ASKED = Condition(None, "Pending", "nothing has been checked yet")
NOT_READ = PolicyFile(NOT_ASKED)


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdIdentity:
    """The etcd that spec.clusterRef leads to.

    `why_not_proven_own` says why it may not be this API server's own etcd, or is "". While a `fault` keeps it
    from being asked, `cluster_id`, `why_not_proven_own` and `resolved_by_kind_fallback` keep their last values.
    """

    target: Target | None = None
    cluster_id: int | None = None
    why_not_proven_own: str = ""
    fault: EtcdmaintError | None = None
    resolved_by_kind_fallback: bool = False
    """Whether clusterRef has the kind EtcdCluster, and led to the EtcdConnection of that name."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutState:
    """The object, its etcd and its API servers. An action returns a copy with what it has found out."""

    ref: ObjectRef
    obj: Json
    generation: int = 0
    policy_file: PolicyFile
    """The parsed spec, whether it is valid, and the policy file that it renders to."""
    now: datetime
    status_at_start: StorageCompressionStatus = field(default_factory=StorageCompressionStatus)
    """The status that the reconcile began with."""
    etcd: EtcdIdentity = field(default_factory=EtcdIdentity)
    higher_priority_objects: Mapping[ObjectRef, EtcdIdentity] = field(default_factory=dict)
    """The objects that would win a conflict with this one, the strongest first."""
    api_server_release: ApiServerStatus | Condition = NOT_ASKED
    """The release of the API server in front of that etcd, or why it is not known."""
    completed_actions: frozenset[str] = frozenset()
    """The actions that this reconcile has carried out."""

    watches_single_namespaces: bool = False
    """Whether the operator watches single namespaces."""
    lacks_rights: bool = False
    """Whether it may not even read the ConfigMap. A write can also be denied by a quota or by admission."""
    config_map: Json | None = None
    config_map_error: EtcdmaintError | None = None
    corrected_file: PolicyFile | None = None
    """What has replaced a published file with which no API server starts."""

    wrote_gateway_policy: bool = False
    """Whether this process may have written the gateways' policy. The status may not show that yet."""
    gateways: GatewaysStatus | None = None
    """`status.gateways`: what the gateways compress, and how many API servers read through them."""
    gateways_converged: Condition | None = None
    """Whether the gateways apply the policy, and all API servers read through them."""
    gateway_keys: GatewayKeys | None = None
    """The gateways' keys in etcd, from before this reconcile's actions. None if they could not be read."""

    resources_maybe_compressed: tuple[str, ...] = ()
    """The resources to look into, if an API server may be unable to read frames."""
    resources_found_compressed: tuple[str, ...] | None = None
    """Those of them that hold frames now, and are not in the gateways' policy. None until that is checked."""
    readable: Condition | None = None
    """Set only if an API server cannot read the stored frames, or if that is not known."""

    api_servers: ApiServerSet | None = None
    """All API servers, with their files. None unless they can compress, or a migration is asked for."""
    converged: Condition | None = None
    """Whether every API server has loaded this policy's file."""
    survives_upgrade: Condition | None = None
    """Whether the API servers keep their flags for compression at the next `kubeadm upgrade`."""
    fits: Condition | None = None
    """Whether etcd has room for the values that this policy stores uncompressed."""
    fits_expired: bool = False
    """Whether `fits` has to be measured again."""

    may_create_migrations: bool = False
    """Whether this is the one object for which the chart allows StorageVersionMigrations."""
    stuck_seconds: float = 900.0
    """After how long without a write a StorageVersionMigration counts as stuck."""
    migration_error: EtcdmaintError | None = None
    """Why an action on the API servers or the migration has failed in this reconcile."""
    is_reconfirmed: bool = False
    """Whether the spec was still current, and loaded by all API servers, when they were asked again."""
    revision: int = 0
    """etcd's revision: before the scan for `plan`, and otherwise after all that was read."""
    plan: tuple[ResourcePlan, ...] = ()
    served_resources: frozenset[str] = frozenset()
    """The resources that the API server serves, among those of the plan or the next pending one."""
    migrations: Mapping[str, Json] | None = None
    """All StorageVersionMigrations by name. None where the kind is not served."""
    next_resource_plan: ResourcePlan | None = None
    """The next resource's size, perhaps from an earlier reconcile. None after a scan: it needs no rewrite."""
    companion_candidates: tuple[ResourcePlan, ...] = ()
    """The small resources that follow the next one, and that a StorageVersionMigration would not change."""
    usage: QuotaUsage | None = None
    migration_risk: Condition | None = None
    """Why a StorageVersionMigration could change objects of the next resource."""
    written: tuple[int, int] = (0, 0)
    """How many objects of the next resource are written again, and how many there are."""
    migration_skipped_objects: bool = False
    """Whether its StorageVersionMigration has skipped objects of the next resource, so that frames are left."""
    is_compacted: bool = False
    """Whether etcd is compacted up to the end of the migration's writes."""
    defrag: RunState | None = None
    """The state of the EtcdDefrag that ends the migration, once that exists."""

    audit: AuditStatus | None = None
    """The last completed audit."""
    audit_failure: EtcdmaintError | None = None
    may_audit: bool = False
    """False while an audit runs, and for a while after one has failed."""

    def with_action_done(self, action: str) -> RolloutState:
        """Return a copy in which this action is done."""
        return replace(self, completed_actions=self.completed_actions | {action})

    @property
    def spec(self) -> StorageCompressionSpec:
        """The spec. Only for actions that are chosen for a spec that could be read."""
        assert self.policy_file.spec is not None
        return self.policy_file.spec

    @property
    def target(self) -> Target:
        """How to reach etcd. Only for actions that are chosen while etcd answers."""
        assert self.etcd.target is not None
        return self.etcd.target

    @property
    def gateways_changed_revision(self) -> int:
        """The revision before which an audit is outdated for gateways.

        That is when a command last rewrote values in etcd, or when gateways got the policy by which they
        compress, whichever is later.
        """
        policy = self.gateways.policy_revision if self.gateways and self.gateways.compressed else 0
        return max(policy or 0, self.gateway_keys.last_rewrite_revision if self.gateway_keys else 0)

    @property
    def config_map_name(self) -> str:
        """The ConfigMap's name. It has at most 253 characters, because the CRD limits the object's own name."""
        return f"{self.ref.name}-storage-compression"


def migrate_command_receipt(obj: Mapping[str, Any]) -> str | None:
    """Return the annotation by which `etcdmaint compression migrate` has last reported its work, or None."""
    return (obj["metadata"].get("annotations") or {}).get(MIGRATED_ANNOTATION)


def pause_reason(obj: Json, target: Target | None) -> str | None:
    """Return why the migration is paused, by the object or by its cluster, or None."""
    if is_paused(obj["metadata"].get("annotations")):
        return "the object has the annotation etcdmaint.io/paused"
    return target.pause_message if target else None


def migration_child_name(obj: Json, status: MigrationStatus, resource: str = "") -> str:
    """Name the StorageVersionMigration of a resource, or without one the EtcdDefrag.

    The name follows from the status, so a process that was killed finds the object again.
    """
    unique = f"{obj['metadata']['uid']}/{status.revision}/{resource}"
    return f"compression-{hashlib.sha256(unique.encode()).hexdigest()[:10]}"
