"""Makes room in etcd's quota for a command that rewrites many values, and forecasts the batches.

A rewrite leaves the old revision of each value in etcd's file. If not all values fit at once, they are written
in *batches*, with a compaction and perhaps a defragmentation between them.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from functools import partial

from etcdmaint.clock import SystemClock
from etcdmaint.compaction.steps.stepped import read_voter_history
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import QuotaUsage
from etcdmaint.quantities import format_count, rough_duration
from etcdmaint.rollout.rewrite.batch_plan import forecast_batches
from etcdmaint.rollout.rewrite.batches import RoomMaker
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.storage.reading import ClusterScan
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.scan_options import ScanOptions
lazy from etcdmaint.etcd.command_connection import CommandConnection
lazy from etcdmaint.protection.requested_compaction.stepping import compact_until_now


def room_maker(
    connection: CommandConnection,
    scope: ScanOptions,
    etcd: ClusterScan,
    history: float,
    defragment: Callable[[], Awaitable[object]] | None,
) -> RoomMaker:
    """Return the callbacks with which a rewrite makes room between its batches.

    A compaction keeps `history` seconds, and reads etcd at the scope's rate.
    """

    async def compact() -> None:
        connection.reporter.print_note(
            "the next batch needs room: waiting for a compaction, which may take many steps"
        )
        await compact_until_now(connection, history, bytes_per_second=scope.bytes_per_second)

    announce = partial(
        print_forecast, connection.reporter, history=history, defragments=defragment is not None
    )
    return RoomMaker(
        compact,
        defragment,
        partial(_feed, etcd),
        announce,
        partial(_print_time_left, connection.reporter),
    )


def _print_time_left(reporter: Reporter, batches: int, seconds: float) -> None:
    if seconds >= 120:
        seconds = 60 * round(seconds / 60)
    reporter.print_note(
        f"about {format_count(batches, 'batch is', 'batches are')} left. At the pace so far, the writing ends "
        f"in about {rough_duration(seconds)}"
    )


async def measure_for_forecast(
    connection: CommandConnection, scope: ScanOptions, etcd: ClusterScan, work: Worklist
) -> QuotaUsage:
    """Measure etcd, and read the other keys if the forecast needs them. Raises EtcdmaintError."""
    sampler = ValueSizeSampler(SystemClock())
    target = connection.target
    usage = await sampler.usage(etcd.cluster, target.quota_bytes, scope.keyspace, target)
    usage = replace(
        usage, uncompacted_revisions=(await read_voter_history(etcd.cluster)).uncompacted_revisions
    )
    # A compaction between batches also copies values that are not rewritten, so the forecast needs their sizes.
    if not work.fits_at_once(usage):
        await work.read_other_keys(partial(_feed, etcd))
    return usage


def print_forecast(
    reporter: Reporter, work: Worklist, usage: QuotaUsage, history: float, *, defragments: bool
) -> None:
    """Print how many batches the rewrite takes. Print nothing if all fits at once."""
    if work.fits_at_once(usage):
        return
    if not work.has_exact_sizes:
        reporter.print_note(
            "this may take several batches. Without the keys of encrypted values, their number is not known"
        )
        return
    forecast = forecast_batches(work, usage, defragments=defragments)
    text = f"etcd has little room. This takes {forecast.describe_effort(history)}"
    # `values_without_room` counts the values for which no batch is expected to have room.
    if forecast.values_without_room:
        left = format_count(forecast.values_without_room, "value")
        text = f"etcd has too little room. This is expected to stop with about {left} left"
    if defragments:
        text += ". The members may be defragmented before each batch"
    else:
        with_defrag = forecast_batches(work, usage, defragments=True)
        if not with_defrag.values_without_room and (
            forecast.values_without_room or with_defrag.batches < forecast.batches
        ):
            batches = format_count(with_defrag.batches, "batch", "batches")
            text += (
                f". With defragmentations, it takes about {batches}. For that, interrupt it after a "
                "compaction, run `etcdmaint defrag --all`, and run it again"
            )
    reporter.print_note(text)


async def _feed(
    etcd: ClusterScan, progress: ScanProgress, take: Callable[[Iterable[KeyValue]], object]
) -> None:
    async with etcd.show_progress(progress, "measuring what a compaction copies: "):
        await etcd.feed(progress, take)
