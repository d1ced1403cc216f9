"""A real Prometheus scrapes the real operator: every alert is evaluated, and every panel finds data."""

import json
import os
import re
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cluster.chart import CHART, of_kind, rendered
from tests.cluster.conftest import OperatorFactory
from tests.cluster.flooding import BRAKES, PATHS, REPORTS, Scene, body_of, repeating
from tests.cluster.objects import ask, connect, path_of, phase_of
from tests.cluster.operators import OperatorProcess, until
from tests.controlplane import build
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server
from tests.etcd.protecting import is_full
from tests.unit.observability.alerts import GROUPS

pytestmark = [pytest.mark.cluster, pytest.mark.platform]

MIB = 1 << 20
QUOTA = 64 * MIB
DASHBOARD = json.loads((CHART / "files" / "dashboard.json").read_text())
PANELS = {each["title"]: each["targets"] for each in DASHBOARD["panels"] if "targets" in each}
TOTALS = {"Rescues", "Defragmentations", "Bytes reclaimed"}
ANNOTATIONS = {each["name"]: [each] for each in DASHBOARD["annotations"]["list"]}
OF_INCIDENTS = {
    *("Protected", "Who fills it", "What the operator did"),
    *("Alarms, floods and brakes", "Actions in the last hour"),
}
# These checks time the machine that runs the tests, so they are right to fail on a busy one.
OF_A_SLOW_MACHINE = {
    ("EtcdCheckFailing", check) for check in ("WalFsync", "BackendCommit", "SlowRequests")
}


class Prometheus:
    """Scrapes one operator every second, and evaluates the chart's alerts as often."""

    def __init__(self, program: Path, port: int, folder: Path, operator: OperatorProcess) -> None:
        self._url = f"127.0.0.1:{port}"
        groups = [group | {"interval": "1s"} for group in GROUPS]
        (folder / "rules.yaml").write_text(yaml.safe_dump({"groups": groups}))
        config: dict[str, Any] = {
            "global": {
                "scrape_interval": "1s",
                "scrape_timeout": "1s",
                "evaluation_interval": "1s",
            },
            "rule_files": [str(folder / "rules.yaml")],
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
        try:
            with urllib.request.urlopen(url, timeout=30) as got:
                return json.load(got)["data"]
        except urllib.error.HTTPError as error:
            error.close()
            raise

    def answer(self, target):
        """The series of one query of the dashboard, with the etcd `etcd` chosen in its menus."""
        query = re.sub(r"\$(kubernetes|namespace)", ".*", target["expr"]).replace(
            "$cluster", "etcd"
        )
        query = query.replace("$__range_s", "3600").replace("$__range", "1h")
        return self.get("query", query=query)["result"]

    def shown(self, title):
        """The values of a panel or an annotation by their legends. This stands in for Grafana."""
        found = {}
        for target in (PANELS | ANNOTATIONS)[title]:
            legend = target.get("titleFormat") or target["legendFormat"].partition(": ")[2]
            for series in self.answer(target):
                labels = defaultdict(str, series["metric"])
                text = legend.replace("{{", "{").replace("}}", "}").format_map(labels)
                found[" ".join(text.split())] = float(series["value"][1])
        return found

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


@contextmanager
def scraping(operator: OperatorProcess, tmp_path: Path) -> Iterator[Prometheus]:
    program = build.program("prometheus")
    with Ports() as ports:
        running = Prometheus(program, ports.take(), tmp_path, operator)
        running.server.start()
        try:
            running.server.wait_until(running.ready, "answering", 90.0)
            yield running
        finally:
            running.server.stop()


def test_alerts_panels_and_the_status_show_an_etcd_that_is_full_within_a_day(
    plane, namespace, operator, tmp_path
):
    with scraping(operator, tmp_path) as prometheus:
        check_alerts_and_panels(prometheus)
    check_forecast(plane, namespace)


def test_the_dashboard_shows_an_early_compaction_a_rescue_and_a_brake(tmp_path):
    """The first two are the first of their process, and begin and end between two scrapes.

    That process must see etcd fill, so the test writes until etcd refuses.
    """
    with Scene(tmp_path, 24 * MIB, f"--set=brake.resources={{{REPORTS}}}") as scene:
        plane, path = scene.plane, PATHS["configmaps"].format("shop")
        protection = {"earlyCompaction": True, "rescue": True, "minHistory": "10s"}
        connect(plane, "kube-system", scene.etcd, kubernetesStorage={}, quotaProtection=protection)
        scene.shop.create("configmaps", "shop", name="churn")

        def churn(size):
            body = body_of("configmaps", "shop", size, name="churn")
            return scene.shop.send("PUT", f"{path}/churn?fieldManager=shop", body)

        def has_acted(kind):
            return re.search(f'last_action_timestamp_seconds{{.*"{kind}"', operator.metrics())

        def sees(title, wanted):
            until(lambda: wanted.items() <= prometheus.shown(title).items(), f"{title}: {wanted}")

        def sees_status(word):
            table = DASHBOARD["panels"][0]["fieldConfig"]["overrides"][0]
            words = table["properties"][0]["value"][0]["options"]
            (rank,) = (float(value) for value, each in words.items() if each["text"] == word)
            until(lambda: rank in prometheus.shown("All etcds").values(), word)

        def is_marked(title, legend, since):
            moment = until(lambda: prometheus.shown(title).get(legend), f"{title}: {legend}")
            return since - 1 <= moment / 1000 <= time.time()

        intervals = {"interval": 1.0, "retry": 1.0}
        operator = scene.enter_context(scene.operator(connection_intervals=intervals))
        prometheus = scene.enter_context(scraping(operator, tmp_path))
        sees("Protected", {"Protected": 1})
        assert "Off" not in prometheus.shown("Protected")
        sees("Takes writes", {"takes writes": 0})
        for title in (*ANNOTATIONS, "Who fills it", "What the operator did"):
            assert prometheus.shown(title) == {}, title

        reclaimed = {"expr": "etcdmaint_member_db_reclaimed_bytes_total == 0"}
        until(lambda: prometheus.answer(reclaimed), "the counter is scraped before it rises")
        prometheus.server.pause()
        began = time.time()
        for _ in range(round((0.7 - scene.in_use()) * scene.quota / 205_000)):
            churn(200_000)
        with repeating(lambda: churn(100_000), 2):
            until(lambda: has_acted("EarlyCompaction"), "history is compacted early")
        filled = time.time()
        until(lambda: churn(900_000) != 200, "etcd is full")
        until(lambda: has_acted("NoSpace"), "etcd is rescued")
        until(lambda: re.search('"NOSPACE".* 0.0', operator.metrics()), "that is measured")
        prometheus.server.resume()

        assert is_marked("Early compactions", "etcd was compacted early", began)
        assert is_marked("Outages", "etcd was full: configmaps shop shop", filled)
        assert is_marked("Rescues", "etcd was rescued", filled)
        assert is_marked("Who fills it", "NoSpace: configmaps shop shop", filled)
        assert is_marked("What the operator did", "rescued", filled)
        assert is_marked("What the operator did", "compacted early", began)
        sees("Actions in the last hour", {"rescues": 1, "early compactions": 1})
        for title in TOTALS:
            until(
                lambda title=title: float(prometheus.answer(PANELS[title][0])[0]["value"][1]), title
            )
        for query in (
            'ALERTS{alertname="EtcdWasRescued", alertstate="firing"}',
            "etcdmaint_quota_protection_last_rescue_timestamp_seconds",
            'etcdmaint_kind_objects{kind="EtcdConnection"} == 1',
        ):
            until(lambda query=query: prometheus.answer({"expr": query}), query)

        # The stored values stand for tens of MB at 2 GiB. One compaction can copy a tenth of this quota.
        off = json.dumps({"spec": {"quotaProtection": {"earlyCompaction": False}}})
        plane.kubectl("patch", "-n", "kube-system", "ec", "etcd", "--type=merge", "-p", off)
        until(lambda: "Early compaction is off" in scene.protected()["message"], "it is off")
        flooded, scope = time.time(), f"{REPORTS} scanner scanner"
        scene.fill_quickly(0.45)
        with repeating(lambda: scene.scanner.create(REPORTS, size=32_000), 10):
            sees("Alarms, floods and brakes", {f"flood: {scope}": 1})
            assert is_marked("Who fills it", f"flood: {scope}", flooded)
            sees("Alarms, floods and brakes", {f"brake: {scope}": 1})
        until(lambda: abs(prometheus.shown("How full")["in use"] - scene.in_use()) < 0.02, "full")
        plane.api.request("DELETE", BRAKES)
        until(
            lambda: f"brake: {scope}" not in prometheus.shown("Alarms, floods and brakes"), "gone"
        )
        assert is_marked("Brakes", f"a brake was set on {scope}", flooded)
        assert is_marked("What the operator did", f"braked {scope}", flooded)
        sees("Actions in the last hour", {"brakes": 1})

        assert not is_full(scene.etcd), "the brake came too late"
        plane.kubectl("annotate", "-n", "kube-system", "ec", "etcd", "etcdmaint.io/paused=true")
        sees("Protected", {"Paused": 0})
        sees_status("Paused")
        until(lambda: churn(900_000) != 200 and is_full(scene.etcd), "etcd is full again")
        sees("Takes writes", {"takes writes": 2})
        sees("Alarms, floods and brakes", {"NOSPACE": 1})
        sees_status("NoSpace")


def check_alerts_and_panels(prometheus: Prometheus) -> None:
    def rules() -> dict[str, dict[str, Any]]:
        groups = prometheus.get("rules")["groups"]
        return {rule["name"]: rule for group in groups for rule in group["rules"]}

    until(lambda: all(rule["health"] == "ok" for rule in rules().values()), "evaluated")
    until(lambda: rules()["EtcdFullSoon"]["state"] == "pending", "full soon")
    assert len(PANELS) > len(OF_INCIDENTS)
    for title in PANELS.keys() - OF_INCIDENTS - TOTALS:
        for query in PANELS[title]:
            until(lambda query=query: len(prometheus.answer(query)) == 2, query["expr"])
    until(lambda: "defragmented" in prometheus.shown("What the operator did"), "the run shows")
    # A scrape that times out takes its series away until the next.
    until(lambda: prometheus.shown("Successes").keys() == {"etcd was defragmented"}, "one success")
    for title in PANELS.keys() | ANNOTATIONS.keys():
        prometheus.shown(title)
    until(lambda: prometheus.shown("Protected") == {"Off": -1}, "protection is off")
    assert prometheus.shown("Outages") == {}
    until(lambda: len(rules()["EtcdFullSoon"]["alerts"]) == 2, "an alert for each cluster")

    def labels_of_both_jobs():
        found = prometheus.get("query", query="etcdmaint_cluster_info")["result"]
        by_job = {each["metric"]["job"]: each["metric"] for each in found}
        return len(by_job) == 2 and by_job

    labels = until(labels_of_both_jobs, "both jobs are scraped")
    assert labels["renamed"]["etcd_cluster"] == labels["etcdmaint"]["cluster"]
    assert "cluster" not in labels["renamed"]

    def raised():
        return {
            (name, alert["labels"].get("check"))
            for name, rule in rules().items()
            for alert in rule["alerts"]
        }

    until(lambda: raised() - OF_A_SLOW_MACHINE == {("EtcdFullSoon", None)}, "no other alert")


def check_forecast(plane: ControlPlane, namespace: str) -> None:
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
