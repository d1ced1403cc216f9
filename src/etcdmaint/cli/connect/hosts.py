"""Adds the measurement of this host to the record of all hosts, for `connect` and `connect --renew`.

`kube/targets/host_record.py` describes the record. Nothing here raises: if measuring or writing fails, the
earlier record stays in force.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta

from etcdmaint.chart.writes import retry_on_conflict
from etcdmaint.cli import console
from etcdmaint.cli.connect.measure import HostMeasurement, measure_this_host
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.errors import EtcdError, KubeError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import format_id
from etcdmaint.kube.client import KubeApi, NotFound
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
"""The chart sets this variable to `off`. An older image ignores a variable, but would refuse a flag."""
_LEAST_BURST = 64 << 20
_LONGEST_BURST = timedelta(days=1)
# Beside a fast writer, kube-apiserver grows by up to 2.5 times as much as etcd does.
_TAKEN_PER_HEAP_BYTE = 3


@dataclass(frozen=True, slots=True)
class HostSurvey:
    """The IDs of the members of one etcd, and the measurement of the one on this host."""

    member_ids: frozenset[str]
    measurement: HostMeasurement | None = None


async def survey_this_host(connection: ConnectionOptions, cluster: ClusterClient) -> HostSurvey:
    """List the members, and measure this host unless that is turned off."""
    member_ids = frozenset(format_id(member.id) for member in cluster.members)
    try:
        return HostSurvey(
            member_ids, None if _is_off() else await measure_this_host(connection, cluster)
        )
    except (EtcdError, OSError, ValueError) as error:
        console.print_note(f"warning: this host is not measured: {error}")
        return HostSurvey(member_ids)


async def record_hosts(
    api: KubeApi, surveys: Mapping[str, HostSurvey]
) -> MemberRecordsByConnection:
    """Store the surveys, which are given by their connection's name. Return the records that are in force."""
    records: MemberRecordsByConnection = {}

    async def attempt() -> None:
        nonlocal records
        secret = await api.get(SECRETS, NAMESPACE, SECRET)
        before = annotation_of(secret)
        records = parse_record(before)
        updated = {name: _updated(records.get(name, {}), each) for name, each in surveys.items()}
        after = {} if _is_off() else records | updated
        if (text := format_record(after)) != before:
            metadata = secret["metadata"]
            # With the resourceVersion, the Pods of several hosts cannot undo each other's writes.
            change = {
                "annotations": {ANNOTATION: text},
                "resourceVersion": metadata["resourceVersion"],
            }
            ref = ObjectRef(SECRETS, NAMESPACE, SECRET, metadata["uid"])
            await api.merge(ref, {"metadata": change})
        records = after

    try:
        await retry_on_conflict(attempt)
    except NotFound:
        # An etcd without TLS has no Secret.
        return {}
    except KubeError as error:
        console.print_note(f"warning: the sizes of this host are not recorded: {error}")
        return records
    for name, each in surveys.items():
        if measured := each.measurement:
            _print_sizes(name, measured, records[name][format_id(measured.member.id)])
    return records


def _is_off() -> bool:
    return os.environ.get(SWITCH) == "off"


def _updated(members: Mapping[str, MemberRecord], found: HostSurvey) -> dict[str, MemberRecord]:
    """Return the records of one etcd with this host's, and without those of members that are gone."""
    kept = {key: record for key, record in members.items() if key in found.member_ids}
    if measured := found.measurement:
        key = format_id(measured.member.id)
        kept[key] = _in_force(kept[key], measured) if key in kept else measured.record
    return kept


def _in_force(old: MemberRecord, measured: HostMeasurement) -> MemberRecord:
    """Choose between a member's earlier record and its new one."""
    new = measured.record
    # A volume that was not measured this time stays, unless the member's data has moved.
    if not new.volume and old.volume and old.volume.data_dir == measured.data_dir:
        new = new.model_copy(update={"volume": old.volume})
    return old if _is_shrunk_by_burst(old, new) else new


def _is_shrunk_by_burst(old: MemberRecord, new: MemberRecord) -> bool:
    """Whether a size is smaller only because a burst of writes takes some of it now.

    The write-ahead log and the API server then take room that neither measurement sees as the member's. The
    growth of the member's heap shows a burst, and bounds what it explains. What lasts a day is no burst.
    """
    growth = new.heap - old.heap if new.heap and old.heap else 0
    folders = {each.volume and each.volume.data_dir for each in (old, new)}
    if growth < _LEAST_BURST or new.at - old.at > _LONGEST_BURST or len(folders) > 1:
        return False
    losses = [
        old.memory - new.memory,
        (old.memory_with_api_server or 0) - (new.memory_with_api_server or 0),
        old.volume.bytes - new.volume.bytes if old.volume and new.volume else 0,
    ]
    return 0 < max(losses) <= _TAKEN_PER_HEAP_BYTE * growth


def _print_sizes(name: str, measured: HostMeasurement, record: MemberRecord) -> None:
    sizes = f"{name}: member {measured.member} can have {format_size(record.memory)} of memory"
    if record.volume:
        sizes += f", and {format_size(record.volume.bytes)} in {record.volume.data_dir}"
    elif measured.data_dir:
        sizes += f". Its data directory {measured.data_dir} is not measured"
    else:
        sizes += ". No single folder is known to hold its file and its write-ahead log"
    console.print_note(sizes)
