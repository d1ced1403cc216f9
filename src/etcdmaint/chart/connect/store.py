"""Writes the Secrets, EtcdConnections and EtcdDefragPolicies of `etcdmaint connect` to the Kubernetes API.

`connect` is run again and again: by a person, by the Helm chart, and by a CronJob that renews the
certificates. Meanwhile the user may have edited the objects, and another host may have stored a newer
certificate. So this module updates the objects without undoing either.
"""

import base64
from collections.abc import Collection
from datetime import datetime
from functools import partial

from cryptography import x509

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES
from etcdmaint.api.raw_objects import nested_mapping
from etcdmaint.chart.fields import field_managers, flatten, nest
from etcdmaint.chart.writes import KINDS, read_live_object, retry_on_conflict
from etcdmaint.errors import CommandFailed
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.kube.client import Json, KubeApi, NotFound
from etcdmaint.kube.resources import FIELD_MANAGER
from etcdmaint.quantities import parse_bytes

_PRESERVED_FIELDS = (
    "maxTurn",
    "quotaProtection",
    "compaction",
    "controlPlane",
    "metricsPort",
    "quotaBackendBytes",
)
"""If an existing EtcdConnection has one of these fields, it keeps its value unless a flag sets another."""


async def require_crd(api: KubeApi) -> None:
    """Raise CommandFailed unless the API server has the kind EtcdConnection."""
    try:
        await api.schema(ETCD_CONNECTIONS)
    except NotFound:
        raise CommandFailed(
            f"this Kubernetes API has no kind {ETCD_CONNECTIONS.kind}: install the chart first"
        ) from None


async def create_or_update(
    api: KubeApi, reporter: Reporter, wanted: Json, *, given: Collection[str] = ()
) -> tuple[Json, bool]:
    """Create or update an object, and print the outcome. Return the object, and whether it is new.

    An existing EtcdDefragPolicy stays as it is. `given` names the fields of an EtcdConnection's spec that
    the user has set by flags, and that therefore replace the existing values.
    """
    resource = KINDS[wanted["kind"]]
    before = await read_live_object(api, wanted)
    if before and resource is DEFRAG_POLICIES:
        _print_outcome(reporter, wanted, "left as it is")
        return before, False
    if before and resource is ETCD_CONNECTIONS:
        wanted = {**wanted, "spec": _spec_for_update(wanted["spec"], existing=before, given=given)}
    after = await api.apply(resource, wanted["metadata"]["namespace"], wanted)
    _print_outcome(reporter, wanted, _difference(before, after) if before else "created")
    return after, not before


def _spec_for_update(wanted_spec: Json, *, existing: Json, given: Collection[str]) -> Json:
    """Return the spec to send by server-side apply to an EtcdConnection that exists already."""
    # `maxTurn` and `controlPlane.enforce` make the operator refuse long defragmentations. Only a new
    # connection gets them, so that running `connect` again does not change what the operator does.
    spec = {name: value for name, value in wanted_spec.items() if name != "maxTurn"}
    if "controlPlane" in spec:
        spec["controlPlane"] = {"renewDeadline": spec["controlPlane"]["renewDeadline"]}

    preserved = {
        name: value
        for name, value in existing["spec"].items()
        if name in _PRESERVED_FIELDS and name not in given
    }
    updated = {name: value for name, value in spec.items() if name not in preserved}
    # How a value is preserved depends on who owns it. If only we do, it must be sent again, because
    # server-side apply removes a field that its last owner leaves out. If another field manager does, it must
    # be left out, or we would share it, and that manager could neither change nor remove it.
    owned_only_by_us = {
        path: value
        for path, value in flatten(preserved).items()
        if field_managers(existing, path) == {FIELD_MANAGER}
    }
    return updated | nest(owned_only_by_us)


async def renew_secrets(
    api: KubeApi, reporter: Reporter, existing: Json, secrets: list[Json]
) -> None:
    """Update those of the `secrets` that the `existing` EtcdConnection uses.

    The CA's Secret must come before the client's, because a new CA forces a new client certificate.
    """
    references = ("caSecretRef", "clientCertSecretRef")
    used_names = {nested_mapping(existing, "spec", "tls", each).get("name") for each in references}
    ca_has_changed = False
    for secret in secrets:
        if secret["metadata"]["name"] in used_names:
            renew = partial(_renew_secret, api, reporter, secret, even_if_older=ca_has_changed)
            ca_has_changed = await retry_on_conflict(renew)
        else:
            _print_outcome(reporter, secret, "is not used by the EtcdConnection, and not written")


async def _renew_secret(
    api: KubeApi, reporter: Reporter, secret: Json, *, even_if_older: bool
) -> bool:
    """Write a Secret with this host's files, and return whether that has changed its `ca.crt`.

    The hosts' certificates are renewed one by one, and the CronJob's Pods run on several hosts. So this
    host's client certificate may be older than the stored one, which then stays, unless `even_if_older`.
    """
    stored = await read_live_object(api, secret)
    stored_data = nested_mapping(stored, "data")
    stored_expiry = _expiry(stored_data.get("tls.crt", ""))
    host_expiry = _expiry(secret["data"].get("tls.crt", ""))
    if stored_expiry and host_expiry and host_expiry < stored_expiry and not even_if_older:
        _print_outcome(
            reporter, secret, "left as it is: it expires later than the certificate of this host"
        )
        return False
    metadata = dict(secret["metadata"])
    if stored_expiry:
        # If another Pod stores a later certificate meanwhile, this causes a conflict and a new comparison.
        metadata["resourceVersion"] = stored["metadata"]["resourceVersion"]
    await create_or_update(api, reporter, {**secret, "metadata": metadata})
    return bool(stored_data.get("ca.crt") != secret["data"].get("ca.crt"))


def warn_of_other_quota(reporter: Reporter, existing: Json, quota: int | None) -> None:
    """Say so if the host's etcd is configured with another quota than the connection states."""
    stated = existing["spec"].get("quotaBackendBytes")
    if stated and quota and parse_bytes(str(stated), "spec.quotaBackendBytes") != quota:
        reporter.print_note(
            f"warning: {existing['metadata']['name']}: spec.quotaBackendBytes is {stated}, but etcd on "
            f"this host is configured with {quota}: correct the field, or restart etcd"
        )


def _expiry(encoded: str) -> datetime | None:
    """Return when a base64-encoded PEM certificate expires, or None if it cannot be parsed."""
    try:
        return x509.load_pem_x509_certificate(base64.b64decode(encoded)).not_valid_after_utc
    except ValueError:
        return None


def _print_outcome(reporter: Reporter, obj: Json, what: str) -> None:
    metadata = obj["metadata"]
    reporter.print_line(f"{obj['kind']} {metadata['namespace']}/{metadata['name']} {what}")


def _difference(before: Json, after: Json) -> str:
    """Name the fields that have changed, without their values."""
    part = "data" if "data" in after else "spec"
    old = before.get(part) or {}
    new = after[part]
    changed = [name for name in sorted({*old, *new}) if old.get(name) != new.get(name)]
    return f"changed: {', '.join(changed)}" if changed else "unchanged"
