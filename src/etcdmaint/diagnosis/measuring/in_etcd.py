"""Finds out whether the largest objects may be deleted directly in etcd, past the API server.

An advised `storage purge` gets --in-etcd only under NOSPACE, or if the API servers are down. It then only
removes keys, so it does not suit objects whose deletion does more, such as calling a webhook. `contents.py`
adds the result to the facts, and `remedies/purge_steps.py` uses it.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial

from etcdmaint.compression.resources import Keyspace
from etcdmaint.diagnosis.analysis.groups import namespace_of, resource_of, selection_of
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import AlarmKind, prefix_end
from etcdmaint.objects.decoding import decode
from etcdmaint.purge.definitions import CustomResources
from etcdmaint.purge.outline import is_custom
from etcdmaint.purge.safety.admission import deletion_hooks
from etcdmaint.purge.safety.deletable import skipped_in_etcd
from etcdmaint.storage.object_reader import ObjectReader

# An API server renews its Lease every ten seconds.
_SILENCE = timedelta(minutes=1)


async def with_deletion_in_etcd(
    facts: DiagnosisFacts, client: MemberClient, object_reader: ObjectReader
) -> DiagnosisFacts:
    """Add `api_servers_down` and `deletable_in_etcd`. Raises EtcdError and KmsUnavailable."""
    if prefix := facts.largest_groups[0].resource.rpartition("/")[
        0
    ]:  # Another cluster shares this etcd.
        object_reader = ObjectReader(Keyspace(prefix.encode()))
    cluster = _Cluster(client, object_reader)
    # Under NOSPACE no Lease can be renewed, so they tell nothing of the time after a rescue.
    if AlarmKind.NOSPACE not in facts.alarms:
        if not await cluster.has_stopped():
            return facts
        facts = replace(facts, api_servers_down=True)
    root = _root_of(object_reader.keyspace)
    same_cluster = (
        each for each in facts.largest_groups if each.resource.rpartition("/")[0] == prefix
    )
    # Judge the largest group, and any other of which a subgroup (`subgroup`) was found, such as its Pods' Jobs.
    deletable = {
        each.resource: root
        for each in same_cluster
        if (each is facts.largest_groups[0] or each.subgroup) and await cluster.may_delete(each)
    }
    return replace(facts, deletable_in_etcd=deletable)


def deletable_by_kind(facts: DiagnosisFacts, keyspace: Keyspace) -> dict[str, str]:
    """Return `deletable_in_etcd` without asking etcd. Custom resources are left out: they may have a hook."""
    return {
        each.resource: _root_of(keyspace)
        for each in facts.largest_groups
        if "/" not in each.resource and _is_plain(each)
    }


def _root_of(keyspace: Keyspace) -> str:
    return keyspace.root.decode("utf-8", "surrogateescape").rstrip("/") or "/"


def _is_plain(evidence: ObjectGroup) -> bool:
    """Whether these are of a built-in kind whose deletion only removes a key."""
    finished = selection_of(evidence).finished
    return not skipped_in_etcd(*resource_of(evidence), finished=finished, is_defined=False)


@dataclass(frozen=True, slots=True)
class _Cluster:
    """Reads the objects of one Kubernetes cluster from an etcd member."""

    client: MemberClient
    object_reader: ObjectReader

    async def has_stopped(self) -> bool:
        """Return whether the API servers are down.

        That is so if none has its address in etcd, and no Lease of kube-system was renewed for a minute. etcd
        lets an address expire by itself, so this host's clock alone does not decide.
        """
        keyspace = self.object_reader.keyspace
        addresses = keyspace.prefix("", "apiServerIPInfo")
        leases = keyspace.prefix("coordination.k8s.io", "leases") + b"kube-system/"
        read = partial(self.client.range, serializable=True)
        if (await read(addresses, prefix_end(addresses), count_only=True)).count:
            return False
        renewed = []
        for entry in (await read(leases, prefix_end(leases))).kvs:
            lease = decode(self.object_reader.plaintext(entry) or b"")
            try:
                time = lease and lease.document["spec"].get("renewTime")
                renewed += [datetime.fromisoformat(time).astimezone(UTC)] if time else []
            except (ValueError, TypeError, LookupError, AttributeError):
                lease = None
            if lease is None:
                return False
        return bool(renewed) and datetime.now(UTC) - max(renewed) > _SILENCE

    async def may_delete(self, evidence: ObjectGroup) -> bool:
        """Return whether these objects may be deleted in etcd.

        A custom resource may not if a webhook of its own could refuse the deletion, or if that is not known.
        """
        group, plural = resource_of(evidence)
        if not is_custom(group, plural):
            return _is_plain(evidence)
        read = partial(self.client.range, serializable=True)
        if await CustomResources(read, self.object_reader).definition(group, plural) is None:
            return False
        hooks = await deletion_hooks(
            read, self.object_reader, group, plural, namespace_of(evidence)
        )
        return not (hooks.specific or hooks.unreadable_count)
