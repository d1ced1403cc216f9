"""Each cause of each alert, from the operator's state to its series, and from those to the alert."""

import re
import subprocess

import pytest
import yaml

from etcdmaint.api.conditions import Condition
from etcdmaint.compression.gateway_policy import GatewayRecord
from etcdmaint.storage.frames.gateway_keys import GatewayKeys
from tests.unit.observability.alerts import RULES
from tests.unit.observability.causes import CAUSES, Cause
from tests.unit.observability.promtool import promtool
from tests.unit.observability.replica import WELL_FOR, scrapes

RULE = {each["alert"]: each for each in RULES}
ROWS = [(alert, str(name)) for alert, causes in CAUSES.items() for name in causes]
_SELECTOR = re.compile(r"\b(etcdmaint_\w+|leader_election_\w+)(?:\{([^}]*)\})?")


def selectors(text):
    """Each is a name, and triples of a label, an operator and a value."""
    return [
        (name, re.findall(r'(\w+)([=!][=~]?)"([^"]*)"', matchers))
        for name, matchers in _SELECTOR.findall(text)
    ]


def declared(series):
    return selectors(series if series.startswith("leader_") else f"etcdmaint_{series}")[0]


def matches(selector, name, labels):
    def holds(label, how, value):
        pattern = value if how.endswith("~") else re.escape(value)
        return bool(re.fullmatch(pattern, dict(labels).get(label, ""))) != how.startswith("!")

    return selector[0] == name and all(holds(*each) for each in selector[1])


def alternatives(selector):
    """A selector for each alternative of a pattern, and for each status that is not True."""
    name, matchers = selector
    for index, (label, how, value) in enumerate(matchers):
        values = value.split("|") if how == "=~" else []
        if (label, how, value) == ("status", "!=", "True"):
            values = ["False", "Unknown"]
        if values[1:]:
            rest = matchers[:index] + matchers[index + 1 :]
            return [
                found
                for each in values
                for found in alternatives((name, [*rest, (label, "=~", each)]))
            ]
    return [selector]


def selected(scrape, series):
    return {key: value for key, value in scrape.items() if matches(declared(series), *key)}


def test_every_alert_has_causes():
    assert CAUSES.keys() == RULE.keys()


@pytest.mark.parametrize("alert", RULE)
def test_every_branch_and_every_selector_of_an_alert_has_a_cause(alert):
    expr, causes = RULE[alert]["expr"], CAUSES[alert].values()
    assert len(causes) > len(re.findall(r"\bor\b", expr))
    series = [declared(each) for cause in causes for each in cause.series]
    labelled = [(name, {label: value for label, _, value in labels}) for name, labels in series]
    for selector in selectors(expr):
        for wanted in alternatives(selector):
            assert any(matches(wanted, *each) for each in labelled), wanted


@pytest.mark.parametrize(("alert", "name"), ROWS)
async def test_a_cause_changes_a_series_that_its_alert_reads(alert, name):
    cause = CAUSES[alert][name]
    before, after = await scrapes(cause)
    for series, value in cause.series.items():
        assert list(selected(after, series).values()) == [value] * (value is not None), series
    first = next(iter(cause.series))
    assert selected(before, first) != selected(after, first)
    for key in selected(after, first) or selected(before, first):
        assert any(matches(each, *key) for each in selectors(RULE[alert]["expr"]))


async def promtool_case(alert, name):
    cause = CAUSES[alert][name]
    before, after = await scrapes(cause)
    step = 10 if cause.after > 120 else 1
    well, rest = WELL_FOR // 60 // step, cause.after // step
    growing = selected(after, next(iter(cause.series)))
    names = {each for each, _ in selectors(RULE[alert]["expr"])}
    series = []
    for key in before | after:
        labels = ", ".join(f'{label}="{value}"' for label, value in (*key[1], ("job", "j")))
        growth = cause.grows * (key in growing)
        values = [before.get(key, "_")] * well
        values += [after[key] + growth * n for n in range(rest + 1)] if key in after else ["stale"]
        if key[0] in names:
            series.append({"series": f"{key[0]}{{{labels}}}", "values": " ".join(map(str, values))})
    firing = f'sgn(count(ALERTS{{alertname="{alert}", alertstate="firing"}})) or vector(0)'
    asked = [
        {"expr": firing, "eval_time": f"{at * step}m", "exp_samples": [{"value": value}]}
        for at, value in ((well - 1, 0), (well + rest, 1))
    ]
    test = {"interval": f"{step}m", "input_series": series, "promql_expr_test": asked}
    return {"evaluation_interval": f"{step}m", "tests": [test | {"name": f"{alert}: {name}"}]}


@pytest.mark.slow
async def test_prometheus_is_silent_before_each_cause_and_fires_after_it(tmp_path):
    files = []
    for alert, name in ROWS:
        rules = tmp_path / f"{alert}.yaml"
        rules.write_text(yaml.safe_dump({"groups": [{"name": "a", "rules": [RULE[alert]]}]}))
        files.append(tmp_path / f"{len(files)}.yaml")
        case = await promtool_case(alert, name) | {"rule_files": [str(rules)]}
        files[-1].write_text(yaml.safe_dump(case))
    command = [promtool(), "test", "rules", *files]
    done = subprocess.run(  # noqa: ASYNC221 - nothing else runs on this loop
        command, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr


async def test_one_object_in_trouble_shows_beside_others_that_are_well():
    def trouble(it):
        conditions = [{"type": kind, "status": "False"} for kind in ("Valid", "Fits")]
        it.configuration("Fits", "True")
        it.track(it.configurations, "second", status={"conditions": conditions})
        it.track(it.connections, "not-measured")
        it.measure(it.track(it.connections, "second"), reachable=False)
        stored = it.track(it.connections, "second").frames
        records = tuple(GatewayRecord(n, "1", damaged_at={"a": 1, "b": 2}) for n in "xy")
        stored.keys = GatewayKeys("/registry", records=records)
        stored.conditions = dict.fromkeys(("Compressing", "Readable"), Condition(False, "", ""))

    _, after = await scrapes(Cause(trouble, {}))
    for series, values in {
        'storage_compression_condition{name="second"}': [1, 1],
        'storage_compression_configurations{condition="Fits"}': [1, 1],
        "cluster_reachable": [1, 0],
        "storage_gateway_condition": [1, 1],
        "storage_gateway_last_damage_timestamp_seconds": [1, 2, 1, 2],
    }.items():
        assert list(selected(after, series).values()) == values, series
