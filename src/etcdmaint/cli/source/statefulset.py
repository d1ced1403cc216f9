"""Turns --statefulset into a Target, with a port-forward tunnel to each of etcd's Pods.

`connection` calls `open_statefulset`. Credentials and sizes come from the flags first, and otherwise
from the Pods. A note says where each is from. `EtcdInPods` answers later questions about the Pods' probes and
restarts.
"""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Any

import click

from etcdmaint import errors
from etcdmaint.cli.console import print_note
from etcdmaint.cli.exits import unwrap_exception_group
from etcdmaint.cli.options import KubernetesOptions, ObjectName
from etcdmaint.cli.source.credential_flags import read_file, read_login, require_pair
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.host import Host, smallest_capacity
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.types import Member
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.pods.credentials import (
    Credential,
    PodCredentials,
    name_to_verify,
    server_certificate_names,
)
from etcdmaint.kube.pods.host import HostsOfMembers, host_of
from etcdmaint.kube.pods.pod import EtcdPod, etcd_container
from etcdmaint.kube.pods.reader import NamespaceReader
from etcdmaint.kube.pods.state import PodState, probes_of, uptime_seconds_under_nospace
from etcdmaint.kube.pods.statefulset import StatefulSet, read_statefulset
from etcdmaint.kube.pods.tunnels import PodTunnels
from etcdmaint.kube.pods.volume import data_volume, volume_size
from etcdmaint.quantities import format_duration, format_size

_DEFAULT_QUOTA = 2 << 30


@dataclass(frozen=True, slots=True)
class EtcdInPods:
    """What a command knows of the Pods. `certificate_names` has the names in each one's server certificate."""

    statefulset: StatefulSet
    tunnels: PodTunnels
    credentials: PodCredentials
    certificate_names: Mapping[str, Sequence[str]]

    @property
    def probe_limit(self) -> float | None:
        """The seconds without an answer after which the first liveness probe fails; None if none does."""
        shortest_probes = (probes_of(pod.obj).shortest for pod in self.statefulset.pods)
        # A tcpSocket probe (`connects_only`) passes even while etcd is blocked.
        return min(
            (each.tolerated_seconds for each in shortest_probes if each and not each.connects_only),
            default=None,
        )

    @property
    def uptime_when_full(self) -> float | None:
        """The seconds for which a full etcd runs, if a probe may restart it."""
        uptimes = (uptime_seconds_under_nospace(pod.obj) for pod in self.statefulset.pods)
        return min(filter(None, uptimes), default=None)

    @property
    def container(self) -> str:
        """The name of etcd's container."""
        return str(etcd_container(self.statefulset.pods[0].obj)["name"])

    def kubectl(self, chosen: KubernetesOptions) -> str:
        """Return the start of a command for the Pods' cluster and namespace."""
        flags = {
            "kubeconfig": chosen.kubeconfig,
            "context": chosen.context,
            "namespace": self.statefulset.namespace,
        }
        return shlex.join(["kubectl", *(f"--{k}={v}" for k, v in flags.items() if v)])

    async def stopped_by_probes(self) -> dict[str, str]:
        """Return the state of each Pod that a probe may have stopped, or {} if the others are a majority."""
        # Skip the Pods whose node cannot be reached. `is_in_restart_backoff` below means that the container has
        # ended, and waits for its restart.
        states = (
            await self.restarting(self.tunnels.pods_with_broken_tunnel)
            if self.uptime_when_full
            else {}
        )
        stopped = {
            name: state.text
            for name, state in states.items()
            if state.is_in_restart_backoff and not state.out_of_memory
        }
        return stopped if 2 * len(stopped) >= len(self.statefulset.pods) else {}

    async def probes(self, member: Member, members: Sequence[Member]) -> Probes:
        """Read the liveness probe of a member's Pod, which may have been replaced."""
        pods = self.statefulset.pods_of(member, members)
        objects = [pod.obj for pod in pods]
        with suppress(errors.KubeError):
            objects = [await self.tunnels.pod(pod.name) or pod.obj for pod in pods]
        pod_probes = tuple(
            probe for each in objects for probe in probes_of(each).liveness_probes or ()
        )
        return Probes(liveness_probes=pod_probes if pods else None)

    async def restarting(
        self, skip: Collection[str] = (), *, unready: bool = False
    ) -> dict[str, PodState]:
        """Read which Pods restart, or with `unready` may be about to. Those that are stopped come first."""
        names = [pod.name for pod in self.statefulset.pods if pod.name not in skip]
        states = zip(names, await asyncio.gather(*map(self.tunnels.state, names)), strict=True)
        ordered = sorted(states, key=lambda each: not each[1].stopped)
        return {
            name: state
            for name, state in ordered
            if state.restarting or (unready and state.ready is False)
        }

    @contextmanager
    def with_pod_advice(self) -> Iterator[None]:
        """Give etcd errors advice that fits --statefulset, in place of the advice about etcdctl's flags."""
        try:
            yield
        except (errors.EtcdError, ExceptionGroup) as raised:
            error = unwrap_exception_group(raised)
            if not (isinstance(error, errors.EtcdError) and (advice := self._advice(error))):
                raise
            raise click.ClickException(f"{str(error).rstrip('.')}. {advice}") from error

    def _advice(self, error: errors.EtcdError) -> str:
        """Return the advice for this error, or "" if the usual one fits."""
        why = why_unreachable(error)
        password = self.credentials.password
        if isinstance(error, errors.AuthenticationFailed) and password:
            return f"The password is from {password.source}. Give another with --user"
        pair = self.credentials.client_cert_and_key
        template = "Name a Secret with {} in --client-secret"
        if pair and pair[0].source == "--cert":
            template = "Give {} with --cert and --key"
        if why is UnreachableReason.AUTH and pair:
            return template.format("root's certificate") + ", or give --user"
        if why in (UnreachableReason.TLS_REQUIRED, UnreachableReason.CLIENT_CERTIFICATE):
            return template.format("a client certificate") + ", and check --cacert"
        return (
            why.advice_for_source_flag("--statefulset")
            if type(error) is errors.MemberUnreachable
            else ""
        )


def given_credentials(flags: Mapping[str, Any]) -> PodCredentials:
    """Read the files and the password that flags name. Raises InvalidInput."""

    def file(name: str) -> Credential:
        return Credential(f"--{name}", read_file(f"--{name}", flags[name]))

    require_pair(flags.get("cert"), flags.get("key"))
    login = read_login(flags.get("user"), flags.get("password"))
    return PodCredentials(
        ca=file("cacert") if "cacert" in flags else None,
        client_cert_and_key=(file("cert"), file("key")) if "cert" in flags else None,
        password=Credential("--user", login.password.encode()) if login else None,
        user=login.user if login else "root",
    )


async def open_statefulset(
    name: ObjectName,
    kubernetes: KubernetesOptions,
    credentials: PodCredentials,
    client_secret: str | None,
) -> tuple[Target, EtcdInPods]:
    """Read the StatefulSet, and start tunnels that end with the command. Raises EtcdmaintError."""
    api_access = await kubernetes.access()
    context = click.get_current_context()
    async with kubernetes.api() as api:
        reader = NamespaceReader(api, name.namespace or api_access.namespace)
        statefulset = await read_statefulset(reader, name.name)
        # Prefer a Pod that exists: the StatefulSet's template may be newer than the Pods that run.
        pod = min(statefulset.pods, key=lambda each: "status" not in each.obj)
        for why in dict.fromkeys(pod.unread_settings_reasons):
            print_note(f"warning: not all settings of Pod {pod.name} are read: {why}")
        if (listener := pod.forwardable_endpoint) is None:
            raise click.ClickException(
                f"etcd does not listen on the loopback address of Pod {pod.name}, and only that can be "
                "forwarded. Add 127.0.0.1 to its --listen-client-urls"
            )
        secure = bool(
            listener.secure or credentials.ca or credentials.client_cert_and_key or client_secret
        )
        try:
            # Both calls also store what they find in `credentials`, from which `_sources` later names its
            # origin.
            tls = await credentials.find_tls(reader, pod, client_secret) if secure else None
            login = await credentials.find_login(reader, pod)
        except Forbidden as error:
            flags = "--cacert, --cert and --key, or --user" if secure else "--user"
            instead = " instead of --client-secret" if client_secret else ""
            raise click.ClickException(f"{error}. Without it, give {flags}{instead}") from None
        names_by_pod = {
            p.name: await server_certificate_names(reader, p) if tls else []
            for p in statefulset.pods
        }
        volumes = {p.name: await _volume(reader, p, statefulset) for p in statefulset.pods}
    now = datetime.now(UTC)
    hosts = {p.name: host_of(p, volumes[p.name][0], now) for p in statefulset.pods}
    # The note names a volume that is unknown, or else the smallest.
    size, size_source = min(volumes.values(), key=lambda each: each[0] or 0)
    if given_size := context.params.get("volume_size"):
        size = given_size
        size_source = "--volume-size"
    memory = _memory_note(hosts, context.params.get("memory_size"))
    tls_names = {
        Endpoint(p.name, listener.port, secure): name_to_verify(_host(p), names_by_pod[p.name])
        for p in statefulset.pods
    }
    pods = EtcdInPods(
        statefulset, PodTunnels(api_access, statefulset, tls_names), credentials, names_by_pod
    )
    context.call_on_close(pods.tunnels.close)
    # This opens a test tunnel, and raises Forbidden if port-forwarding is denied.
    await pods.tunnels.check()
    print_note(". ".join(_sources(pods, api.address, size, size_source, memory)))
    for warning in _volume_warnings(pod, size):
        print_note(f"warning: {warning}")
    # With this setting, the client port serves no /metrics. The host "::" means any address, so that these
    # ports are tried at each member's own host.
    http = tuple(replace(each, host="::") for each in pod.urls("listen-client-http-urls"))
    # A password travels within the API server's TLS, and then on the Pod's loopback interface.
    access = Access(
        tls, login, allow_plaintext_password=True, metrics_listeners=http, tunnels=pods.tunnels
    )
    of_members = HostsOfMembers(hosts, pods.tunnels.pods_of_members)
    target = Target(seeds=tuple(tls_names), access=access, hosts=of_members)
    return target.with_flags(volume_size=given_size), pods


async def _volume(
    reader: NamespaceReader, pod: EtcdPod, statefulset: StatefulSet
) -> tuple[int | None, str]:
    """Return the size of a Pod's volume and its name, or None and the reason."""
    try:
        return await volume_size(reader, pod, statefulset.pods)
    except errors.KubeError as error:
        return None, str(error)


def _memory_note(hosts: Mapping[str, Host], given: int | None) -> str:
    """Return the members' least memory and where it is from, or "" if no Pod has a limit."""
    if given:
        return f"{format_size(given)} (--memory-size)"
    least = smallest_capacity(each.memory for each in hosts.values())
    return f"{format_size(least.bytes)} (the container's limit)" if least else ""


def _host(pod: EtcdPod) -> str:
    """Return the host that the Pod advertises to clients, or else its own name."""
    # A "$" is a variable that was not resolved.
    hosts = (each.host for each in pod.urls("advertise-client-urls") if "$" not in each.host)
    return next(hosts, pod.dns_name or pod.name)


def _sources(
    pods: EtcdInPods, server: str, size: int | None, size_source: str, memory: str
) -> Iterator[str]:
    """Yield the sentences that say which StatefulSet is used, and where each setting is from."""
    yield f"forwarding to StatefulSet {pods.statefulset} through {server}"
    given = pods.credentials
    certificate = given.client_cert_and_key[0] if given.client_cert_and_key else None
    used = {"CA": given.ca, "Client certificate": certificate, "Password": given.password}
    yield from (f"{what}: from {each.source}" for what, each in used.items() if each)
    yield f"Volume size: {format_size(size) if size else 'unknown'} ({size_source})"
    if memory:
        yield f"Memory: {memory}"
    if limit := pods.probe_limit:
        full = ", and may restart a full etcd" if pods.uptime_when_full else ""
        yield f"The liveness probe allows {format_duration(limit)} without an answer{full}"


def _volume_warnings(pod: EtcdPod, size: int | None) -> Iterator[str]:
    """Yield warnings of a data volume that is not persistent, or no larger than the quota."""
    if "emptyDir" in data_volume(pod):
        yield "etcd's data is on an emptyDir. A Pod that is deleted or replaced loses it"
    # The quota is known only if it is a plain number and no setting is `unread_settings_reasons`. 0 means
    # etcd's default.
    stated = pod.settings.get("quota-backend-bytes", "0")
    if (
        size
        and stated.isdecimal()
        and not pod.unread_settings_reasons
        and size <= (quota := int(stated) or _DEFAULT_QUOTA)
    ):
        yield (
            f"the volume of {format_size(size)} is full before etcd reaches the quota of {format_size(quota)} "
            "that its Pod's settings give. Enlarge the claims"
        )
