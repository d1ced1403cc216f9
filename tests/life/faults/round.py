"""Plays one plan on a stage, and collects the evidence."""

import contextlib
import itertools
import json
import subprocess
import threading
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor

from etcdmaint.chart.connect.objects import NAME, NAMESPACE
from tests.cluster import objects
from tests.controlplane.gateway import UNANSWERED, text
from tests.controlplane.processes import wait_until
from tests.controlplane.stalling import SnapshotNotHeld, hold_snapshot
from tests.etcd.commandline import patient
from tests.life.faults import accidents
from tests.life.faults.checker import Evidence, read_turns
from tests.life.faults.plan import KINDS, TURN
from tests.life.real import answer_to, insist
from tests.nameless import NAMELESS

_PATIENCE = 400
_RELEASE = 60
"""Seconds for giving the lock back. One that was left behind expires after 90 to 120."""
_FINALIZER = "example.org/evidence"
"""Keeps the last status of a deleted run."""


class Round:
    def __init__(self, stage, plan):
        self.stage, self.plan, self.name = stage, plan, f"seed-{plan.seed}"
        self.path = objects.path_of("etcddefrags", NAMESPACE, self.name)
        self.evidence, self.struck = Evidence(), []
        self._members, self._began = stage.etcd.members, time.time()
        self._earlier = insist(lambda: [stage.runs()], "the runs are read")[0]
        self._counts, self._sent, self._guard = Counter(), defaultdict(list), threading.Lock()
        self._pool, self._jobs = ThreadPoolExecutor(16), []
        self._calm, self._over = False, threading.Event()

    def play(self):
        """Raises TimeoutError unless the work ends, and the cluster is then free for another run."""
        stage = self.stage
        stage.note(self.plan)
        stage.prepare_round()
        with self._pool:
            writer = self._pool.submit(self._write)
            try:
                stage.on_call = self._on_call
                self._work()
                _eventually(self._is_idle, "the runs end")
                with self._guard:
                    self._calm = True
                for job in self._jobs:
                    job.result()
                if not any(each.kind in KINDS["operator"] for each in self.struck):
                    self._await_release()
                self._ask(f"{self.name}-next", {})
                _eventually(self._is_idle, "the next run ends")
                self._await_release()
            finally:
                stage.on_call = None
                self._over.set()
            writer.result()
        return self.collect()

    def collect(self):
        insist(self._read_servers, "the evidence is read")
        self.evidence.turns = self.turns()
        return self.evidence

    def turns(self):
        logs = (read_turns(m.name, m.log_text(), self._sent[m.name]) for m in self._members)
        return [turn for turns in logs for turn in turns if turn.start > self._began]

    # The work

    def _work(self):
        stage, work = self.stage, self.plan.work
        if work.startswith("run"):
            self._ask(self.name, {"all": True})
        if work.endswith("command"):
            self._command()
        elif work == "run that fills":
            _eventually(lambda: self._counts["Defragment", False] or self._is_idle(), "a turn")
            with self._outage():
                stage.note(f"the flood has filled etcd: {stage.flood()}")
        elif work == "rescue":
            with self._outage():
                # On a busy machine, early compaction would keep up with the writer.
                for replica in stage.replicas:
                    replica.pause()
                insist(stage.flood, "etcd is full")
                for replica in stage.replicas:
                    replica.resume()

    @contextlib.contextmanager
    def _outage(self):
        def writable():
            return not self.stage.is_full() and self._members[0].gateway.put(b"/app/hot", b"")

        began = time.time()
        yield
        _eventually(writable, "etcd accepts writes")
        self.evidence.full = (began, time.time())

    def _ask(self, name, rule):
        spec = {"clusterRef": {"kind": "EtcdConnection", "name": NAME}, "rule": rule}
        run = self.stage.plane, NAMESPACE, "EtcdDefrag", name, spec
        insist(
            lambda: name in self.stage.runs() or objects.create(*run, finalizers=[_FINALIZER]),
            "a run is created",
        )

    def _command(self):
        urls = ",".join(each.url for each in self.stage.relays.values())
        words = ["etcdmaint", "defrag", "--all", "--wait=5m", "-o", "json", f"--endpoints={urls}"]
        done = subprocess.run(
            [*NAMELESS, *words],
            input="",
            capture_output=True,
            text=True,
            env=patient(),
            timeout=600,
            check=False,
        )
        self.stage.note(f"the command exits with {done.returncode}: {done.stderr}")
        assert "Traceback" not in done.stderr
        status = self.evidence.statuses["command"] = json.loads(done.stdout)
        assert (done.returncode == 0) == (status["phase"] == "Complete")

    def _is_idle(self):
        def ended(metadata, status=(), **_):
            over = "deletionTimestamp" in metadata or dict(status).get("phase") in (
                "Complete",
                "Failed",
            )
            return over and set(metadata.get("finalizers", ())) <= {_FINALIZER}

        return all(ended(**run) for run in self.stage.runs().values())

    def _await_release(self):
        _eventually(lambda: not self.stage.is_locked(), "the lock is given back", _RELEASE)

    def _write(self):
        for number, member in enumerate(itertools.cycle(self._members)):
            if self._over.wait(0.2):
                return
            key = text(f"/written/{self.name}/{number}".encode())
            with contextlib.suppress(*UNANSWERED):
                member.gateway.post("/v3/kv/put", {"key": key}, 1)
                self.evidence.acknowledged.add(key)

    # The faults

    def _on_call(self, index, method, is_answer, sent):
        if method == "Defragment" and not is_answer:
            self._sent[self._members[index].name].append(sent)
            self._spawn(self._prolong, self._members[index]).wait(5)
        elif method == "MoveLeader" and not is_answer:
            self.evidence.transfers.setdefault(self._members[index].name, []).append(sent)
        with self._guard:
            self._counts[method, is_answer] += 1
            call = method, self._counts[method, is_answer], is_answer
            begun = [
                self._spawn(self._strike, fault, self._members[(index + fault.offset) % 3])
                for fault in self.plan.faults
                if (fault.method, fault.nth, fault.at_answer) == call and not self._calm
            ]
        for each in begun:
            each.wait(1)
        if method == "Defragment" and is_answer:
            self.evidence.answers.append(time.time())

    def _spawn(self, job, *arguments):
        """The job sets the returned event when the call may go on."""
        go_on = threading.Event()
        self._jobs.append(self._pool.submit(job, *arguments, go_on))
        return go_on

    def _prolong(self, member, go_on):
        with contextlib.suppress(*UNANSWERED, SnapshotNotHeld), hold_snapshot(member):
            go_on.set()
            with contextlib.suppress(TimeoutError):  # the call may be lost
                wait_until(member.defragmenting, "the turn begins", 5, pause=0.3)
                time.sleep(TURN)
        go_on.set()

    def _strike(self, fault, member, go_on):
        if fault.delay:
            go_on.set()
            time.sleep(fault.delay)
        with contextlib.contextmanager(getattr(accidents, fault.kind))(self, member):
            go_on.set()
            self.stage.note(f"{fault.kind} has struck ({member.name})")
            self.struck.append(fault)
            time.sleep(fault.seconds)
        self.stage.note(f"{fault.kind} is over")

    # The evidence

    def _read_servers(self):
        for name, run in self.stage.runs().items():
            if name not in self._earlier:
                self.evidence.statuses[name] = run.get("status", {})
        written = {"key": text(b"/written/"), "range_end": text(b"/written0")}
        for member in self._members:
            found = member.gateway.post("/v3/kv/range", written)
            self.evidence.stored[member.name] = {each["key"] for each in found.get("kvs", ())}
        at = {"revision": min(member.status().revision for member in self._members)}
        hashes = [member.gateway.post("/v3/maintenance/hashkv", at) for member in self._members]
        self.evidence.hashes = {each["hash"] for each in hashes}
        # Hashes can be compared only between two compactions.
        return len({each.get("compact_revision") for each in hashes}) == 1


def _eventually(condition, what, seconds=_PATIENCE):
    wait_until(lambda: answer_to(condition), what, seconds, pause=0.5)
