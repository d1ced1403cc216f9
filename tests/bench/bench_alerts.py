"""The CPU that the alert rules take in a central Prometheus with 200 healthy clusters.

Each cluster has two replicas and one etcd of three members, scraped every 30 s. The series are those of an
operator that is built and not run. They keep one value, and are as old as the longest range of any rule
that reads them, up to a week. Each rule is sent as a query. Further rule files, given as arguments, are
measured on the same data.
"""

import asyncio
import json
import re
import struct
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from functools import cache
from pathlib import Path

import yaml

from tests.controlplane import build
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server, wait_until
from tests.unit.handlers.clusters.looks import look
from tests.unit.observability.alerts import ALERTS, RULES
from tests.unit.observability.stories import labelled, page

from .page import table

CLUSTERS = 200
RUNS = 3
QUERIES = 3
GOAL = 0.05
HOUR = 3600
WEEK = 7 * 24 * HOUR
UNITS = {"s": 1, "m": 60, "h": HOUR, "d": 24 * HOUR, "w": WEEK}


def seconds(duration):
    return int(duration[:-1]) * UNITS[duration[-1]]


@cache
def age_of(name):
    """Seconds of history for a metric; 0 if no rule reads it."""
    text = " ".join(each["expr"] for each in RULES if re.search(rf"\b{name}\b", each["expr"]))
    ranges = map(seconds, re.findall(r"\[(\d+\w)", text))
    return min(max([HOUR, *ranges]), WEEK) if text else 0


async def fleet(now):
    def leads(it):
        it.etcd.measurement = look(alike=True)
        it.etcd.compaction._requested_at = 0.0
        rows = [
            {"name": "m", "memberID": f"{n:016x}", "outcome": "Defragmented"} for n in (1, 2, 3)
        ]
        it.run("good", phase="Complete", completedAt="1970-01-01T00:19:00Z", members=rows)

    replicas = {"a": await page(leads), "b": await page(lambda it: it.lead(False))}
    target = {"job": "Etcdmaint-metrics", "service": "etcdmaint-metrics", "endpoint": "http"}
    series = {}
    for number in range(CLUSTERS):
        for pod, scrape in replicas.items():
            series |= labelled(scrape, cluster=f"c{number}", pod=pod, instance=pod, **target)
    return {key: now if "timestamp" in key[0] else value for key, value in series.items()}


def varint(number):
    encoded = bytearray()
    while number > 0x7F:
        number, low = divmod(number, 0x80)
        encoded.append(0x80 + low)
    return bytes([*encoded, number])


def nested(number, content):
    return varint(8 * number + 2) + varint(len(content)) + content


@cache
def encode_labels(name, labels):
    pairs = sorted(({"__name__": name, "namespace": "etcdmaint"} | dict(labels)).items())
    return b"".join(
        nested(1, nested(1, label.encode()) + nested(2, value.encode()))
        for label, value in pairs
        if value
    )


@cache
def encode_samples(value, times):
    return b"".join(nested(2, struct.pack("<BdB", 9, value, 16) + varint(1000 * t)) for t in times)


def write_history(url, series, now):
    """Send WriteRequests of remote write 1.0, each as a snappy block without compression."""
    for start in range(now - WEEK, now, HOUR // 2):
        times = range(start + 30, start + HOUR // 2 + 1, 30)
        message = b"".join(
            nested(1, encode_labels(*key) + encode_samples(value, times))
            for key, value in series.items()
            if now - start <= age_of(key[0])
        )
        block = varint(len(message)) + struct.pack("<BI", 63 << 2, len(message) - 1) + message
        fetch(f"{url}/api/v1/write", block, {"Content-Type": "application/x-protobuf"})


def fetch(url, body=None, headers=None):
    with urllib.request.urlopen(urllib.request.Request(url, body, headers or {})) as answer:
        return answer.read().decode()


def metric(url, name):
    return float(re.search(rf"(?m)^{name} (.+)", fetch(f"{url}/metrics"))[1])


def cpu(url):
    return metric(url, "process_cpu_seconds_total")


def has_written_blocks(url, now):
    before = cpu(url)
    time.sleep(5)
    is_idle = cpu(url) - before < 0.1
    return is_idle and now - metric(url, "prometheus_tsdb_head_min_time_seconds") < 4 * HOUR


def share_of_a_core(url, group, now):
    before = cpu(url)
    for rule in group["rules"] * QUERIES:
        query = urllib.parse.urlencode({"query": rule["expr"], "time": now})
        answer = json.loads(fetch(f"{url}/api/v1/query?{query}"))
        assert not answer["data"]["result"], rule["alert"]
    return (cpu(url) - before) / QUERIES / seconds(group["interval"])


def measure(url, file, now):
    """Print the table of one rule file, and return its highest total."""
    groups = yaml.safe_load(file.read_text())["groups"]
    runs = [[share_of_a_core(url, group, now) for group in groups] for _ in range(RUNS)]
    totals = [sum(run) for run in runs]
    rows = [
        [group["name"], str(len(group["rules"])), group["interval"], percent(shares)]
        for group, *shares in zip(groups, *runs, strict=True)
    ]
    rows.append(["All", "", "", percent(totals)])
    print(file, table(["Group", "Rules", "Interval", "Share of a core"], rows), sep="\n\n")
    return max(totals)


def percent(shares):
    return ", ".join(f"{100 * each:.1f} %" for each in shares)


def main():
    """Fail if the chart's rules miss the goal."""
    now = int(time.time())
    address = f"127.0.0.1:{Ports().take()}"
    url = f"http://{address}"
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "config").write_text("{}")
        command = [
            build.program("prometheus"),
            f"--config.file={folder}/config",
            f"--storage.tsdb.path={folder}/data",
            f"--web.listen-address={address}",
            "--web.enable-remote-write-receiver",
        ]
        server = Server("prometheus", command, Path(folder, "log")).start()
        try:
            wait_until(lambda: "Server is ready" in server.log_text(), "Prometheus answers", 60.0)
            write_history(url, asyncio.run(fleet(now)), now)
            wait_until(lambda: has_written_blocks(url, now), "the history is in blocks", 900.0)
            totals = [measure(url, Path(file), now) for file in (ALERTS, *sys.argv[1:])]
        finally:
            server.kill()
    return totals[0] > GOAL


if __name__ == "__main__":
    sys.exit(main())
