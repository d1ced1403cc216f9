"""Reads how a host runs etcd and Kubernetes: manifests, configuration files, environment files, processes.

A *profile* says where one installer, such as kubeadm or k3s, keeps its files on a host. A *gateway* is a proxy
between an API server and etcd that compresses and decompresses values.

Each source becomes `ProgramSettings`: the flags of one program. They are `has_all_flags` if an absent flag is
known to be unset. The *server* is the process of k3s or RKE2, and `_server` its merged config.yaml;
empty with other installers.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path, PurePath
from typing import Any

from etcdmaint.api.containers import (
    Json,
    command_line_of,
    containers_of,
    literal_env_of,
    parse_flags,
    program_flags,
)
from etcdmaint.api.objects import nested_mapping
from etcdmaint.health.control_plane.controllers import renew_deadline_of
from etcdmaint.host.profiles import InstallerLayout
from etcdmaint.host.root import HostRoot, exists
from etcdmaint.host.server_files import config_files, find_server_service
from etcdmaint.host.settings import ProgramSettings
from etcdmaint.host.static_pods import SUFFIXES, host_mounts
from etcdmaint.quantities import size_or_none

_ASSIGNMENT = re.compile(r"""\s*(?:export\s+)?(\w+)\s*=\s*(["']?)(.*?)\2\s*""")
_KUBERNETES = ("kube-apiserver", "kube-controller-manager")
_K3S_ELECTIONS = {
    "kube-controller-manager": "disable-controller-manager",
    "kube-scheduler": "disable-scheduler",
    "kube-cloud-controller-manager": "disable-cloud-controller",
}
"""Each of these ends k3s when it loses its Lease, unless that setting turns it off."""
_K3S_OWN_DEADLINE = 30.0
"""The default of k3s's own controllers, from rancher/wrangler's pkg/leader."""


class HostConfiguration:
    """The flags of etcd and Kubernetes on a host, read from the files that an installer's profile names.

    The constructor reads the files, and dials nothing. Files that cannot be used are listed in `root.problems`.
    """

    def __init__(self, profile: InstallerLayout, root: HostRoot) -> None:
        self.profile = profile
        self.root = root
        self.members: list[ProgramSettings] = []
        """The etcd members of this host."""
        self.pods: list[Json] = []
        self._programs: dict[str, ProgramSettings] = {}
        """The flags of kube-apiserver and kube-controller-manager, by program name."""
        self._gateways: dict[str, str] = {}
        """The etcd URL behind each URL on which one of etcdmaint's gateways listens."""
        self.service = find_server_service(root, profile.service) if profile.service else None
        """What starts the server of k3s or RKE2."""
        config = self._config_file()
        server = self._server = self._server_config(config)
        self.data_dir = PurePath(self._data_dir())
        if profile.etcd_config:
            self._add_member(
                ProgramSettings(flags={"--config-file": str(self.data_dir / profile.etcd_config)})
            )
        for file in profile.etcd_env_files:
            lines = filter(None, map(_ASSIGNMENT.fullmatch, root.text(file).splitlines()))
            flags = _variable_flags({line[1]: line[3] for line in lines})
            self._add_member(ProgramSettings(file, flags, has_all_flags=True))
        if profile.manifests:
            self._read_manifests(self.data_dir / profile.manifests)
        if profile.pid_file_dir:
            self._add_member(self._process("etcd"))
            self._programs = {name: self._process(name) for name in _KUBERNETES}
        # Where no Pod or process shows a program's flags, take them from config.yaml of k3s or RKE2.
        for name in _KUBERNETES if server else ():
            flags = _server_flags(server, name)
            self._programs.setdefault(name, ProgramSettings(config, flags))

    def path(self, of_profile: str | PurePath) -> Path:
        """Return the local path of a host path. A relative one is below the installer's data directory."""
        return self.root.path(self.data_dir / of_profile)

    @property
    def api_server(self) -> ProgramSettings:
        """The flags of kube-apiserver, with each gateway of this host replaced by its etcd."""
        settings = self._programs.get("kube-apiserver", ProgramSettings())
        direct = {
            name: re.sub(r"[^,;#]+", lambda url: self._gateways.get(url[0]) or url[0], value)
            for name, value in settings.flags.items()
            if name.startswith("--etcd-servers")
        }
        return replace(settings, flags={**settings.flags, **direct})

    @property
    def renew_deadline(self) -> float:
        """Seconds without an API server after which kube-controller-manager's process exits."""
        if not self.profile.etcd_in_controller_process:
            return renew_deadline_of(
                self._programs.get("kube-controller-manager", ProgramSettings()).flags
            )
        running = (
            name for name, off in _K3S_ELECTIONS.items() if self._server.get(off) is not True
        )
        deadlines = (renew_deadline_of(_server_flags(self._server, name)) for name in running)
        return min([_K3S_OWN_DEADLINE, *deadlines])

    def _config_file(self) -> str:
        """Return the config.yaml that the service names, if it is visible from here, or else the usual one."""
        named = self.service.config if self.service else ""
        files = config_files(self.root, named) if named else ()
        is_seen = any(exists(self.root.path(each)) for each in files)
        return named if is_seen else self.profile.server_config

    def _data_dir(self) -> str:
        """Return the data directory: from the command line, config.yaml, a variable or the default."""
        flag = self.service.data_dir if self.service else ""
        if named := flag or self._server.get("data-dir"):
            return str(named)
        variable = self.service.data_dir_variable if self.service else ""
        # Releases before August 2024 ignore the variable.
        is_used = variable and exists(self.root.path(PurePath(variable, "server")))
        return variable if is_used else self.profile.data_dir

    def _add_member(self, member: ProgramSettings) -> None:
        """Add an etcd member, unless it has no flags or its file is known already."""
        if file := member.file("--config-file"):
            # With this file, etcd ignores all flags and variables.
            flags = config_file_flags(self.root, file)
            member = replace(member, source=str(file), flags=flags, has_all_flags=True)
        for index, known in enumerate(self.members):
            if known.source == member.source:
                # RKE2's static Pod has the limit of the member whose configuration is read already.
                self.members[index] = replace(known, memory_limit=member.memory_limit)
                return
        if member.flags:
            self.members.append(member)

    def _read_manifests(self, folder: PurePath) -> None:
        for file in self.root.files(folder, *SUFFIXES):
            pod = self.root.mapping(file)
            try:
                for container in containers_of(pod):
                    mounts = host_mounts(pod, container)
                    limit = _memory_limit(pod, container)
                    self._read_container(
                        ProgramSettings(str(file), mounts=mounts, memory_limit=limit), container
                    )
            except (AttributeError, LookupError, TypeError):
                self.root.problems.append(f"{self.root.path(file)} is not a valid Pod")
            else:
                self.pods.append(pod)

    def _read_container(self, blank: ProgramSettings, container: Json) -> None:
        """Record the flags of a gateway, etcd or Kubernetes container. `blank` has its file and mounts."""
        words = command_line_of(container)
        variables = _variable_flags(literal_env_of(container))
        # `etcdmaint gateway run` forwards the nth URL of --listen to the nth of --endpoints.
        if {"gateway", "run"} <= set(words):
            urls = (parse_flags(words).get(f, "").split(",") for f in ("--listen", "--endpoints"))
            self._gateways.update(zip(*urls, strict=False))
        elif (flags := program_flags(container, "etcd")) is not None:
            # A script may set more than can be seen.
            direct = bool(words) and PurePath(words[0]).name == "etcd"
            self._add_member(replace(blank, flags=variables | flags, has_all_flags=direct))
        elif (flags := program_flags(container, "etcd-manager")) is not None:
            # kOps: it starts etcd on this port, and passes its ETCD_ variables on.
            url = re.sub(r"//[^:]+", "//127.0.0.1", flags.get("--client-urls", ""))
            self._add_member(replace(blank, flags={"--listen-client-urls": url} | variables))
        for name in _KUBERNETES:
            if (flags := program_flags(container, name)) is not None:
                self._programs.setdefault(name, replace(blank, flags=flags, has_all_flags=True))

    def _process(self, program: str) -> ProgramSettings:
        """Read the flags of a running program, through its PID file and /proc."""
        pid = self.root.text(f"{self.profile.pid_file_dir}/{program}.pid").strip()
        file = f"/proc/{pid}/cmdline"
        words = os.fsdecode(self.root.data(file)).split("\0") if pid.isdecimal() else [""]
        # The number may be another program's by now.
        return (
            ProgramSettings(file, parse_flags(words))
            if PurePath(words[0]).name == program
            else ProgramSettings()
        )

    def _server_config(self, first: str) -> dict[str, Any]:
        """Merge config.yaml and its drop-in files: a later value replaces, and `key+` appends."""
        merged: dict[str, Any] = {}
        for file in config_files(self.root, first) if first else ():
            for key, value in self.root.mapping(file).items():
                name = str(key).removesuffix("+")
                merged[name] = value if name == key else _list(merged.get(name)) + _list(value)
        return merged


def config_file_flags(root: HostRoot, file: PurePath) -> dict[str, str]:
    """Read the file of etcd's --config-file as flags; empty if that fails."""
    content = root.mapping(file)
    content |= nested_mapping(content, "client-transport-security")
    return {f"--{k}": _text(v) for k, v in content.items() if isinstance(v, str | int | float)}


def _server_flags(server: Mapping[str, Any], program: str) -> dict[str, str]:
    """Return the flags that config.yaml of k3s or RKE2 gives one Kubernetes program."""
    flags = {}
    # Any other datastore is an SQL database, whose address has a password in it.
    if (servers := str(server.get("datastore-endpoint"))).startswith(("http://", "https://")):
        flags["--etcd-servers"] = servers
        for name in ("cafile", "certfile", "keyfile"):
            flags[f"--etcd-{name}"] = str(server.get(f"datastore-{name}") or "")
    given = _list(server.get(f"{program}-arg"))
    return flags | parse_flags([f"--{str(each).lstrip('-')}" for each in given])


def _variable_flags(variables: Mapping[str, str]) -> dict[str, str]:
    """Turn ETCD_NAME into --name, and ETCDCTL_KEY into --etcdctl-key."""
    return {
        "--" + name.removeprefix("ETCD_").lower().replace("_", "-"): value
        for name, value in variables.items()
        if name.startswith(("ETCD_", "ETCDCTL_")) and value
    }


def _memory_limit(pod: Json, container: Json) -> int | None:
    """Return the smaller of the container's and the Pod's memory limit, or None if neither has one."""
    limits = (
        nested_mapping(each, "resources", "limits").get("memory")
        for each in (container, pod["spec"])
    )
    return min(filter(None, map(size_or_none, limits)), default=None)


def _text(value: str | float) -> str:
    return f"{value:.0f}" if isinstance(value, float) else str(value)


def _list(value: object) -> list[Any]:
    return value if isinstance(value, list) else [value] if value else []
