"""What may be written into an EtcdDefragPolicy and what may not: for the CRD and the model, as in `cases`."""

from collections.abc import Iterator
from typing import Any, Final

from tests.unit.api.cases import DEFRAG_CASES, REF, Case

SCHEDULE: Final = {"cron": "0 3 * * *"}


def policy(**fields: Any) -> dict[str, Any]:
    """The spec of a policy with a schedule."""
    return {"clusterRef": REF, "schedule": SCHEDULE, **fields}


def _accepted() -> Iterator[Case]:
    yield Case("the schedule alone", policy())
    yield Case("conditions alone", {"clusterRef": REF, "when": {}})
    yield Case("a share alone", policy(when={"noSpace": False, "fragmentationAbove": "45%"}))
    for cron in (
        "@daily",
        " 0  3 * * * ",
        "*/5 * * * mon-fri",
        "0 0 ? * 7",
        "x" * 504 + " 1 1 1 1",
    ):
        yield Case(f"cron {cron!r:.30}, {len(cron)} long", policy(schedule={"cron": cron}))
    for zone in ("", "Europe/Berlin", "Mars", "x" * 64):
        yield Case(f"timezone {zone!r:.30}", policy(schedule={**SCHEDULE, "timezone": zone}))
    for field, value in (
        ("suspend", True),
        ("concurrencyPolicy", "Allow"),
        ("startingDeadlineSeconds", 0),
        ("startingDeadlineSeconds", 315360000),
        ("historyLimit", 0),
        ("ttlSecondsAfterFinished", 0),
        ("leaderTransfer", "Auto"),
        ("dryRun", True),
        ("when", None),
    ):
        yield Case(f"{field} {value}", policy(**{field: value}))


def _refused() -> Iterator[Case]:
    yield Case("neither schedule nor when", {"clusterRef": REF}, "spec.schedule", "equired")
    yield Case("no clusterRef", {"schedule": SCHEDULE}, "spec.clusterRef", "equired")
    yield Case("an empty schedule", policy(schedule={}), "spec.schedule.cron", "equired")
    nothing = policy(when={"noSpace": False})
    yield Case("a when that never fires", nothing, "spec.when", "nothing that can fire")
    for cron in (
        "",
        "TZ=UTC 0 3 * * *",
        "CRON_TZ=UTC 0 3 * * *",
        "@every 5m",
        "0 0 3 * * *",
        "3",
        "x" * 513,
    ):
        # The model leaves to the schedule what a cron expression is.
        models = None if 0 < len(cron) <= 512 else "spec.schedule.cron"
        spec = policy(schedule={"cron": cron})
        yield Case(
            f"cron {cron!r:.30}", spec, "spec.schedule.cron", models=models, why="InvalidSchedule"
        )
    for field, values in (
        ("schedule", ("0 3 * * *", [], 5)),
        ("suspend", ("yes", 1)),
        ("concurrencyPolicy", ("Replace", "", 1)),
        ("startingDeadlineSeconds", (-1, 315360001, "60")),
        ("historyLimit", (-1, 2**31, "3")),
        ("dryRun", ("true", 0)),
        ("maxTurn", ("5m",)),
    ):
        for value in values:
            yield Case(f"{field} {value!r}", policy(**{field: value}), f"spec.{field}")
    for field, values in (
        ("noSpace", ("yes",)),
        ("quotaUsageAbove", ("0%", "100%", "80", 80)),
        ("fragmentationAbove", ("0%", "100%", "45.5%", 0.45)),
        ("minIntervalSeconds", (-1, 2592001, "1h")),
    ):
        for value in values:
            spec = policy(when={field: value})
            yield Case(f"when.{field} {value!r}", spec, f"spec.when.{field}")
    for value in (-1, 86401, "1h"):
        spec = policy(schedule={**SCHEDULE, "jitterSeconds": value})
        yield Case(f"jitterSeconds {value!r}", spec, "spec.schedule.jitterSeconds")


def _rules() -> Iterator[Case]:
    """The rule is EtcdDefrag's, so its cases are too."""
    for case in DEFRAG_CASES:
        if isinstance(case.spec, dict) and set(case.spec) == {"clusterRef", "rule"}:
            spec = {**case.spec, "schedule": SCHEDULE}
            yield Case(case.name, spec, case.field, case.says, case.models, case.why)


POLICY_CASES: Final = (*_accepted(), *_refused(), *_rules())
