"""The default method of `storage purge`: counts the objects in etcd, and deletes through the API server.

The command calls `purge_by_api`. That proves that the API server uses this etcd, shows the objects, asks, and
leaves the deletions to `purge.deletion.api_run`.

To delete a Pod or an object with finalizers, the API server first writes it again.
`objects.rewritten_count` counts those. *Dependents* are the objects that the selected ones own.
"""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import replace

from etcdmaint.api.names import Resource
from etcdmaint.cli import console
from etcdmaint.cli.compaction.preconditions import require_served
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.purge.environment import CommandEnvironment, purged_etcd
from etcdmaint.cli.purge.preview import Preview, deletion_question
from etcdmaint.cli.purge.request import PurgeRequest
from etcdmaint.cli.purge.result import PurgeReport
from etcdmaint.cli.source.apiserver import check_etcd
from etcdmaint.cli.source.scanning import reading_cluster
from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import Location
from etcdmaint.kube.client import KubeApi, NotFound
from etcdmaint.objects.finished import PODS
from etcdmaint.purge.deletion.api_deleter import ApiDeleter
from etcdmaint.purge.deletion.api_run import PurgeByApi
from etcdmaint.purge.deletion.disk_check import require_disk_room
from etcdmaint.purge.deletion.purged_etcd import has_nospace
from etcdmaint.purge.deletion.room import UNDER_NOSPACE


async def purge_by_api(request: PurgeRequest, rate: int) -> int:
    """Count, ask and delete, at most `rate` objects a second. Return the exit code."""
    connection = request.connection
    scope = request.scope
    result = request.result
    async with reading_cluster(connection, scope) as etcd, connection.kubernetes.api() as api:
        served = await require_served(api, *request.resource)
        selection = replace(request.selection, now=api.server_now(), namespaced=served.namespaced)
        is_full = await has_nospace(etcd.cluster)
        # The preview needs the values. Under NOSPACE, they also show which objects cannot be deleted.
        keys_only = selection.needs_only_keys and not (is_full or request.has_preview)
        async with reading_cluster(connection, scope, keys_only=keys_only) as counting_etcd:
            count = await request.count(
                counting_etcd, selection, served.kind, values_are_read=not keys_only
            )
        objects = count.to_delete
        examples = request.examples(objects) or request.examples(count.not_disposable.objects)
        # If no object proves that the API server uses this etcd, `check_etcd` proves it or raises.
        if not await _has_one_of(api, served, examples):
            await check_etcd(connection, etcd.cluster, api, scope.keyspace)
        result.warn_of_unread(has_keys=scope.chain is not None)
        preview = Preview(request, count, (objects,))
        # Under NOSPACE, etcd refuses the write that the API server needs to delete these objects.
        blocked = objects.rewritten_count if is_full else 0
        if result.dry_run or blocked == objects.count:
            result.failed += Counter({UNDER_NOSPACE: blocked})
            return preview.as_result()
        if blocked:
            console.print_note(f"{blocked} cannot be deleted now: {UNDER_NOSPACE}")
        deleter = ApiDeleter(api, served, SystemClock(), rate, result)
        purging = PurgeByApi(
            etcd=purged_etcd(request, etcd),
            environment=CommandEnvironment(connection, etcd),
            deleter=deleter,
            result=result,
            history_seconds=request.history,
        )
        # Without `relatives_revision`, the count has not read the dependents.
        if count.relatives_revision is None:
            await purging.find_dependents(served, request.namespace)
        else:
            await purging.use_dependents(served, count.relatives)
        for warning in await require_disk_room(purging.etcd, objects):
            console.print_note(f"warning: {warning}")
        preview.before_deletion()
        if not request.yes:
            # Pods are written again even if they could not be read.
            rewritten = objects.count if request.resource == PODS else objects.rewritten_count
            compacting = await purging.count_compactions(objects, rewritten)
            if not console.confirm(deletion_question(max(objects.count / rate, 1), compacting)):
                return ExitCode.FAILED
        if blocked and request.is_for_people:
            # The advice was printed above.
            purging.nospace_message = "NOSPACE is armed."
        rows = None if keys_only else objects.rows
        try:
            await purging.delete(selection, count.revision, objects.tombstone_bytes, rows=rows)
        finally:
            result.unconfirmed = deleter.unanswered
            _advise_on_webhooks(result)
            console.show(result, request.style)
    if is_full and result.deleted and not result.failed:
        request.advise_rescue()
    return result.exit_code


def _advise_on_webhooks(result: PurgeReport) -> None:
    if any("failed calling webhook" in reason for reason in result.failed):
        console.print_note(
            "a webhook does not answer. Start it, and run this again. --in-etcd skips it, also if these "
            "objects rely on it"
        )


async def _has_one_of(api: KubeApi, served: Resource, examples: dict[Location, int]) -> bool:
    """Return whether the API server has one of these objects in the same version as etcd.

    That proves that it stores them in this etcd. It also works for an etcd that has only some resources, such
    as Events.
    """
    for location, revision in examples.items():
        with suppress(NotFound):
            obj = await api.get(served, location.namespace, location.name)
            if obj["metadata"].get("resourceVersion") == str(revision):
                return True
    return False
