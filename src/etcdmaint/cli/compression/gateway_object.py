"""Edits the StorageCompressionConfiguration that controls the gateways, and waits until they apply it.

Only the operator writes the policy to etcd, after it has checked the object.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import click

from etcdmaint.cli import console
from etcdmaint.cli.compression.gateway_flags import GATEWAY_URL as GATEWAY_URL
from etcdmaint.cli.compression.gateway_flags import api_server_flags as api_server_flags
from etcdmaint.cli.compression.gateway_flags import print_flags as print_flags
from etcdmaint.cli.compression.object import CONNECTION as CONNECTION
from etcdmaint.cli.compression.object import CompressionObject
from etcdmaint.compression.policy_edit import Entry, without

if TYPE_CHECKING:
    from etcdmaint.api.compression import StorageCompressionStatus
    from etcdmaint.kube.client import Json


class GatewayObject(CompressionObject):
    """The StorageCompressionConfiguration, as far as it controls gateways.

    A `resource` is one name, or several that change in one edit.
    """

    async def select(
        self, resource: str | Sequence[str], min_size: str | None, *, compress: bool
    ) -> Json:
        """Have gateways verify this resource too, and store it compressed or not; the object.

        Its other settings stay, and so does its minSize unless a new one is given.
        """

        def change(spec: Json, name: str) -> None:
            entry = _entry_of(spec, name) or {}
            if entry.get("algorithm") != "Deflate":
                entry = {"algorithm": "Deflate"}
            if min_size is not None:
                entry = {**entry, "minSize": min_size}
            _set(spec, name, entry, compress=compress)

        return await self._edit(resource, change)

    async def restore(self, resource: str | Sequence[str], before: Json | None) -> Json:
        """Undo `select`: give this resource the settings that it had in the object `before`."""

        def change(spec: Json, name: str) -> None:
            entry = _entry_of(before["spec"], name) if before else None
            _set(spec, name, entry, compress=name in compressed(before))

        return await self._edit(resource, change)

    async def deselect(self, resource: str | Sequence[str]) -> Json:
        """Have gateways leave this resource as it is; the object."""
        return await self._edit(resource, _remove)

    async def _edit(
        self, resource: str | Sequence[str], change: Callable[[Json, str], None]
    ) -> Json:
        """From Kubernetes 1.38 on, spec.migration without spec.gateway says that API servers compress."""
        from etcdmaint.rollout.policy import can_compress, read_version

        is_older = False
        if (found := await self.find()) and "migration" in found["spec"]:
            version = read_version(await self._api.server_version())
            is_older = version is not None and not can_compress(version)

        def checked(spec: Json) -> None:
            if "gateway" not in spec and not is_older:
                migration = spec.pop("migration", None) or {}
                if migration.get("enabled") and spec.get("resources"):
                    raise click.ClickException(
                        "the API servers of this cluster compress by themselves: use `etcdmaint compression`"
                    )
            for name in [resource] if isinstance(resource, str) else resource:
                change(spec, name)

        return await self._change(checked)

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
        from etcdmaint.kube._refused_probe import has_refusal, with_grant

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
                console.print_note(f"waiting: {with_grant(message)}")
            is_unproven = reason in ("NoGateway", "NotThroughGateways", "Encrypted")
            if tell_flags and is_unproven and not has_refusal(message):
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


def selected(obj: Json | None) -> list[str]:
    """The resources that an object has gateways verify or compress."""
    entries = obj["spec"].get("resources") or () if obj and "gateway" in obj["spec"] else ()
    names = (name for each in entries if each["algorithm"] != "None" for name in each["resources"])
    return [name for name in names if "*" not in name]


def compressed(obj: Json | None) -> list[str]:
    """The resources that an object has gateways compress."""
    return list((obj["spec"].get("gateway") or {}).get("compress") or ()) if obj else []


def _entry_of(spec: Json, resource: str) -> Entry | None:
    entries = spec.get("resources") or ()
    return next((each for each in entries if without([each], resource) != [each]), None)


def _set(spec: Json, resource: str, entry: Entry | None, *, compress: bool) -> None:
    """Give a resource the settings of this entry. What it has already keeps its place."""
    before = dict(spec)
    _remove(spec, resource)
    if entry is not None:
        own = [{**entry, "resources": [resource]}, *spec["resources"]]
        same = _entry_of(before, resource) == entry and resource in entry["resources"]
        spec["resources"] = before["resources"] if same else own
    if compress and resource in compressed({"spec": before}):
        spec["gateway"] = before["gateway"]
    elif compress:
        spec["gateway"]["compress"].append(resource)


def _remove(spec: Json, resource: str) -> None:
    """Take a resource out of every entry, and entries that are empty then; gateways stay in use."""
    spec["resources"] = without(spec.get("resources") or (), resource)
    compress = (spec.get("gateway") or {}).get("compress") or []
    spec["gateway"] = {"compress": [name for name in compress if name != resource]}
