"""The demo's second part: without its brake, the controller fills etcd, and the operator heals it."""

import time
from typing import Any

from scripts.demo.cluster import CONFIG_MAPS, QUOTA, Cluster
from scripts.demo.story import DemoFailed, expect, mebibytes, say, step
from tests.controlplane.kubeapi import ApiError

VALUE_BYTES = 900_000
WRITER = "price-syncer"
_NAME = "prices"
_REFUSAL = "database space exceeded"


def rewrite_prices(cluster: Cluster, number: int, *, is_new: bool = False) -> Any:
    """Write another revision of one large ConfigMap, and return it. Raises ApiError."""
    body = {
        "metadata": {"name": _NAME},
        "data": {"number": str(number), "table": "x" * VALUE_BYTES},
    }
    method, path = ("POST", CONFIG_MAPS) if is_new else ("PUT", f"{CONFIG_MAPS}/{_NAME}")
    return cluster.plane.api.request(method, f"{path}?fieldManager={WRITER}", body)


def fill_and_heal(cluster: Cluster) -> None:
    """Tell how etcd gets full and heals. Raises DemoFailed."""
    step("Without the brake, the controller fills etcd, and the operator heals it")
    api = cluster.plane.api
    acknowledged = _write_until_refused(cluster)
    refused_at, size_before = time.monotonic(), cluster.file_size()
    say(f'After {acknowledged} more writes, Kubernetes answers "{_REFUSAL}".')
    # The status tells of the rescue seconds after it has ended.
    outage = _write_until_accepted(cluster) - refused_at

    def rescue() -> Any:
        incidents = cluster.get("etcdconnections")["status"].get("incidents", ())
        return next((row for row in incidents if row.get("action", "").startswith("Rescued")), None)

    incident = cluster.wait(rescue, "done with the rescue")
    cause = incident.get("cause")
    say(
        f"{outage:.0f} s later it accepts writes again, with no person acting. "
        f"The file: {mebibytes(size_before)} -> {mebibytes(cluster.file_size())}."
    )
    say(f'The EtcdConnection records the incident: "{incident["action"]}"')
    expect(cause and cause.get("writer") == WRITER, f"the incident names another cause: {cause}")
    say(
        f"The operator names the cause: {cause['writer']} wrote {cause['percent']} % of the latest "
        f"bytes, as {cause['resource']}."
    )
    # etcd can apply the write with which it raises the alarm.
    stored = int(api.request("GET", f"{CONFIG_MAPS}/{_NAME}")["data"]["number"])
    expect(stored >= acknowledged and cluster.objects_are_intact(), "the rescue lost data")
    say(f"The last acknowledged write is there, and so are all {len(cluster.objects)} ConfigMaps.")


def _write_until_refused(cluster: Cluster) -> int:
    """Return how many writes were acknowledged."""
    for acknowledged in range(2 * QUOTA // VALUE_BYTES):
        try:
            rewrite_prices(cluster, acknowledged + 1)
        except ApiError as error:
            if _REFUSAL not in str(error):
                raise
            return acknowledged
    raise DemoFailed("etcd accepted twice its quota")


def _write_until_accepted(cluster: Cluster) -> float:
    """Return the monotonic time at which the first write was acknowledged."""
    # A write that has timed out may still take effect, so each has a name of its own.
    body = {"metadata": {"generateName": "after-the-rescue-"}}
    cluster.wait(lambda: cluster.plane.api.request("POST", CONFIG_MAPS, body), "accepting writes")
    return time.monotonic()
