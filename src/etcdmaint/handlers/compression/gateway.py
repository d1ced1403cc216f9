"""Writes the policy of the gateways to etcd, and reports how far they apply it.

Gateways begin to compress a resource when every API server is proven to read it through a gateway: one that
reads etcd directly cannot read compressed values. Once they exist, stopping protects no reader and may fill
etcd. So from then on a missing proof is only reported, and compression stops only for a bypass that was seen.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from etcdmaint.api.compression import GatewayRow, GatewaysStatus, StorageCompressionSpec
from etcdmaint.api.conditions import Condition
from etcdmaint.clock import Clock
from etcdmaint.compression.frame import MAX_PLAINTEXT_BYTES
from etcdmaint.compression.gateway_policy import (
    GatewayPolicy,
    GatewayRecord,
    owner_of,
)
from etcdmaint.compression.policy_file import REQUEST_HEADROOM_BYTES, PolicyEntry, render
from etcdmaint.compression.rule import CompressionAlgorithm
from etcdmaint.errors import InvalidInput, LeaseNotFound, MessageTooLarge
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, ask_any
from etcdmaint.etcd.types import Compare, DeleteOp
from etcdmaint.kube.api_servers import Routes
from etcdmaint.kube.client import KubeApi
from etcdmaint.kube.resources import NAMESPACES
from etcdmaint.quantities import format_list
from etcdmaint.rollout._readers import faults_of
from etcdmaint.rollout.routes import RouteChecker, read_records, reporting_fault
from etcdmaint.storage._value_search import ValueSearch, is_encrypted
from etcdmaint.storage.frame_count import has_frames
from etcdmaint.storage.gateway_keys import POLICY_SECONDS as POLICY_SECONDS
from etcdmaint.storage.gateway_keys import (
    GatewayKeys,
    mark,
    read_keys,
    replace_policy,
    stored_name,
)

# Gateways that run apply a new policy within this time.
_LOOKS: Final = 20
_LOOK_EVERY: Final = 0.1
# Of each resource, in each reconcile. Encryption can begin without a restart, and with any key.
_SEARCH_BYTES: Final = 4 << 20


class _Choice(NamedTuple):
    """What one call of `converge` has chosen for the resources of the spec."""

    named: list[str]
    """All that the spec selects by name."""
    encrypted: list[str]
    """Those of which etcd has an encrypted value."""
    compress: list[str]
    """Those that gateways are to compress."""
    paused: tuple[str, ...]
    """Those that gateways have stopped compressing because of a bypass, by their names in etcd."""


class GatewayPublisher:
    """The policy of one object, for the API servers that store below `prefix`.

    How they reach etcd, and how much it takes, is checked anew after `check_every` seconds, and when an API
    server has started: it may have other flags.
    """

    def __init__(self, api: KubeApi, clock: Clock, prefix: str, check_every: float) -> None:
        self._api = api
        self._clock = clock
        self.prefix = prefix
        self._checker = RouteChecker(api, clock, prefix, check_every)
        self._requested = frozenset[str]()
        self._searches: dict[str, ValueSearch] = {}
        self._largest = 0

    @property
    def checked_routes(self) -> dict[str, Routes]:
        """How API servers read each selected resource, as of the last `converge`."""
        return self._checker.routes

    async def converge(
        self, cluster: ClusterClient, spec: StorageCompressionSpec, *, edited: bool = False
    ) -> tuple[Condition, GatewaysStatus]:
        """Write the policy to etcd, and report how far gateways and API servers are.

        What has begun is known from the policy in etcd: whoever removes it there has asked to stop. A spec that
        was just `edited` asks to go on with every resource that it names. Raises EtcdError and KubeError.
        """
        keys = await self._refresh_checks(cluster, spec)
        choice = await self._choose(cluster, keys, spec, edited=edited)
        revision = await self._write_policy(cluster, keys, spec, choice)
        if isinstance(revision, Condition):
            return revision, GatewaysStatus()
        status = await self._read_status(cluster, choice, revision)
        if choice.named and not status.gateways and (fault := await reporting_fault(cluster)):
            return Condition(False, "NoGateway", fault), status
        route_faults = faults_of(self._checker.routes.values())
        return _judge(spec, choice, status, route_faults), status

    async def _refresh_checks(
        self, cluster: ClusterClient, spec: StorageCompressionSpec
    ) -> GatewayKeys:
        """Repeat the checks of the API servers and of etcd if they are due. Return the gateways' keys."""
        requested = _requested(spec)
        if not requested <= self._requested:
            # An older proof is good enough to go on compressing, but not to begin with another resource.
            self._checker.checked_at = None
        keys = await read_keys(cluster, self.prefix)
        if await self._checker.refresh(cluster, _named(spec), keys.policy.compress):
            self._largest = 0
        self._largest = self._largest or await _largest_value(cluster)
        self._requested = requested
        return keys

    async def _choose(
        self,
        cluster: ClusterClient,
        keys: GatewayKeys,
        spec: StorageCompressionSpec,
        *,
        edited: bool,
    ) -> _Choice:
        """Choose the resources that gateways may compress."""
        named = _named(spec)
        encrypted = [name for name in named if await self._is_encrypted(cluster, keys, name)]
        begun = {*keys.policy.compress, *keys.policy.paused, *(keys.marked if edited else ())}
        # Keep an encrypted resource whose compression has begun. Gateways pass encrypted values on, and
        # another API server may not encrypt yet.
        requested = _requested(spec)
        candidates = [
            name
            for name in named
            if name in requested and (name not in encrypted or stored_name(name) in begun)
        ]
        compress, paused = await self._sort_by_route(cluster, keys, candidates, begun)
        return _Choice(named, encrypted, compress, paused)

    async def _write_policy(
        self,
        cluster: ClusterClient,
        keys: GatewayKeys,
        spec: StorageCompressionSpec,
        choice: _Choice,
    ) -> int | Condition:
        """Write the policy for this choice. Return its revision, or why it was not written."""
        owner = await self._owner()
        compress = tuple(map(stored_name, choice.compress))
        file = _file(spec, choice.named)
        policy = GatewayPolicy(file, compress, owner, self._largest, paused=choice.paused)
        # Raises InvalidInput for a policy that gateways could not apply.
        GatewayPolicy.parse(policy.render())
        return await self._replace(cluster, keys, owner, policy)

    async def _read_status(
        self, cluster: ClusterClient, choice: _Choice, revision: int
    ) -> GatewaysStatus:
        """Wait briefly for the gateways to apply the policy of `revision`, and return `status.gateways`."""
        routes = self._checker.routes
        unencrypted = (name for name in choice.named if name not in choice.encrypted)
        return GatewaysStatus(
            policy_revision=revision,
            verified=tuple(choice.named),
            compressed=tuple(choice.compress),
            proven=tuple(name for name in unencrypted if not routes[name].fault),
            api_servers=max((route.api_servers for route in routes.values()), default=None),
            through_gateways=min(
                (route.through_gateways for route in routes.values() if route.served), default=None
            ),
            checked_at=self._checker.checked_at,
            gateways=tuple(
                GatewayRow(
                    name=record.name, version=record.version, policy_revision=record.policy_revision
                )
                for record in await self._followers(cluster, revision)
            ),
        )

    async def _sort_by_route(
        self, cluster: ClusterClient, keys: GatewayKeys, wanted: list[str], begun: set[str]
    ) -> tuple[list[str], tuple[str, ...]]:
        """Return the resources to compress, and those that are paused because of a bypass."""
        compress, paused = [], []
        for name in wanted:
            route = self._checker.routes[name]
            if not route.fault:
                compress.append(name)
            elif stored_name(name) in begun:
                # An error can hide a bypass, and come from it: a token is checked against its stored Pod.
                is_unseen = route.erring or not route.through_gateways
                if route.bypassed or (is_unseen and stored_name(name) in keys.policy.paused):
                    paused.append(stored_name(name))
                elif (await ask_any(cluster, partial(has_frames, prefix=keys.prefix_of(name))))[1]:
                    compress.append(name)
        return compress, tuple(paused)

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
        await self._replace(
            cluster, await read_keys(cluster, self.prefix), await self._owner(), None
        )

    async def _replace(
        self, cluster: ClusterClient, keys: GatewayKeys, owner: str, policy: GatewayPolicy | None
    ) -> int | Condition:
        """Write the policy, or remove it; the revision that it has then, or why it is not touched."""
        known = keys.stored
        if known is None and policy is None:
            return 0
        # What cannot be read is nobody's, and gateways go by none until it is replaced.
        if known and (other := owner_of(known.value)) not in (owner, None):
            message = (
                f"the policy in etcd belongs to the cluster whose kube-system has the UID {other}"
            )
            return Condition(False, "PolicyOwned", message)
        if known and policy and known.value == policy.render():
            await mark(cluster, keys, policy.compress)
            if (await ask_any(cluster, partial(_lasts, lease=known.lease)))[1]:
                return known.mod_revision
        changed = Condition(None, "PolicyChanged", "another client has just written the policy")
        return await replace_policy(cluster, keys, policy) or changed

    async def _owner(self) -> str:
        return str((await self._api.get(NAMESPACES, "", "kube-system"))["metadata"]["uid"])

    async def _is_encrypted(self, cluster: ClusterClient, keys: GatewayKeys, name: str) -> bool:
        try:
            search = self._searches.setdefault(
                name, ValueSearch(keys.prefix_of(name), is_encrypted)
            )
        except InvalidInput:
            return False
        return (await ask_any(cluster, partial(search.finds, most_bytes=_SEARCH_BYTES)))[1]


def _judge(
    spec: StorageCompressionSpec, choice: _Choice, status: GatewaysStatus, route_faults: list[str]
) -> Condition:
    """Return the condition Converged. `route_faults` say which API servers do not read through gateways."""
    faults = [*route_faults, *_consequences(choice, status)]
    if choice.encrypted:
        # This reason comes first, because no gateway and no flag changes it.
        names = ", ".join(choice.encrypted)
        message = f"the API server encrypts {names}, and encrypted values do not compress"
        return Condition(False, "Encrypted", "; ".join(dict.fromkeys([message, *faults])))
    return _converged(status, [*faults, *_spec_faults(spec)])


def _consequences(choice: _Choice, status: GatewaysStatus) -> Iterator[str]:
    """Yield what gateways do about resources that are unproven, bypassed or encrypted."""
    unencrypted = (name for name in choice.compress if name not in choice.encrypted)
    if unproven := [name for name in unencrypted if name not in status.proven]:
        yield f"gateways go on compressing {format_list(unproven)}"
    if choice.paused:
        yield f"gateways have stopped compressing {format_list(choice.paused)}, so etcd may grow"
    if growing := [name for name in choice.compress if name in choice.encrypted]:
        yield f"etcd grows with each update of {format_list(growing)}"


def _spec_faults(spec: StorageCompressionSpec) -> Iterator[str]:
    """Yield what the spec asks for that gateways cannot do."""
    selected = list(_compressed(spec))
    named = _named(spec)
    if selected and not named:
        yield f"gateways ignore wildcards, and the policy has only {format_list(selected)}"
    if unknown := sorted(_requested(spec) - set(named)):
        yield f"spec.gateway.compress names {unknown[0]}, which no entry selects by name"


def _converged(status: GatewaysStatus, faults: list[str]) -> Condition:
    """The condition Converged; `faults` say which API servers do not read through gateways."""
    if not status.verified and not faults:
        # Gateways may be gone: this is how it ends when compression is no longer wanted.
        return Condition(True, "Converged", "the policy selects no resource for gateways")
    if not status.gateways:
        message = (
            "no gateway runs in front of this etcd: start one on each control-plane host, from "
            "examples/gateway.yaml"
        )
        return Condition(False, "NoGateway", message)
    if faults:
        return Condition(False, "NotThroughGateways", "; ".join(dict.fromkeys(faults)))
    revision = status.policy_revision
    if late := [each.name for each in status.gateways if each.policy_revision != revision]:
        message = f"the policy of revision {revision} is not applied yet by {', '.join(late)}"
        return Condition(False, "GatewaysBehind", message)
    verified = [name for name in status.verified if name not in status.compressed]
    tasks = {"compress": status.compressed, "verify": verified}
    told = " and ".join(f"{task} {format_list(names)}" for task, names in tasks.items() if names)
    message = f"gateways {told}, and every API server reads through them"
    return Condition(True, "Converged", message)


async def _lasts(member: MemberClient, lease: int) -> bool:
    """Whether the lease of the policy is a lasting one. Earlier releases granted an hour."""
    if lease:
        with suppress(LeaseNotFound):
            return await member.lease_keep_alive(lease) >= POLICY_SECONDS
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


def _compressed(spec: StorageCompressionSpec) -> Iterable[str]:
    for entry in spec.resources:
        if entry.algorithm != CompressionAlgorithm.NONE:
            yield from entry.resources


def _named(spec: StorageCompressionSpec) -> list[str]:
    """Return the resources that the spec selects by name. Gateways ignore wildcards."""
    return [name for name in _compressed(spec) if "*" not in name]


def _requested(spec: StorageCompressionSpec) -> frozenset[str]:
    """Return the resources in `spec.gateway.compress`."""
    assert spec.gateway is not None
    return frozenset(spec.gateway.compress)


def _file(spec: StorageCompressionSpec, allowed: list[str]) -> bytes:
    """The policy file with these resources alone."""
    entries = []
    for entry in spec.resources:
        names = tuple(name for name in entry.resources if name in allowed)
        if names and entry.algorithm != CompressionAlgorithm.NONE:
            entries.append(PolicyEntry(names, entry.algorithm, entry.min_size))
    return render(entries)
