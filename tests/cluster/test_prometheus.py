"""A real Prometheus scrapes the real operator: every alert is evaluated, and every panel finds data."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import urllib.parse
import urllib.request
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cluster.chart import CHART, of_kind, rendered
from tests.cluster.conftest import OperatorFactory
from tests.cluster.objects import ask, connect, path_of, phase_of
from tests.cluster.operators import OperatorProcess, until
from tests.controlplane import build
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server

pytestmark = pytest.mark.cluster

MIB = 1 << 20
QUOTA = 64 * MIB


class Prometheus:
    """Scrapes one operator every second, and evaluates the chart's alerts as often."""

    def __init__(self, program: Path, port: int, folder: Path, operator: OperatorProcess) -> None:
        self._url = f"127.0.0.1:{port}"
        config: dict[str, Any] = {
            "global": {
                "scrape_interval": "1s",
                "scrape_timeout": "1s",
                "evaluation_interval": "1s",
            },
            "rule_files": [str(CHART / "files" / "alerts.yaml")],
            "scrape_configs": [
                {
                    "job_name": "etcdmaint",
                    "honor_labels": True,
                    "static_configs": [{"targets": [f"127.0.0.1:{operator.port}"]}],
                }
            ],
        }
        # The same operator as a second cluster's, with the chart's relabelling.
        options = "--set=serviceMonitor.enabled=true,serviceMonitor.renameClusterLabel=true"
        (monitor,) = of_kind(rendered(folder, options), "ServiceMonitor")
        relabelling = [
            {key.replace("Label", "_label"): value for key, value in each.items()}
            for each in monitor["spec"]["endpoints"][0]["metricRelabelings"]
        ]
        target = {"targets": [f"127.0.0.1:{operator.port}"], "labels": {"cluster": "west"}}
        config["scrape_configs"].append(
            {
                "job_name": "renamed",
                "honor_labels": True,
                "static_configs": [target],
                "metric_relabel_configs": relabelling,
            }
        )
        file = folder / "prometheus.yaml"
        file.write_text(yaml.safe_dump(config))
        arguments = [
            program,
            f"--config.file={file}",
            f"--storage.tsdb.path={folder / 'prometheus'}",
            f"--web.listen-address={self._url}",
        ]
        self.server = Server("prometheus", arguments, folder / "prometheus.log")

    def get(self, path: str, **query: str) -> Any:
        """The data of an answer; raises where the API says that it is an error."""
        url = f"http://{self._url}/api/v1/{path}?{urllib.parse.urlencode(query)}"
        with urllib.request.urlopen(url, timeout=30) as got:
            return json.load(got)["data"]

    def ready(self) -> bool:
        """Whether it answers."""
        try:
            return bool(self.get("status/buildinfo"))
        except OSError:
            return False


@pytest.fixture
def etcd(etcd_cluster_factory: EtcdClusterFactory) -> EtcdCluster:
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    cluster.fill(bytes_live=10_000_000, bytes_deleted=10_000_000)
    return cluster


@pytest.fixture
def operator(
    plane: ControlPlane, namespace: str, etcd: EtcdCluster, start_operator: OperatorFactory
) -> OperatorProcess:
    """Of an etcd that is compacted, was defragmented, and has grown for six hours."""
    connect(plane, namespace, etcd, compaction={"interval": "10s"})
    started = start_operator(connection_intervals={"interval": 1.0, "retry": 1.0})
    path = path_of("etcdconnections", namespace, "etcd")
    until(lambda: plane.api.request("GET", path).get("status", {}).get("clusterID"), "measured")
    hour = datetime.now(UTC).replace(minute=0, second=0, microsecond=0)
    sizes = [
        {
            "hour": f"{hour - timedelta(hours=ago):%Y-%m-%dT%H:%M:%SZ}",
            "dbSize": (24 - 3 * ago) * MIB,
            "inUseLow": (20 - 3 * ago) * MIB,
            "inUseHigh": (20 - 3 * ago) * MIB,
            "revision": 1,
        }
        for ago in range(6, 0, -1)
    ]
    plane.api.request("PATCH", f"{path}/status", {"status": {"sizes": sizes}})
    # A status is written again when a size has moved.
    etcd.fill(bytes_live=10_000_000, prefix="more/")
    ask(plane, namespace, rule={"all": True})
    until(lambda: phase_of(plane, namespace) == "Complete", "defragmented")
    return started


@pytest.fixture
def prometheus(operator: OperatorProcess, tmp_path: Path) -> Iterator[Prometheus]:
    program = build.program("prometheus")
    with Ports() as ports:
        running = Prometheus(program, ports.take(), tmp_path, operator)
        running.server.start()
        try:
            running.server.wait_until(running.ready, "answering", 90.0)
            yield running
        finally:
            running.server.stop()


def test_every_alert_is_evaluated_and_every_panel_finds_data(prometheus: Prometheus) -> None:
    """Of the real operator and etcd; what is full within a day is on its way to an alert."""

    def rules() -> dict[str, dict[str, Any]]:
        (group,) = prometheus.get("rules")["groups"]
        return {rule["name"]: rule for rule in group["rules"]}

    until(lambda: all(rule["health"] == "ok" for rule in rules().values()), "evaluated")
    until(lambda: rules()["EtcdFullSoon"]["state"] == "pending", "full soon")
    dashboard = json.loads((CHART / "files" / "dashboard.json").read_text())
    expressions = [
        target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", ())
    ]
    assert expressions
    for expression in expressions:
        query = (
            expression.replace("$kubernetes", ".*")
            .replace("$namespace", ".*")
            .replace("$cluster", "etcd")
        )
        until(lambda query=query: len(prometheus.get("query", query=query)["result"]) == 2, query)
    for annotation in dashboard["annotations"]["list"]:
        query = (
            annotation["expr"]
            .replace("$kubernetes", ".*")
            .replace("$namespace", ".*")
            .replace("$cluster", "etcd")
        )
        assert prometheus.get("query", query=query)["resultType"] == "vector"
    until(lambda: len(rules()["EtcdFullSoon"]["alerts"]) == 2, "an alert for each cluster")
    found = prometheus.get("query", query="etcdmaint_cluster_info")["result"]
    labels = {each["metric"]["job"]: each["metric"] for each in found}
    assert labels["renamed"]["etcd_cluster"] == labels["etcdmaint"]["cluster"]
    assert "cluster" not in labels["renamed"]
    calm = {name for name, rule in rules().items() if rule["state"] == "inactive"}
    assert calm == rules().keys() - {"EtcdFullSoon"}


@pytest.mark.usefixtures("operator")
def test_the_forecast_is_a_column_and_a_line_of_the_status(
    plane: ControlPlane, namespace: str
) -> None:
    """From the same object: `kubectl get ec`, and `etcdmaint status --connection`."""

    def column() -> str:
        table = plane.api.request(
            "GET",
            path_of("etcdconnections", namespace),
            accept="application/json;as=Table;v=v1;g=meta.k8s.io",
        )
        names = [each["name"] for each in table["columnDefinitions"]]
        return str(table["rows"][0]["cells"][names.index("Forecast")])

    until(lambda: column().startswith("full in "), "forecast")
    done = subprocess.run(
        [sys.executable, "-m", "etcdmaint", "status", f"--connection={namespace}/etcd"],
        env={**os.environ, "KUBECONFIG": str(plane.kubeconfig())},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert f"Forecast for the data in use: {column()}." in done.stdout
    assert "Forecast for the file: full in " in done.stdout
