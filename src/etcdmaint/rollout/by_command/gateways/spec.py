"""Reads and changes what the spec of a StorageCompressionConfiguration tells gateways. Does no I/O.

A gateway is a proxy between an API server and etcd that compresses values. Two lists control it:

    resources: [{resources: [pods, configmaps], algorithm: Deflate}]
    gateway: {compress: [pods]}

The first list has entries that select resources. Gateways compress, decompress and compare the
values of a selected resource as a test. Only those in the second list, here Pods, are also stored
compressed. An edit has to keep the two lists consistent, and leave other resources alone.
"""

from etcdmaint.compression.policy import Entry, entries_without
lazy from etcdmaint.compression.gateway_policy import GatewayPolicy
lazy from etcdmaint.kube.client import Json
lazy from etcdmaint.storage.frames.gateway_keys import stored_resource


def selected_resources(obj: Json | None) -> list[str]:
    """Return the names of the resources that the object selects for gateways, without wildcards."""
    if not obj or "gateway" not in obj["spec"]:
        return []
    entries = obj["spec"].get("resources") or ()
    names = (name for each in entries if each["algorithm"] != "None" for name in each["resources"])
    return [name for name in names if "*" not in name]


def compressed_resources(obj: Json | None) -> list[str]:
    """Return the names of the resources that the object has gateways compress."""
    return list((obj["spec"].get("gateway") or {}).get("compress") or ()) if obj else []


def select_resource(spec: Json, resource: str, *, min_size: str | None, compress: bool) -> None:
    """Select a resource. Its other settings stay, and so does its minSize unless one is given."""
    entry = _entry_of(spec, resource) or {}
    if entry.get("algorithm") != "Deflate":
        entry = {"algorithm": "Deflate"}
    if min_size is not None:
        entry = {**entry, "minSize": min_size}
    _set_resource(spec, resource, entry, compress=compress)


def restore_resource(spec: Json, resource: str, *, earlier_spec: Json) -> None:
    """Give a resource the settings that it has in `earlier_spec`."""
    was_compressed = resource in compressed_resources({"spec": earlier_spec})
    _set_resource(spec, resource, _entry_of(earlier_spec, resource), compress=was_compressed)


def remove_resource(spec: Json, resource: str) -> None:
    """Take a resource out of both lists, and drop entries that are empty then. spec.gateway stays."""
    _set_resource(spec, resource, entry=None, compress=False)


def copy_policy_into_spec(spec: Json, in_etcd: GatewayPolicy | None) -> None:
    """If the spec has no `gateway`, add the resources that the policy in etcd compresses.

    The operator copies the spec into etcd, where gateways read it as their policy. That copy stays
    when the object or its spec.gateway is deleted. An edit that adds spec.gateway again replaces
    it, and would so stop the compression of every resource that the edit does not name.
    """
    if "gateway" in spec or in_etcd is None:
        return
    for name in in_etcd.compressed_or_paused:
        entry = _entry_of(spec, name) or {}
        if entry.get("algorithm") != "Deflate":
            min_size = in_etcd.policy.rule_for(*stored_resource(name)).min_size
            entry = {"algorithm": "Deflate", "minSize": min_size}
        _set_resource(spec, name, entry, compress=True)


def _entry_of(spec: Json, resource: str) -> Entry | None:
    """Return the first entry of `spec.resources` that names this resource."""
    entries = spec.get("resources") or ()
    # An entry names the resource if removing the resource changes it.
    return next((each for each in entries if entries_without([each], resource) != [each]), None)


def _set_resource(spec: Json, resource: str, entry: Entry | None, *, compress: bool) -> None:
    """Give a resource the settings of `entry`, or none, and add it to or remove it from `gateway.compress`.

    A list that already has the resource as wanted is left as it is, so that it keeps its order.
    """
    if entry is None:
        spec["resources"] = entries_without(spec.get("resources") or (), resource)
    elif _entry_of(spec, resource) != entry or resource not in entry["resources"]:
        other_entries = entries_without(spec.get("resources") or (), resource)
        spec["resources"] = [{**entry, "resources": [resource]}, *other_entries]

    compressed = compressed_resources({"spec": spec})
    if not compress:
        spec["gateway"] = {"compress": [name for name in compressed if name != resource]}
    elif resource not in compressed:
        spec["gateway"] = {"compress": [*compressed, resource]}
