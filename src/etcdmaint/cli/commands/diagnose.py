"""`etcdmaint diagnose`: says what is wrong with an etcd, who causes it, and what to do. It changes nothing."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.cluster_report import ClusterReport, MemberReport, survey
from etcdmaint.cli.connection import ConnectionOptions, with_connection
from etcdmaint.cli.options import SIZE, grouped, output_option
from etcdmaint.cli.scanning import (
    ClusterReading,
    FileReading,
    Scope,
    encryption_config,
    reading,
    reading_cluster,
    storage_prefix,
)
from etcdmaint.cli.signals import run
from etcdmaint.clock import SystemClock
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError

if TYPE_CHECKING:
    from etcdmaint.cli.conclusions import Evidence, Facts
    from etcdmaint.etcd.client import MemberClient
    from etcdmaint.etcd.database_file import DatabaseFile
    from etcdmaint.storage.activity import Activity, GroupWrites
    from etcdmaint.storage.groups import Group, Heaviest
    from etcdmaint.storage.sample import ResourceSample
    from etcdmaint.storage.source import ClusterSource

# With the time to connect, to ask the members and to watch, less than 30 seconds.
COUNTING_SECONDS = 10.0
WATCHING_SECONDS = 5.0
# Of the latest history: etcd loads at once what a watch begins with.
_MOST_REVISIONS, _MOST_BYTES = 1_000, 8 << 20
# Fewer writes are no rate: they may be a coincidence.
_ENOUGH_WRITES = 50
# Revisions that are kept although nobody needs them.
_MANY_REVISIONS = 10_000
_SHOWN = 3


@click.command("diagnose")
@partial(with_connection, files=True)
@grouped("scope", Scope, storage_prefix, encryption_config)
@click.option(
    "--quota-backend-bytes",
    "quota",
    type=SIZE,
    help="The members' own --quota-backend-bytes, if etcd does not report it. A file never does.",
)
@output_option(console.TABLE, console.JSON, console.YAML)
def diagnose(connection: ConnectionOptions, scope: Scope, quota: int | None, style: str) -> int:
    """Say what is wrong with etcd, who causes it, and which commands help.

    Looks at every member, counts what is stored, reads some values, and watches for five seconds who writes.
    Nothing is changed. It also works while etcd is full or has no majority, and says what it could not find
    out. The output with -o json is made for a ticket.
    """
    began = time.monotonic()

    async def work() -> None:
        from etcdmaint.cli.conclusions import conclude

        if connection.file is None:
            connection.target = replace(
                connection.target, quota_bytes=quota or connection.target.quota_bytes
            )
            facts = await examine_cluster(connection, scope)
        else:
            facts = await examine_file(connection, scope, quota)
        console.show(conclude(facts, round(time.monotonic() - began, 1)), style)

    run(work())
    return 0


async def examine_cluster(connection: ConnectionOptions, scope: Scope) -> Facts:
    """Ask the members, and see what they store and who writes. Raises EtcdError if none can be asked."""
    from etcdmaint.compression.resources import Keyspace
    from etcdmaint.storage.activity import Activity
    from etcdmaint.storage.sample import sample

    report = await survey(connection)
    unknown: list[str] = []
    samples: list[ResourceSample] | None = None
    latest, now = (Activity(SystemClock(), scope.keyspace, scope.decrypt_for) for _ in range(2))
    async with reading_cluster(connection, scope) as etcd:
        try:
            async with asyncio.timeout(COUNTING_SECONDS):
                samples = await sample(await _reader(etcd), scope.keyspace, scope.decrypt_for)
        except (EtcdmaintError, TimeoutError) as error:
            why = str(error) or f"it takes more than {COUNTING_SECONDS:g} s to count"
            unknown.append(f"What fills etcd: {why}. `storage scan` counts it.")
        try:
            await _watch(etcd.scanner.source, report, samples or [], latest, now)
        except EtcdmaintError as error:
            unknown.append(f"Who writes: {error}.")
    facts = facts_of(report, samples, latest, now, connection.flags, unknown)
    root = scope.keyspace.root
    if root == Keyspace(connection.target.kubernetes_prefix.encode()).root:
        return facts
    return replace(facts, storage_prefix=root.decode("utf-8", "surrogateescape"))


async def _reader(etcd: ClusterReading) -> MemberClient:
    """The member that is best to be read from, or any that answers where there is no majority."""
    from etcdmaint.etcd.cluster import ask_any

    try:
        return (await etcd.scanner.source.reader()).client
    except ClusterNotHealthy:
        client, _ = await ask_any(
            etcd.cluster, lambda member: member.range(b"\0", serializable=True)
        )
        return client


async def _watch(
    source: ClusterSource,
    report: ClusterReport,
    samples: list[ResourceSample],
    latest: Activity,
    now: Activity,
) -> None:
    """Count the `latest` revisions, perhaps written before etcd was full, and what is written `now`."""
    from etcdmaint.storage.activity import follow

    if (history := report.history) and history.kept:
        mean = _old_bytes(report, samples) // history.kept
        number = min(_MOST_REVISIONS, _MOST_BYTES // max(mean, 1) + 1, history.kept)
        start, last = history.revision - number + 1, history.revision
        with suppress(TimeoutError):
            async with asyncio.timeout(WATCHING_SECONDS):
                await follow(source, latest, start_revision=start, last_revision=last)
    # Its time begins here.
    now.fade(0)
    with suppress(TimeoutError):
        async with asyncio.timeout(WATCHING_SECONDS):
            await follow(source, now)


def _old_bytes(report: ClusterReport, samples: list[ResourceSample]) -> int:
    """What old revisions take: all that is in use beside live data."""
    in_use = max((member.db_size_in_use or 0 for member in report.members), default=0)
    return max(in_use - sum(each.bytes for each in samples), 0)


def facts_of(
    report: ClusterReport,
    samples: list[ResourceSample] | None,
    latest: Activity,
    now: Activity,
    flags: str,
    unknown: list[str],
) -> Facts:
    """Put together what was seen; `samples` is None where nothing could be counted."""
    from etcdmaint.cli.conclusions import Facts

    live = sum(each.bytes for each in samples or ())
    alarms = frozenset(report.alarms).union(*(member.alarms for member in report.members))
    full_in, full_by = _full_in(report, now)
    ago = None
    if report.compacted_at and report.history and report.history.kept > _MANY_REVISIONS:
        ago = (datetime.now(UTC) - report.compacted_at).total_seconds()
    if report.forecast is None and full_in is None and not alarms:
        unknown.append(
            "When etcd will be full: that takes hours of measurements. --connection shows those of the "
            "operator."
        )
    return Facts(
        members=report.members,
        majority=report.read_error is None,
        alarms=alarms,
        live=None if samples is None else live,
        largest=_significant(_stored(each, live) for each in islice(samples or (), _SHOWN)),
        rewritten=_written(latest, bytes_of_all=_old_bytes(report, samples or [])),
        writers=_written(now),
        writes_per_second=now.writes_per_second,
        bytes_per_second=now.bytes_per_second,
        full_in=full_in,
        full_by=full_by,
        compacted_seconds_ago=ago,
        never_compacted=report.history.kept
        if report.history and not report.history.compacted_revision
        else 0,
        flags=flags,
        unknown=tuple(unknown),
    )


def _full_in(report: ClusterReport, now: Activity) -> tuple[float | None, str]:
    """In how many seconds etcd is full, and by whose word; None where that is not known, or not soon."""
    from etcdmaint.cli.conclusions import HISTORY_SECONDS, SOON_SECONDS

    if (forecast := report.forecast) is not None:
        moments = [each for each in (forecast.in_use_full_at, forecast.file_full_at) if each]
        left = [(each - datetime.now(UTC)).total_seconds() for each in moments]
        if left and min(left) < SOON_SECONDS:
            return max(min(left), 0.0), "as the operator has measured for hours"
    room = min(
        (
            each.quota - each.db_size_in_use
            for each in report.members
            if each.quota and each.quota > 0 and each.db_size_in_use is not None
        ),
        default=0,
    )
    if room <= 0 or now.counted < _ENOUGH_WRITES:
        return None, ""
    written, grown = now.bytes_per_second, now.scale * now.grown
    condition = f"if as much is written as in these {WATCHING_SECONDS:g} seconds"
    if written * HISTORY_SECONDS > room:
        return room / written, f"{condition}, before old revisions are compacted"
    if grown * SOON_SECONDS > room:
        return room / grown, f"{condition}, and nothing is deleted"
    return None, ""


def _significant(rows: Iterable[Evidence]) -> tuple[Evidence, ...]:
    """The first one, and those that are not negligible beside it."""
    return tuple(each for number, each in enumerate(rows) if number == 0 or each.percent >= 5)


def _stored(each: ResourceSample, live: int) -> Evidence:
    from etcdmaint.cli.conclusions import Evidence

    # What is true of half of the sample only is not said of all.
    mostly = each.group if each.share > 0.5 else each.group._replace(by="")
    inside = each.in_group * 2 > each.values
    size = each.bytes * each.in_group // each.values if inside else each.bytes
    return Evidence(
        resource=mostly.resource,
        namespace=mostly.namespace if inside else "",
        writer=mostly.by,
        objects=each.in_group if inside else each.values,
        bytes=size,
        percent=100 * size // max(live, 1),
    )


def _written(activity: Activity, bytes_of_all: int | None = None) -> tuple[Evidence, ...]:
    """Who wrote most. `bytes_of_all`: what all old revisions take, of which each has its share."""
    from etcdmaint.cli.conclusions import Evidence
    from etcdmaint.storage.activity import common_name

    def weight(item: tuple[Group, GroupWrites]) -> float:
        return item[1].writes if bytes_of_all is None else item[1].bytes

    found = sorted(activity.groups.items(), key=weight, reverse=True)
    total = sum(map(weight, found))
    rows = (
        Evidence(
            resource=group.resource,
            namespace=group.namespace,
            name=common_name(count.keys, activity.keyspace),
            writer=group.by,
            objects=len(count.keys),
            bytes=None
            if bytes_of_all is None
            else round(bytes_of_all * count.bytes / max(total, 1)),
            percent=round(100 * weight((group, count)) / max(total, 1)),
        )
        for group, count in found[:_SHOWN]
    )
    return _significant(rows)


async def examine_file(connection: ConnectionOptions, scope: Scope, quota: int | None) -> Facts:
    """Read a file whole: nothing in it is an estimate. Raises InvalidInput."""
    from etcdmaint.cli.conclusions import Facts
    from etcdmaint.storage.activity import Activity
    from etcdmaint.storage.groups import By, Grouper

    live = Grouper(scope.keyspace, By.WRITER, scope.decrypt_for)
    old = Activity(SystemClock(), scope.keyspace, scope.decrypt_for)
    sizes = [0, 0]

    def read(file: DatabaseFile) -> None:
        for found in file.revisions():
            live.add(found.current)
            old.add(found.old)
            for number, entries in enumerate(found):
                sizes[number] += sum(len(entry.key) + len(entry.value) for entry in entries)

    async with reading(connection, scope) as found:
        assert isinstance(found, FileReading)
        file = found.file
        await asyncio.to_thread(read, file)
        kinds = tuple(sorted({alarm.kind for alarm in file.alarms}))
        origin = await found.origin()
        member = MemberReport(
            name=origin.name,
            member_id=0,
            endpoint=None,
            role=None,
            db_size=file.size,
            db_size_in_use=file.in_use,
            reclaimable=file.size - file.in_use,
            quota=quota,
            alarms=kinds,
            defragmenting=None,
            error=None,
        )
    unknown = ["Who writes now, and how the members are: a file does not tell."]
    if quota is None:
        unknown.append("The quota: give it with --quota-backend-bytes.")
    return Facts(
        members=(member,),
        alarms=frozenset(kinds),
        # The rest of the pages is shared out by size.
        live=file.in_use * sizes[0] // max(sum(sizes), 1),
        largest=_counted(live.counts),
        file_fault=origin.fault,
        rewritten=_written(old, bytes_of_all=sizes[1]),
        unknown=tuple(unknown),
    )


def _counted(counts: Heaviest[Group]) -> tuple[Evidence, ...]:
    """The largest resources, each with the namespace and the writer that most of it has in common."""
    from etcdmaint.cli.conclusions import Evidence
    from etcdmaint.storage.groups import Group, ValueCount

    total = counts.total.bytes
    sums: defaultdict[Group, ValueCount] = defaultdict(ValueCount)
    for group, count in counts.counts.items():
        parts = (group, group._replace(namespace=""), group._replace(by=""), Group(group.resource))
        for each in set(parts):
            sums[each] += count
    shared: dict[str, Group] = {}
    for group, count in sums.items():
        whole = Group(group.resource)
        known = shared.setdefault(group.resource, whole)
        if 2 * count.bytes > sums[whole].bytes and sum(map(bool, group)) > sum(map(bool, known)):
            shared[group.resource] = group
    largest = sorted(shared.values(), key=lambda group: -sums[group].bytes)
    return _significant(
        Evidence(
            resource=group.resource,
            namespace=group.namespace,
            writer=group.by,
            objects=sums[group].values,
            bytes=sums[group].bytes,
            percent=100 * sums[group].bytes // max(total, 1),
        )
        for group in largest[:_SHOWN]
    )
