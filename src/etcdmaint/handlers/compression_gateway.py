"""Writes the policy of the gateways to etcd, and reports how far they apply it.

Gateways compress a resource only while every API server is proven to read it through a gateway: an API server
that reads etcd directly cannot read compressed values. To verify changes nothing in etcd, and needs no proof.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Final

from etcdmaint.api.compression import GatewayRow, GatewaysStatus, StorageCompressionSpec
from etcdmaint.api.conditions import Condition
from etcdmaint.clock import Clock
from etcdmaint.compression.frame import MAX_PLAINTEXT_BYTES
from etcdmaint.compression.gateway_policy import (
    GatewayPolicy,
    GatewayRecord,
    owner_of,
    policy_key,
    records_prefix,
)
from etcdmaint.compression.policy_file import REQUEST_HEADROOM_BYTES, PolicyEntry, render
from etcdmaint.compression.resources import Keyspace, named, stored_as
from etcdmaint.compression.rule import CompressionAlgorithm
from etcdmaint.compression.stored_value import ENCRYPTED_MAGIC
from etcdmaint.errors import InvalidInput, LeaseNotFound, MessageTooLarge
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, ask_any
from etcdmaint.etcd.types import Compare, DeleteOp, KeyValue, PutOp, RangeResult, prefix_end
from etcdmaint.kube.api_servers import (
    Routes,
    api_server_processes,
    check_routes,
    dropped_by_upgrade,
)
from etcdmaint.kube.client import Forbidden, KubeApi
from etcdmaint.kube.resources import NAMESPACES

POLICY_SECONDS: Final = 3600
"""When a policy expires that no operator renews: without one, no API server is checked any more."""
# Gateways that run apply a new policy within this time.
_LOOKS: Final = 20
_LOOK_EVERY: Final = 0.1

_ENCRYPTED: Final = Routes(fault="the API server encrypts it")


class GatewayPublisher:
    """The policy of one object, for the API servers that store below `prefix`.

    How they reach etcd, and how much it takes, is checked anew after `check_every` seconds, and when an API
    server has started: it may have other flags.
    """

    def __init__(self, api: KubeApi, clock: Clock, prefix: str, check_every: float) -> None:
        self._api = api
        self._clock = clock
        self.prefix = prefix
        self._check_every = check_every
        self._keys = Keyspace(prefix.encode())
        self._routes: dict[str, Routes] = {}
        self._wanted = frozenset[str]()
        self._checked: tuple[float, datetime] | None = None
        self._processes = frozenset[str]()
        self._largest = 0

    async def converge(
        self, cluster: ClusterClient, spec: StorageCompressionSpec
    ) -> tuple[Condition, GatewaysStatus]:
        """Write the policy to etcd, and report how far gateways and API servers are.

        Raises EtcdError and KubeError.
        """
        assert spec.gateway is not None
        selected = list(_compressed(spec))
        names = [name for name in selected if "*" not in name]
        wanted = frozenset(spec.gateway.compress)
        if not wanted <= self._wanted:
            # An older proof is good enough to go on, and not to begin.
            self._checked = None
        await self._check(cluster, names)
        self._wanted = wanted
        # An API server may read the others directly from etcd.
        compress = [name for name in names if name in wanted and not self._routes[name].fault]
        owner = await self._owner()
        stored = tuple(named(*_stored(name)) for name in compress)
        policy = GatewayPolicy(_file(spec, names), stored, owner, self._largest)
        data = policy.render()
        # Raises InvalidInput for a policy that gateways could not apply.
        GatewayPolicy.parse(data)
        written = await self._replace(cluster, owner, data)
        if isinstance(written, Condition):
            return written, GatewaysStatus()
        routes = self._routes.values()
        status = GatewaysStatus(
            policy_revision=written,
            verified=tuple(names),
            compressed=tuple(compress),
            api_servers=max((each.api_servers for each in routes), default=None),
            through_gateways=min((each.through_gateways for each in routes), default=None),
            checked_at=self._checked[1] if self._checked else None,
            gateways=tuple(
                GatewayRow(
                    name=each.name, version=each.version, policy_revision=each.policy_revision
                )
                for each in await self._followers(cluster, written)
            ),
        )
        if encrypted := [name for name, each in self._routes.items() if each is _ENCRYPTED]:
            # No gateway and no flag changes this.
            message = f"the API server encrypts {', '.join(encrypted)}, and encrypted values do not compress"
            return Condition(False, "Encrypted", message), status
        faults = [each.fault for each in routes if each.fault]
        if selected and not names:
            faults.append(
                f"gateways ignore wildcards, and the policy has only {', '.join(selected)}"
            )
        if unknown := sorted(wanted - set(names)):
            faults.append(
                f"spec.gateway.compress names {unknown[0]}, which no entry selects by name"
            )
        return _converged(status, faults), status

    async def _check(self, cluster: ClusterClient, names: list[str]) -> None:
        """Find out how API servers reach etcd and how much it takes, where that is not known or too old."""
        now, processes = self._clock.monotonic(), frozenset[str]()
        # `check_routes` says so where they may not be read.
        with suppress(Forbidden):
            processes = await api_server_processes(self._api)
        fresh = (
            self._checked is not None
            and now - self._checked[0] < self._check_every
            and processes == self._processes
        )
        settled = all(name in self._routes and not self._routes[name].fault for name in names)
        if fresh and settled and len(names) == len(self._routes):
            return

        probes = partial(count_probes, cluster, self.prefix)
        routes = {}
        for name in names:
            try:
                prefix = self._keys.prefix(*_stored(name))
                found = await _read(cluster, prefix, limit=1)
                if found.kvs and found.kvs[0].value.startswith(ENCRYPTED_MAGIC):
                    routes[name] = _ENCRYPTED
                    continue
                plural, _, group = name.partition(".")
                routes[name] = await check_routes(self._api, group, plural, prefix, probes)
            except (InvalidInput, Forbidden) as error:
                # Without the check there is no proof.
                routes[name] = Routes(fault=str(error))
        try:
            dropped = await dropped_by_upgrade(self._api)
        except Forbidden as error:
            dropped = str(error)
        if dropped:
            routes = {
                name: each if each.fault else replace(each, fault=dropped)
                for name, each in routes.items()
            }
        self._largest = await _largest_value(cluster)
        self._routes, self._processes = routes, processes
        self._checked = now, self._clock.now()

    async def _followers(self, cluster: ClusterClient, revision: int) -> list[GatewayRecord]:
        """The gateways, once all apply the policy of this revision, or after a while."""
        for _ in range(_LOOKS):
            records = await read_records(cluster, self.prefix)
            if all(each.policy_revision == revision for each in records):
                break
            await self._clock.sleep(_LOOK_EVERY)
        return records

    async def withdraw(self, cluster: ClusterClient) -> None:
        """Remove the policy from etcd, if this cluster owns it: gateways then compress nothing."""
        await self._replace(cluster, await self._owner(), None)

    async def _replace(
        self, cluster: ClusterClient, owner: str, data: bytes | None
    ) -> int | Condition:
        """Write the policy, or remove it; the revision that it has then, or why it is not touched."""
        key = policy_key(self.prefix)
        member, found = await ask_any(cluster, lambda member: member.range(key))
        known: KeyValue | None = found.kvs[0] if found.kvs else None
        revision = known.mod_revision if known else 0
        if known is None and data is None:
            return 0
        # What cannot be read is nobody's, and gateways go by none until it is replaced.
        if known and (other := owner_of(known.value)) not in (owner, None):
            message = (
                f"the policy in etcd belongs to the cluster whose kube-system has the UID {other}"
            )
            return Condition(False, "PolicyOwned", message)
        change: DeleteOp | PutOp = DeleteOp(key)
        if data is not None:
            if known and known.value == data and await _renewed(member, known.lease):
                return revision
            # A new one each time: gateways tell policies apart by it, where etcd was restored.
            lease, _ = await member.lease_grant(POLICY_SECONDS)
            change = PutOp(key, data, lease=lease)
        answer = await member.txn([Compare.mod_revision(key, revision)], [change])
        if not answer.succeeded:
            return Condition(None, "PolicyChanged", "another client has just written the policy")
        return answer.header.revision

    async def _owner(self) -> str:
        return str((await self._api.get(NAMESPACES, "", "kube-system"))["metadata"]["uid"])


async def _read(cluster: ClusterClient, prefix: bytes, limit: int = 0) -> RangeResult:
    end = prefix_end(prefix)
    return (await ask_any(cluster, lambda member: member.range(prefix, end, limit=limit)))[1]


async def read_records(cluster: ClusterClient, prefix: str) -> list[GatewayRecord]:
    """Read the records of the gateways that run for this storage prefix."""
    found = await _read(cluster, records_prefix(prefix))
    records = (GatewayRecord.parse(kv.value) for kv in found.kvs)
    return [record for record in records if record is not None]


async def count_probes(cluster: ClusterClient, prefix: str, key: str) -> int:
    """Count the requests for a key that all gateways have seen."""
    return sum(record.probes.get(key, 0) for record in await read_records(cluster, prefix))


def _converged(status: GatewaysStatus, faults: list[str]) -> Condition:
    """The condition Converged; `faults` say which API servers do not read through gateways."""
    if not status.verified and not faults:
        # Gateways may be gone: this is how it ends when compression is no longer wanted.
        return Condition(True, "Converged", "the policy selects no resource for gateways")
    if not status.gateways:
        return Condition(False, "NoGateway", "no gateway runs in front of this etcd")
    if faults:
        return Condition(False, "NotThroughGateways", "; ".join(dict.fromkeys(faults)))
    revision = status.policy_revision
    if late := [each.name for each in status.gateways if each.policy_revision != revision]:
        message = f"the policy of revision {revision} is not applied yet by {', '.join(late)}"
        return Condition(False, "GatewaysBehind", message)
    verified = [name for name in status.verified if name not in status.compressed]
    tasks = {"compress": status.compressed, "verify": verified}
    told = " and ".join(f"{task} {', '.join(names)}" for task, names in tasks.items() if names)
    message = f"gateways {told}, and every API server reads through them"
    return Condition(True, "Converged", message)


async def _renewed(member: MemberClient, lease: int) -> bool:
    """Renew the lease of the policy; False where there is none any more."""
    if lease:
        with suppress(LeaseNotFound):
            await member.lease_keep_alive(lease)
            return True
    return False


async def _largest_value(cluster: ClusterClient) -> int:
    """The longest value that this etcd takes, found out by requests that change nothing."""
    size = MAX_PLAINTEXT_BYTES + REQUEST_HEADROOM_BYTES
    while not await _takes(cluster, size):
        size //= 2
    return size - REQUEST_HEADROOM_BYTES


async def _takes(cluster: ClusterClient, size: int) -> bool:
    """Whether etcd takes a request of this size, in bytes."""
    key = b"/etcdmaint.io/gateway/never"
    # No key has this version. What goes around the second key takes less than 1 KiB. A put of this size would
    # arm NOSPACE where so much is not left of the quota; a deletion costs nothing.
    never, delete = Compare.version(key, -1), DeleteOp(key.ljust(size - 1024, b"-"))
    try:
        await ask_any(cluster, lambda member: member.txn([never], [delete]))
    except MessageTooLarge:
        return False
    return True


def _stored(name: str) -> tuple[str, str]:
    """Group and resource as keys have them."""
    plural, _, group = name.partition(".")
    return stored_as(group, plural) or (group, plural)


def _compressed(spec: StorageCompressionSpec) -> Iterable[str]:
    for entry in spec.resources:
        if entry.algorithm != CompressionAlgorithm.NONE:
            yield from entry.resources


def _file(spec: StorageCompressionSpec, allowed: list[str]) -> bytes:
    """The policy file with these resources alone."""
    entries = []
    for entry in spec.resources:
        names = tuple(name for name in entry.resources if name in allowed)
        if names and entry.algorithm != CompressionAlgorithm.NONE:
            entries.append(PolicyEntry(names, entry.algorithm, entry.min_size))
    return render(entries)
