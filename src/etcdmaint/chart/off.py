"""For `connect.mode=off`, stops the chart's objects from changing etcd, before the Job does anything else.

That needs only the Kubernetes API. So no unreachable etcd, invalid value or other owner of a field can delay
it.

The *record* is an annotation in which the Job remembers what it has applied. A field's *owners* are its field
managers. ACTION_FIELDS are those of a connection that make the operator change etcd.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from etcdmaint.chart.change import (
    ACTION_FIELDS,
    OFF_VALUES,
    ManagedObject,
    ObjectChange,
    is_action_on,
    record_or_default,
)
from etcdmaint.chart.fields import SpecFields, field_managers
from etcdmaint.chart.model import (
    CHART_MANAGER,
    ChartValues,
    ConnectMode,
    LastAppliedRecord,
)
from etcdmaint.chart.other_owners import fields_set_by_others, values_and_managers
from etcdmaint.chart.report import JobLog
from etcdmaint.chart.writes import (
    apply_change,
    header_of,
    print_change,
    read_live_object,
    retry_on_conflict,
)
from etcdmaint.errors import EtcdmaintError
from etcdmaint.kube.client import Forbidden, Json, KubeApi


async def turn_off(api: KubeApi, log: JobLog, values: ChartValues, objects: Sequence[Json]) -> None:
    """Turn off those of the objects that exist. The first must be the main connection.

    One failure does not stop the rest. The first failure is raised at the end.
    """
    first, *rest = map(header_of, objects)
    main = LastAppliedRecord.from_annotation(await read_live_object(api, first))

    async def attempt(header: Json) -> None:
        try:
            wanted = ManagedObject(header, await read_live_object(api, header), {}, {})
        except Forbidden:
            return  # The Job reports that when it applies the other values.
        if wanted.live_object and (
            change := _switched_off(wanted, record_or_default(wanted, values, main))
        ):
            print_change(log, change, await apply_change(api, change))

    failures = []
    for header in (*rest, first):
        try:
            await retry_on_conflict(partial(attempt, header))
        except EtcdmaintError as error:
            failures.append(error)
    if failures:
        raise failures[0]


def _switched_off(managed: ManagedObject, last_record: LastAppliedRecord) -> ObjectChange | None:
    """Return the change that turns off the fields that are on, or None if none is.

    Its record remembers their values and owners, so that a later Job can restore them.
    """
    live = managed.live_fields
    switched: SpecFields = {
        path: OFF_VALUES[path] for path in ACTION_FIELDS if is_action_on(live.get(path))
    }
    if managed.is_policy and not live.get("suspend"):
        switched["suspend"] = OFF_VALUES["suspend"]
    if not switched:
        return None
    overridden = values_and_managers(
        managed, switched.keys() & fields_set_by_others(managed, last_record).keys()
    )
    replaced = {path: live.get(path) for path in switched} | last_record.replaced
    # `replaced` is what each field becomes again after `off`. `overridden` has those of other owners, who get
    # them back. `host_pending` marks a first record, which lacks what a later Job reads from the host.
    record = last_record.model_copy(
        update={
            "mode": ConnectMode.OFF,
            "replaced": replaced | {path: live[path] for path in overridden},
            "overridden": last_record.overridden | overridden,
            "host_pending": last_record.host_pending
            or LastAppliedRecord.from_annotation(managed.live_object) is None,
        }
    )
    result = {path: value for path, value in (live | switched).items() if value is not None}
    our_paths = {
        path for path in live if CHART_MANAGER in field_managers(managed.live_object, path)
    } | switched.keys()
    applied = {path: value for path, value in result.items() if path in our_paths}
    taken = {path: field_managers(managed.live_object, path) for path in switched if path in live}
    return ObjectChange(managed, record, taken, applied, result, [], record_during_takeover=record)
