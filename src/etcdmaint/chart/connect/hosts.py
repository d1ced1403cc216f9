"""Stores how much memory and disk space this host has for its etcd member, for `connect` and `connect --renew`.

The operator needs these sizes, but cannot measure a host from its own Pod. So the Helm chart's Jobs run
`connect` on the control-plane hosts, and each merges its measurement into one JSON annotation of the Secret
with etcd's CA. The annotation has one `MemberRecord` for each EtcdConnection and member ID.

If measuring or writing fails, only a warning is printed, and the earlier records stay in force.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta

from etcdmaint.chart.connect.connection import HostConnection
from etcdmaint.chart.connect.measure import HostMeasurement, measure_this_host
from etcdmaint.chart.writes import retry_on_conflict
from etcdmaint.errors import EtcdError, KubeError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.etcd.types import format_id
from etcdmaint.kube.client import Json, KubeApi, NotFound
from etcdmaint.kube.resources import SECRETS, ObjectRef
from etcdmaint.kube.targets.host_record import (
    ANNOTATION,
    NAMESPACE,
    SECRET,
    MemberRecord,
    MemberRecordsByConnection,
    annotation_of,
    format_record,
    parse_record,
)
from etcdmaint.quantities import format_size

SWITCH = "ETCDMAINT_MEASURE"
"""The chart sets this variable to `off` if the user has turned measuring off.

It is not a flag because an older image ignores an unknown variable, but would refuse an unknown flag.
"""
# What counts as a burst of writes; see `_is_shrunk_by_burst`.
_MIN_BURST_HEAP_BYTES = 64 << 20
_LONGEST_BURST = timedelta(days=1)
# Beside a fast writer, kube-apiserver grows by up to 2.5 times as much as etcd does.
_TAKEN_PER_HEAP_BYTE = 3


@dataclass(frozen=True, slots=True)
class HostSurvey:
    """What this run has found out about one etcd, and is about to store."""

    member_ids: frozenset[str]
    """All current members. The records of any others are dropped."""
    measurement: HostMeasurement | None = None
    """The sizes of the member on this host, if it was measured."""


async def survey_this_host(connection: HostConnection, cluster: ClusterClient) -> HostSurvey:
    """List the members, and measure this host unless that is turned off."""
    member_ids = frozenset(format_id(member.id) for member in cluster.members)
    if _is_measuring_off():
        return HostSurvey(member_ids)
    try:
        return HostSurvey(member_ids, await measure_this_host(connection, cluster))
    except (EtcdError, OSError, ValueError) as error:
        connection.reporter.print_note(f"warning: this host is not measured: {error}")
        return HostSurvey(member_ids)


async def record_hosts(
    api: KubeApi, reporter: Reporter, surveys: Mapping[str, HostSurvey]
) -> MemberRecordsByConnection:
    """Store the surveys, which are given by their connection's name. Return the records that are in force."""
    # What the Secret was last known to hold. It is returned also if the write fails.
    stored: MemberRecordsByConnection = {}

    async def read_and_update() -> MemberRecordsByConnection:
        nonlocal stored
        secret = await api.get(SECRETS, NAMESPACE, SECRET)
        stored = parse_record(annotation_of(secret))
        merged = _merge_surveys(stored, surveys)
        await _write_if_changed(api, secret, merged)
        return merged

    try:
        stored = await retry_on_conflict(read_and_update)
    except NotFound:
        # An etcd without TLS has no Secret.
        return {}
    except KubeError as error:
        reporter.print_note(f"warning: the sizes of this host are not recorded: {error}")
        return stored
    for name, survey in surveys.items():
        if measured := survey.measurement:
            _print_sizes(reporter, name, measured, stored[name][format_id(measured.member.id)])
    return stored


def _is_measuring_off() -> bool:
    return os.environ.get(SWITCH) == "off"


async def _write_if_changed(api: KubeApi, secret: Json, records: MemberRecordsByConnection) -> None:
    annotation = format_record(records)
    if annotation == annotation_of(secret):
        return
    metadata = secret["metadata"]
    # With the resourceVersion, the Pods of several hosts cannot undo each other's writes.
    change = {
        "annotations": {ANNOTATION: annotation},
        "resourceVersion": metadata["resourceVersion"],
    }
    await api.merge(ObjectRef(SECRETS, NAMESPACE, SECRET, metadata["uid"]), {"metadata": change})


def _merge_surveys(
    stored: MemberRecordsByConnection, surveys: Mapping[str, HostSurvey]
) -> MemberRecordsByConnection:
    """Return the records that the Secret should hold after these surveys."""
    if _is_measuring_off():
        # Nothing will renew the records, so all are discarded. The user states the sizes instead.
        return {}
    return stored | {
        name: _merge_survey(stored.get(name, {}), survey) for name, survey in surveys.items()
    }


def _merge_survey(
    stored: Mapping[str, MemberRecord], survey: HostSurvey
) -> dict[str, MemberRecord]:
    """Return the records of one etcd with this host's, and without those of members that are gone."""
    records = {key: record for key, record in stored.items() if key in survey.member_ids}
    if measured := survey.measurement:
        key = format_id(measured.member.id)
        records[key] = _choose_record(records[key], measured) if key in records else measured.record
    return records


def _choose_record(old: MemberRecord, measured: HostMeasurement) -> MemberRecord:
    """Return a member's new record, unless a burst of writes has distorted it."""
    new = measured.record
    # A volume that was not measured this time stays, unless the member's data has moved.
    if not new.volume and old.volume and old.volume.data_dir == measured.data_dir:
        new = new.model_copy(update={"volume": old.volume})
    return old if _is_shrunk_by_burst(old, new) else new


def _is_shrunk_by_burst(old: MemberRecord, new: MemberRecord) -> bool:
    """Return whether the new sizes are smaller only because clients are writing a lot right now.

    A record says how much memory and disk space the member can have: what is free, plus what it uses itself.
    During a burst of writes, kube-apiserver takes more memory and the write-ahead log more disk. Neither is
    counted as the member's, so the host seems to have shrunk until the burst is over.

    A burst shows in the growth of etcd's Go heap, which also bounds the loss that the burst explains. If the
    heap has grown by 100 MiB, a loss of up to 300 MiB is ignored, and a larger one is real. So is a loss that
    is seen more than a day after the old record.
    """
    heap_growth_bytes = new.heap - old.heap if new.heap and old.heap else 0
    is_burst = heap_growth_bytes >= _MIN_BURST_HEAP_BYTES and new.at - old.at <= _LONGEST_BURST
    old_data_dir = old.volume.data_dir if old.volume else None
    new_data_dir = new.volume.data_dir if new.volume else None
    if not is_burst or old_data_dir != new_data_dir:
        return False
    lost_bytes = max(
        old.memory - new.memory,
        # The memory that etcd shares with an API server on the same host, if there is one.
        (old.memory_with_api_server or 0) - (new.memory_with_api_server or 0),
        old.volume.bytes - new.volume.bytes if old.volume and new.volume else 0,
    )
    return 0 < lost_bytes <= _TAKEN_PER_HEAP_BYTE * heap_growth_bytes


def _print_sizes(
    reporter: Reporter, name: str, measured: HostMeasurement, record: MemberRecord
) -> None:
    sizes = f"{name}: member {measured.member} can have {format_size(record.memory)} of memory"
    if record.volume:
        sizes += f", and {format_size(record.volume.bytes)} in {record.volume.data_dir}"
    elif measured.data_dir:
        sizes += f". Its data directory {measured.data_dir} is not measured"
    elif record.separate_log:
        sizes += (
            ". Its write-ahead log is outside its data directory, so no volume is measured. "
            "State the smaller of their two volumes as volumeSize"
        )
    else:
        sizes += ". No single folder is known to hold its file and its write-ahead log"
    reporter.print_note(sizes)
