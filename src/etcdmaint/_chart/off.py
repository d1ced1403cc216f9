"""Turns the chart's objects off before the Job does anything else.

That needs only the Kubernetes API. No unreachable etcd, invalid value or other owner can hold it up.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from etcdmaint._chart.change import (
    ACTION_FIELDS,
    OFF_VALUES,
    ObjectChange,
    WantedObject,
    is_action_on,
    last_applied,
)
from etcdmaint._chart.fields import Fields, owners
from etcdmaint._chart.model import (
    CHART_MANAGER,
    AppliedValues,
    ChartValues,
    ConnectMode,
)
from etcdmaint._chart.other_owners import other_owners, overrides
from etcdmaint._chart.report import JobLog
from etcdmaint._chart.writes import header_of, print_change, retry_on_conflict, stored, write
from etcdmaint.errors import EtcdmaintError
from etcdmaint.kube.client import Forbidden, Json, KubeApi


async def turn_off(api: KubeApi, log: JobLog, values: ChartValues, objects: Sequence[Json]) -> None:
    """Turn off those that exist; the first is the main connection. One failure does not stop the rest."""
    first, *rest = map(header_of, objects)
    main = AppliedValues.of(await stored(api, first))

    async def attempt(header: Json) -> None:
        try:
            it = WantedObject(header, await stored(api, header), {}, {})
        except Forbidden:
            return  # The Job reports that when it applies the other values.
        if it.before and (change := _switched_off(it, last_applied(it, values, main))):
            print_change(log, change, await write(api, change))

    failures = []
    for header in (*rest, first):
        try:
            await retry_on_conflict(partial(attempt, header))
        except EtcdmaintError as error:
            failures.append(error)
    if failures:
        raise failures[0]


def _switched_off(it: WantedObject, last: AppliedValues) -> ObjectChange | None:
    """The change of only the fields that are on, if there are any."""
    live = it.live
    switched: Fields = {
        path: OFF_VALUES[path] for path in ACTION_FIELDS if is_action_on(live.get(path))
    }
    if it.is_policy and not live.get("suspend"):
        switched["suspend"] = OFF_VALUES["suspend"]
    if not switched:
        return None
    overridden = overrides(it, switched.keys() & other_owners(it, last).keys())
    replaced = {path: live.get(path) for path in switched} | last.replaced
    record = last.model_copy(
        update={
            "mode": ConnectMode.OFF,
            "replaced": replaced | {path: live[path] for path in overridden},
            "overridden": last.overridden | overridden,
            "host_pending": last.host_pending or AppliedValues.of(it.before) is None,
        }
    )
    result = {path: value for path, value in (live | switched).items() if value is not None}
    own = {path for path in live if CHART_MANAGER in owners(it.before, path)} | switched.keys()
    applied = {path: value for path, value in result.items() if path in own}
    taken = {path: owners(it.before, path) for path in switched if path in live}
    return ObjectChange(it, record, taken, applied, result, [], interim_record=record)
