"""Works out the spec of the StorageCompressionConfiguration for `compression enable` and `disable`."""

from etcdmaint.compression.policy import entries_with, entries_without
from etcdmaint.errors import CommandFailed
from etcdmaint.keyspace import resource_display_name
from etcdmaint.kube.api_servers.gateway_routes import served_resource
from etcdmaint.kube.client import Json, KubeApi
from etcdmaint.rollout.by_command.control_plane import render_policy_file
from etcdmaint.rollout.servers.fleet import ApiServerSet


def refuse_undescribed_policy(existing: Json | None, api_servers: ApiServerSet) -> None:
    """Raise if an API server has loaded a policy file, but no object says what is in it."""
    if existing is None and any(
        each.loaded_policy and each.loaded_policy.hash for each in api_servers.servers
    ):
        raise CommandFailed(
            "the API servers have a compression file that no StorageCompressionConfiguration "
            "describes, and a new policy would stop compressing all else: first apply an object "
            "with the entries of that file (examples/storagecompressionconfiguration.yaml)"
        )


async def spec_with(
    api: KubeApi, old_spec: Json, resources: tuple[tuple[str, str], ...], min_size: str | None
) -> Json:
    """Return a spec that migrates, and compresses these resources too.

    Raises CommandFailed for a resource that is not served.
    """
    spec = {**old_spec, "migration": {"enabled": True}}
    for group, plural in resources:
        name = resource_display_name(group, plural)
        if await served_resource(api, group, plural) is None:
            raise CommandFailed(f"the API server serves no {name}")
        if min_size or not _compresses(spec, group, plural):
            spec["resources"] = entries_with(spec.get("resources") or (), name, "Deflate", min_size)
    return spec


def refuse_if_gateways_compress(spec: Json, api_servers: ApiServerSet) -> None:
    """Raise if gateways, the proxies in front of etcd, compress instead of the API servers.

    A manifest may keep spec.gateway after API servers have taken over. So this refuses only if none of them has
    loaded a policy file.
    """
    if spec.get("gateway", {}).get("compress") and not api_servers.loaded_policy_hashes:
        raise CommandFailed("gateways compress in this cluster: use `etcdmaint gateway disable`")


async def spec_without(
    api: KubeApi, old_spec: Json, resources: tuple[tuple[str, str], ...]
) -> Json:
    """Return a spec that migrates, has no gateway, and no longer compresses these resources, or any if none.

    Raises CommandFailed for a resource that is neither compressed nor served.
    """
    spec = {**old_spec, "migration": {"enabled": True}}
    spec.pop("gateway", None)
    spec["resources"] = spec.get("resources", []) if resources else []
    for group, plural in resources:
        name = resource_display_name(group, plural)
        if (
            not _compresses(spec, group, plural)
            and await served_resource(api, group, plural) is None
        ):
            raise CommandFailed(
                f"the policy does not compress {name}, and the API server does not serve it"
            )
        spec["resources"] = entries_without(spec["resources"], name)
        if _compresses(spec, group, plural):
            # A wildcard still selects the resource, so it needs an entry of its own that excludes it.
            spec["resources"] = entries_with(spec["resources"], name, algorithm="None")
    return spec


def _compresses(spec: Json, group: str, plural: str) -> bool:
    """Whether API servers would compress a resource under this spec. Raises if the spec is not valid."""
    return render_policy_file(spec).policy.rule_for(group, plural).compresses
