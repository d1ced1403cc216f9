"""Predicts the size of etcd's file during and after a rewrite that compresses, and its batches."""

from dataclasses import replace

from etcdmaint.health.room.fit import QuotaUsage
from etcdmaint.rollout.by_command.estimate.scan import EstimateScan
from etcdmaint.rollout.by_command.rewrite_outcome import HISTORY_SECONDS
from etcdmaint.rollout.rewrite.batch_plan import forecast_batches
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.storage.savings.forecast import FileForecast, forecast_file


def forecast_rewrite(scan: EstimateScan, *, for_gateway: bool) -> FileForecast:
    """Return how large etcd's file gets during and after the rewrite, and how many batches that takes."""
    estimator = scan.estimator
    forecast = forecast_file(
        scan.member_sizes,
        live=estimator.live.bytes,
        written=estimator.written.bytes,
        then=estimator.pages_after_compression.bytes,
        values=estimator.rewritten,
        sizes=estimator.sizes,
    )
    # Kubernetes rewrites the values in one go, by StorageVersionMigrations. If that does not fit,
    # and always for a gateway, etcdmaint rewrites them itself, in batches. Simulating those needs
    # all keys.
    is_rewritten_by_etcdmaint = for_gateway or not forecast.fits
    if is_rewritten_by_etcdmaint and scan.worklist.has_scanned_all_keys:
        return _with_simulated_batches(forecast, scan.worklist, scan.uncompacted_revisions)
    return forecast


def _with_simulated_batches(
    file: FileForecast, worklist: Worklist, uncompacted_revisions: int
) -> FileForecast:
    """Return the forecast with the batches of a simulated rewrite. Without a quota, it stays as it is."""
    if (quota := file.fill.quota) is None:
        return file
    usage = QuotaUsage(
        in_use=file.fill.in_use,
        quota=quota,
        bytes_below_quota=quota - file.fill.used,
        uncompacted_revisions=uncompacted_revisions,
    )
    simulation = forecast_batches(worklist, usage, defragments=True)
    # None says that the rewrite cannot fit, however small its batches are.
    batches = None if simulation.values_without_room else simulation.batches
    return replace(file, batches=batches, effort=simulation.describe_effort(HISTORY_SECONDS))
