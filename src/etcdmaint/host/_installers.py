"""Where each installer keeps etcd's quota. The advice and docs/how-to/raise-the-quota.md follow this table.

Source: pkg/configfilearg and pkg/daemons/executor of k3s, which RKE2 uses too, and Talos' "etcd maintenance".
"""

from __future__ import annotations

import re
import shlex
from dataclasses import replace
from pathlib import PurePath

from etcdmaint.diagnosis._model.installer import BYTES, Installer, Server
from etcdmaint.host.configuration import HostConfiguration
from etcdmaint.host.profiles import INSTALLERS
from etcdmaint.host.root import HostRoot
from etcdmaint.host.settings import Settings

_QUOTA = "quota-backend-bytes"
# Files are read by name, and the last quota wins.
_DROP_IN = "zz-etcdmaint-quota.yaml"
_UNITS = {"k3s": "k3s", "rke2": "rke2-server"}
# In systemd's order: the first that has a unit hides the others.
_UNIT_FOLDERS = ("/etc/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system")
_OTHER_CONFIG = re.compile(r"""(?:--config|['"\s]-c|_CONFIG_FILE)['"=\s\\]+(/[^'"\s]+\.ya?ml)""")
_TALOS_PATCH = f'{{"cluster":{{"etcd":{{"extraArgs":{{"{_QUOTA}":"{BYTES}"}}}}}}}}'


def _add_drop_in(config: str) -> str:
    """`etcd-arg+` adds to the arguments of earlier files, where `etcd-arg` would replace them."""
    folder = f"{config}.d"
    file = shlex.quote(f"{folder}/{_DROP_IN}")
    return f"mkdir -p {shlex.quote(folder)} && echo 'etcd-arg+: [{_QUOTA}={BYTES}]' > {file}"


def _rancher(name: str, profile_name: str) -> Installer:
    profile = INSTALLERS[profile_name]
    unit = _UNITS[profile_name]
    return Installer(
        name=name,
        flags="Give etcd's flags as etcd-arg in config.yaml, without their dashes.",
        quota="add it to etcd-arg, in a file of its own that keeps your other settings",
        set_quota=_add_drop_in(profile.server_config),
        # Otherwise systemctl waits until a majority of the servers is back.
        restart=f"systemctl restart --no-block {unit}",
        server=Server(
            stop=f"systemctl stop {unit}",
            start=f"systemctl start --no-block {unit}",
            etcd_config=f"{profile.data_dir}/{profile.etcd_config}",
            leaves_etcd=not profile.one_process,
        ),
    )


TABLE = {
    "kubeadm": Installer(
        name="kubeadm",
        quota="set that flag in /etc/kubernetes/manifests/etcd.yaml, and the kubelet restarts the member. Also "
        "add it to etcd.local.extraArgs of the ClusterConfiguration, or an upgrade removes it",
    ),
    "k3s": _rancher("k3s", "k3s"),
    "rke2": _rancher("RKE2", "rke2"),
    "talos": Installer(
        name="Talos",
        flags="Give etcd's flags in cluster.etcd.extraArgs, without their dashes. They need a reboot.",
        quota="add it to cluster.etcd.extraArgs",
        set_quota=f"talosctl --nodes NODE patch machineconfig --mode=no-reboot --patch '{_TALOS_PATCH}'",
        # Its API cannot restart etcd.
        restart="talosctl --nodes NODE reboot",
    ),
}
"""By profile, for a host with the installer's usual files."""


def installer_on(host: HostConfiguration, member: Settings) -> Installer | None:
    """Return the row of the host's profile, corrected by the host's files; None if it has no row."""
    name = next((each for each in TABLE if INSTALLERS[each] == host.profile), "")
    found = TABLE.get(name)
    if found is None or found.server is None:
        return found
    # After --cluster-reset, the file has that setting until the next start.
    resets = member.flags.get("--force-new-cluster", "").lower() == "true"
    server = replace(found.server, etcd_config="" if resets else member.source)
    pending = Settings(flags=host.etcd_arguments).quota or 0
    return _with_unit(replace(found, server=server, pending_quota=pending), host, _UNITS[name])


def _with_unit(found: Installer, host: HostConfiguration, unit: str) -> Installer:
    """The service's command line comes after every file, and can name another config.yaml."""
    files = _unit_files(host.root, unit)
    if overriding := [file for file, text in files.items() if _QUOTA in text]:
        return replace(
            found,
            quota=f"change {_QUOTA} to {BYTES} in {overriding[-1]}, which overrides etcd-arg in config.yaml",
            set_quota="",
            restart=f"systemctl daemon-reload && {found.restart}",
        )
    if others := _OTHER_CONFIG.findall("\n".join(files.values())):
        return replace(found, set_quota=_add_drop_in(others[-1]))
    return found


def _unit_files(root: HostRoot, unit: str) -> dict[PurePath, str]:
    """Read a service's unit, its variables and its overrides, without comments."""
    # A user who may not read these can still reach etcd, and needs no warning.
    quiet = HostRoot(root.folder)
    units = (PurePath(folder, f"{unit}.service") for folder in _UNIT_FOLDERS)
    files = [each for each in units if quiet.text(each)][:1]
    files += [PurePath(f"{_UNIT_FOLDERS[0]}/{unit}.service.env"), PurePath("/etc/default", unit)]
    files += quiet.files(f"{_UNIT_FOLDERS[0]}/{unit}.service.d", ".conf")
    return {each: re.sub(r"(?m)^[ \t]*[#;].*", "", quiet.text(each)) for each in files}
