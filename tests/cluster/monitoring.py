"""Stand-ins for two CRDs of the Prometheus operator. They have its names, and accept any spec."""

from tests.cluster.objects import crd_of

CRDS = [crd_of(kind, "monitoring.coreos.com") for kind in ("PrometheusRule", "ServiceMonitor")]
