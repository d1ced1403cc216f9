"""A fleet's operator that is short of CPU: `python -m tests.bench.bench_cpu_quota [SCENE …]`, as root.

One replica of the image's program runs under a CFS quota, and is probed and scraped as the chart asks. Its
EtcdConnections have compaction and quota protection, and share real etcds of three members (see `fleet`).

rescue  30 clusters at 100m. One is filled three times: while the others are idle, once they have hung for
        45 s, and while each of them has a run to do.
fleet   200 clusters at 200m, each with a policy and its 20 finished runs (see `bench_policies`). Once all are
        Ready, the policies are due in the same minute. Each etcd holds 8 MiB, and no run moves a leader: in
        a shared etcd, that would change the status of every connection.

The versions run side by side, each with servers of its own. `--before=CHECKOUT` adds the bundle of another
checkout, and ETCDMAINT_BEFORE a version as it is installed. Each wait has a limit, and a scene ends if its
clusters do not become Ready. It fails if this checkout misses a goal. No memory limit is enforced.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

from scripts.distribution import bundle
from tests.bench import bench_policies, starved
from tests.bench.bench_policies import NAMESPACE
from tests.bench.fleet import CLUSTERS, add_connection, memory_limit
from tests.bench.page import installations, table
from tests.cluster.objects import ask, condition, install_crds, path_of, runs
from tests.cluster.operators import grant_in
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls

NOW = "etcdmaint"
BEFORE = "etcdmaint before"
QUOTA = 32 << 20
HANG = 45
"""Seconds for which the others hang before the one is filled."""
RESCUE = 60
"""The goal for a rescue beside other work, in seconds."""
MULTIPLE = 2.5
"""… and as a multiple of the rescue alone."""
LIVE = 8 << 20
COMPLETE_RUNS = 15
"""The goal for the fleet's first three minutes."""
WITHOUT_METRICS = "Clients that read a snapshot are not noticed"
"""The note of a run that has gone on without a member's /metrics."""


class Stage:
    """The servers of one scene and one version, and the figures that were taken on them."""

    def __init__(self, folder, stack, version, program, options):
        self.version = version
        self.folder = folder
        self.program = program
        self.options = options
        self.figures = {}
        self.missed = []
        self.operator = None
        self._stack = stack
        self.plane = stack.enter_context(ControlPlane(folder / "plane"))
        install_crds(self.plane)
        self.plane.api.create_namespace(NAMESPACE)
        grant_in(self.plane, "operator", NAMESPACE)

    def start_etcds(self, count):
        """Their heartbeats are slow, so that they cost little and hold no elections on a busy machine."""
        settings = {
            "tls": ClusterTls(self.folder / "tls"),
            "quota_backend_bytes": QUOTA,
            "heartbeat_ms": 500,
            "election_ms": 5000,
        }
        etcds = [EtcdCluster(self.folder / f"etcd{n}", **settings) for n in range(count)]
        for each in etcds:
            self._stack.callback(each.close)
        with ThreadPoolExecutor(4) as pool:
            return list(pool.map(lambda each: each.start(120), etcds))

    def connect(self, number, etcd):
        compaction = {"interval": "5m"}
        name = f"e{number}"
        add_connection(self.plane, NAMESPACE, name, etcd, protected=True, compaction=compaction)

    def start_operator(self):
        cpu = self.options.cpu
        operator = starved.StarvedOperator(self.folder, self.plane, NAMESPACE, self.program, cpu)
        self.operator = self._stack.enter_context(operator)

    def note(self, row, figure, *, missed=False):
        print(f"  {self.version}: {row}: {figure}", file=sys.stderr, flush=True)
        self.figures[row] = str(figure)
        if missed:
            self.missed.append(row)

    def note_memory(self, when):
        peak = self.operator.memory()[1]
        limit = memory_limit()
        self.note(f"Peak MiB {when} (goal: {limit:.0f})", f"{peak:.0f}", missed=peak > limit)

    def time(self, row, count, wanted, *, since, limit, goal=None):
        """Note the seconds until `count` returns what is `wanted`. Return whether it has within the limit."""
        limit *= self.options.patience
        row += f" (goal: {goal} s)" if goal else ""
        # A list of the connections costs the API server more, the more there are.
        pause = max(2, self.options.clusters / 40)
        while True:
            found = count()
            seconds = time.monotonic() - since
            if found >= wanted:
                self.note(row, f"{seconds:.0f} s", missed=bool(goal) and seconds > goal)
                return True
            if seconds >= limit:
                share = f": {found} of {wanted}" if wanted > 1 else ""
                self.note(row, f"not within {limit:.0f} s{share}", missed=bool(goal))
                return False
            self.operator.server.wait_until(lambda: True, "measured")  # raises if it has ended
            time.sleep(pause)

    def having(self, *kinds):
        """Return how many connections have all these conditions."""
        path = path_of("etcdconnections", NAMESPACE)
        found = self.plane.api.request("GET", f"{path}?resourceVersion=0")["items"]
        return sum(
            all(condition(each, kind).get("status") == "True" for kind in kinds) for each in found
        )

    def time_readiness(self, after, *, since, limit, goal=None):
        """Return whether all have become Ready. Protected may follow later."""
        wait = {"wanted": self.options.clusters, "since": since, "limit": limit}
        if not self.time(
            f"All Ready after {after}", lambda: self.having("Ready"), **wait, goal=goal
        ):
            return False
        self.time(
            f"All also Protected after {after}", lambda: self.having("Ready", "Protected"), **wait
        )
        return True

    def note_health(self):
        operator = self.operator
        for name, caller in operator.callers.items():
            self.note(f"Failed {name}", caller.failures())
        self.note("Open files at the end", operator.open_files())
        self.note("CPU that it used", f"{operator.used_millicores():.0f}m")
        self.note("The machine's load at the end", f"{os.getloadavg()[0]:.1f}")


def refuses(door, size):
    """Write once. Return whether etcd has refused that as full, or None if it has failed otherwise."""
    try:
        door.put(b"/hot", b"x" * size)
    except UNANSWERED as error:
        return True if "space exceeded" in str(error) else None
    return False


def time_rescue(stage, etcd, beside, goal=None):
    """Fill the etcd, and return the seconds until it accepts writes again, or None."""
    door = etcd.members[0].gateway
    wait_until(lambda: refuses(door, 400_000), "etcd is full", 120, pause=0)
    began = time.monotonic()
    rescued = stage.time(
        f"A rescue {beside}",
        lambda: refuses(door, 1) is False,
        wanted=1,
        since=began,
        limit=180,
        goal=goal,
    )
    return time.monotonic() - began if rescued else None


def play_rescue(stage):
    count = stage.options.clusters
    own, *shared = stage.start_etcds(max(2, min(count, stage.options.etcds)))
    for number in range(count):
        stage.connect(number, shared[number % len(shared)] if number else own)
    stage.start_operator()
    if not stage.time_readiness("the start", since=stage.operator.began, limit=240):
        stage.missed.append("All Ready after the start")
        return
    alone = time_rescue(stage, own, "alone")
    for play in rescue_beside_hung, rescue_beside_runs:
        wait_until(lambda: stage.having("Protected") == count, "all are protected", 300, pause=2)
        beside, seconds = play(stage, own, shared)
        if alone and seconds:
            row = f"… {beside}, as a multiple (goal: {MULTIPLE})"
            stage.note(row, f"{seconds / alone:.1f}", missed=seconds > MULTIPLE * alone)
    stage.note_memory("in all")


def rescue_beside_hung(stage, own, shared):
    members = [member for etcd in shared for member in etcd.members]
    for member in members:
        member.pause()
    time.sleep(HANG)
    beside = "while the others hang"
    seconds = time_rescue(stage, own, beside, goal=RESCUE)
    # A condition that has never turned False says nothing about their return.
    not_ready = stage.options.clusters - stage.having("Ready")
    stage.note("Shown as not Ready before their return", not_ready)
    for member in members:
        member.resume()
    stage.time_readiness("their return", since=time.monotonic(), limit=120, goal=60)
    return beside, seconds


def rescue_beside_runs(stage, own, _shared):
    plane = stage.plane
    for number in range(1, stage.options.clusters):
        ask(plane, NAMESPACE, name=f"e{number}", cluster=f"e{number}")

    def has_begun():
        return any(each.get("status", {}).get("startedAt") for each in runs(plane, NAMESPACE))

    wait_until(has_begun, "a run has begun", 300, pause=2)
    beside = "beside the others' runs"
    seconds = time_rescue(stage, own, beside, goal=RESCUE)
    stage.note("Runs that had ended by then", len(bench_policies.ended_runs(stage.operator)))
    return beside, seconds


def play_fleet(stage):
    plane = stage.plane
    count = stage.options.clusters
    etcds = stage.start_etcds(min(count, stage.options.etcds))
    for etcd in etcds:
        etcd.fill(bytes_live=LIVE, value_size=20_000, compact=False)
    stage.connect(0, etcds[0])
    status = bench_policies.real_status(stage.folder, plane, stage.program)
    unmeasured = {"status": {"conditions": None}}
    plane.api.request("PATCH", path_of("etcdconnections", NAMESPACE, "e0/status"), unmeasured)
    for number in range(1, count):
        stage.connect(number, etcds[number % len(etcds)])
    for number in range(count):
        bench_policies.add_policy(plane, number, status, stage.options.history)
    stage.start_operator()
    ready = stage.time_readiness("the start", since=stage.operator.began, limit=300, goal=300)
    stage.note_memory("until then")
    if ready:
        run_policies(stage)


def run_policies(stage):
    plane = stage.plane
    count = stage.options.clusters
    # The operator has at least half a minute to learn of the new schedules.
    due = (datetime.now(UTC) + timedelta(seconds=90)).replace(second=0, microsecond=0)
    change = {"spec": {"schedule": bench_policies.schedule_at(due), "leaderTransfer": "Never"}}
    for number in range(count):
        plane.api.request("PATCH", path_of("etcddefragpolicies", NAMESPACE, f"e{number}"), change)
    stage.time(
        "All runs have ended after they were due",
        lambda: len(bench_policies.ended_runs(stage.operator)),
        wanted=count,
        since=time.monotonic() + due.timestamp() - time.time(),
        limit=180,
    )
    stage.note_memory("while the policies run")
    made = [
        run.get("status", {})
        for run in runs(plane, NAMESPACE)
        if datetime.fromisoformat(run["metadata"]["creationTimestamp"]) >= due
    ]
    phases = Counter(each.get("phase", "without a status") for each in made)
    stage.note(
        f"Runs (goal: {COMPLETE_RUNS} Complete)",
        ", ".join(f"{n} {phase}" for phase, n in sorted(phases.items())) or "none",
        missed=phases["Complete"] < COMPLETE_RUNS,
    )
    stage.note(
        "Runs that went on without /metrics",
        sum(WITHOUT_METRICS in json.dumps(each) for each in made),
    )
    ready = stage.having("Ready")
    stage.note("Ready at the end (goal: all)", ready, missed=ready < count)


SCENES = {
    "rescue": (play_rescue, {"clusters": 30, "cpu": 100}),
    "fleet": (play_fleet, {"clusters": CLUSTERS, "cpu": 200}),
}


def measure(play, options, version, program):
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        stage = Stage(Path(folder), stack, version, program, options)
        play(stage)
        stage.note_health()
        if options.logs:
            options.logs.mkdir(parents=True, exist_ok=True)
            kept = options.logs / f"{play.__name__} {version}.log"
            print(f"  {shutil.copy(stage.operator.log, kept)}", file=sys.stderr)
    return stage


def bundle_of(checkout):
    """Have a checkout build its bundle, and return the program."""
    code = "from scripts.distribution import bundle; print(bundle.tree())"
    tree = subprocess.check_output([sys.executable, "-B", "-c", code], cwd=checkout, text=True)
    return Path(tree.strip(), "bin/etcdmaint")


def programs(options):
    """Return the command of each version, by the name of its column."""
    found = {}
    if options.only != "before":
        found[NOW] = [bundle.tree() / "bin/etcdmaint"]
    if options.only != "now" and options.before:
        found[BEFORE] = [bundle_of(options.before)]
    elif options.only != "now" and (python := installations().get(BEFORE)):
        found[BEFORE] = [python, "-m", "etcdmaint"]
    return found


def parse_options():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("scenes", nargs="*", metavar="SCENE", help="by default, both")
    add("--before", type=Path, metavar="CHECKOUT", help="compare with the bundle of this checkout")
    add("--only", choices=("now", "before"), help="measure one version")
    add("--clusters", type=int, help="in place of the scene's number")
    add("--cpu", type=int, metavar="MILLICORES", help="in place of the scene's quota")
    add("--etcds", type=int, default=bench_policies.ETCDS, help="the number of real etcds")
    add("--history", type=int, default=bench_policies.HISTORY, help="finished runs of each policy")
    add("--patience", type=float, default=1, help="multiplies the limit of each wait")
    add("--logs", type=Path, metavar="FOLDER", help="keep the operator's logs there")
    options = parser.parse_args()
    if unknown := set(options.scenes) - set(SCENES):
        parser.error(f"there is no scene {min(unknown)}: choose from {', '.join(SCENES)}")
    if options.before and not (options.before / "scripts/distribution/bundle.py").exists():
        parser.error(f"{options.before} is no checkout that can build a bundle")
    if options.only == "before" and not (options.before or BEFORE in installations()):
        parser.error("--only=before needs --before or ETCDMAINT_BEFORE")
    return options


def main():
    given = parse_options()
    if reason := starved.obstacle():
        print(reason)
        return 0
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the cgroup is removed
    versions = programs(given)
    missed = []
    for scene in given.scenes or SCENES:
        play, defaults = SCENES[scene]
        sizes = {name: getattr(given, name) or value for name, value in defaults.items()}
        options = argparse.Namespace(**(vars(given) | sizes))
        title = f"{scene}: {options.clusters} clusters at {options.cpu}m"
        print(title, file=sys.stderr, flush=True)
        with ThreadPoolExecutor() as pool:
            played = pool.map(partial(measure, play, options), versions, versions.values())
            stages = {each.version: each for each in played}
        names = dict.fromkeys(row for each in stages.values() for row in each.figures)
        rows = [(row, *(each.figures.get(row, "-") for each in stages.values())) for row in names]
        print(table((title, *stages), rows), end="\n\n", flush=True)
        if NOW in stages:
            missed += [f"{scene}: {row}" for row in stages[NOW].missed]
    for each in missed:
        print(f"Missed in {each}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
