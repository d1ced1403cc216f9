"""Adds the first release's JSON fields to the result of `storage estimate`, for scripts that use them."""

from __future__ import annotations

from typing import Any

from etcdmaint.storage.estimate import Estimator, FileForecast, Saving


def with_old_fields(
    document: dict[str, Any], estimator: Estimator, file: FileForecast | None
) -> dict[str, Any]:
    """Add the old fields to the document of an estimate, and return it."""
    resources = estimator.rows
    savings = estimator.savings
    for row in document["resources"]:
        resource = resources[row["resource"]]
        row |= {f"p{share}": resource.quantile(share / 100) for share in (50, 90, 99)}
        row["minSizes"] = [_saving(*each) for each in resource.savings.items()]
    for row in document["minSizes"]:
        row |= _saving(row["minSize"], savings[row["minSize"]])
    if file is not None:
        document["way"] = {
            "quota": file.fill.quota,
            "used": file.fill.used,
            "inUse": file.fill.in_use,
            "compactedAndDefragmentedNow": file.live,
            "written": file.written,
            "peak": file.peak,
            "inUseAfterCompactionAtLeast": file.then,
            "usedAfterDefragmentation": file.then,
            "fits": file.fits,
            "batches": file.batches,
            "verdict": file.conclusion,
        }
    return document


def _saving(min_size: int, saving: Saving) -> dict[str, int]:
    return {
        "minSize": min_size,
        "framed": saving.values,
        "bytesNow": saving.bare,
        "bytesThen": saving.framed,
        "saved": saving.bare - saving.framed,
    }
