"""Derives from a host's configuration which etcd clusters it uses, and how a client reaches each.

The *main* cluster is the one in the API server's --etcd-servers. Other clusters store single resources, such as
Events, by --etcd-servers-overrides. `known_places` is the caller.

A *profile* says where one installer, such as kubeadm or k3s, keeps its files on a host.
`ProgramSettings` are the flags of one program; a `member` without flags means that this host runs none.
`member.serves(urls)` says that one of those addresses leads to it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePath

from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.health.control_plane.probes import Probes, host_probes
from etcdmaint.host.configuration import HostConfiguration
from etcdmaint.host.installer import EtcdInstaller
from etcdmaint.host.installers import installer_on
from etcdmaint.host.member_setup import MemberSetup, member_setup_of
from etcdmaint.host.root import exists
from etcdmaint.host.settings import ProgramSettings

EVENTS_RESOURCE = "/events"


@dataclass(frozen=True, slots=True, kw_only=True)
class HostCluster:
    """What this host's files say about one etcd cluster.

    `endpoints` and `prefix` describe the cluster. The other fields describe only its member on this host.
    """

    endpoints: tuple[Endpoint, ...] = ()
    prefix: str | None = None
    quota: int | None = None
    metrics: tuple[Endpoint, ...] = ()
    probes: Probes = field(default_factory=Probes)
    data_dir: Path | None = None
    installer: EtcdInstaller | None = None
    setup: MemberSetup | None = None

    @property
    def plaintext(self) -> bool:
        """Whether the cluster is known to be reached without TLS."""
        return bool(self.endpoints) and not self.endpoints[0].secure


def main_member(host: HostConfiguration) -> ProgramSettings:
    """Return this host's member of the main cluster, or empty settings if it has none."""
    servers = host.api_server.urls("--etcd-servers")
    for member in host.members:
        if member.is_reached_at(servers):
            return member
    # No member has one of those addresses. Take the first that does not belong to another cluster. If the
    # addresses are local they are a proxy, and an override may lead past it to the main cluster.
    remote = not all(each.is_local for each in servers)
    override_urls = [url for urls in host.api_server.overrides.values() for url in urls if remote]
    return next(
        (m for m in host.members if not (_named_events(m) or m.is_reached_at(override_urls))),
        ProgramSettings(),
    )


def main_cluster(host: HostConfiguration) -> HostCluster:
    """Describe the main cluster. The profile's defaults fill in what the configuration does not name."""
    member = main_member(host)
    cluster = _cluster(host, member, host.api_server.urls("--etcd-servers"))
    if host.members or not cluster.endpoints:  # An external etcd is not the installer's.
        usual = host.path(host.profile.etcd_data_dir) if host.profile.etcd_data_dir else None
        installer = installer_on(host, member)
        cluster = replace(cluster, data_dir=cluster.data_dir or usual, installer=installer)
    return replace(
        cluster,
        metrics=cluster.metrics or tuple(map(Endpoint.parse, host.profile.metrics_urls)),
        probes=_probes(host, member, cluster.endpoints),
        setup=member_setup_of(host, member, is_main=True),
    )


def other_clusters(host: HostConfiguration) -> dict[str, HostCluster]:
    """Describe each cluster that stores single resources, by the resource, such as `/events`."""
    main = main_member(host)
    servers = host.api_server.urls("--etcd-servers")
    urls_by_resource = host.api_server.overrides
    if not servers:
        # A host that runs only etcd.
        urls_by_resource.setdefault(
            EVENTS_RESOURCE, _own_urls(next(filter(_named_events, host.members), ProgramSettings()))
        )
    clusters = {}
    for resource, urls in urls_by_resource.items():
        if urls and not main.is_reached_at(urls) and set(urls).isdisjoint(servers):
            member = next((m for m in host.members if m.is_reached_at(urls)), ProgramSettings())
            # Controllers keep their Leases in another etcd.
            probes = replace(_probes(host, member, urls), api_server=False)
            setup = member_setup_of(host, member, is_main=False)
            clusters[resource] = replace(_cluster(host, member, urls), probes=probes, setup=setup)
    return clusters


def client_files(host: HostConfiguration) -> tuple[Path, Path, Path]:
    """Return the CA, a client certificate and its key: the first that exist, else the first that are named."""
    member = main_member(host)
    api_server = host.api_server
    named = (
        api_server.file("--etcd-cafile"),
        member.file("--etcdctl-cacert"),
        member.file("--trusted-ca-file"),
        PurePath(host.profile.ca),
    )
    authorities = [host.path(each) for each in named if each]
    pairs = [(host.path(c), host.path(k)) for c, k in _client_pairs(host, member) if c and k]
    pair = next((each for each in pairs if all(map(exists, each))), pairs[0])
    return (next(filter(exists, authorities), authorities[0]), *pair)


def _client_pairs(
    host: HostConfiguration, member: ProgramSettings
) -> Iterator[tuple[PurePath | None, PurePath | None]]:
    """Yield the candidates for a client certificate and key. Those for tools precede the API server's."""
    certificate, key = map(PurePath, host.profile.client)
    yield member.file("--etcdctl-cert"), member.file("--etcdctl-key")
    authority = member.file("--trusted-ca-file")
    # The installer keeps its client certificate next to the CA, so look next to the configured CA.
    if authority and certificate.parent == PurePath(host.profile.ca).parent:
        yield authority.parent / certificate.name, authority.parent / key.name
    yield host.api_server.file("--etcd-certfile"), host.api_server.file("--etcd-keyfile")
    yield certificate, key


def _cluster(
    host: HostConfiguration, member: ProgramSettings, servers: list[Endpoint]
) -> HostCluster:
    endpoints = servers if member.is_reached_at(servers) else _own_urls(member) or servers
    prefix = host.api_server.flags.get("--etcd-prefix")
    directory = member.file("--data-dir")
    return HostCluster(
        endpoints=tuple([each for each in endpoints if each.secure] or endpoints),
        prefix=None if prefix is None else "/" + prefix.strip("/"),
        quota=member.quota,
        metrics=tuple(member.urls("--listen-metrics-urls", "--listen-client-http-urls")),
        # A relative path depends on where etcd was started.
        data_dir=host.path(directory) if directory and directory.is_absolute() else None,
    )


def _own_urls(member: ProgramSettings) -> list[Endpoint]:
    """Return at most one client address of the member. TLS is preferred, and then loopback."""
    urls = (each for each in member.client_urls if not each.is_unspecified)
    return sorted(urls, key=lambda each: (not each.secure, not each.is_local))[:1]


def _named_events(member: ProgramSettings) -> bool:
    """Whether the name of the member's file says that it is the etcd for Events."""
    return "events" in PurePath(member.source).name


def _probes(
    host: HostConfiguration, member: ProgramSettings, endpoints: Sequence[Endpoint]
) -> Probes:
    """Return the liveness probes that can restart the member. `found=()` means that there are none."""
    # The member runs on another host, so its probes are unknown.
    if not member.flags and not all(each.is_local for each in endpoints):
        return Probes()
    if host.profile.etcd_in_controller_process or host.profile.pid_file_dir:
        # k3s and k0s do not run etcd in a Pod.
        return Probes(liveness_probes=(), api_server=True, renew_deadline=host.renew_deadline)
    try:
        probes = host_probes(host.pods, [each.url for each in member.client_urls])
    except (AttributeError, OverflowError, TypeError, ValueError):
        host.root.problems.append("a static Pod has a liveness probe that is not valid")
        return Probes()
    # No Pod runs it, and an environment file configures it: it is a service of the host.
    if probes.liveness_probes is None and member.source in host.profile.etcd_env_files:
        return Probes(liveness_probes=())
    return probes
