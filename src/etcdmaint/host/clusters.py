"""Derives from a host's configuration which etcd clusters it uses, and how a client reaches each."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePath

from etcdmaint._control_plane.probes import Probes, host_probes
from etcdmaint.diagnosis._model.installer import EtcdInstaller
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.host._installers import installer_on
from etcdmaint.host.configuration import HostConfiguration
from etcdmaint.host.root import exists
from etcdmaint.host.settings import Settings

EVENTS = "/events"


@dataclass(frozen=True, slots=True, kw_only=True)
class HostCluster:
    """One etcd, as far as this host's files tell. All but endpoints and prefix is of its own member."""

    endpoints: tuple[Endpoint, ...] = ()
    prefix: str | None = None
    quota: int | None = None
    metrics: tuple[Endpoint, ...] = ()
    probes: Probes = field(default_factory=Probes)
    data_dir: Path | None = None
    installer: EtcdInstaller | None = None

    @property
    def plaintext(self) -> bool:
        """Whether it is known to have no TLS."""
        return bool(self.endpoints) and not self.endpoints[0].secure


def main_member(host: HostConfiguration) -> Settings:
    """Return this host's member of the etcd that has most objects; empty settings if there is none."""
    servers = host.api_server.urls("--etcd-servers")
    for member in host.members:
        if member.serves(servers):
            return member
    # A local address that no member serves is a proxy, and the overrides may lead past it.
    remote = not all(each.is_local for each in servers)
    others = [url for urls in host.api_server.overrides.values() for url in urls if remote]
    return next((m for m in host.members if not (_named_events(m) or m.serves(others))), Settings())


def main_cluster(host: HostConfiguration) -> HostCluster:
    """Describe the etcd that has most objects."""
    member = main_member(host)
    found = _cluster(host, member, host.api_server.urls("--etcd-servers"))
    if host.members or not found.endpoints:  # An external etcd is not the installer's.
        usual = host.path(host.profile.etcd_data) if host.profile.etcd_data else None
        installer = installer_on(host, member)
        found = replace(found, data_dir=found.data_dir or usual, installer=installer)
    return replace(
        found,
        metrics=found.metrics or tuple(map(Endpoint.parse, host.profile.metrics_urls)),
        probes=_probes(host, member, found.endpoints),
    )


def other_clusters(host: HostConfiguration) -> dict[str, HostCluster]:
    """Describe each etcd that has single resources, by the resource: `/events`."""
    main, servers = main_member(host), host.api_server.urls("--etcd-servers")
    wanted = host.api_server.overrides
    if not servers:
        # A host that runs only etcd.
        wanted.setdefault(EVENTS, _own_urls(next(filter(_named_events, host.members), Settings())))
    found = {}
    for resource, urls in wanted.items():
        if urls and not main.serves(urls) and set(urls).isdisjoint(servers):
            member = next((m for m in host.members if m.serves(urls)), Settings())
            # Controllers keep their Leases in another etcd.
            probes = replace(_probes(host, member, urls), api_server=False)
            found[resource] = replace(_cluster(host, member, urls), probes=probes)
    return found


def client_files(host: HostConfiguration) -> tuple[Path, Path, Path]:
    """Return the CA, a client certificate and its key: the first that exist, else the first that are named."""
    member, api_server = main_member(host), host.api_server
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
    host: HostConfiguration, member: Settings
) -> Iterator[tuple[PurePath | None, PurePath | None]]:
    """A certificate that was made for tools comes before the API server's own."""
    certificate, key = map(PurePath, host.profile.client)
    yield member.file("--etcdctl-cert"), member.file("--etcdctl-key")
    authority = member.file("--trusted-ca-file")
    if authority and certificate.parent == PurePath(host.profile.ca).parent:
        yield authority.parent / certificate.name, authority.parent / key.name
    yield host.api_server.file("--etcd-certfile"), host.api_server.file("--etcd-keyfile")
    yield certificate, key


def _cluster(host: HostConfiguration, member: Settings, servers: list[Endpoint]) -> HostCluster:
    endpoints = servers if member.serves(servers) else _own_urls(member) or servers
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


def _own_urls(member: Settings) -> list[Endpoint]:
    """One address of the member: with TLS if it has any, and on loopback if it listens there."""
    urls = (each for each in member.client_urls if not each.is_unspecified)
    return sorted(urls, key=lambda each: (not each.secure, not each.is_local))[:1]


def _named_events(member: Settings) -> bool:
    return "events" in PurePath(member.source).name


def _probes(host: HostConfiguration, member: Settings, endpoints: Sequence[Endpoint]) -> Probes:
    if not member.flags and not all(each.is_local for each in endpoints):
        return Probes()
    if host.profile.one_process or host.profile.pid_files:
        return Probes(found=(), api_server=True, renew_deadline=host.renew_deadline)
    try:
        found = host_probes(host.pods, [each.url for each in member.client_urls])
    except (AttributeError, TypeError, ValueError):
        host.root.problems.append("a static Pod has a liveness probe that is not valid")
        return Probes()
    if found.found is None and member.source in host.profile.etcd_environments:
        return Probes(found=())
    return found
