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
    ObjectChange,
    WantedObject,
    is_action_on,
    last_applied,
)
from etcdmaint.chart.fields import Fields, owners
from etcdmaint.chart.model import (
    CHART_MANAGER,
    AppliedValues,
    ChartValues,
    ConnectMode,
)
from etcdmaint.chart.other_owners import other_owners, overrides
from etcdmaint.chart.report import JobLog
from etcdmaint.chart.writes import header_of, print_change, retry_on_conflict, stored, write
from etcdmaint.errors import EtcdmaintError
from etcdmaint.kube.client import Forbidden, Json, KubeApi


async def turn_off(api: KubeApi, log: JobLog, values: ChartValues, objects: Sequence[Json]) -> None:
    """Turn off those of the objects that exist. The first must be the main connection.

    One failure does not stop the rest. The first failure is raised at the end.
    """
    first, *rest = map(header_of, objects)
    main = AppliedValues.of(await stored(api, first))

    async def attempt(header: Json) -> None:
        try:
            wanted = WantedObject(header, await stored(api, header), {}, {})
        except Forbidden:
            return  # The Job reports that when it applies the other values.
        if wanted.before and (change := _switched_off(wanted, last_applied(wanted, values, main))):
            print_change(log, change, await write(api, change))

    failures = []
    for header in (*rest, first):
        try:
            await retry_on_conflict(partial(attempt, header))
        except EtcdmaintError as error:
            failures.append(error)
    if failures:
        raise failures[0]


def _switched_off(wanted: WantedObject, last: AppliedValues) -> ObjectChange | None:
    """Return the change that turns off the fields that are on, or None if none is.

    Its record remembers their values and owners, so that a later Job can restore them.
    """
    live = wanted.live
    switched: Fields = {
        path: OFF_VALUES[path] for path in ACTION_FIELDS if is_action_on(live.get(path))
    }
    if wanted.is_policy and not live.get("suspend"):
        switched["suspend"] = OFF_VALUES["suspend"]
    if not switched:
        return None
    overridden = overrides(wanted, switched.keys() & other_owners(wanted, last).keys())
    replaced = {path: live.get(path) for path in switched} | last.replaced
    # `replaced` is what each field becomes again after `off`. `overridden` has those of other owners, who get
    # them back. `host_pending` marks a first record, which lacks what a later Job reads from the host.
    record = last.model_copy(
        update={
            "mode": ConnectMode.OFF,
            "replaced": replaced | {path: live[path] for path in overridden},
            "overridden": last.overridden | overridden,
            "host_pending": last.host_pending or AppliedValues.of(wanted.before) is None,
        }
    )
    result = {path: value for path, value in (live | switched).items() if value is not None}
    our_paths = {
        path for path in live if CHART_MANAGER in owners(wanted.before, path)
    } | switched.keys()
    applied = {path: value for path, value in result.items() if path in our_paths}
    taken = {path: owners(wanted.before, path) for path in switched if path in live}
    return ObjectChange(wanted, record, taken, applied, result, [], interim_record=record)
