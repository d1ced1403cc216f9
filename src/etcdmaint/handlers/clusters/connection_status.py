"""Builds an EtcdConnection's status from a measurement of its etcd, and decides whether to write it.

Each write of a status adds a revision to Kubernetes' etcd, which this operator is meant to keep small. So the
status is written only when more than its figures have changed, when a size has moved by much, or every ten
minutes. The exact figures are on /metrics.

`status_if_worth_writing` is the entry point. It builds the new status, compares it with the stored one, and
only for a write adds the history of sizes and the forecast of when etcd will be full.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

from etcdmaint.api.conditions import Condition, combine_into_ready, find_condition, set_conditions
from etcdmaint.api.custom_resources.connection import (
    ConnectionCondition,
    ConnectionHost,
    EtcdConnectionStatus,
    ForecastStatus,
    SizeSample,
)
from etcdmaint.api.fields import format_time
from etcdmaint.api.metadata import generation_of
from etcdmaint.api.raw_objects import nested_mapping
from etcdmaint.handlers.clusters.columns import NO_COLUMNS, status_columns
from etcdmaint.handlers.compaction.conditions import INTERVAL_TOO_SHORT
from etcdmaint.handlers.runtime.summary import KSTATUS_CONDITIONS
from etcdmaint.health.measurement import Measurement
from etcdmaint.health.room.size_trend import forecast_file, forecast_in_use, with_sample
from etcdmaint.kube.client import Json
from etcdmaint.kube.targets import fingerprints, host_status

_MAX_STATUS_AGE = timedelta(minutes=10)
# A size is worth a write once it has moved by a twentieth, or by 16 MiB.
_MOVED_DIVISOR = 20
_MOVED_BYTES = 16 << 20
_CERTIFICATE_WARNING = timedelta(days=30)


def status_if_worth_writing(
    obj: Json, measurement: Measurement, now: datetime, *, force: bool
) -> Json | None:
    """Return the object's whole new status, or None if it is not worth a write."""
    # Skip the size samples. They take longer to parse than all the rest, and only a write needs them.
    old = EtcdConnectionStatus.model_validate({**nested_mapping(obj, "status"), "sizes": []})
    new = _new_status(obj, old, measurement, now)
    # The fields for the columns of `kubectl get` follow from the rest, so they are not compared.
    old_without_columns = old.model_copy(update=NO_COLUMNS)
    if not (force or measurement.restored or _worth_writing(old_without_columns, new, now)):
        return None
    new = new.model_copy(update=status_columns(measurement.members, new.conditions))
    is_same_cluster = measurement.cluster_id in (None, old.cluster_id)
    if is_same_cluster and not measurement.restored:
        # Keep the size samples, except those from before a restore that no running leader has seen. Such a
        # sample has a revision below `earliest_revision`.
        sizes = EtcdConnectionStatus.from_object(obj).sizes
        kept_sizes = tuple(each for each in sizes if each.revision >= measurement.earliest_revision)
        new = new.model_copy(update={"sizes": kept_sizes})
    return _with_forecast(new, measurement, now).to_wire()


def _new_status(
    obj: Json, old: EtcdConnectionStatus, measurement: Measurement, now: datetime
) -> EtcdConnectionStatus:
    """Return the status for this measurement, with the stored values for what could not be measured."""
    generation = generation_of(obj)
    endpoints = tuple(nested_mapping(obj, "spec").get("endpoints") or ())
    has_same_endpoints = old.was_measured_through(endpoints, generation)
    # While etcd does not answer, the status keeps its members and hosts, unless the endpoints were edited.
    # Addresses that no longer lead to a member are dropped, because a new process would mistake another etcd
    # there for this one after a restore.
    outdated_endpoints = measurement.outdated_endpoints or ()
    remembered_members = tuple(
        each
        for each in old.members
        if has_same_endpoints and each.endpoint not in outdated_endpoints
    )
    hosts = measured_hosts(measurement)
    if not measurement.cluster_id and has_same_endpoints:
        hosts = old.hosts

    conditions = _measured_conditions(obj, measurement, now)
    outdated = _outdated_condition(obj, measurement, remembers_members=bool(remembered_members))
    if outdated is not None:
        conditions[ConnectionCondition.ENDPOINTS_OUTDATED] = outdated
    # Other stored conditions are dropped, except Reconciling and Stalled, which the controller's base sets.
    kept_conditions = [
        each for each in old.conditions if each.get("type") in (*conditions, *KSTATUS_CONDITIONS)
    ]

    # The fingerprint is what a later connection recognizes this cluster by.
    fingerprint = fingerprints.recorded_fingerprint(old)
    if measurement.fingerprint is not None:
        fingerprint = fingerprints.to_status(measurement.fingerprint, endpoints)
    return EtcdConnectionStatus(
        observed_generation=generation,
        cluster_id=measurement.cluster_id or old.cluster_id,
        observed_endpoints=endpoints,
        measured_at=now,
        client_certificate_expires=measurement.certificate_expires,
        members=measurement.members if measurement.cluster_id else remembered_members,
        hosts=tuple(host_status.with_age(each, now) for each in hosts),
        compaction=measurement.compaction,
        conditions=tuple(set_conditions(kept_conditions, conditions, generation, now)),
        absences=old.absences if measurement.absences is None else measurement.absences,
        flood=measurement.flood,
        fingerprint=fingerprint,
        # `_with_forecast` updates this before a write.
        forecast=old.forecast,
        # These are about quota protection, and are set elsewhere.
        protected=old.protected,
        incidents=old.incidents,
        brakes=old.brakes,
    )


def _measured_conditions(
    obj: Json, measurement: Measurement, now: datetime
) -> dict[ConnectionCondition, Condition]:
    """Return the conditions that follow from the measurement, except EndpointsOutdated."""
    checks = measurement.checks_passed
    checks = replace(checks, message=f"{checks.message} {measurement.unchecked}".rstrip())
    conditions = {
        ConnectionCondition.READY: _ready_condition(measurement),
        ConnectionCondition.REACHABLE: measurement.reachable,
        ConnectionCondition.HEALTHY: measurement.healthy,
        ConnectionCondition.CHECKS_PASSED: checks,
    }
    if measurement.compacting is not None:
        conditions[ConnectionCondition.COMPACTING] = measurement.compacting
    if (protected := measurement.protected) is not None:
        if protected.status and measurement.reads_fail:
            why = "Protection may be unable to act while etcd answers no linearizable read."
            protected = Condition(None, measurement.reachable.reason, why)
        conditions[ConnectionCondition.PROTECTED] = protected
    if measurement.certificate_expires is not None:
        ref = nested_mapping(obj, "spec", "tls", "clientCertSecretRef")
        secret = f"{obj['metadata']['namespace']}/{ref.get('name')}"
        # `etcdmaint connect` sets `certificateKey` only to refer to a StatefulSet's own Secret, not to a copy.
        expiring = _certificate_condition(
            measurement.certificate_expires, secret, now, copied="certificateKey" not in ref
        )
        conditions[ConnectionCondition.CLIENT_CERTIFICATE_EXPIRING] = expiring
    return conditions


def _ready_condition(measurement: Measurement) -> Condition:
    """Return the condition Ready: etcd is reachable and healthy, and the compaction interval is accepted."""
    compacting = measurement.compacting
    if compacting is not None and compacting.reason == INTERVAL_TOO_SHORT:
        # An interval that is too short for Kubernetes is a fault of this object's spec, so it counts here.
        return combine_into_ready(measurement.reachable, measurement.healthy, compacting)
    ready = combine_into_ready(measurement.reachable, measurement.healthy)
    if ready.status and measurement.protection_outlook:
        return replace(ready, message=f"{ready.message} {measurement.protection_outlook}")
    return ready


def _outdated_condition(
    obj: Json, measurement: Measurement, *, remembers_members: bool
) -> Condition | None:
    """Return the condition EndpointsOutdated if an endpoint of the spec leads to no member, or else None."""
    if measurement.outdated_endpoints is None:
        # The endpoints could not be checked, so the stored condition stays as long as the stored members do.
        stored = stored_outdated_condition(obj)
        if stored and remembers_members:
            return Condition(True, stored["reason"], stored["message"])
        return None
    if not measurement.outdated_endpoints:
        return None
    return _endpoints_outdated(measurement.outdated_endpoints, reached=bool(measurement.cluster_id))


def measured_hosts(measurement: Measurement) -> tuple[ConnectionHost, ...]:
    """Return the known sizes of the members' hosts, as the rows of `status.hosts`."""
    return host_status.to_status(measurement.hosts, measurement.members)


def _certificate_condition(
    expires: datetime, secret: str, now: datetime, *, copied: bool
) -> Condition:
    """Return the condition ClientCertificateExpiring, which is True from 30 days before the expiry.

    kubeadm's certificates last a year, and a `copied` one in the Secret is not renewed with them. After the
    expiry, the only other sign would be a failing TLS handshake.
    """
    when = format_time(expires)
    if now < expires - _CERTIFICATE_WARNING:
        return Condition(False, "Valid", f"The client certificate is valid until {when}.")
    expired = now >= expires
    remedy = "Renew it in that Secret."
    if copied:
        remedy = (
            "To renew it, run `etcdmaint connect --profile kubeadm --renew` on a control-plane host, or "
            "replace tls.crt and tls.key in the Secret."
        )
    return Condition(
        True,
        "Expired" if expired else "ExpiresSoon",
        f"The client certificate in Secret {secret} {'expired' if expired else 'expires'} on {when}. "
        f"{'Since' if expired else 'From'} then etcd refuses this operator's connections, and no EtcdDefrag "
        f"of this cluster can run, and no rescue. {remedy}",
    )


def stored_outdated_condition(obj: Json) -> Mapping[str, Any] | None:
    """Return the condition EndpointsOutdated from the object's status, if it has one."""
    conditions = nested_mapping(obj, "status").get("conditions") or ()
    return find_condition(conditions, ConnectionCondition.ENDPOINTS_OUTDATED)


def _endpoints_outdated(endpoints: Sequence[str], *, reached: bool) -> Condition:
    """Return the condition EndpointsOutdated. `reached` says whether the cluster answers elsewhere."""
    advice = (
        "The operator remembers the addresses in status.members. Put those into spec.endpoints"
        if reached
        else "The condition Ready says what answers now. Correct spec.endpoints"
    )
    return Condition(
        True,
        "NoMemberThere",
        f"No member of this cluster is at {', '.join(endpoints)}. {advice}, or run `etcdmaint connect` again.",
    )


def _with_forecast(
    status: EtcdConnectionStatus, measurement: Measurement, now: datetime
) -> EtcdConnectionStatus:
    """Return the status with this measurement added to its size samples, and with the forecast from them."""
    member_sizes = [
        (member.db_size, member.db_size_in_use)
        for member in measurement.members
        if member.db_size is not None and member.db_size_in_use is not None
    ]
    if not member_sizes:
        return status
    size, in_use = (max(sizes) for sizes in zip(*member_sizes, strict=True))
    quota = min((member.quota for member in measurement.members if member.quota), default=None)
    sample = SizeSample(
        hour=now.replace(minute=0, second=0, microsecond=0),
        db_size=size,
        in_use_low=in_use,
        in_use_high=in_use,
        revision=measurement.revision,
    )
    sizes = with_sample(status.sizes, sample)
    # etcd is full at its quota, or earlier if a member's volume is smaller.
    limit = min(filter(None, (quota, measurement.db_size_at_full_volume)), default=None)
    in_use_forecast = forecast_in_use(sizes, limit, now, present=in_use)
    file_forecast = forecast_file(sizes, limit, now)
    if limit != quota:
        in_use_forecast = in_use_forecast.limited_by_volume()
        file_forecast = file_forecast.limited_by_volume()
    forecast = ForecastStatus(
        in_use=in_use_forecast.text,
        in_use_full_at=in_use_forecast.full_at,
        file=file_forecast.text,
        file_full_at=file_forecast.full_at,
    )
    return status.model_copy(update={"sizes": sizes, "forecast": forecast})


def _worth_writing(old: EtcdConnectionStatus, new: EtcdConnectionStatus, now: datetime) -> bool:
    """Return whether the stored status is ten minutes old, or differs by more than small changes of figures."""
    if old.measured_at is None or abs(now - old.measured_at) >= _MAX_STATUS_AGE:
        return True
    if old.hosts and host_status.without_times(old.hosts) != host_status.without_times(new.hosts):
        return True
    # These fields are overwritten in both statuses, so that the comparison of all others ignores them.
    ignored: dict[str, Any] = {
        "measured_at": None,
        # These three are compared separately, more loosely.
        "hosts": (),
        "members": (),
        "compaction": None,
        # An older CRD prunes these two, so they would always differ. Their changes show in the generation, and
        # in the message of the condition Protected.
        "observed_endpoints": None,
        "flood": None,
    }
    # An older CRD prunes these too. While they are missing, the caller forces a write for each new value.
    if not old.absences:
        ignored["absences"] = ()
    if old.fingerprint is None:
        ignored["fingerprint"] = None
    if old.model_copy(update=ignored) != new.model_copy(update=ignored):
        return True
    if (old.compaction is None) != (new.compaction is None) or len(old.members) != len(new.members):
        return True
    without_sizes = {"db_size": None, "db_size_in_use": None}
    return any(
        before.model_copy(update=without_sizes) != after.model_copy(update=without_sizes)
        or _has_moved(before.db_size, after.db_size)
        or _has_moved(before.db_size_in_use, after.db_size_in_use)
        for before, after in zip(old.members, new.members, strict=True)
    )


def _has_moved(old: int | None, new: int | None) -> bool:
    """Return whether a size has changed by at least 16 MiB or 5 %, or has become known or unknown."""
    if old is None or new is None:
        return old != new
    change = abs(new - old)
    return change >= _MOVED_BYTES or (change > 0 and change * _MOVED_DIVISOR >= old)
