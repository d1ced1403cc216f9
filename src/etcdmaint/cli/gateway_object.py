"""Edits the StorageCompressionConfiguration that controls the gateways, and waits until they apply it.

Only the operator writes the policy to etcd, after it has checked the object.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

import click

from etcdmaint.cli import console
from etcdmaint.cli.compression_object import CONNECTION as CONNECTION
from etcdmaint.cli.compression_object import CompressionObject
from etcdmaint.compression.policy_edit import with_entry, without
from etcdmaint.compression.resources import BUILT_IN, named
from etcdmaint.host.static_pods import MANIFESTS, read_pods

if TYPE_CHECKING:
    from etcdmaint.api.compression import StorageCompressionStatus
    from etcdmaint.kube.client import Json

GATEWAY_URL: Final = "https://127.0.0.1:2389"
"""As examples/gateway.yaml has it."""

_BUSY: Final = ("/events", "coordination.k8s.io/leases", "/pods", "/nodes")
"""Built-in resources that are written often and gain little: they stay connected to etcd directly."""


class GatewayObject(CompressionObject):
    """The StorageCompressionConfiguration, as far as it controls gateways."""

    async def select(self, resource: str, min_size: str | None, *, compress: bool) -> Json:
        """Have gateways verify this resource too, and store it compressed or not; the object."""

        def change(spec: Json) -> None:
            _remove(spec, resource)
            spec["resources"] = with_entry(spec["resources"], resource, "Deflate", min_size)
            if compress:
                spec["gateway"]["compress"].append(resource)

        return await self._change(change)

    async def deselect(self, resource: str) -> Json:
        """Have gateways leave this resource as it is; the object."""
        return await self._change(lambda spec: _remove(spec, resource))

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
        async for found in self.newest(COMPRESSIONS, obj):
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
    if (
        (spec.get("migration") or {}).get("enabled")
        and "gateway" not in spec
        and spec.get("resources")
    ):
        raise click.ClickException(
            "the API servers of this cluster compress by themselves: use `etcdmaint compression`"
        )
    spec.pop("migration", None)
    spec["resources"] = without(spec.get("resources") or (), resource)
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
