"""Finds the files that give a server of k3s or RKE2 its arguments: those of its service, and config.yaml.

Source: install.sh and pkg/configfilearg of k3s, which RKE2 uses too.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import PurePath

from etcdmaint.host.root import HostRoot

# In systemd's order: the first that has a unit hides the others.
_UNIT_FOLDERS = ("/etc/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system")
_OPENRC_FOLDER = "/etc/init.d"
_YAML = (".yaml", ".yml")
_CONFIG_FLAG = re.compile(r"""\s['"]?(?:--config|-c)['"=\s\\]+(/[^'"\s]+\.ya?ml)""")
_CONFIG_VARIABLE = re.compile(r"""(?:K3S|RKE2)_CONFIG_FILE=['"]?(/[^'"\s]+)""")
_RUNS_SERVER = re.compile(r"""(?:/k3s|command_args=)['"\s\\]+server\b""")


@dataclass(frozen=True, slots=True)
class Service:
    """What starts the server. `files` has the text of each of its files, without comments."""

    name: str
    files: Mapping[PurePath, str] = field(default_factory=dict, repr=False)
    is_openrc: bool = False

    def command(self, verb: str) -> str:
        """Return the command that starts, stops or restarts it."""
        if self.is_openrc:
            return shlex.join(("rc-service", self.name, verb))
        # Otherwise systemctl waits until a majority of the servers is back.
        flags = () if verb == "stop" else ("--no-block",)
        return shlex.join(("systemctl", verb, *flags, self.name))

    @property
    def config(self) -> str:
        """The file that it names instead of the usual config.yaml; "" if none."""
        text = "\n".join(self.files.values())
        named = _CONFIG_VARIABLE.findall(text) or _CONFIG_FLAG.findall(text)
        return named[-1] if named else ""


def service_on(root: HostRoot, usual: str) -> Service:
    """Return the service of the usual name, or else the only server that INSTALL_K3S_NAME has renamed."""
    if found := _service(root, usual):
        return found
    quiet = HostRoot(root.folder)
    files = (*quiet.files(_UNIT_FOLDERS[0], ".service"), *quiet.files(_OPENRC_FOLDER, ""))
    names = {each.name.removesuffix(".service") for each in files}
    renamed = filter(None, (_service(root, each) for each in names if each.startswith(f"{usual}-")))
    servers = [each for each in renamed if any(map(_RUNS_SERVER.search, each.files.values()))]
    return servers[0] if len(servers) == 1 else Service(usual)


def _service(root: HostRoot, name: str) -> Service | None:
    units = settings_in(root, (PurePath(each, f"{name}.service") for each in _UNIT_FOLDERS))
    own = f"{_UNIT_FOLDERS[0]}/{name}.service"
    if units:
        overrides = HostRoot(root.folder).files(f"{own}.d", ".conf")
        files = (next(iter(units)), f"/etc/default/{name}", f"{own}.env", *overrides)
        return Service(name, settings_in(root, files))
    script = f"{_OPENRC_FOLDER}/{name}"
    if "openrc-run" not in HostRoot(root.folder).text(script):
        return None
    variables = (f"/etc/conf.d/{name}", f"/etc/rancher/k3s/{name}.env")
    return Service(name, settings_in(root, (script, *variables)), is_openrc=True)


def config_files(root: HostRoot, first: str) -> list[PurePath]:
    """Return a config.yaml and its drop-in files, in the order in which the server reads them."""
    drop_ins = root.entries(f"{first}.d")
    return [PurePath(first), *(each for each in drop_ins if each.name.lower().endswith(_YAML))]


def settings_in(root: HostRoot, files: Iterable[str | PurePath]) -> dict[PurePath, str]:
    """Return the text of those files that have any, without comments."""
    # A user who may not read these can still reach etcd, and needs no warning.
    quiet = HostRoot(root.folder)
    texts = {PurePath(each): quiet.text(each) for each in files}
    return {file: re.sub(r"(?m)^[ \t]*[#;].*", "", text) for file, text in texts.items() if text}
