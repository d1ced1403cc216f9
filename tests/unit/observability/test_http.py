"""The probes and the metrics, asked over a real socket."""

import socket

import aiohttp
import pytest
from prometheus_client import REGISTRY

from etcdmaint.errors import InvalidInput
from etcdmaint.observability.http import (
    ProbeChecks,
    parse_listen_address,
    probes_and_metrics_app,
    serving,
)
from etcdmaint.observability.metrics import DECLARED, StateCollector, StateGauge
from tests.unit.observability.promtool import complaints
from tests.unit.observability.reference import documented


async def asked(port: int, path: str) -> tuple[int, str]:
    async with (
        aiohttp.ClientSession() as session,
        session.get(f"http://127.0.0.1:{port}{path}") as answer,
    ):
        return answer.status, await answer.text()


async def test_well_is_200_and_a_failing_check_is_503_with_its_name() -> None:
    live: ProbeChecks = {}
    ready: ProbeChecks = {}
    app = probes_and_metrics_app(live, ready)
    async with serving(app, "127.0.0.1:0") as port:
        assert await asked(port, "/healthz") == (200, "ok\n")
        assert await asked(port, "/readyz") == (200, "ok\n")
        live |= {"kopf": lambda: None, "event-loop": lambda: "last beat 31 s ago"}
        assert await asked(port, "/healthz") == (503, "event-loop: last beat 31 s ago\n")
        assert await asked(port, "/readyz") == (200, "ok\n")
        ready["kubernetes-api"] = lambda: "not yet"
        assert await asked(port, "/readyz") == (503, "kubernetes-api: not yet\n")


async def test_nothing_listens_any_more_when_the_context_is_left() -> None:
    async with serving(probes_and_metrics_app({}, {}), "127.0.0.1:0") as port:
        pass
    with socket.socket() as probe:
        assert probe.connect_ex(("127.0.0.1", port)) != 0


async def test_a_port_that_is_taken_is_an_error_and_not_silence() -> None:
    app = probes_and_metrics_app({}, {})
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        with pytest.raises(InvalidInput, match="in use"):
            async with serving(app, f"127.0.0.1:{taken.getsockname()[1]}"):
                pass


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("0.0.0.0:8080", ("0.0.0.0", 8080)),
        (":8080", ("", 8080)),
        ("[::]:8080", ("::", 8080)),
        ("localhost:0", ("localhost", 0)),
    ],
)
def test_a_listen_address_is_host_and_port(text: str, address: tuple[str, int]) -> None:
    assert parse_listen_address(text) == address


@pytest.mark.parametrize("text", ["", "8080", "host:", "host:65536", "host:-1", "::1:8080", "h:٣"])
def test_a_bad_listen_address_names_the_flag(text: str) -> None:
    with pytest.raises(InvalidInput, match="--listen-address"):
        parse_listen_address(text)


def fill() -> None:
    for metric in DECLARED:
        if isinstance(metric, StateGauge):
            metric.add_series(1, *metric._labelnames)


@pytest.fixture
async def scrape() -> str:
    """A page on which every metric has a sample; the labels' values are their names."""
    for metric in DECLARED:
        if not isinstance(metric, StateGauge) and metric._labelnames:
            metric.labels(*metric._labelnames)
    collector = StateCollector(fill)
    async with serving(probes_and_metrics_app({}, {}), "127.0.0.1:0") as port:
        status, text = await asked(port, "/metrics")
    REGISTRY.unregister(collector)
    assert status == 200
    return text


def test_every_metric_of_the_reference_is_in_a_scrape_and_no_other_of_ours(scrape: str) -> None:
    types = dict(line.split()[2:4] for line in scrape.splitlines() if line.startswith("# TYPE"))
    # A gateway's are there where another test has loaded them.
    foreign = ("process_", "python_", "apiserver_", "etcdmaint_gateway_")
    ours = {name: kind for name, kind in types.items() if not name.startswith(foreign)}
    assert ours == documented()
    for name, kind in ours.items():
        sample = f"{name}_bucket" if kind == "histogram" else name
        assert f"\n{sample}" in scrape, f"{name} has a type but no sample"


@pytest.mark.slow
def test_promtool_has_nothing_to_say_of_a_scrape(scrape: str) -> None:
    assert complaints(scrape) == ""
