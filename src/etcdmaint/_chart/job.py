"""The chart's Job: reads the objects, checks every change, and only then writes them."""

from __future__ import annotations

from dataclasses import dataclass, replace

from etcdmaint._chart.change import (
    ACTION_FIELDS,
    ObjectChange,
    WantedObject,
    last_applied,
)
from etcdmaint._chart.decision import decide
from etcdmaint._chart.fields import Fields, flatten, is_below, nest
from etcdmaint._chart.model import (
    AppliedValues,
    ChartValues,
    ConnectMode,
)
from etcdmaint._chart.other_objects import active_objects
from etcdmaint._chart.report import (
    SUMMARIES,
    JobLog,
    describe_differences,
    describe_kept_patches,
    title,
)
from etcdmaint._chart.revision import is_release_at_job_revision
from etcdmaint._chart.writes import (
    header_of,
    print_change,
    ref_of,
    retry_on_conflict,
    stored,
    write,
)
from etcdmaint.defrag.scheduling.schedule import parse_schedule
from etcdmaint.errors import InvalidInput
from etcdmaint.kube.client import Forbidden, Json, KubeApi, Rejected, merge_patch

_SHARED = ("compaction", "quotaProtection", "maxTurn", "controlPlane")
"""The fields of `connect.connection` that also apply to an etcd for Events."""
_REMEDY = (
    "Change the values, or these settings. With connect.forceConflicts=true, the values replace other "
    "owners' fields in the chart's own objects. Then upgrade or sync again. "
    "With kubectl or a Flux Kustomization, delete this Job first."
)


@dataclass(frozen=True, slots=True)
class EtcdObjects:
    """What `connect --policy` would create for one etcd. It has no ID if it was not reached."""

    connection: Json
    policy: Json
    flags: Fields
    cluster_id: int | None


async def apply_values(
    api: KubeApi, log: JobLog, values: ChartValues, main: EtcdObjects, events: EtcdObjects
) -> list[tuple[Json, Json]]:
    """Return each object before and after. Bad or conflicting values raise InvalidInput before any write."""
    return await retry_on_conflict(lambda: _attempt(api, log, values, main, events))


async def _attempt(
    api: KubeApi, log: JobLog, values: ChartValues, main: EtcdObjects, events: EtcdObjects
) -> list[tuple[Json, Json]]:
    changes, notes = await _plan(api, values, main, events)
    faults = [f"{title(each.wanted.header)}: {text}" for each in changes for text in each.conflicts]
    if values.mode.is_passive:
        ids = [each.cluster_id for each in (main, events) if each.cluster_id]
        active = await active_objects(api, log, changes, ids)
        if values.mode is ConnectMode.OBSERVE:
            faults += active
        else:
            for text in active:
                log.print_note(f"warning: connect.mode=off does not stop {text}")
        notes.append(SUMMARIES[values.mode])
    # The release can have changed while the Job waited for etcd.
    if not await is_release_at_job_revision(api, log, values):
        return []
    outcome = "no setting is changed"
    if values.mode is ConnectMode.OFF:
        outcome = "connect.mode=off is applied, but no other value"
    if faults:
        raise InvalidInput("", f"{outcome}. {'. '.join(faults)}. {_REMEDY}")
    for change in changes:
        await _validate(api, change, outcome)

    # The main connection's record says that all is done, so it is written last.
    first, *rest = changes
    if not first.wanted.before:
        await write(api, replace(first, record=first.record.model_copy(update={"policy": None})))
    written = []
    for change in (*rest, first):
        before, after = change.wanted.before, await write(api, change)
        print_change(log, change, after)
        notes += [f"{title(after)}: {text}" for text in describe_differences(change, values, after)]
        notes += describe_kept_patches(change)
        written.append((before, after))
    for note in notes:
        log.print_note(note)
    return written


async def _plan(
    api: KubeApi, values: ChartValues, main: EtcdObjects, events: EtcdObjects
) -> tuple[list[ObjectChange], list[str]]:
    """The changes, the main connection's first, and a note for each object that is left out."""
    own = flatten(values.connection)
    shared = {path: value for path, value in own.items() if is_below(path, *_SHARED)}
    first = await _connection(api, main, own)
    record = AppliedValues.of(first.before)
    last = last_applied(first, values, None)
    creates = last.turns_on(values) or values.mode in (ConnectMode.OBSERVE, ConnectMode.PROTECT)
    follows_policy = values.policy and not values.mode
    wanted, notes = [first], []

    def stays_absent(obj: Json) -> None:
        notes.append(f"{title(obj)} stays absent. To create it, set connect.mode=protect")

    async def add_policy(made: Json) -> None:
        try:
            before = await stored(api, made)
        except Forbidden:
            # Earlier releases needed no right on policies with connect.policy=false.
            if values.policy or values.mode or values.defrag_policy:
                raise
            return
        it = WantedObject(
            header_of(made), before, flatten(made["spec"]), flatten(values.defrag_policy)
        )
        if before or creates or (follows_policy and it.values):
            wanted.append(it)
        elif follows_policy or it.values:
            stays_absent(made)

    await add_policy(main.policy)
    try:
        second = await _connection(api, events, shared | flatten(values.events_connection))
        if second.before or (second.found and (creates or not first.before)):
            wanted.append(second)
            await add_policy(events.policy)
        elif second.found:
            stays_absent(events.connection)
    except Forbidden as error:
        notes.append(f"warning: the objects of an etcd for Events are not written: {error}")
    return [
        decide(it, values, last_applied(it, values, record if it.before else last)) for it in wanted
    ], notes


async def _connection(api: KubeApi, etcd: EtcdObjects, values: Fields) -> WantedObject:
    made = flatten(etcd.connection["spec"])
    found = {
        path: value for path, value in made.items() if path not in (*ACTION_FIELDS, *etcd.flags)
    }
    return WantedObject(
        header_of(etcd.connection),
        await stored(api, etcd.connection),
        {path: made[path] for path in ACTION_FIELDS},
        values,
        found if etcd.cluster_id else None,
        etcd.flags,
    )


async def _validate(api: KubeApi, change: ObjectChange, outcome: str) -> None:
    """Have the API server check the result by the CRD's rules, which cannot read a schedule."""
    it, spec, ref = change.wanted, nest(change.result), ref_of(change.wanted)
    try:
        if it.before:
            await api.merge(ref, {"spec": merge_patch(nest(it.live), spec)}, dry_run=True)
        else:
            await api.apply(ref.resource, ref.namespace, {**it.header, "spec": spec}, dry_run=True)
        if "schedule" in spec and any(is_below(path, "schedule") for path in it.values):
            parse_schedule(spec["schedule"].get("cron", ""), spec["schedule"].get("timezone", ""))
    except (Rejected, InvalidInput) as error:
        raise InvalidInput("", f"{outcome}. {title(it.header)}: {error}") from None
