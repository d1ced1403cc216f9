"""Keeps what a release stores for its own next start: an awaited compaction, and an unfinished rewrite."""

import base64
import subprocess
import sys

from tests.cluster import objects
from tests.compat.stories import install_crds, operator
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import text
from tests.controlplane.processes import wait_until

# Only the step with which `gateway enable` and `compression migrate` begin to rewrite values.
_BEGIN_REWRITE = """
import asyncio, sys
from etcdmaint.rollout.by_command.unfinished import UnfinishedMark
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target

connection = ConnectionOptions(Target(seeds=(Endpoint.parse(sys.argv[1]),)), dial_timeout=20)
asyncio.run(UnfinishedMark(connection, sys.argv[2]).write())
"""


def awaiting(root, scratch):
    """The connection after the operator has restarted before its first compaction."""
    with ControlPlane(scratch / "awaiting") as plane:

        def connection():
            return plane.api.request("GET", objects.path_of("etcdconnections", "default", "etcd"))

        def is_awaited():
            found = connection()
            return "awaited" in found["status"].get("compaction", {}) and found

        install_crds(root, plane)
        objects.connect(plane, "default", plane.etcd, compaction={"interval": "1h"})
        with operator(plane):
            wait_until(lambda: objects.condition(connection(), "Compacting"), "Compacting", 180)
        with operator(plane):
            return wait_until(is_awaited, "a compaction is awaited", 180)


def unfinished(scratch):
    """The key and the value that each group of commands leaves until its rewrite has ended."""
    marks = {}
    with EtcdCluster(scratch / "unfinished", size=1) as etcd:
        gateway = etcd.members[0].gateway
        for commands in ("compression", "gateway"):
            begin = [sys.executable, "-c", _BEGIN_REWRITE, etcd.client_urls[0], commands]
            subprocess.run(begin, check=True)
            everything = {"key": text(b"\0"), "range_end": text(b"\0")}
            (entry,) = gateway.post("/v3/kv/range", everything)["kvs"]
            key = base64.b64decode(entry["key"])
            marks[commands] = {"key": key.decode(), "value": gateway.get_value(key).decode()}
            gateway.delete(key)
    return marks
