"""Edits the StorageCompressionConfiguration that controls the gateways, and waits until they apply it.

Only the operator writes the policy to etcd, after it has checked the object.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

import click

from etcdmaint.cli import console
from etcdmaint.cli.options import ObjectName, Parsed
from etcdmaint.cli.resource_names import resource_named
from etcdmaint.compression.resources import BUILT_IN, named
from etcdmaint.host.static_pods import MANIFESTS, read_pods

if TYPE_CHECKING:
    from etcdmaint.api.compression import StorageCompressionStatus
    from etcdmaint.api.names import Resource
    from etcdmaint.kube.client import Json, KubeApi

RESOURCE = Parsed("resource", resource_named)
CONNECTION: Final = ObjectName("kube-system", "kube-etcd")
"""What `etcdmaint connect` creates."""
GATEWAY_URL: Final = "https://127.0.0.1:2389"
"""As examples/gateway.yaml has it."""

_BUSY: Final = ("/events", "coordination.k8s.io/leases", "/pods", "/nodes")
"""Built-in resources that are written often and gain little: they stay connected to etcd directly."""
_POLL_SECONDS: Final = 0.5


class GatewayObject:
    """The StorageCompressionConfiguration of an EtcdConnection, by default of `etcdmaint connect`'s."""

    def __init__(self, api: KubeApi, connection: ObjectName | None) -> None:
        self._api = api
        self._connection = connection or CONNECTION
        self._cluster = {"kind": "EtcdConnection", "name": self._connection.name}

    async def find(self) -> Json | None:
        """The oldest for this EtcdConnection, which is the one that counts."""
        from etcdmaint.api.compression import COMPRESSIONS
        from etcdmaint.kube.client import NotFound

        try:
            objects = await self._api.list(COMPRESSIONS, self._connection.namespace)
        except NotFound:
            raise click.ClickException(
                f"this Kubernetes API has no kind {COMPRESSIONS.kind}: install the chart first, with "
                "--set features.storageCompression=true"
            ) from None
        mine = [each for each in objects if each["spec"].get("clusterRef") == self._cluster]
        return min(mine, key=lambda each: str(each["metadata"]["creationTimestamp"]), default=None)

    async def select(self, resource: str, min_size: str | None, *, compress: bool) -> Json:
        """Have gateways verify this resource too, and store it compressed or not; the object."""
        entry: Json = {"resources": [resource], "algorithm": "Deflate"}
        if min_size is not None:
            entry["minSize"] = min_size

        def change(spec: Json) -> None:
            _remove(spec, resource)
            # The first entry that matches counts.
            spec["resources"] = [entry, *(spec.get("resources") or [])]
            if compress:
                spec["gateway"]["compress"].append(resource)

        return await self._change(change)

    async def deselect(self, resource: str) -> Json:
        """Have gateways leave this resource as it is; the object."""
        return await self._change(lambda spec: _remove(spec, resource))

    async def _change(self, change: Callable[[Json], None]) -> Json:
        from etcdmaint.api.compression import COMPRESSIONS
        from etcdmaint.kube.client import Conflict

        while True:
            found = await self.find()
            obj = found or {
                "apiVersion": COMPRESSIONS.api_version,
                "kind": COMPRESSIONS.kind,
                "metadata": {"name": self._connection.name},
                "spec": {"clusterRef": self._cluster},
            }
            change(obj["spec"])
            write = self._api.create if found is None else self._api.replace
            try:
                return await write(COMPRESSIONS, self._connection.namespace, obj)
            except Conflict:
                # Another client has just written it: change the newest version then.
                if found is None and await self.find() is None:
                    raise click.ClickException(
                        f"the {COMPRESSIONS.kind} {self._connection} is for another etcd: rename it, or "
                        "set its spec.clusterRef"
                    ) from None

    async def wait(
        self,
        obj: Json,
        done: Callable[[StorageCompressionStatus], bool],
        tell_flags: Callable[[], None] | None = None,
    ) -> None:
        """Wait until the operator has seen this version and `done` holds for the status.

        Says each new reason why it does not, and once which flags API servers need. They restart to get them.
        """
        from etcdmaint.api.compression import COMPRESSIONS, StorageCompressionStatus

        told = ""
        async for found in self._newest(COMPRESSIONS, obj):
            reason, message = "", "the operator has not seen the change yet"
            status = StorageCompressionStatus.of(found or {})
            if found is None:
                message = "the Kubernetes API does not answer"
            elif (status.observed_generation or 0) >= obj["metadata"]["generation"]:
                if done(status):
                    return
                condition = condition_of(status)
                reason, message = str(condition.get("reason")), str(condition.get("message"))
            if message != told:
                told = message
                console.print_note(f"waiting: {message}")
            if tell_flags and reason in ("NoGateway", "NotThroughGateways"):
                tell_flags()
                tell_flags = None

    async def defragment(self) -> str:
        """Have the operator defragment every member; how that ended."""
        from etcdmaint.api.defrag import ETCD_DEFRAGS

        run = {
            "apiVersion": ETCD_DEFRAGS.api_version,
            "kind": ETCD_DEFRAGS.kind,
            "metadata": {"generateName": "after-compression-"},
            "spec": {"clusterRef": self._cluster, "rule": {"all": True}},
        }
        made = await self._api.create(ETCD_DEFRAGS, self._connection.namespace, run)
        name = made["metadata"]["name"]
        console.print_note(f"waiting: EtcdDefrag {self._connection.namespace}/{name}")
        async for found in self._newest(ETCD_DEFRAGS, made):
            phase = ((found or {}).get("status") or {}).get("phase")
            if phase in ("Complete", "Failed"):
                return f"EtcdDefrag {name}: {phase}"
        return ""

    async def _newest(self, kind: Resource, obj: Json) -> AsyncIterator[Json | None]:
        """The object again and again, as it is then; None while the Kubernetes API does not answer."""
        from etcdmaint.kube.client import Unavailable

        metadata = obj["metadata"]
        while True:
            try:
                yield await self._api.get(kind, metadata["namespace"], metadata["name"])
            except Unavailable:
                yield None
            await asyncio.sleep(_POLL_SECONDS)


def condition_of(status: StorageCompressionStatus) -> Mapping[str, Any]:
    """The condition Converged, or else the one that says why there is none."""
    from etcdmaint.api.conditions import find_condition

    found = find_condition(status.conditions, "Converged")
    return found or find_condition(status.conditions, "Ready") or {}


def is_converged(status: StorageCompressionStatus) -> bool:
    """Whether gateways do what the policy says."""
    condition = condition_of(status)
    return condition.get("type") == "Converged" and condition.get("status") == "True"


def _remove(spec: Json, resource: str) -> None:
    """Take a resource out of every entry, and entries that are empty then; gateways stay in use."""
    kept = []
    for entry in spec.get("resources") or []:
        names = [name for name in entry["resources"] if name != resource]
        if names:
            kept.append({**entry, "resources": names})
    spec["resources"] = kept
    compress = (spec.get("gateway") or {}).get("compress") or []
    spec["gateway"] = {"compress": [name for name in compress if name != resource]}


def api_server_flags(
    resource: tuple[str, str], gateway: str, present: Mapping[str, str]
) -> list[str]:
    """The flags by which an API server reads this resource through the gateway, merged with its `present` ones.

    --etcd-servers-overrides takes built-in resources only. A custom resource therefore needs --etcd-servers,
    which connects every resource but _BUSY to the gateway.
    """
    servers = present.get("--etcd-servers", "https://127.0.0.1:2379")
    overrides = dict(
        each.split("#", 1)
        for each in present.get("--etcd-servers-overrides", "").split(",")
        if "#" in each
    )
    group, plural = resource
    if BUILT_IN.get(plural) == resource:
        overrides[f"{group}/{plural}"] = gateway
    else:
        if servers != gateway:
            overrides = {**dict.fromkeys(_BUSY, servers.replace(",", ";")), **overrides}
        servers = gateway
    joined = ",".join(f"{name}#{url}" for name, url in overrides.items())
    return [f"--etcd-servers={servers}", f"--etcd-servers-overrides={joined}"]


def print_flags(resource: tuple[str, str], gateway: str) -> None:
    """Say what to set on each API server, by what the one of this host has now."""
    present: dict[str, str] = {}
    for pod in read_pods(MANIFESTS):
        for container in (pod.get("spec") or {}).get("containers") or ():
            words = [*(container.get("command") or ()), *(container.get("args") or ())]
            if words and str(words[0]).endswith("kube-apiserver"):
                present = dict(str(word).split("=", 1) for word in words if "=" in str(word))
    if not present:
        # Wrong flags would lead API servers past the gateways.
        console.print_line(
            f"The flags of kube-apiserver cannot be read in {MANIFESTS}: run this as root on a control-plane "
            "host, and it prints those that API servers need."
        )
        return
    console.print_line(
        f"Every API server has to read {named(*resource)} through a gateway. On each of their hosts:"
    )
    console.print_line(f"1. start the gateway: examples/gateway.yaml, in {MANIFESTS}")
    console.print_line(
        f"2. in {MANIFESTS / 'kube-apiserver.yaml'}, replace --etcd-servers and --etcd-servers-overrides by "
        "these, and wait until the API server is ready before you go on to the next host:"
    )
    for flag in api_server_flags(resource, gateway, present):
        console.print_line(f"- {flag}")
    console.print_line(
        "3. set them in the ConfigMap kube-system/kubeadm-config too, under apiServer.extraArgs: otherwise the "
        "next `kubeadm upgrade` removes them"
    )
