"""The demo's first part: a controller is about to fill etcd, and the operator refuses it alone."""

import time
from http import HTTPStatus

from scripts.demo.cluster import CONFIG_MAPS, QUOTA, Cluster
from scripts.demo.rescue import VALUE_BYTES, WRITER, rewrite_prices
from scripts.demo.story import DemoFailed, expect, say, step
from tests.cluster.flooding import BRAKES
from tests.controlplane.kubeapi import ApiError

# About 55 writes fill etcd. That must take 30 seconds, or the brake can be late: see docs/concepts/brakes.md.
_PAUSE_SECONDS = 0.55
_SETTINGS = "settings"


def brake_and_lift(cluster: Cluster) -> None:
    """Tell how a runaway is refused and a bystander is not. Raises DemoFailed."""
    step("A controller rewrites one large ConfigMap without end, and the operator brakes it")
    api = cluster.plane.api
    rounds = _write_until_braked(cluster)
    events = "/api/v1/namespaces/default/events?fieldSelector=reason=Braked"
    cluster.wait(lambda: api.request("GET", events)["items"], "reporting the brake")
    (brake,) = api.request("GET", BRAKES)["items"]
    spec = brake["spec"]
    expect(spec.get("manager") == WRITER, f"the brake names another client: {spec}")
    _update_settings(cluster, rounds + 1)
    say(
        f"At {cluster.file_size() / QUOTA:.0%} of the quota, an EtcdBrake denies updates of "
        f"{spec['resource']} by {spec['manager']}."
    )
    say(f"Another client updates a ConfigMap beside it: all {rounds + 1} of its writes pass.")
    name = brake["metadata"]["name"]
    say(f"$ kubectl delete etcdbrake {name}")
    cluster.plane.kubectl("delete", "etcdbrake", name)
    cluster.wait(lambda: rewrite_prices(cluster, 0), "without the brake")


def _write_until_braked(cluster: Cluster) -> int:
    """Return how often the bystander has written."""
    cluster.plane.api.request("POST", CONFIG_MAPS, {"metadata": {"name": _SETTINGS}})
    rewrite_prices(cluster, 0, is_new=True)
    for number in range(1, 2 * QUOTA // VALUE_BYTES):
        time.sleep(_PAUSE_SECONDS)
        _update_settings(cluster, number)
        try:
            rewrite_prices(cluster, -number)
        except ApiError as error:
            if error.status != HTTPStatus.FORBIDDEN or "EtcdBrake" not in str(error):
                raise
            return number
    raise DemoFailed("etcd accepted twice its quota")


def _update_settings(cluster: Cluster, number: int) -> None:
    """Write as the bystander. Raises ApiError."""
    body = {"metadata": {"name": _SETTINGS}, "data": {"number": str(number)}}
    cluster.plane.api.request("PUT", f"{CONFIG_MAPS}/{_SETTINGS}?fieldManager=shop", body)
