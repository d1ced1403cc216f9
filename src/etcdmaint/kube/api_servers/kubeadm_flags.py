"""Works out the flags that an API server has after kubeadm has written its manifest anew.

kubeadm writes every entry of apiServer.extraArgs, and its own value of each flag that has no entry.
kube-apiserver adds up repeated lists of etcd servers, and takes the last value of other flags. Which value is
last depends on the release of kubeadm: older ones sort them. Patches are files on the hosts, and are not seen.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from etcdmaint import yaml_reader
from etcdmaint.api.containers import flag_spans, parse_flags
from etcdmaint.api.objects import nested_mapping
from etcdmaint.kube.api_servers.known_servers import ApiServerPod, hosts_without_ports
from etcdmaint.kube.client import KubeApi, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS

KUBEADM_CONFIG: Final = "the ConfigMap kube-system/kubeadm-config"
_SERVERS: Final = "--etcd-servers"
ETCD_FLAGS: Final = (_SERVERS, "--etcd-servers-overrides")
# kubeadm takes the one of the host's address family.
_LOCAL_ETCD: Final = ("https://127.0.0.1:2379", "https://[::1]:2379")


@dataclass(frozen=True, slots=True)
class KubeadmSettings:
    """The extra flags and mount paths that `kubeadm upgrade` gives the API servers.

    `fault` says why they are unknown.
    """

    flags: Mapping[str, str] = field(default_factory=dict)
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
    etcd = configuration.get("etcd") or {}
    extra_args = _extra_args(api_server)
    etcd_urls = dict(_extra_args(nested_mapping(etcd, "local"))).get("advertise-client-urls")
    if external := etcd.get("external"):
        etcd_urls = ",".join(external["endpoints"])
    # Without an entry `etcd-servers`, kubeadm writes its own value. It does so even with an entry
    # `etcd_servers`, which kube-apiserver reads as the same flag.
    if "etcd-servers" not in dict(extra_args) and (etcd_urls or "etcd_servers" in dict(extra_args)):
        extra_args.insert(0, ("etcd-servers", etcd_urls or _LOCAL_ETCD[0]))
    words = [f"--{name}={value}" for name, value in dict.fromkeys(extra_args)]
    names = [name for name, _, _ in flag_spans(words)]
    return KubeadmSettings(
        parse_flags(words),
        tuple(str(volume["mountPath"]) for volume in api_server.get("extraVolumes") or ()),
        repeated_flags=frozenset(name for name in names if names.count(name) > 1),
    )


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
        values = {each.get(flag, "") for each in running}
        differing = sorted(now for now in values if _meaning(flag, now) != _meaning(flag, upgraded))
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


def _meaning(flag: str, value: str) -> dict[str, str]:
    """Return a flag's value in a form for comparison, in which the order of a list does not matter.

    The last override of a resource counts. kubeadm's default, the local etcd, equals an absent flag.
    """
    if flag == _SERVERS and value in _LOCAL_ETCD:
        return {}
    # An override is RESOURCE#SERVERS. A plain server has no `#`, and becomes a key without a value.
    return dict(each.partition("#")[::2] for each in value.split(",") if each)


def _depends_on_order(flag: str, value: str) -> bool:
    """Whether the effect of a repeated flag depends on the order of its values."""
    return flag not in ETCD_FLAGS or len(_meaning(flag, value)) < len(set(value.split(",")))


def why_upgrade_bypasses_gateways(
    settings: KubeadmSettings | None, pods: Iterable[ApiServerPod], direct: Collection[str] = ()
) -> str:
    """Return why the next `kubeadm upgrade` may connect API servers to etcd without the gateways, or "".

    A *gateway* is the proxy that compresses between an API server and etcd. Only the present etcd flags are
    proven to lead through a gateway, so kubeadm must write the same. The API servers at the addresses `direct`
    already use no gateway, so their flags may change.
    """
    if settings is None or settings.fault:
        return settings.fault if settings else ""
    proven = (pod for pod in pods if pod.host not in hosts_without_ports(direct))
    return describe_upgrade_flag_change(settings, proven, ETCD_FLAGS)
