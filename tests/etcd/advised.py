"""Does what `diagnose` prints, as a person at night would, while the clients go on writing."""

import json
import re
import shlex
import shutil
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, suppress
from functools import partial
from http.client import HTTPException
from itertools import count

import pytest

from tests.controlplane import build
from tests.controlplane.gateway import GatewayError
from tests.controlplane.processes import Server, wait_until
from tests.controlplane.quota import fill_exactly
from tests.diagnosing import Diagnose
from tests.unit.diagnosis.steps import followed_in

from .commandline import endpoints, patient

MIB = 1 << 20

# Steps for a case that does not apply, unless the scene says so.
_CONDITIONAL = (
    r"Or, if|Only after a deletion|Delete the|.* Delete only those|Turn on quota protection"
)
_ANSWERS = {"top": ["--for=1s"]} | {
    each: ["--yes"] for each in ("rescue", "purge", "rewrite", "defrag")
}
# A member that is added gets a copy of the leader's file, instead of the writes that have made it.
JOIN_BY_SNAPSHOT = ("--snapshot-count=10", "--snapshot-catchup-entries=1")
_UNITS = {"h": 3600, "m": 60, "s": 1}


def _seconds(duration):
    return sum(int(n) * _UNITS[unit] for n, unit in re.findall(r"(\d+)(\w)", duration))


def history(gateway, _):
    gateway.put(b"/mill/state", b"x" * 60_000)


def orders(gateway, number):
    gateway.put(b"/mill/orders/%d" % number, b"x" * 60_000)


class Load:
    """Calls `write(gateway, number)` at a steady pace, also across restarts. Notes when etcd first refuses."""

    def __init__(self, gateway, write, per_second):
        self.refused_at = None
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, args=(gateway, write, per_second))
        self._thread.start()

    def _run(self, gateway, write, per_second):
        due = time.monotonic()
        for number in count():
            # What a busy machine has delayed is made up for, but not the time of a restart.
            due = max(due + 1 / per_second, time.monotonic() - 1)
            if self._ended.wait(max(due - time.monotonic(), 0)):
                return
            with suppress(OSError, HTTPException):
                try:
                    write(gateway, number)
                except GatewayError as error:
                    if "space exceeded" in error.message:
                        self.refused_at = self.refused_at or time.monotonic()

    @property
    def writes(self):
        return not self._ended.is_set()

    def close(self):
        self._ended.set()
        self._thread.join()


class Advised(ExitStack):
    """One cluster and its clients. `followed` has the text of each step that was carried out."""

    def __init__(self, etcdmaint, cluster):
        super().__init__()
        self.etcdmaint, self.cluster = etcdmaint, cluster
        self.first = cluster.members[0]
        self.flags = [endpoints(cluster)]
        self.followed = []
        self.retention = None
        self.user = None
        self.load = None

    def write(self, write, per_second):
        self.load = Load(self.first.gateway, write, per_second)
        self.callback(self.load.close)

    def fill(self, write, share=1.0):
        """Call `write(gateway, number)` until each file has this share of the quota."""
        return fill_exactly(self.cluster, partial(write, self.first.gateway), share)

    def drop_history(self):
        """Compact, and wait until each member counts the pages as free."""
        gateway, members = self.first.gateway, self.cluster.members
        gateway.compact(gateway.put(b"/mill/state", b""))

        def are_free():
            # Only a commit updates what is in use.
            gateway.put(b"/mill/commit", b"")
            return all(each.status().db_size_in_use < MIB for each in members)

        wait_until(are_free, "free pages", 60)

    def wait_for_compactions(self, more, member=None):
        def done():
            name = "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count"
            return (member or self.first).metric(name)

        wanted = done() + more
        wait_until(lambda: done() >= wanted or self.load.refused_at, "compactions", 400, pause=0.5)

    def diagnose(self, *flags, at=None, still=None, code=None, **how):
        """Return the worst state. `at`: other flags that lead to etcd, or to a file.

        The rest is as for the fixture `diagnose`. etcd is `still` unless it has a retention or a load.
        """
        if still is None:
            still = not (self.retention or (self.load and self.load.writes))
        self.found = Diagnose(self.etcdmaint)(
            *(at or self.flags), *flags, still=still, code=code, **how
        )
        self.at = time.monotonic()
        self.findings = self.found.findings
        self.text = json.dumps(self.findings)
        print(self.text, self.found.document["unknown"], file=sys.__stderr__)
        return self.found.state

    @property
    def deadline(self):
        """The seconds that were given; None if none were."""
        if told := re.search(r"full in about (\w+)", self.text):
            return _seconds(told[1])
        return None

    def follow(self, skip=_CONDITIONAL):
        """Carry out each command and setting. A step that asks to stop a client is not followed."""
        for finding in self.findings:
            for text, command in ((each["text"], each["command"]) for each in finding["steps"]):
                enough = re.match(r"Skip these steps .* is (\w+) or less", text)
                if enough and self.retention and _seconds(self.retention) <= _seconds(enough[1]):
                    break
                if not re.match(skip, text) and self._carry_out(text, command):
                    self.followed.append(f"{text} {command}")

    def step(self, pattern):
        """Run the command of the step that has this pattern. The caller carries out what it says in words."""
        for step in (step for finding in self.findings for step in finding["steps"]):
            if found := re.search(pattern, whole := f"{step['text']} {step['command']}"):
                self.followed.append(whole)
                if step["command"].startswith("etcdmaint"):
                    self._carry_out(step["text"], step["command"])
                return found
        raise AssertionError(f"no step has {pattern}: {self.text}")

    def refused(self, words, pattern, at=None):
        """Run a command that is refused. The caller carries out the advice that has this pattern."""
        said = self.etcdmaint(*words.split(), *(at or self.flags))
        found = re.search(pattern, told := " ".join(said.everything.split()))
        assert (bool(said.code), bool(found)) == (True, True), told
        self.followed.append(told)
        return found

    def run(self, words, *flags, at=None):
        said = self.etcdmaint(*words.split(), *flags, *(at or self.flags))
        assert said.code == 0, said.everything

    def etcdctl(self, words):
        """Repeat it until etcd accepts it: a change of members needs peers that were connected for 5 s."""

        def done():
            said = self.cluster.etcdctl(*words.split(), member=self.first, check=False)
            print(said.stderr[-200:], end="", file=sys.__stderr__)
            return not said.returncode and said

        return wait_until(done, words, 60, pause=1).stdout

    def restart(self, member, *flags):
        member.stop()
        member.server.arguments += flags
        member.start()

    def add_again(self, member, *, learner=False, before_start=lambda: None):
        """Add a member that was removed, and start it with an empty data directory."""
        member.kill()
        shutil.rmtree(member.data_dir, ignore_errors=True)
        told = self.etcdctl(
            f"member add {member.name} --peer-urls={member.peer_url}{' --learner' * learner}"
        )
        before_start()
        peers = re.search(r'ETCD_INITIAL_CLUSTER="(.*)"', told)[1]
        self.restart(member, f"--initial-cluster={peers}", "--initial-cluster-state=existing")
        if learner:
            self.etcdctl(f"member promote {member.status().member_id:x}")

    def assert_works(self):
        """Every member has what was written first, and takes writes."""
        self.cluster.wait_healthy()
        for member in self.cluster.members:
            assert member.gateway.get_value(b"/mill/first") == b"is kept" * 9
            member.gateway.put(b"/mill/probe", b"")
        assert self.diagnose() == "WORKS", self.text

    def _carry_out(self, text, command):
        settings = re.findall(r"(--auto-compaction-\w+|--quota-backend-bytes)(?:=| to )(\w+)", text)
        if command:
            command = (
                command.replace("=USER", f"={self.user}") if "Replace USER" in text else command
            )
            words = shlex.split(command)[1:]
            said = self.etcdmaint(*words, *_ANSWERS.get(words[words[0] == "storage"], []))
            # A rescue may say what remains.
            assert said.code == 0 or (words[0], said.code) == ("rescue", 4), said.everything
        elif settings:
            self.retention = dict(settings).get("--auto-compaction-retention", self.retention)
            for member in self.cluster.members:
                self.restart(member, *map("=".join, settings))
        elif service := re.search(r"`etcdmaint (protect .*?)`", text):
            words = [sys.executable, "-m", "etcdmaint", *shlex.split(service[1])]
            log = self.cluster.folder / f"protect-{len(self.followed)}.log"
            self.protection = process = Server("protect", words, log, patient())
            self.enter_context(process)
            process.wait_until(lambda: "The rescue is on" in process.log_text(), "protects", 120)
        elif learner := re.match(r"(\S+) is a learner.*`(etcdutl .*?)`", text):
            (member,) = (each for each in self.cluster.members if each.name == learner[1])
            member.stop()
            run_in_shell(learner[2], etcdutl=build.program("etcdutl"), DIR=member.data_dir)
            member.start()
        elif promote := re.search(r"`etcdctl (member promote \w+) --endpoints=", text):
            self.etcdctl(promote[1])
        else:
            return False
        return True


def filled_in(command, **words):
    """Return a printed command with values for its placeholders and programs."""
    pattern = rf"\b({'|'.join(words)})\b"
    return re.sub(pattern, lambda word: shlex.quote(str(words[word[0]])), command)


def run_in_shell(command, **words):
    subprocess.run(["sh", "-c", filled_in(command, **words)], check=True, capture_output=True)


@pytest.fixture
def start(etcd_cluster_factory, etcdmaint, request):
    """Each scene must follow the steps that tests/unit/diagnosis/steps.py says it does."""
    scenes = []

    def start(quota=32, retention=None, size=1, arguments=(), **how):
        arguments = [*arguments, *[f"--auto-compaction-retention={retention}"] * bool(retention)]
        cluster = etcd_cluster_factory(
            size=size,
            quota_backend_bytes=quota * MIB,
            extra_arguments=arguments,
            election_ms=2500,
            **how,
        )
        scenes.append(stack.enter_context(Advised(etcdmaint, cluster)))
        scenes[-1].retention = retention
        scenes[-1].first.gateway.put(b"/mill/first", b"is kept" * 9)
        return scenes[-1]

    with ExitStack() as stack:
        yield start
    followed = " ".join(each for scene in scenes for each in scene.followed)
    assert [each for each in followed_in(request.node.name) if not re.search(each, followed)] == []
