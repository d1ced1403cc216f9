"""Says how to raise etcd's quota and restart etcd with each installer of Kubernetes.

The advice of `diagnose` and docs/how-to/raise-the-quota.md follow this table. A *drop-in* is a file in
config.yaml.d, which k3s and RKE2 read after config.yaml.

Source: pkg/configfilearg and pkg/daemons/executor of k3s, which RKE2 uses too, and Talos' "etcd maintenance".
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable
from dataclasses import replace
from pathlib import PurePath

from etcdmaint.host.configuration import HostConfiguration
from etcdmaint.host.installer import QUOTA_PLACEHOLDER, EtcdInstaller, EtcdParentService
from etcdmaint.host.profiles import INSTALLERS, InstallerLayout
from etcdmaint.host.server_files import ServerService, config_files, read_without_comments
from etcdmaint.host.settings import ProgramSettings

_QUOTA = "quota-backend-bytes"
_QUOTA_VALUE = re.compile(rf"{_QUOTA}=['\"\\]*(\d{{1,19}})\b")
_REPLACES_ARGUMENTS = re.compile(r"""etcd-arg['"]?\s*:""")
_DROP_IN = "etcdmaint-quota.yaml"
_TALOS_PATCH = f'{{"cluster":{{"etcd":{{"extraArgs":{{"{_QUOTA}":"{QUOTA_PLACEHOLDER}"}}}}}}}}'


def _add_drop_in(config: str, earlier: Iterable[PurePath] = ()) -> str:
    """Return the shell command that writes a drop-in with the quota, named to sort after `earlier`.

    It uses `etcd-arg+`, which adds to the arguments of earlier files. `etcd-arg` would replace them.
    """
    # Files are read by name, and the last quota wins.
    name = max([f"zz-{_DROP_IN}", *(each.name for each in earlier)])
    if not name.endswith(_DROP_IN):
        name += f"-{_DROP_IN}"
    folder = f"{config}.d"
    file = shlex.quote(f"{folder}/{name}")
    return f"mkdir -p {shlex.quote(folder)} && echo 'etcd-arg+: [{_QUOTA}={QUOTA_PLACEHOLDER}]' > {file}"


def _rancher(name: str, profile: InstallerLayout, service: ServerService) -> EtcdInstaller:
    """Return the description of k3s or RKE2, whose server is started by this service."""
    return EtcdInstaller(
        name=name,
        flags="Give etcd's flags as etcd-arg in config.yaml, without their dashes.",
        quota="add it to etcd-arg, in a file of its own that keeps your other settings",
        set_quota=_add_drop_in(profile.server_config),
        restart=service.command("restart"),
        server=EtcdParentService(
            stop=service.command("stop"),
            start=service.command("start"),
            etcd_config=f"{profile.data_dir}/{profile.etcd_config}",
            etcd_survives_stop=not profile.etcd_in_controller_process,
        ),
    )


INSTALLER_BY_PROFILE = {
    "kubeadm": EtcdInstaller(
        name="kubeadm",
        quota="set that flag in /etc/kubernetes/manifests/etcd.yaml, and the kubelet restarts the member. Also "
        "add it to etcd.local.extraArgs of the ClusterConfiguration, or an upgrade removes it",
    ),
    "k3s": _rancher("k3s", INSTALLERS["k3s"], ServerService(INSTALLERS["k3s"].service)),
    "rke2": _rancher("RKE2", INSTALLERS["rke2"], ServerService(INSTALLERS["rke2"].service)),
    "talos": EtcdInstaller(
        name="Talos",
        flags="Give etcd's flags in cluster.etcd.extraArgs, without their dashes. They need a reboot.",
        quota="add it to cluster.etcd.extraArgs",
        set_quota=f"talosctl --nodes NODE patch machineconfig --mode=no-reboot --patch '{_TALOS_PATCH}'",
        # Its API cannot restart etcd.
        restart="talosctl --nodes NODE reboot",
    ),
}
"""By profile, for a host with the installer's usual files."""


def installer_on(host: HostConfiguration, member: ProgramSettings) -> EtcdInstaller | None:
    """Return the installer of the host's profile, adapted to the host's files, or None if it has none."""
    name = next((each for each in INSTALLER_BY_PROFILE if INSTALLERS[each] == host.profile), "")
    if not (name and host.service):
        return INSTALLER_BY_PROFILE.get(name)
    service = host.service
    installer = _rancher(INSTALLER_BY_PROFILE[name].name, host.profile, service)
    assert installer.server is not None
    # After --cluster-reset, the file has that setting until the next start.
    resets = member.flags.get("--force-new-cluster", "").lower() == "true"
    server = replace(installer.server, etcd_config="" if resets else member.source)
    return _with_settings(replace(installer, server=server), host, service)


def _with_settings(
    installer: EtcdInstaller, host: HostConfiguration, service: ServerService
) -> EtcdInstaller:
    """Return the installer with the quota that its files already name, and advice that takes effect.

    The service's command line overrides every config file. If it sets the quota, a drop-in would not help.
    """
    config = service.likely_config or host.profile.server_config
    first, *drop_ins = config_files(host.root.quiet(), config)
    texts = read_without_comments(host.root, (first, *drop_ins))
    # Only what follows the last `etcd-arg:` counts, because that replaces all earlier arguments.
    in_effect = _REPLACES_ARGUMENTS.split("\n".join(texts.values()))[-1]
    words = service.start.possible_arguments
    quotas = _QUOTA_VALUE.findall("\n".join((in_effect, *(each.text for each in words))))
    installer = replace(installer, pending_quota=max(map(int, quotas), default=0))
    if overriding := [each.file for each in words if _QUOTA in each.text]:
        reload = "" if service.is_openrc else "systemctl daemon-reload && "
        return replace(
            installer,
            quota=(
                f"change {_QUOTA} to {QUOTA_PLACEHOLDER} in {overriding[-1]}, "
                f"which overrides etcd-arg in config.yaml. "
                "If an install script writes that file, change its arguments too, or an upgrade undoes this"
            ),
            set_quota="",
            restart=f"{reload}{installer.restart}",
        )
    earlier = (each for each in drop_ins if "etcd-arg" in texts.get(each, ""))
    return replace(installer, set_quota=_add_drop_in(config, earlier))
