"""Runs the Helm chart's Job: reads the objects, decides and checks every change, and only then writes them.

The objects are an EtcdConnection and an EtcdDefragPolicy for the main etcd, and the same for a separate etcd of
Events. Each carries a *record*: an annotation with what the last Job has applied. `etcdmaint connect` calls
`apply_values`.

An object's `live_object` is what the API server has now, and is empty if it does not exist. A connection's
`fields_from_host` is what was read from the control-plane host, and None if that etcd was not reached.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from etcdmaint.chart.change import (
    ACTION_FIELDS,
    ManagedObject,
    ObjectChange,
    record_or_default,
)
from etcdmaint.chart.decision import decide
from etcdmaint.chart.fields import SpecFields, field_managers, flatten, is_below, nest
from etcdmaint.chart.model import (
    CHART_MANAGER,
    ChartValues,
    ConnectMode,
    LastAppliedRecord,
)
from etcdmaint.chart.other_objects import describe_other_active_objects
from etcdmaint.chart.report import (
    PASSIVE_MODE_SUMMARIES,
    JobLog,
    describe_differences,
    describe_kept_patches,
    is_trial,
    kind_and_name,
)
from etcdmaint.chart.revision import is_release_at_job_revision
from etcdmaint.chart.writes import (
    apply_change,
    header_of,
    print_change,
    read_live_object,
    ref_of,
    retry_on_conflict,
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
    """What `connect --protect` would create for one etcd. `cluster_id` is None if that etcd was not reached.

    `flags` are the connection's fields that come from `connect.extraArgs`.
    """

    connection: Json
    policy: Json
    flags: SpecFields
    cluster_id: int | None


async def apply_values(
    api: KubeApi, log: JobLog, values: ChartValues, main: EtcdObjects, events: EtcdObjects
) -> list[tuple[Json, Json]]:
    """Apply the values, and return each object before and after.

    Bad or conflicting values raise InvalidInput before any write. It starts over if an object changes
    meanwhile.
    """
    return await retry_on_conflict(lambda: _attempt(api, log, values, main, events))


async def _attempt(
    api: KubeApi, log: JobLog, values: ChartValues, main: EtcdObjects, events: EtcdObjects
) -> list[tuple[Json, Json]]:
    """Plan, check and write all changes once. Raises Conflict if an object has changed since it was read."""
    changes, notes = await _plan(api, values, main, events)
    faults = [
        f"{kind_and_name(each.managed.header)}: {text}"
        for each in changes
        for text in each.conflicts
    ]
    # The modes `observe` and `off` promise that etcd is not changed, so other objects that would change it
    # matter.
    if values.mode.is_passive:
        ids = [each.cluster_id for each in (main, events) if each.cluster_id]
        active = await describe_other_active_objects(api, log, changes, ids)
        if values.mode is ConnectMode.OBSERVE:
            faults += active
        else:
            for text in active:
                log.print_note(f"warning: connect.mode=off does not stop {text}")
    reported_mode = ConnectMode.OBSERVE if not values.mode and is_trial(changes) else values.mode
    if reported_mode.is_passive:
        notes.append(PASSIVE_MODE_SUMMARIES[reported_mode])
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

    # The main connection's record says that all is done, so it is written last. A new connection is also
    # created first, with a record that does not say so yet.
    first, *rest = changes
    if not first.managed.live_object:
        await apply_change(
            api, replace(first, record=first.record.model_copy(update={"policy": None}))
        )
    written = []
    for change in (*rest, first):
        before = change.managed.live_object
        after = await apply_change(api, change)
        print_change(log, change, after)
        differences = describe_differences(change, reported_mode, after)
        notes += [f"{kind_and_name(after)}: {text}" for text in differences]
        notes += describe_kept_patches(change)
        written.append((before, after))
    for note in notes:
        log.print_note(note)
    return written


async def _plan(
    api: KubeApi, values: ChartValues, main: EtcdObjects, events: EtcdObjects
) -> tuple[list[ObjectChange], list[str]]:
    """Return the changes, with the main connection's first, and a note for each object that is left out."""
    connection_values = flatten(values.connection)
    shared = {path: value for path, value in connection_values.items() if is_below(path, *_SHARED)}
    main_connection = await _connection(api, main, connection_values)
    # `record` is the main connection's record as it is stored. `last` is what `record_or_default`
    # makes of it, also if there is none.
    record = LastAppliedRecord.from_annotation(main_connection.live_object)
    survivor = None
    if values.policy and not main_connection.live_object:
        survivor = _record_of_protection(await read_live_object(api, main.policy))
    last = record_or_default(main_connection, values, survivor)
    follows_policy = values.policy and not values.mode
    # The second case is a connection whose first Job was cut off.
    begins = not main_connection.live_object or (last.policy is None and not last.mode)
    creates = values.mode in (ConnectMode.OBSERVE, ConnectMode.PROTECT) or (
        follows_policy and begins
    )
    wanted = [main_connection]
    notes = []

    def stays_absent(obj: Json) -> None:
        notes.append(f"{kind_and_name(obj)} stays absent. To create it, set connect.mode=protect")

    async def add_policy(manifest: Json) -> None:
        before = await read_live_object(api, manifest)
        candidate = ManagedObject(
            header_of(manifest), before, flatten(manifest["spec"]), flatten(values.defrag_policy)
        )
        # A deleted policy returns without a mode only if the values have settings for it.
        if before or creates or (follows_policy and candidate.fields_from_values):
            wanted.append(candidate)
        elif follows_policy or candidate.fields_from_values:
            stays_absent(manifest)

    await add_policy(main.policy)
    try:
        events_connection = await _connection(
            api, events, shared | flatten(values.events_connection)
        )
        # Keep an existing one. Create one only if that etcd was reached, and objects are being created anyway.
        if events_connection.live_object or (
            events_connection.fields_from_host and (creates or not main_connection.live_object)
        ):
            wanted.append(events_connection)
            await add_policy(events.policy)
        elif events_connection.fields_from_host:
            stays_absent(events.connection)
    except Forbidden as error:
        notes.append(f"warning: the objects of an etcd for Events are not written: {error}")
    changes = [decide(main_connection, values, last)]
    # Every record says whether the main connection is protected, because the policy's outlasts its deletion.
    trial = not changes[0].record.protects_without_mode
    for candidate in wanted[1:]:
        main_record = record if candidate.live_object else last
        change = decide(candidate, values, record_or_default(candidate, values, main_record))
        changes.append(replace(change, record=change.record.model_copy(update={"trial": trial})))
    return changes, notes


def _record_of_protection(policy: Json) -> LastAppliedRecord | None:
    """Return the record of a policy whose connection is gone, if it shows a protected installation.

    The connection is then made again with protection. Neither the values nor Helm can tell that case from a
    first install: reused values have `policy: true` in both, and Argo CD renders every sync as an install.
    """
    record = LastAppliedRecord.from_annotation(policy)
    if record is None or not record.protects_without_mode:
        return None
    # A Job of 0.12.0 drops `trial` from the record, but leaves the trial's dry run. A dry run that a person has
    # set says nothing about the connection.
    is_dry = record.replaced.get("dryRun", CHART_MANAGER in field_managers(policy, "dryRun"))
    return None if is_dry else record


async def _connection(api: KubeApi, etcd: EtcdObjects, values: SpecFields) -> ManagedObject:
    """Read an EtcdConnection, and sort its fields by their source."""
    fields = flatten(etcd.connection["spec"])
    host_fields = {
        path: value for path, value in fields.items() if path not in (*ACTION_FIELDS, *etcd.flags)
    }
    return ManagedObject(
        header_of(etcd.connection),
        await read_live_object(api, etcd.connection),
        {path: fields[path] for path in ACTION_FIELDS},
        values,
        host_fields if etcd.cluster_id else None,
        etcd.flags,
    )


async def _validate(api: KubeApi, change: ObjectChange, outcome: str) -> None:
    """Have the API server check the result in a dry run. Raises InvalidInput.

    The CRD's rules cannot parse a schedule, so that is checked here.
    """
    wanted = change.managed
    spec = nest(change.resulting_fields)
    ref = ref_of(change.managed)
    try:
        if wanted.live_object:
            await api.merge(
                ref, {"spec": merge_patch(nest(wanted.live_fields), spec)}, dry_run=True
            )
        else:
            await api.apply(
                ref.resource, ref.namespace, {**wanted.header, "spec": spec}, dry_run=True
            )
        if "schedule" in spec and any(
            is_below(path, "schedule") for path in wanted.fields_from_values
        ):
            parse_schedule(spec["schedule"].get("cron", ""), spec["schedule"].get("timezone", ""))
    except (Rejected, InvalidInput) as error:
        raise InvalidInput("", f"{outcome}. {kind_and_name(wanted.header)}: {error}") from None
