"""Measures every EtcdConnection, has it compacted where it asks for that, and keeps its status true.

The status lives in an etcd that is to stay small, so figures are written with a condition that turns, when they
have moved by much, or every ten minutes: exact values are on /metrics.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from etcdmaint.api.conditions import Condition, find_condition, ready, set_conditions
from etcdmaint.api.connection import (
    ETCD_CONNECTIONS,
    CompactionStatus,
    ConnectionCondition,
    EtcdConnectionStatus,
    ForecastStatus,
    SizeSample,
)
from etcdmaint.api.fields import format_time
from etcdmaint.api.metadata import generation_of
from etcdmaint.api.objects import part_of
from etcdmaint.api.vocabulary import Severity
from etcdmaint.diagnosis.forecast import forecast_file, forecast_in_use, with_sample
from etcdmaint.errors import EtcdError, InvalidInput
from etcdmaint.etcd._certificates import certificate_expiry as certificate_expiry
from etcdmaint.handlers.clusters._columns import NO_COLUMNS, columns
from etcdmaint.handlers.clusters._compaction_interval import interval_of
from etcdmaint.handlers.clusters.cluster_object import ClusterObject, ClusterObjectController
from etcdmaint.handlers.clusters.compaction import TOO_SHORT
from etcdmaint.handlers.clusters.floods import FloodController
from etcdmaint.handlers.clusters.protection import ProtectionController
from etcdmaint.handlers.runtime._size_warnings import warn_of_sizes
from etcdmaint.handlers.runtime._summary import SUMMARIES
from etcdmaint.health.measurement import Measurement
from etcdmaint.kube.client import Json

_STALE = timedelta(minutes=10)
_MOVED_SHARE = 20
_MOVED_BYTES = 16 << 20
_WARN_BEFORE = timedelta(days=30)


class ConnectionController(ClusterObjectController):
    """Knows all EtcdConnections and what was measured of each."""

    resource = ETCD_CONNECTIONS
    protection: ProtectionController | FloodController | None = None

    async def reconcile(self, it: ClusterObject) -> float:
        """One measurement, the part in the compaction and, where it is worth one, one write."""
        warn_of_sizes(it, self._deps.events)
        found = await self.measure(it)
        if it.etcd.target is not None:
            # Also where no member answers: a certificate that has expired may be why.
            found.certificate_expires = certificate_expiry(it.etcd.target.access.tls)
            if seen := it.etcd.target.access.last_seen:
                found.outdated = tuple(map(str, sorted(seen.outdated)))
        try:
            await self._compact(it, found)
        except (EtcdError, InvalidInput) as error:
            found.compacting = Condition(False, error.reason, str(error))
        if self.protection is not None:
            found.protected = self.protection.condition_of(it.ref.uid)
        if isinstance(self.protection, FloodController):
            found.flood = self.protection.flood_of(it.ref.uid)
        first, it.measurement = it.measurement is None, found
        self._share_compaction_state(
            it, found, api_server=bool(part_of(it.obj, "spec").get("kubernetesStorage"))
        )
        before = _outdated_condition(it.obj)

        def wanted(obj: Json) -> Json | None:
            status = wanted_status(obj, found, self._deps.clock.now())
            # The status of an earlier release can be good enough, and still lack its summary.
            return status or (obj["status"] if first else None)

        await self.write_status(it, wanted)
        if (told := _outdated_condition(it.obj)) and not before:
            self._deps.events.post(it.ref, Severity.WARNING, told["type"], told["message"])
        return self._intervals.interval if found.answered else self._intervals.retry

    async def _compact(self, it: ClusterObject, found: Measurement) -> None:
        interval = interval_of(self.resource, it.obj)
        found.compacting = await it.compaction.reconcile(it.obj, interval)
        if it.compaction.compactor is not None:
            progress = it.compaction.compactor.progress
            found.compaction = CompactionStatus(
                revision=progress.outcome.revision or None,
                clock=progress.key_version or None,
                last_won_at=progress.last_won_at,
                last_seen_at=progress.last_seen_at,
                awaited=it.compaction.awaited,
            )
        elif it.compaction.awaited is not None:
            found.compaction = CompactionStatus(awaited=it.compaction.awaited)


def _certificate(
    expires: datetime, secret: str, now: datetime, *, copied: bool = True
) -> Condition:
    """The condition ClientCertificateExpiring, True from 30 days before.

    kubeadm's certificates end after a year, and the Secret holds a copy that is not renewed with them. From
    that day on the only sign would be a TLS handshake that fails.
    """
    when = format_time(expires)
    if now < expires - _WARN_BEFORE:
        return Condition(False, "Valid", f"The client certificate is valid until {when}.")
    expired = now >= expires
    cure = "Renew it in that Secret."
    if copied:
        cure = (
            "To renew it, run `etcdmaint connect --profile kubeadm --renew` on a control-plane host, or "
            "replace tls.crt and tls.key in the Secret."
        )
    return Condition(
        True,
        "Expired" if expired else "ExpiresSoon",
        f"The client certificate in Secret {secret} {'expired' if expired else 'expires'} on {when}. "
        f"{'Since' if expired else 'From'} then etcd refuses this operator's connections, and no EtcdDefrag "
        f"of this cluster can run, and no rescue. {cure}",
    )


def _outdated_condition(obj: Json) -> Mapping[str, Any] | None:
    conditions = part_of(obj, "status").get("conditions") or ()
    return find_condition(conditions, ConnectionCondition.ENDPOINTS_OUTDATED)


def _outdated(endpoints: Sequence[str], *, reached: bool) -> Condition:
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


def wanted_status(obj: Json, found: Measurement, now: datetime) -> Json | None:
    """The whole status, or None when what stands there is good enough."""
    # The samples take longer to read than all the rest, and only a write needs them.
    old = EtcdConnectionStatus.model_validate({**part_of(obj, "status"), "sizes": []})
    conditions = {
        ConnectionCondition.READY: ready(found.reachable, found.healthy),
        ConnectionCondition.REACHABLE: found.reachable,
        ConnectionCondition.HEALTHY: found.healthy,
        ConnectionCondition.CHECKS_PASSED: found.checks_passed,
    }
    if found.compacting is not None:
        conditions[ConnectionCondition.COMPACTING] = found.compacting
        if found.compacting.reason == TOO_SHORT:
            conditions[ConnectionCondition.READY] = ready(
                found.reachable, found.healthy, found.compacting
            )
    if found.protected is not None:
        conditions[ConnectionCondition.PROTECTED] = found.protected
        if found.protected.status and found.reads_fail:
            why = "Protection may be unable to act while etcd answers no linearizable read."
            conditions[ConnectionCondition.PROTECTED] = Condition(None, found.reachable.reason, why)
    if found.certificate_expires is not None:
        ref = part_of(obj, "spec", "tls", "clientCertSecretRef")
        secret = f"{obj['metadata']['namespace']}/{ref.get('name')}"
        expiring = _certificate(
            found.certificate_expires, secret, now, copied="certificateKey" not in ref
        )
        conditions[ConnectionCondition.CLIENT_CERTIFICATE_EXPIRING] = expiring
    endpoints = tuple(part_of(obj, "spec").get("endpoints") or ())
    remembered = old.members if old.is_of(endpoints, generation_of(obj)) else ()
    if found.outdated:
        # A new process would take another etcd at a remembered address for this one, restored.
        remembered = tuple(each for each in remembered if each.endpoint not in found.outdated)
        conditions[ConnectionCondition.ENDPOINTS_OUTDATED] = _outdated(
            found.outdated, reached=bool(found.cluster_id)
        )
    elif found.outdated is None and remembered and (told := _outdated_condition(obj)):
        still = Condition(True, told["reason"], told["message"])
        conditions[ConnectionCondition.ENDPOINTS_OUTDATED] = still
    kept = [each for each in old.conditions if each.get("type") in (*conditions, *SUMMARIES)]
    new = EtcdConnectionStatus(
        observed_generation=generation_of(obj),
        # A cluster that cannot be asked is still the one that it was.
        cluster_id=found.cluster_id or old.cluster_id,
        observed_endpoints=endpoints,
        measured_at=now,
        protected=old.protected,
        client_certificate_expires=found.certificate_expires,
        members=found.members if found.cluster_id else remembered,
        compaction=found.compaction,
        conditions=tuple(set_conditions(kept, conditions, generation_of(obj), now)),
        forecast=old.forecast,
        incidents=old.incidents,
        brakes=old.brakes,
        flood=found.flood,
    )
    if not (found.restored or _worth_writing(old.model_copy(update=NO_COLUMNS), new, now)):
        return None
    new = new.model_copy(update=columns(found.members, new.conditions))
    if found.cluster_id in (None, old.cluster_id) and not found.restored:
        sizes = EtcdConnectionStatus.of(obj).sizes
        # This also shows a restore that no running leader has seen.
        kept_sizes = tuple(each for each in sizes if each.revision >= found.earliest_revision)
        new = new.model_copy(update={"sizes": kept_sizes})
    return _with_forecast(new, found, now).to_wire()


def _with_forecast(
    status: EtcdConnectionStatus, found: Measurement, now: datetime
) -> EtcdConnectionStatus:
    """With this measurement among the samples, and what follows from them."""
    known = [
        (member.db_size, member.db_size_in_use)
        for member in found.members
        if member.db_size is not None and member.db_size_in_use is not None
    ]
    if not known:
        return status
    size, in_use = (max(sizes) for sizes in zip(*known, strict=True))
    quota = min((member.quota for member in found.members if member.quota), default=None)
    sample = SizeSample(
        hour=now.replace(minute=0, second=0, microsecond=0),
        db_size=size,
        in_use_low=in_use,
        in_use_high=in_use,
        revision=found.revision,
    )
    sizes = with_sample(status.sizes, sample)
    limit = min(filter(None, (quota, found.volume_limit)), default=None)
    live = forecast_in_use(sizes, limit, now, present=in_use)
    file = forecast_file(sizes, limit, now)
    if limit != quota:
        live, file = live.of_volume(), file.of_volume()
    forecast = ForecastStatus(
        in_use=live.text, in_use_full_at=live.full_at, file=file.text, file_full_at=file.full_at
    )
    return status.model_copy(update={"sizes": sizes, "forecast": forecast})


def _worth_writing(old: EtcdConnectionStatus, new: EtcdConnectionStatus, now: datetime) -> bool:
    if old.measured_at is None or abs(now - old.measured_at) >= _STALE:
        return True
    # An older CRD prunes the endpoints, and a change of them shows in the generation.
    figures = {"measured_at": None, "members": (), "compaction": None, "observed_endpoints": None}
    figures["flood"] = None  # It also prunes this, and a change shows in the condition's message.
    if old.model_copy(update=figures) != new.model_copy(update=figures):
        return True
    if (old.compaction is None) != (new.compaction is None) or len(old.members) != len(new.members):
        return True
    sizes = {"db_size": None, "db_size_in_use": None}
    return any(
        before.model_copy(update=sizes) != after.model_copy(update=sizes)
        or _moved(before.db_size, after.db_size)
        or _moved(before.db_size_in_use, after.db_size_in_use)
        for before, after in zip(old.members, new.members, strict=True)
    )


def _moved(old: int | None, new: int | None) -> bool:
    if old is None or new is None:
        return old != new
    by = abs(new - old)
    return by >= _MOVED_BYTES or (by > 0 and by * _MOVED_SHARE >= old)
