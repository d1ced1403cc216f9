"""The rewrite of the gateway commands on a nearly full etcd of real size: its batches, and the largest file.

Each store is built once, at 80 % of 2 GiB, and the quota is then set to give a scene's fill. `etcdmaint defrag`
stands in for the operator. Unless a scene names another compactor, each batch is compacted in one step
as soon as it is written. That is what a regular compactor can do at worst. The members run without fsync.

Unless a scene has other values, a third of the bytes are large values that stay, and the others shrink to
about a seventh. A backup lasts through the batch's compaction. The writer renews 3,000 Leases for each batch,
and updates 1 % of the objects.

It exits with 1 if NOSPACE is armed, the rewrite fails, or a value differs. With ETCDMAINT_BEFORE, it also runs
`storage rewrite` of that release.
"""

import argparse
import fcntl
import random
import re
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from etcdmaint.compression import frame
from etcdmaint.etcd.snapshot.database_file import DatabaseFile
from tests.bench import full_stores
from tests.bench.full_stores import PREFIX, THINGS, value_of
from tests.bench.page import installations, table
from tests.controlplane import build, scale
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import GatewayError
from tests.controlplane.processes import wait_until
from tests.etcd.gateways import policy, publish


@dataclass(frozen=True)
class Scene:
    """A `backup` is "late" if it begins after each batch is written, and "early" if before.

    The `writer` renews ten Leases a second. For each batch, it adds five minutes of those, and updates 1 % of
    the objects. On the way back, `fill` is that of the end.
    """

    store: str
    fill: int
    members: int = 1
    version: str = "3.7"
    backup: str = ""
    writer: bool = False
    compactor: str = ""


SCENES = {
    "fresh-70": Scene("fresh", 70, compactor="the command"),
    "fresh-85": Scene("fresh", 85),
    "busy-80": Scene("fresh", 80, 3, "3.6.5", "late", writer=True, compactor="kube-apiserver"),
    "busy-85": Scene("fresh", 85, writer=True),
    "aged-80": Scene("aged", 80, 3),
    "aged-85": Scene("aged", 85),
    "aged-backup": Scene("aged", 85, backup="late", writer=True),
    "pairs-backup": Scene("aged-pairs", 85, backup="late"),
    "between": Scene("between", 80),
    "between-backup": Scene("between", 80, version="3.6.5", backup="early", writer=True),
    "even-backup": Scene("even", 68, backup="late"),
    "back": Scene("compressed", 88, backup="early"),
}
# `storage rewrite`, with the defragmentations of the gateway commands.
REWRITE = """
import asyncio, subprocess, sys
from etcdmaint.cli import app
from etcdmaint.cli.compression import consent

async def defragment():
    print("defragmenting", flush=True)
    input()
    command = [sys.executable, "-m", "etcdmaint", "defrag", "--all", *sys.argv[-3:]]
    await asyncio.to_thread(subprocess.run, command, check=True)
    print("defragmented", flush=True)
    input()

rewrite_all = consent.rewrite_all
consent.rewrite_all = lambda *given, **named: rewrite_all(*given, **named | {"defragment": defragment})
sys.exit(app.run(sys.argv[1:]))
"""


class Play:
    """The other clients of one scene, and what they see."""

    def __init__(self, scene, etcd, keys):
        self.scene = scene
        self.etcd = etcd
        self.keys = keys
        self.is_forward = scene.store != "compressed"
        self.member = etcd.members[0]
        self.backup = ExitStack()
        self.draw = random.Random(1)
        self.peak = self.compactions = self.defragmentations = 0
        self.foretold = "-"

    def rewrite(self, python):
        """Return the exit code, after the last batch is compacted too."""
        words = ["storage", "rewrite", f"--to={'framed' if self.is_forward else 'bare'}", "--yes"]
        words += ["--resource=things.example.com", "--limit-rate=0"]
        words += ["--history=1s"] * (self.scene.compactor == "the command")
        words += [
            "--dial-timeout=60s",
            "--command-timeout=60s",
            f"--endpoints={self.member.client_url}",
        ]
        start = ["-c", REWRITE] if python == sys.executable else ["-m", "etcdmaint"]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen([python, *start, *words], text=True, **pipes) as command, self.backup:
            try:
                for line in command.stdout:
                    print(time.strftime("%X"), line, end="", file=sys.stderr)
                    self.follow(line, command.stdin)
                code = command.wait()
                self.compact()
            finally:
                command.kill()
        return code

    def follow(self, line, answers):
        if foretold := re.search(r"about (\d+) batch", line):
            self.foretold = foretold[1]
        elif "so that other clients can compact first" in line:
            self.compactions += 1
            if self.scene.compactor != "the command":
                self.compact()
        elif line == "defragmenting\n":
            self.defragmentations += 1
            self.backup.close()
            self.measure()
            print(file=answers, flush=True)
        elif line == "defragmented\n":
            self.begin_backup("early")
            print(file=answers, flush=True)

    def begin_backup(self, when):
        if self.scene.backup == when:
            self.backup.enter_context(self.etcd.hold_snapshot(self.member))

    def compact(self):
        self.measure()
        with BulkWriter(self.member.gateway) as bulk, suppress(GatewayError):
            for key in self.draw.sample(self.keys, len(self.keys) // 100 * self.scene.writer):
                bulk.put([key], value_of(key, compressed=self.is_forward))
                renewals = 300_000 // len(self.keys)
                bulk.put_each((b"/leases/%d" % n for n in range(renewals)), bytes(500))
        self.begin_backup("late")
        revision = self.measure()
        if self.scene.compactor != "kube-apiserver" and compacted(self.member) < revision:
            full_stores.compact(self.member)
        for member in self.etcd.members:
            # etcd logs that when it has freed the pages.
            wait_until(lambda m=member: compacted(m) >= revision, "the compaction", 300, pause=1)
        self.measure()
        self.backup.close()
        # Freed pages can be used after some commits.
        with suppress(GatewayError):
            for _ in range(3):
                self.member.gateway.put(b"commit", b"")
                self.member.gateway.delete(b"commit")
        self.begin_backup("early")

    def measure(self):
        """Note the largest file, and return the revision."""
        statuses = [member.status(120) for member in self.etcd.members]
        self.peak = max(self.peak, *(each.db_size for each in statuses))
        sizes = [(each.db_size >> 20, each.db_size_in_use >> 20) for each in statuses]
        print("MiB of the files, and in use:", *sizes, file=sys.stderr)
        return statuses[0].revision

    def has_all_values(self):
        self.member.stop()
        right = 0
        with DatabaseFile.open(self.member.db_file) as file:
            for revisions in file.revisions(PREFIX):
                for key, value, *_ in revisions.current:
                    has_form = frame.is_framed(value) == (
                        self.is_forward and key.startswith(THINGS)
                    )
                    right += has_form and frame.decode(value) == value_of(key)
        return right == len(self.keys)


def compacted(member):
    ends = re.findall(r'finished scheduled compaction","compact-revision":(\d+)', member.log_text())
    return max(map(int, ends), default=0)


@contextmanager
def renewing(member):
    end = threading.Event()

    def renew():
        with BulkWriter(member.gateway) as bulk:
            while not end.wait(0.1):
                with suppress(GatewayError):  # The member is defragmented.
                    bulk.put([b"/leases/0"], bytes(500))

    thread = threading.Thread(target=renew)
    thread.start()
    try:
        yield
    finally:
        end.set()
        thread.join()


def restore(etcd, file):
    """etcdutl copies the file with its free pages."""
    peers = ",".join(f"{each.name}={each.peer_url}" for each in etcd.members)
    for member in etcd.members:
        command = [build.program("etcdutl"), "snapshot", "restore", file, "--skip-hash-check"]
        command += [
            f"--name={member.name}",
            f"--data-dir={member.data_dir}",
            f"--initial-cluster={peers}",
        ]
        command += [f"--initial-advertise-peer-urls={member.peer_url}"]
        subprocess.run(command, check=True, capture_output=True)


def run(scene, store, python):
    """Return the cells of a row."""
    keys = (store / "keys").read_bytes().split()
    size = int((store / "size").read_text())
    quota = (
        (full_stores.uncompressed_size(keys) if scene.store == "compressed" else size)
        * 100
        // scene.fill
    )
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=store.parent)))
        etcd = EtcdCluster(
            folder,
            size=scene.members,
            version=scene.version,
            quota_backend_bytes=quota,
            election_ms=5000,
            extra_arguments=[full_stores.LITTLE_LOG, *scale.unscaled()],
        )
        restore(etcd, store / "db")
        stack.callback(etcd.start(300).close)
        publish(etcd, policy("things.example.com"))
        play = Play(scene, etcd, keys)
        with ExitStack() as clients:
            if scene.compactor == "kube-apiserver":
                clients.enter_context(
                    ControlPlane(folder / "plane", etcd=etcd, compaction_interval="30s")
                )
            if scene.writer:
                clients.enter_context(renewing(play.member))
            code = play.rewrite(python)
        if any("NOSPACE" in each.log_text() for each in etcd.members):
            end = "NOSPACE"
        else:
            end = (
                f"exit code {code}"
                if code
                else "equal"
                if play.has_all_values()
                else "values differ"
            )
    # The first compaction is that of earlier history, and the last is not the command's.
    counts = play.foretold, max(1, play.compactions), play.defragmentations
    return [f"{quota / 2**30:.2f}", *map(str, counts), f"{100 * play.peak / quota:.1f}", end]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scenes", nargs="*", default=SCENES, help=", ".join(SCENES))
    parser.add_argument(
        "--stores", type=Path, help="a folder that keeps them, also for runs side by side"
    )
    parser.add_argument("--quota", type=int, default=2048, help="in MiB")
    given = parser.parse_args()
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        for name in given.scenes:
            scene = SCENES[name]
            store = (given.stores or Path(folder)) / f"{scene.store}-{given.quota}"
            store.mkdir(parents=True, exist_ok=True)
            with (store / "lock").open("w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                if not (store / "keys").exists():
                    full_stores.build(store, scene.store, given.quota << 20)
            rows += (
                [name, who, *run(scene, store, python)] for who, python in installations().items()
            )
    head = "scene", "by", "quota GiB", "foretold", "batches", "defragmentations", "peak %", "end"
    print(table(head, rows))
    return any(row[-1] != "equal" for row in rows if row[1] == "etcdmaint")


if __name__ == "__main__":
    sys.exit(main())
