"""Predicts which flags the API servers will have after the next `kubeadm upgrade`.

An upgrade writes their manifests anew from the ConfigMap kubeadm-config, so a flag that was edited only in a
manifest is lost. That is dangerous if the flag leads an API server to etcd through etcdmaint's gateway, the
proxy that compresses values: without it, the API server cannot read what is stored compressed.

kubeadm writes every entry of apiServer.extraArgs, and its own value for each flag that has no entry. This file
works out the result, and compares it with the running Pods. kubeadm's patches are files on the hosts, and
cannot be seen from here.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from etcdmaint import yaml_reader
from etcdmaint.api.containers import flag_spans, parse_flags
from etcdmaint.api.raw_objects import nested_mapping
from etcdmaint.kube.api_servers.known_servers import ApiServerPod, hosts_without_ports
from etcdmaint.kube.client import KubeApi, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS

KUBEADM_CONFIG: Final = "the ConfigMap kube-system/kubeadm-config"
_ETCD_SERVERS: Final = "--etcd-servers"
ETCD_FLAGS: Final = (_ETCD_SERVERS, "--etcd-servers-overrides")
# kubeadm's default for --etcd-servers is one of these, depending on the host's address family.
_DEFAULT_ETCD_URLS: Final = ("https://127.0.0.1:2379", "https://[::1]:2379")


@dataclass(frozen=True, slots=True)
class KubeadmSettings:
    """The extra flags and mount paths that `kubeadm upgrade` gives the API servers.

    `fault` says why they are unknown.
    """

    flags: Mapping[str, str] = field(default_factory=dict)
    """As kube-apiserver reads them: repeated ETCD_FLAGS are joined by commas, and of others the last counts."""
    mount_paths: tuple[str, ...] = ()
    fault: str = ""
    repeated_flags: frozenset[str] = frozenset()
    """The flags that are written with several values."""


async def read_kubeadm_settings(api: KubeApi) -> KubeadmSettings | None:
    """Read the ConfigMap kubeadm-config; None if the cluster has none. Raises KubeError."""
    try:
        config_map = await api.get(CONFIG_MAPS, "kube-system", "kubeadm-config")
    except NotFound:
        return None
    try:
        return parse_kubeadm_settings(yaml_reader.load(config_map["data"]["ClusterConfiguration"]))
    except (KeyError, TypeError, AttributeError, ValueError, yaml.YAMLError):
        return KubeadmSettings(fault=f"{KUBEADM_CONFIG} cannot be read")


def parse_kubeadm_settings(configuration: Mapping[str, Any]) -> KubeadmSettings:
    """Return what a ClusterConfiguration gives the API servers."""
    api_server = configuration.get("apiServer") or {}
    extra_args = _extra_args(api_server)
    if etcd_servers := _etcd_servers_added_by_kubeadm(configuration, dict(extra_args)):
        extra_args.insert(0, ("etcd-servers", etcd_servers))
    distinct_args = dict.fromkeys(extra_args)
    words = [f"--{name}={value}" for name, value in distinct_args]
    names = [name for name, _, _ in flag_spans(words)]
    return KubeadmSettings(
        flags=parse_flags(words),
        mount_paths=tuple(str(each["mountPath"]) for each in api_server.get("extraVolumes") or ()),
        repeated_flags=frozenset(name for name in names if names.count(name) > 1),
    )


def _etcd_servers_added_by_kubeadm(
    configuration: Mapping[str, Any], extra_arg_names: Collection[str]
) -> str:
    """Return the --etcd-servers that kubeadm writes by itself; "" if it writes none that matters."""
    etcd = configuration.get("etcd") or {}
    configured_urls = dict(_extra_args(nested_mapping(etcd, "local"))).get("advertise-client-urls")
    if external := etcd.get("external"):
        configured_urls = ",".join(external["endpoints"])
    if "etcd-servers" in extra_arg_names:
        return ""  # The entry replaces kubeadm's value.
    if configured_urls:
        return configured_urls
    # kube-apiserver reads an underscore as a dash, but kubeadm does not. So it writes its default in addition
    # to this entry, and the API server uses both.
    if "etcd_servers" in extra_arg_names:
        return _DEFAULT_ETCD_URLS[0]
    # The default alone is left out, because comparisons treat it like an absent flag.
    return ""


def _extra_args(component: Mapping[str, Any]) -> list[tuple[str, str]]:
    given = component.get("extraArgs") or {}
    if isinstance(given, list):  # From v1beta4 on.
        return [(each["name"], each["value"]) for each in given]
    return list(given.items())


def describe_upgrade_flag_change(
    settings: KubeadmSettings, pods: Iterable[ApiServerPod], flags: Iterable[str]
) -> str:
    """Say how the next upgrade changes these flags of any API server, and what to do; "" if it does not."""
    running = [pod.flags for pod in pods if pod.flags]
    removed: list[str] = []
    for flag in flags:
        upgraded = settings.flags.get(flag, "")
        running_values = {each.get(flag, "") for each in running}
        differing = sorted(
            value
            for value in running_values
            if _comparable(flag, value) != _comparable(flag, upgraded)
        )
        # A repeated flag is harmless only if its values add up, in any order, to what the API servers run with.
        if flag in settings.repeated_flags and (
            differing or not running or _depends_on_order(flag, upgraded)
        ):
            return (
                f"the next `kubeadm upgrade` sets {flag} more than once: keep one entry {flag[2:]} under "
                f"apiServer.extraArgs in {KUBEADM_CONFIG}"
            )
        if differing and upgraded:
            now = f"{flag}={differing[0]}" if differing[0] else "no such flag"
            return (
                f"the next `kubeadm upgrade` sets {flag}={upgraded}, and an API server now has {now}: make "
                f"apiServer.extraArgs in {KUBEADM_CONFIG} agree with the manifests"
            )
        removed += (f"{flag}={value}" for value in differing)
    if not removed:
        return ""
    return (
        f"the next `kubeadm upgrade` removes {' '.join(sorted(removed))}: set it in {KUBEADM_CONFIG} too, "
        "under apiServer.extraArgs"
    )


def _comparable(flag: str, value: str) -> dict[str, str]:
    """Return a flag's value in a form for comparison, in which the order of a list does not matter.

    Any value is split at its commas, so "a,b" gives {"a": "", "b": ""}. An item of --etcd-servers-overrides is
    RESOURCE#SERVERS, and the last one for a resource counts, so "/events#a,/events#b" gives {"/events": "b"}.
    kubeadm's default for --etcd-servers gives {}, as an absent flag does.
    """
    if flag == _ETCD_SERVERS and value in _DEFAULT_ETCD_URLS:
        return {}
    items = {}
    for item in filter(None, value.split(",")):
        name, _, servers = item.partition("#")
        items[name] = servers
    return items


def _depends_on_order(flag: str, joined_value: str) -> bool:
    """Whether the effect of a repeated flag depends on the order of its values.

    That order cannot be predicted, because older releases of kubeadm sort the values.
    """
    if flag not in ETCD_FLAGS:
        return True  # Only the last value counts.
    # The values add up, unless one is lost, as when two different overrides name the same resource.
    written_items = set(joined_value.split(","))
    effective_items = _comparable(flag, joined_value)
    return len(effective_items) < len(written_items)


def why_upgrade_bypasses_gateways(
    settings: KubeadmSettings | None, pods: Iterable[ApiServerPod], direct: Collection[str] = ()
) -> str:
    """Return why the next `kubeadm upgrade` may connect API servers to etcd without the gateways, or "".

    Only the present etcd flags are proven to lead through a gateway, so kubeadm must write the same. The API
    servers at the addresses `direct` already use no gateway, so their flags may change.
    """
    if settings is None:
        return ""
    if settings.fault:
        return settings.fault
    pods_with_gateway = (pod for pod in pods if pod.host not in hosts_without_ports(direct))
    return describe_upgrade_flag_change(settings, pods_with_gateway, ETCD_FLAGS)
