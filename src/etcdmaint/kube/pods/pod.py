"""Reads etcd's settings from a Pod, and follows their paths to what is mounted there.

It reads flags and variables, and no configuration file.
"""

from __future__ import annotations

import posixpath
import re
from dataclasses import dataclass, field
from pathlib import PurePosixPath

from etcdmaint.api.containers import Json, containers_of, program_flags
from etcdmaint.api.objects import nested_mapping
from etcdmaint.etcd.endpoint import DEFAULT_PORT, Endpoint
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.pods.reader import KeyRef, NamespaceReader
from etcdmaint.kube.resources import CONFIG_MAPS, SECRETS

_SOURCES = (("secret", SECRETS), ("configMap", CONFIG_MAPS))
# The kubelet expands `$(NAME)`, and `$$` to `$`. A shell expands `${NAME}` and `$NAME`.
_KUBELETS_VARIABLE = re.compile(r"\$\(([\w.-]+)\)|\$(\$)")
_SHELLS_VARIABLE = re.compile(r"\$\{(\w+)\}|\$(\w+)")
# The host may be a variable that only the running container knows.
_URL = re.compile(r"(https?)://\[?([^,\s]*?)\]?:(\d{1,5})/?(?=[,;\s]|$)")


def etcd_container(pod: Json) -> Json:
    """Return the container that runs etcd, by its name, port, command or image; empty if none does."""

    def signs(container: Json) -> tuple[bool, ...]:
        return (
            container.get("name") == "etcd",
            any(each.get("containerPort") == DEFAULT_PORT for each in container.get("ports") or ()),
            program_flags(container, "etcd") is not None,
            bool(re.search(r"(^|/)etcd([:@][^/]*)?$", container.get("image", ""))),
        )

    return max((each for each in containers_of(pod) if any(signs(each))), key=signs, default={})


@dataclass(slots=True, repr=False)
class EtcdPod:
    """An etcd Pod, with the settings that its environment variables and flags give etcd.

    `obj` is the Pod itself. `settings` is keyed by etcd's flag names, without the leading dashes.
    `variable_sources` gives the Secret or ConfigMap key that a variable comes from. `unread_settings_reasons`
    has the reasons why settings may be missing.
    """

    obj: Json
    variables: dict[str, str] = field(default_factory=dict)
    variable_sources: dict[str, KeyRef] = field(default_factory=dict)
    settings: dict[str, str] = field(default_factory=dict)
    unread_settings_reasons: list[str] = field(default_factory=list)

    @property
    def name(self) -> str:
        """The Pod's name."""
        return str(self.obj["metadata"]["name"])

    @property
    def dns_name(self) -> str:
        """Its name behind the StatefulSet's headless Service; "" without one."""
        service = self.obj["spec"].get("subdomain")
        return f"{self.name}.{service}.{self.obj['metadata']['namespace']}.svc" if service else ""

    @property
    def forwardable_endpoint(self) -> Endpoint | None:
        """Where etcd listens for a forwarded connection; None if not on the loopback address."""
        if urls := self.urls("listen-client-urls"):
            # Prefer a URL that listens on all addresses, and then one with TLS.
            urls.sort(key=lambda each: (not each.is_unspecified, not each.secure))
            # A host that is empty or has an unexpanded variable may be local, so it is tried too.
            return next((each for each in urls if each.is_local or "$" in (each.host or "$")), None)
        ports = etcd_container(self.obj).get("ports") or ()
        named = (each["containerPort"] for each in ports if "client" in each.get("name", ""))
        return Endpoint("localhost", next(named, DEFAULT_PORT), "cert-file" in self.settings)

    def urls(self, setting: str) -> list[Endpoint]:
        """Return the URLs of a setting."""
        matches = _URL.findall(self.settings.get(setting, ""))
        return [Endpoint(host, int(port), scheme == "https") for scheme, host, port in matches]

    def is_on(self, setting: str) -> bool:
        """Whether a switch is set."""
        return self.settings.get(setting, "false").lower() not in ("0", "f", "false")

    def volume_and_subpath(self, path: str) -> tuple[Json, str]:
        """Return the volume that holds a path, and the path within it; empty if none does."""
        container = etcd_container(self.obj)
        file = PurePosixPath(
            posixpath.normpath(posixpath.join(container.get("workingDir", ""), path))
        )
        mounts = [
            m for m in container.get("volumeMounts") or () if file.is_relative_to(m["mountPath"])
        ]
        if not (path and mounts):
            return {}, ""
        mount = max(mounts, key=lambda each: len(PurePosixPath(each["mountPath"]).parts))
        below = mount.get("subPath") or self._expand(mount.get("subPathExpr", ""))
        volumes = {each["name"]: each for each in self.obj["spec"].get("volumes") or ()}
        return volumes.get(mount["name"], {}), str(below / file.relative_to(mount["mountPath"]))

    async def key_mounted_at(self, reader: NamespaceReader, path: str) -> KeyRef | None:
        """Return the key of a Secret or a ConfigMap that would be mounted at a path."""
        volume, inner = self.volume_and_subpath(path)
        refs = []
        for source in nested_mapping(volume, "projected").get("sources") or (volume,):
            for kind, resource in _SOURCES:
                if reference := nested_mapping(source, kind):
                    keys = {
                        posixpath.normpath(i["path"]): i["key"]
                        for i in reference.get("items") or ()
                    }
                    # With `items`, only the listed keys are mounted, at their paths. Otherwise a file's name is
                    # its key.
                    if key := keys.get(inner) if keys else inner:
                        refs.append(
                            KeyRef(
                                resource,
                                reference.get("secretName") or reference["name"],
                                key,
                                bool(reference.get("optional")),
                            )
                        )
        # In a projected volume, a later source replaces the files of an earlier one. Take the last that has the
        # key.
        while refs[1:] and refs[-1].key not in await reader.data(refs[-1].resource, refs[-1].name):
            refs.pop()
        return refs[-1] if refs else None

    @classmethod
    async def read(cls, reader: NamespaceReader, obj: Json) -> EtcdPod:
        """Read etcd's settings from envFrom, env and the flags. Later ones win. Raises KubeError."""
        pod = cls(obj)
        container = etcd_container(obj)
        pod.variables["HOSTNAME"] = pod.name
        for entry in (*(container.get("envFrom") or ()), *(container.get("env") or ())):
            try:
                # Only an entry of `env` has a name.
                await (pod._add_env if "name" in entry else pod._add_env_from)(reader, entry)
            except Forbidden as error:
                pod.unread_settings_reasons.append(str(error))
        for name, value in pod.variables.items():
            if name.startswith("ETCD_") and value:
                pod.settings[name.removeprefix("ETCD_").lower().replace("_", "-")] = value
        env = [{"name": name, "value": value} for name, value in pod.variables.items()]
        flags = program_flags({**container, "name": "etcd", "env": env}, "etcd") or {}
        pod.settings |= {flag[2:]: pod._expand(v, _SHELLS_VARIABLE) for flag, v in flags.items()}
        if pod.settings.get("config-file"):  # etcd then ignores all others
            pod.settings = {}
            pod.unread_settings_reasons.append("etcd has a configuration file")
        return pod

    async def _add_env_from(self, reader: NamespaceReader, entry: Json) -> None:
        """Add a variable for each key of the Secret or ConfigMap in one `envFrom` entry."""
        for kind, resource in _SOURCES:
            if source := nested_mapping(entry, f"{kind}Ref").get("name"):
                for key, value in (await reader.data(resource, source)).items():
                    name = entry.get("prefix", "") + key
                    self.variables[name] = value.decode(errors="replace")
                    self.variable_sources[name] = KeyRef(resource, source, key)

    async def _add_env(self, reader: NamespaceReader, entry: Json) -> None:
        """Add the variable of one `env` entry, which replaces an earlier one of its name."""
        name = entry["name"]
        source = nested_mapping(entry, "valueFrom")
        value = None if source else self._expand(entry.get("value") or "")
        self.variable_sources.pop(name, None)
        self.variables.pop(name, None)
        # A value that is only `$(OTHER)` has the origin of that variable.
        alias = _KUBELETS_VARIABLE.fullmatch(entry.get("value") or "")
        if alias and alias[1] in self.variable_sources:
            self.variable_sources[name] = self.variable_sources[alias[1]]
        elif ref := source.get("secretKeyRef"):  # It is read only if it is needed.
            self.variable_sources[name] = KeyRef(
                SECRETS, ref["name"], ref["key"], bool(ref.get("optional"))
            )
        elif ref := source.get("configMapKeyRef"):
            value = (await reader.data(CONFIG_MAPS, ref["name"])).get(ref["key"], b"").decode()
        elif ref := source.get("fieldRef"):
            # A path is like `metadata.name` or `metadata.labels['app']`.
            path, _, key = ref["fieldPath"].removesuffix("']").partition("['")
            *parts, last = filter(None, (*path.split("."), key))
            value = nested_mapping(self.obj, *parts).get(last)
        if isinstance(value, str):
            self.variables[name] = value

    def _expand(self, text: str, form: re.Pattern[str] = _KUBELETS_VARIABLE) -> str:
        """Replace the references to known variables in a text, and leave the others as they are."""
        values = {**self.variables, "$": "$"}
        return form.sub(lambda match: values.get(match[1] or match[2], match[0]), text)
