"""What happens to a control plane while its clients are measured.

A scene is a context manager: it prepares, gives the function that is measured, and cleans up.
"""

import contextlib
import json
import re
import threading
import time
from functools import partial

from tests.cluster.objects import ROOMY, condition, path_of
from tests.cluster.operators import ROOT
from tests.controlplane import build
from tests.controlplane.processes import Server

from .hosts import ADMIN
from .plane import ETCDMAINT, eventually

SCENES = {}
_LONG = "--command-timeout=5m"
_CONNECTION = path_of("etcdconnections", "kube-system", "kube-etcd")


def scene(name):
    def register(function):
        SCENES[name] = contextlib.contextmanager(function)
        return function

    return register


def with_blocks(plane, work, expected=3):
    """Do the work, and say how long each member was blocked, by its own log."""

    def took():
        logs = (plane.programs[host, "etcd"].log_text() for host in plane.hosts)
        return [
            re.findall(r'finished defragmenting directory.*"took":"([^"]+)"', log) for log in logs
        ]

    before = took()
    work()
    blocks = [each for old, new in zip(before, took(), strict=True) for each in new[len(old) :]]
    assert len(blocks) == expected, blocks
    return "blocked for " + ", ".join(re.sub(r"(\.\d)\d+", r"\1", each) for each in blocks)


def by_etcdmaint(plane):
    return with_blocks(plane, partial(plane.etcdmaint, "defrag", "--all", "--wait=2m"))


def by_etcdctl(plane):
    return with_blocks(plane, partial(plane.etcdctl, "defrag", "--cluster", _LONG))


@scene("etcdmaint")
def etcdmaint(plane):
    yield partial(by_etcdmaint, plane)


@scene("etcdctl")
def etcdctl(plane):
    yield partial(by_etcdctl, plane)


@scene("rescue")
def rescue(plane):
    """History fills etcd, and the operator rescues it."""
    host, api = plane.first, plane.apis[plane.first]
    host.run(build.program("kubectl"), "apply", "--server-side", f"--filename={ROOT}/crds")
    eventually(lambda: api.established("etcdconnections.etcdmaint.io"), "the CRDs")
    plane.etcdmaint("connect")
    api.request("PATCH", _CONNECTION, {"spec": {"quotaProtection": {"rescue": True}, **ROOMY}})

    def protected():
        return condition(api.request("GET", _CONNECTION), "Protected").get("reason") == "Protected"

    def fill():
        while not (
            put := plane.etcdctl("put", "filler", stdin="x" * 10**6, check=False)
        ).returncode:
            pass
        return "database space exceeded" in put.stderr

    def healed():
        return not plane.etcdctl("put", "filler", "", check=False).returncode

    def play():
        logs = [plane.programs[each, "etcd"] for each in plane.hosts]
        done = [each.log_text().count("finished defragmenting directory") for each in logs]
        eventually(fill, "a full etcd")
        full = time.monotonic()
        eventually(healed, "the rescue", 600.0)
        outage = time.monotonic() - full
        for log, count in zip(logs, done, strict=True):
            ended = partial(
                lambda s, n: s.log_text().count("finished defragmenting directory") > n, log, count
            )
            eventually(ended, "each member's defragmentation")
        return f"no writes for {outage:.0f} s"

    command = [
        *host.enter,
        ETCDMAINT,
        "operator",
        f"--kubeconfig={ADMIN}",
        "--lease-namespace=default",
    ]
    with Server("etcdmaint", command, host.folder / "etcdmaint.log", host.environment):
        eventually(protected, "the operator protects etcd")
        yield play


@scene("down")
def down(plane):
    """One member is down, and etcdctl defragments a second one. etcdmaint would wait."""

    def play():
        with plane.stopped(plane.hosts[2], "etcd"):
            time.sleep(8)
            blocked = with_blocks(plane, partial(plane.etcdctl, "defrag", _LONG, at=plane.first), 1)
        plane.wait_for_etcd()
        return blocked

    yield play


def power_cut(plane, host):
    """The host is gone for 20 s, and then starts all its programs at once."""
    plane.away.add(host)
    host.plug(connected=False)
    with plane.stopped(host):
        time.sleep(20)
        host.plug(connected=True)
    started = time.monotonic()
    eventually(lambda: plane.apis[host].ready(10), "the host is back")
    plane.away.remove(host)
    return f"ready {time.monotonic() - started:.0f} s after the start"


@scene("reboot")
def reboot(plane):
    yield partial(power_cut, plane, plane.hosts[1])


@scene("vanished")
def vanished(plane):
    """A host loses power while the API server beside a blocked member may be using it."""

    def play():
        defragmenting = partial(plane.etcdctl, "defrag", _LONG, at=plane.first)
        thread = threading.Thread(target=defragmenting)
        thread.start()
        time.sleep(3)
        notes = power_cut(plane, plane.hosts[1])
        thread.join()
        return notes

    yield play


def _killed(seconds, plane):
    """The kubelet restarts a container at once the first time, and after 10 s the second. The twin is idle."""

    def play():
        with plane.stopped(plane.hosts[1], "haproxy"):
            time.sleep(seconds)
        time.sleep(15)

    yield play


scene("killed")(partial(_killed, 2))
scene("killed-again")(partial(_killed, 10))


@scene("restart")
def restart(plane):
    """Each member in turn gets SIGTERM, and starts 3 s after it has ended."""

    def play():
        for host in plane.hosts:
            with plane.stopped(host, "etcd", grace=30.0):
                time.sleep(3)
            plane.wait_for_etcd()
            time.sleep(4)

    yield play


def _compacted(kept, plane):
    """A compaction that keeps so many seconds of history, and then `etcdctl defrag --cluster`."""

    def play():
        answer = plane.etcdctl("get", "any", "--write-out=json").stdout
        time.sleep(kept)
        plane.etcdctl("compact", json.loads(answer)["header"]["revision"], "--physical", _LONG)
        return by_etcdctl(plane)

    yield play


scene("no-history")(partial(_compacted, 0))
scene("short-history")(partial(_compacted, 15))
