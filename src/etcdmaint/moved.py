"""Keeps the import paths of earlier releases working.

An old path gives the same module object as the new one, so classes and patched attributes are shared.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TypeVar

MODULES = {
    "etcdmaint.cli.aliases.estimate": "etcdmaint.cli.reports.estimate_fields",
    "etcdmaint.cli.apiserver": "etcdmaint.cli.source.apiserver",
    "etcdmaint.cli.cluster_report": "etcdmaint.cli.reports.cluster_report",
    "etcdmaint.cli.compacting": "etcdmaint.cli.runs.compacting",
    "etcdmaint.cli.compression_hosts": "etcdmaint.cli.compression.hosts",
    "etcdmaint.cli.compression_installer": "etcdmaint.cli.compression.installer",
    "etcdmaint.cli.compression_migration": "etcdmaint.cli.compression.migration",
    "etcdmaint.cli.compression_object": "etcdmaint.cli.compression.object",
    "etcdmaint.cli.compression_options": "etcdmaint.cli.compression.options",
    "etcdmaint.cli.compression_plan": "etcdmaint.cli.compression.plan",
    "etcdmaint.cli.conclusions": "etcdmaint.cli.reports.conclusions",
    "etcdmaint.cli.connect_facts": "etcdmaint.cli.connect.facts",
    "etcdmaint.cli.connect_store": "etcdmaint.cli.connect.store",
    "etcdmaint.cli.connection": "etcdmaint.cli.source.connection",
    "etcdmaint.cli.downgrade": "etcdmaint.cli.compression.downgrade",
    "etcdmaint.cli.etcdctl_options": "etcdmaint.cli.source.etcdctl_options",
    "etcdmaint.cli.etcdctl_output": "etcdmaint.cli.values.etcdctl_output",
    "etcdmaint.cli.export_output": "etcdmaint.cli.reports.export_output",
    "etcdmaint.cli.export_reading": "etcdmaint.cli.source.export_reading",
    "etcdmaint.cli.file_input": "etcdmaint.cli.source.file_input",
    "etcdmaint.cli.gateway_flags": "etcdmaint.cli.compression.gateway_flags",
    "etcdmaint.cli.gateway_object": "etcdmaint.cli.compression.gateway_object",
    "etcdmaint.cli.hashing": "etcdmaint.cli.runs.terminal",
    "etcdmaint.cli.html_report": "etcdmaint.cli.reports.html_report",
    "etcdmaint.cli.key_reader": "etcdmaint.cli.source.key_reader",
    "etcdmaint.cli.known_places": "etcdmaint.host.known_places",
    "etcdmaint.cli.outcome": "etcdmaint.cli.reports.outcome",
    "etcdmaint.cli.protecting": "etcdmaint.cli.runs.protecting",
    "etcdmaint.cli.refusals": "etcdmaint.cli.reports.refusals",
    "etcdmaint.cli.rescue_report": "etcdmaint.cli.reports.rescue_report",
    "etcdmaint.cli.resource_names": "etcdmaint.cli.source.resource_names",
    "etcdmaint.cli.rewriting": "etcdmaint.cli.compression.rewriting",
    "etcdmaint.cli.run_options": "etcdmaint.cli.runs.run_options",
    "etcdmaint.cli.runs.purging": "etcdmaint.cli._purge.api_run",
    "etcdmaint.cli.saved_scan": "etcdmaint.cli.reports.saved_scan",
    "etcdmaint.cli.scan_csv": "etcdmaint.cli.reports.scan_csv",
    "etcdmaint.cli.scan_report": "etcdmaint.cli.reports.scan_report",
    "etcdmaint.cli.scanning": "etcdmaint.cli.source.scanning",
    "etcdmaint.cli.static_pods": "etcdmaint.host.static_pods",
    "etcdmaint.cli.storage_prefix": "etcdmaint.cli.source.storage_prefix",
    "etcdmaint.cli.stored_object": "etcdmaint.cli.values.stored_object",
    "etcdmaint.cli.terminal": "etcdmaint.cli.runs.terminal",
    "etcdmaint.compression.activity": "etcdmaint.storage.activity",
    "etcdmaint.compression.estimate": "etcdmaint.storage.estimate",
    "etcdmaint.compression.groups": "etcdmaint.storage.groups",
    "etcdmaint.compression.history": "etcdmaint.storage.history",
    "etcdmaint.compression.rewrite": "etcdmaint.rollout.rewrite",
    "etcdmaint.compression.sample": "etcdmaint.storage.sample",
    "etcdmaint.compression.scan": "etcdmaint.storage.scan",
    "etcdmaint.compression.source": "etcdmaint.storage.source",
    "etcdmaint.compression.storage_statistics": "etcdmaint.storage.storage_statistics",
    "etcdmaint.compression.verification": "etcdmaint.rollout.verification",
    "etcdmaint.defrag.cluster_view": "etcdmaint.defrag._cluster.view",
    "etcdmaint.defrag.connection": "etcdmaint.defrag._cluster.view",
    "etcdmaint.defrag.controllers": "etcdmaint._control_plane.controllers",
    "etcdmaint.defrag.evidence": "etcdmaint.defrag._member.evidence",
    "etcdmaint.defrag.forecast": "etcdmaint.diagnosis.forecast",
    "etcdmaint.defrag.hashes": "etcdmaint.diagnosis._measuring.hashes",
    "etcdmaint.defrag.health": "etcdmaint.health.observation",
    "etcdmaint.defrag.lock": "etcdmaint.defrag._locking.lock",
    "etcdmaint.defrag.policy": "etcdmaint.defrag.scheduling.policy",
    "etcdmaint.defrag.policy_record": "etcdmaint.defrag.scheduling.policy_record",
    "etcdmaint.defrag.probes": "etcdmaint._control_plane.probes",
    "etcdmaint.defrag.rescue": "etcdmaint.protection._rescue.rescue",
    "etcdmaint.defrag.run_lock": "etcdmaint.defrag._locking.run_lock",
    "etcdmaint.defrag.schedule": "etcdmaint.defrag.scheduling.schedule",
    "etcdmaint.defrag.tickets": "etcdmaint.defrag._locking.tickets",
    "etcdmaint.defrag.turn_limit": "etcdmaint.defrag._duration.turn_limit",
    "etcdmaint.defrag.turns": "etcdmaint.defrag._member.turns",
    "etcdmaint.defrag.versions": "etcdmaint.health.versions",
    "etcdmaint.diagnosis._pace": "etcdmaint.diagnosis._model.pace",
    "etcdmaint.diagnosis._reported": "etcdmaint.diagnosis._measuring.reported",
    "etcdmaint.etcd.archives": "etcdmaint.etcd.snapshot.archives",
    "etcdmaint.etcd.backups": "etcdmaint.etcd.snapshot.backups",
    "etcdmaint.etcd.bolt": "etcdmaint.etcd.snapshot.bolt",
    "etcdmaint.etcd.bolt_tree": "etcdmaint.etcd.snapshot.bolt_tree",
    "etcdmaint.etcd.connection": "etcdmaint.etcd.channel",
    "etcdmaint.etcd.database_file": "etcdmaint.etcd.snapshot.database_file",
    "etcdmaint.etcd.mvcc": "etcdmaint.etcd.snapshot.mvcc",
    "etcdmaint.etcd.spool": "etcdmaint.etcd.snapshot.spool",
    "etcdmaint.handlers.cluster": "etcdmaint.handlers.clusters.cluster",
    "etcdmaint.handlers.cluster_object": "etcdmaint.handlers.clusters.cluster_object",
    "etcdmaint.handlers.compaction": "etcdmaint.handlers.clusters.compaction",
    "etcdmaint.handlers.compression_audit": "etcdmaint.handlers.compression.audit",
    "etcdmaint.handlers.compression_fleet": "etcdmaint.rollout.fleet",
    "etcdmaint.handlers.compression_frames": "etcdmaint.handlers.compression.frames",
    "etcdmaint.handlers.compression_gateway": "etcdmaint.handlers.compression.gateway",
    "etcdmaint.handlers.compression_migration": "etcdmaint.handlers.compression.migration",
    "etcdmaint.handlers.compression_policy": "etcdmaint.rollout.policy",
    "etcdmaint.handlers.compression_rollout": "etcdmaint.handlers.compression.rollout",
    "etcdmaint.handlers.compression_routes": "etcdmaint.rollout.routes",
    "etcdmaint.handlers.compression_status": "etcdmaint.handlers.compression.status",
    "etcdmaint.handlers.connection": "etcdmaint.handlers.clusters.connection",
    "etcdmaint.handlers.controller": "etcdmaint.handlers.runtime.controller",
    "etcdmaint.handlers.etcd_monitor": "etcdmaint.handlers.clusters.etcd_monitor",
    "etcdmaint.handlers.incidents": "etcdmaint.handlers.clusters.incidents",
    "etcdmaint.handlers.kopf_setup": "etcdmaint.handlers.runtime.kopf_setup",
    "etcdmaint.handlers.measurement": "etcdmaint.health.measurement",
    "etcdmaint.handlers.protection": "etcdmaint.handlers.clusters.protection",
    "etcdmaint.kube.access": "etcdmaint.kube.auth.access",
    "etcdmaint.kube.authority": "etcdmaint.handlers.runtime.authority",
    "etcdmaint.kube.clusters": "etcdmaint.kube.targets.clusters",
    "etcdmaint.kube.connection_pool": "etcdmaint.handlers.runtime.connection_pool",
    "etcdmaint.kube.cozystack": "etcdmaint.kube.targets.cozystack",
    "etcdmaint.kube.credentials": "etcdmaint.kube.targets.credentials",
    "etcdmaint.kube.dependencies": "etcdmaint.handlers.runtime.dependencies",
    "etcdmaint.kube.environment": "etcdmaint.handlers.runtime.environment",
    "etcdmaint.kube.exec_plugin": "etcdmaint.kube.auth.exec_plugin",
    "etcdmaint.kube.fleet": "etcdmaint.rollout.fleet",
    "etcdmaint.kube.kubeconfig": "etcdmaint.kube.auth.kubeconfig",
    "etcdmaint.kube.login": "etcdmaint.kube.auth.login",
    "etcdmaint.kube.migrations": "etcdmaint.rollout.migrations",
    "etcdmaint.kube.probes": "etcdmaint.kube.targets.probes",
    "etcdmaint.kube.proxy": "etcdmaint.kube.auth.proxy",
    "etcdmaint.kube.rescue_environment": "etcdmaint.handlers.clusters.rescue_environment",
    "etcdmaint.kube.session": "etcdmaint.kube.auth.session",
    "etcdmaint.kube.status": "etcdmaint.handlers.runtime.status",
    "etcdmaint.kube.tls": "etcdmaint.kube.auth.tls",
    "etcdmaint.protection.backend": "etcdmaint.protection._early_compaction.backend",
    "etcdmaint.protection.braking": "etcdmaint.protection._floods.braking",
    "etcdmaint.protection.dialler": "etcdmaint.protection._rescue.dialler",
    "etcdmaint.protection.early_compaction": "etcdmaint.protection._early_compaction.election",
    "etcdmaint.protection.flood": "etcdmaint.protection._floods.flood",
    "etcdmaint.protection.flood_watch": "etcdmaint.protection._floods.flood_watch",
    "etcdmaint.protection.growth": "etcdmaint.protection._early_compaction.growth",
    "etcdmaint.protection.healer": "etcdmaint.protection._rescue.healer",
    "etcdmaint.protection.late_brake": "etcdmaint.protection._floods.late_brake",
    "etcdmaint.protection.live_data": "etcdmaint.protection._rescue.live_data",
    "etcdmaint.protection.obstacles": "etcdmaint.protection._rescue.obstacles",
    "etcdmaint.protection.prevention": "etcdmaint.protection._early_compaction.prevention",
    "etcdmaint.protection.progress": "etcdmaint.protection._rescue.progress",
    "etcdmaint.protection.rescue": "etcdmaint.protection._rescue.rescue",
    "etcdmaint.storage._kin": "etcdmaint._purge.kin",
    "etcdmaint.storage._live_sample": "etcdmaint.storage._sampling.live_sample",
    "etcdmaint.storage.dependents": "etcdmaint._purge.dependents",
    "etcdmaint.storage.inventory": "etcdmaint.diagnosis._inventory",
    "etcdmaint.storage.migration_plan": "etcdmaint.rollout.plan",
    "etcdmaint.storage.migration_room": "etcdmaint.rollout.portions",
    "etcdmaint.storage.neighbors": "etcdmaint._purge.neighbors",
    "etcdmaint.storage.purge": "etcdmaint._purge.selection",
    "etcdmaint.storage.purge_portions": "etcdmaint._purge.portions",
    "etcdmaint.storage.rewrite": "etcdmaint.rollout.rewrite",
    "etcdmaint.storage.verification": "etcdmaint.rollout.verification",
}
"""The present path of each module, by its old path."""

NAMES = {
    "etcdmaint.cli.commands.diagnose": {"etcdmaint.diagnosis.evidence": "facts_of"},
    "etcdmaint.cli.commands.status": {
        "etcdmaint.cli.reports.cluster_report": "ClusterReport read_forecast report_of survey",
        "etcdmaint.diagnosis.summary": "Holder MemberReport REFUSALS",
        "etcdmaint.health.survey": "METRICS_SECONDS",
    },
    "etcdmaint.cli.commands.storage_purge": {
        "etcdmaint.cli._purge.api_run": "Deleter",
        "etcdmaint._purge.selection": "Selection",
    },
    "etcdmaint.cli.reports.conclusions": {
        "etcdmaint.diagnosis.findings": "Evidence Step",
        "etcdmaint.diagnosis.time_left": "HISTORY_SECONDS SOON_SECONDS",
        "etcdmaint.health.quota": "NEARLY_FULL",
    },
    "etcdmaint.defrag.scheduling.policy_record": {
        "etcdmaint.defrag.scheduling._run_results": "with_results"
    },
    "etcdmaint.diagnosis.evidence": {
        "etcdmaint.diagnosis._groups": "may_be_deleted sample_to_judge with_disposal"
    },
    "etcdmaint.handlers.compression": {
        "etcdmaint.handlers.compression.controller": "CompressionController CompressionIntervals",
        "etcdmaint.handlers.compression.earlier_names": "ConfigurationState",
        "etcdmaint.rollout.observation": "NOT_ASKED NOT_READ",
    },
    "etcdmaint.handlers.compression.audit": {
        "etcdmaint.rollout.report": "audited damaged reversible"
    },
    "etcdmaint.handlers.compression.migration": {
        "etcdmaint.rollout.decision": "changed resumed",
        "etcdmaint.rollout.report": "NEEDS_A_PERSON",
    },
    "etcdmaint.handlers.compression.rollout": {
        "etcdmaint.handlers.compression.earlier_names": "Rollout dormant"
    },
    "etcdmaint.handlers.compression.status": {
        "etcdmaint.handlers.compression.earlier_names": "ConfigurationState status_of",
        "etcdmaint.rollout.observation": "NOT_ASKED NOT_READ",
        "etcdmaint.rollout.report": "is_warning",
    },
    "etcdmaint.protection._early_compaction.election": {
        "etcdmaint.protection._released.election": "compact_early"
    },
    "etcdmaint.protection._floods.braking": {
        "etcdmaint.protection._released.braking": (
            "BRAKE_FROM RENEW_FROM LEAST_SHARE can_test_user given_up is_due scope_of"
        )
    },
}
"""For a module that remains: the names that have left it, by their present module."""

_METHODS = {
    "ClusterView": ("etcdmaint.defrag._released", "gate"),
    "RunLock": ("etcdmaint.defrag._released", "gate"),
    "Turns": ("etcdmaint.defrag._released", "decide"),
    "EarlyCompactor": ("etcdmaint.protection._released.election", "compact"),
    "Growth": (
        "etcdmaint.protection._released.growth",
        "has_time_for is_much_between plan_ahead step",
    ),
}
"""For a class that remains: the module whose subclass of that name has the methods that have left it."""

_Class = TypeVar("_Class", bound=type)


class _MovedMethod:
    """Imports a method or property when it is asked for."""

    def __init__(self, module: str, owner: str, name: str) -> None:
        self._module = module
        self._owner = owner
        self._name = name

    def __get__(self, instance: object, owner: type) -> object:
        subclass = getattr(import_module(self._module), self._owner)
        return getattr(subclass, self._name).__get__(instance, owner)


def with_moved_methods(cls: _Class) -> _Class:
    """Give a class the methods that it had in an earlier release."""
    module, names = _METHODS[cls.__name__]
    for name in names.split():
        setattr(cls, name, _MovedMethod(module, cls.__name__, name))
    return cls


def moved_names(module: str) -> Callable[[str], object]:
    """Return the `__getattr__` of a module in NAMES, which imports a name when it is asked for."""

    def find(name: str) -> object:
        for present, names in NAMES[module].items():
            if name in names.split():
                return getattr(import_module(present), name)
        raise AttributeError(f"module {module!r} has no attribute {name!r}")

    return find


class MovedModules:
    """Finds and loads the old paths, as an entry of `sys.meta_path`."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Return a spec for an old path, and None for any other."""
        if name not in MODULES:
            return None
        return ModuleSpec(name, self)  # type: ignore[arg-type]  # importlib.abc is slow to import

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create an empty placeholder."""

    def exec_module(self, module: ModuleType) -> None:
        """Replace the placeholder with the module at its present path."""
        sys.modules[module.__name__] = import_module(MODULES[module.__name__])
