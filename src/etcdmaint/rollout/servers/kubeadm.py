"""Checks that the API servers compress as they do now after the next `kubeadm upgrade`.

kubeadm writes their manifests anew from the ConfigMap kubeadm-config. An API server without the file stores
each object that it writes uncompressed, so etcd grows. One with a missing file or gateway does not start.

A *gateway* is a proxy in front of etcd that compresses values for API servers before Kubernetes 1.38.

The *file* is the compression policy, which FILE_FLAG names. VERSION_FLAG is --min-compatibility-version.
`api_servers` is the running API servers, and `api_servers.loaded_policy_hashes` the files that they have
loaded. `settings` is what kubeadm-config says, and `settings.fault` why that is not known.
"""

from __future__ import annotations

from pathlib import PurePosixPath
from typing import Final

from etcdmaint.api.conditions import Condition
from etcdmaint.compression.policy import Policy
from etcdmaint.host.api_server_manifest import FILE_FLAG, VERSION_FLAG, VOLUME
from etcdmaint.kube.api_servers.known_servers import server_pods
from etcdmaint.kube.api_servers.kubeadm_flags import (
    ETCD_FLAGS,
    KUBEADM_CONFIG,
    KubeadmSettings,
    describe_upgrade_flag_change,
    read_kubeadm_settings,
)
from etcdmaint.kube.client import Forbidden, KubeApi, MaybeUnreadable
from etcdmaint.rollout.servers.fleet import ApiServerSet

# From the next release on, the default minimum compatibility version allows compression.
_NEEDS_VERSION_FLAG: Final = "v1.38."
_STILL_SET: Final = (
    f"{KUBEADM_CONFIG} still has {FILE_FLAG}. When kubeadm writes their manifests, API servers compress again "
    "or do not start: remove it from apiServer.extraArgs"
)


async def survives_upgrade(
    api: KubeApi, api_servers: ApiServerSet, policy: Policy
) -> Condition | None:
    """Return the condition SurvivesUpgrade. Raises KubeError.

    It is None without kubeadm, while the API servers have yet to get their first file or to lose their last,
    and when compression has ended without leaving a flag behind.
    """
    if policy.compresses != bool(api_servers.loaded_policy_hashes):
        return None
    try:
        settings = await read_kubeadm_settings(api)
        pods = (api_servers.pods or await server_pods(api, cached=True)) if settings else ()
    except MaybeUnreadable as error:
        return Condition(None, "KubeadmConfigUnknown", str(error))
    except Forbidden as error:
        settings = KubeadmSettings(fault=f"kubeadm-config cannot be read: {error}")
        pods = ()
    if settings is None or (settings.fault and not policy.compresses):
        return None
    if settings.fault:
        return Condition(None, "KubeadmConfigUnknown", settings.fault)
    if not policy.compresses and settings.flags.get(FILE_FLAG):
        return Condition(False, "StillInKubeadmConfig", _STILL_SET)
    if policy.compresses and (missing := _find_missing(settings, api_servers)):
        return missing
    # Without an entry, kubeadm connects to etcd directly, which works here.
    flags = (*ETCD_FLAGS, FILE_FLAG, VERSION_FLAG) if policy.compresses else ETCD_FLAGS
    if change := describe_upgrade_flag_change(settings, pods, filter(settings.flags.get, flags)):
        return Condition(False, "FlagsDiffer", change)
    survives = Condition(True, "InKubeadmConfig", "kubeadm-config has the compression flags")
    return survives if policy.compresses else None


async def downgrade_warnings(api: KubeApi) -> list[str]:
    """Name the flags of compression that kubeadm would give to older API servers. Raises KubeError."""
    settings = await read_kubeadm_settings(api) or KubeadmSettings()
    warnings = [_STILL_SET if settings.flags.get(FILE_FLAG) else settings.fault]
    if "1.38" in settings.flags.get(VERSION_FLAG, ""):
        warnings.append(
            f"{KUBEADM_CONFIG} still has {VERSION_FLAG}=1.38, with which an older API server does not "
            "start: remove it from apiServer.extraArgs before a downgrade"
        )
    return list(filter(None, warnings))


def _find_missing(settings: KubeadmSettings, api_servers: ApiServerSet) -> Condition | None:
    """Return the condition that names the flags or the volume that kubeadm-config lacks, or None."""
    needed = [FILE_FLAG]
    versions = (str(server.version.get("gitVersion")) for server in api_servers.servers)
    if any(version.startswith(_NEEDS_VERSION_FLAG) for version in versions):
        needed.append(VERSION_FLAG)
    missing = [flag for flag in needed if not settings.flags.get(flag)]
    # Only our own folder is checked for a volume. Any other may be one that kubeadm mounts by itself.
    file = PurePosixPath(settings.flags.get(FILE_FLAG, ""))
    if file.parent.name == VOLUME and not any(map(file.is_relative_to, settings.mount_paths)):
        missing.append(f"a volume for {file.parent}")
    if not missing:
        return None
    outcome = "stop compressing, and etcd grows" if FILE_FLAG in missing else "do not start"
    message = (
        f"{KUBEADM_CONFIG} lacks {' and '.join(missing)}. After the next "
        f"`kubeadm upgrade`, API servers {outcome}. `etcdmaint compression install` prints what to add"
    )
    return Condition(False, "NotInKubeadmConfig", message)
