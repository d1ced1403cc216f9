"""What the chart gives to Prometheus and Grafana."""

import re
import subprocess

import pytest

from tests.cluster.chart import CHART, ROOT, of_kind, rendered
from tests.controlplane.gosource import go_program
from tests.controlplane.programs import MODULES

pytestmark = pytest.mark.cluster

SERVED = "--api-versions=monitoring.coreos.com/v1/PrometheusRule"


def test_the_documented_command_meets_the_selectors_of_kube_prometheus_stack(tmp_path):
    """Its templates/prometheus/prometheus.yaml selects both kinds by `release`, in every namespace."""
    command = (ROOT / "docs/how-to/alerts.md").read_text().split("```")[1]
    settings = [f"--set={each}" for each in re.findall(r"--set (\S+)", command)]
    manifests = rendered(tmp_path, SERVED, *settings)
    (monitor,) = of_kind(manifests, "ServiceMonitor")
    (rule,) = of_kind(manifests, "PrometheusRule")
    (service,) = of_kind(manifests, "Service")
    for each in (monitor, rule):
        assert each["metadata"]["labels"]["release"] == "kube-prometheus-stack"
    assert (
        monitor["spec"]["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
    )
    assert "metricRelabelings" not in monitor["spec"]["endpoints"][0]


def test_alerts_can_keep_another_label_than_cluster(tmp_path):
    manifests = rendered(tmp_path, SERVED, "--set=prometheusRule.clusterLabel=site")
    (rule,) = of_kind(manifests, "PrometheusRule")
    text = " ".join(each["expr"] for each in rule["spec"]["groups"][0]["rules"])
    assert set(re.findall(r"\b(?:by|on) \((\w*)", text)) == {"site"}
    assert "etcdmaint_cluster_alarm" in text


@pytest.mark.timeout(900)
@pytest.mark.platform
def test_the_dashboard_follows_grafanas_schema():
    module = MODULES / "dashboardcheck"
    program = go_program(module / "main.go", module)

    def check(text):
        return subprocess.run([program], input=text, capture_output=True, text=True, check=False)

    dashboard = (CHART / "files/dashboard.json").read_text()
    done = check(dashboard)
    assert done.returncode == 0, done.stdout
    assert "showLegend" in check(dashboard.replace("showLegend", "show")).stdout
