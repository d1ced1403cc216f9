"""Plays a scene on a stage, and judges it beside its twin: the same scene without etcdmaint.

A stage is `virtual.stage.VirtualStage` or `real.RealStage`. All seconds here are those of the scene.
"""

import asyncio
import contextlib
import math
from collections import Counter
from dataclasses import dataclass, field

from etcdmaint.cli.connect.objects import COMPACTION, POLICY, QUOTA_PROTECTION

# Seconds. A ticket is taken over after about five minutes, and a rescue may follow a run of the policy.
HEALS_WITHIN = 1200
# The policy waits for up to 20 minutes after the runs that three accidents have failed.
RUNS_WITHIN = 1800
NOTICES_WITHIN = 300
_WAITS_FOR_AN_ACTION, _RESCUE_UNDER_WAY = 150, 30
_PROMISES = ("Ready", "Healthy", "Protected")


def default_setup(endpoints):
    """The specs of the EtcdConnection and of the EtcdDefragPolicy, as `connect --protect` makes them.

    A person has added the sizes of hosts that have room.
    """
    connection = {
        "endpoints": sorted(endpoints),
        "kubernetesStorage": {"prefix": "/registry"},
        "compaction": COMPACTION,
        "quotaProtection": QUOTA_PROTECTION,
        "volumeSize": "1Ti",
        "memorySize": "1Ti",
    }
    return connection, POLICY


def etcd_pod(host, url):
    """A member's Pod as kubeadm makes it, with its liveness probe."""
    container = {
        "name": "etcd",
        "image": "etcd",
        "command": ["etcd", f"--advertise-client-urls={url}"],
        "livenessProbe": {
            "httpGet": {"path": "/livez", "port": 2381},
            "periodSeconds": 10,
            "failureThreshold": 8,
        },
    }
    labels = {"tier": "control-plane", "component": "etcd"}
    return {
        "metadata": {"name": f"etcd-{host}", "namespace": "kube-system", "labels": labels},
        "spec": {"nodeName": host, "containers": [container]},
    }


@dataclass
class Outcome:
    """`refused` and `cut_short` are of the time of the load and the events. `moments` are for the twin."""

    refused: int = 0
    cut_short: bool = False
    within_rule: bool = False
    faults: list[str] = field(default_factory=list)
    moments: dict[int, tuple[float, int]] = field(default_factory=dict)
    hits: list[str] = field(default_factory=list)
    """The events that met the action that they waited for."""
    rate: float = 0.0
    died: list[str] = field(default_factory=list)
    last_outage: float = 0.0
    """The seconds in which etcd healed after it was filled at the end."""


def needs_twin(outcome):
    return bool(outcome.refused or outcome.died)


def faults_of(protected, twin):
    """The properties that were broken. `twin` may be None unless `needs_twin`."""
    broken = {
        "only the protected etcd refused writes": protected.refused and not twin.refused,
        "only the protected etcd died": protected.died and not twin.died,
        "more history went than was allowed": protected.cut_short,
        "a load within the rule was refused": protected.within_rule and protected.refused,
    }
    return [*(name for name, is_broken in broken.items() if is_broken), *protected.faults]


class Actions:
    """The stage says here when a turn, a compaction, an outage or a chore begins."""

    def __init__(self):
        self._counts, self._waiting = Counter(), []

    def begins(self, kind, seconds, host=None):
        self._counts[kind] += 1
        for wanted, future in self._waiting:
            if wanted == (kind, self._counts[kind]) and not future.done():
                future.set_result((seconds, host))

    def expect(self, kind, nth):
        future = asyncio.get_running_loop().create_future()
        self._waiting.append(((kind, self._counts[kind] + nth), future))
        return future


async def play(scene, stage, protected=None):
    """Play the scene, or its twin if the `protected` outcome is given."""
    story = _Story(scene, stage, protected)
    await stage.start()
    if protected is None and not await story.until_true("Protected", 120):
        story.outcome.faults.append("it was not Protected")
    await story.live()
    if protected is None:
        await story.afterwards()
        story.outcome.faults += stage.complaints()
    story.outcome.died = stage.died()
    return story.outcome


class _Story:
    def __init__(self, scene, stage, protected):
        self.scene, self.stage, self.protected = scene, stage, protected
        self.outcome = Outcome()
        self._machines = asyncio.Lock()
        self._began, self._needs_a_person = 0.0, math.inf
        self._load = (math.inf, math.inf)
        self._away = {"machine": [], "replica": [], "chore": []}

    async def until_true(self, kind, seconds):
        return await self.stage.until(lambda: self.stage.conditions().get(kind) == "True", seconds)

    async def _heals(self):
        return await self.stage.until(lambda: not self.stage.is_full(), HEALS_WITHIN)

    @contextlib.contextmanager
    def _absence(self, what):
        began = self.stage.now()
        yield
        self._away[what].append((began, self.stage.now()))

    async def live(self):
        scene, stage, outcome = self.scene, self.stage, self.outcome
        await stage.begin()
        await stage.back_up()
        self._began = stage.now()
        free = 0.9 * stage.quota - stage.live_bytes
        outcome.rate = scene.pace * free / stage.seconds_to_absorb()
        if self.protected:
            outcome.rate = self.protected.rate
        async with asyncio.TaskGroup() as group:
            load = group.create_task(self._write())
            for number, event in enumerate(scene.events):
                group.create_task(self._befall(number, event, load))
            if any(each.kind == "restore" for each in scene.events):
                group.create_task(self._back_up())
            if scene.chore and not self.protected:
                group.create_task(self._chore())
        outcome.refused, outcome.cut_short = stage.refused, stage.cut_short
        # The rule is about the history of a cluster whose members all apply it, and that a replica samples.
        first, last = self._load
        during = {k: sum(a < last and b > first for a, b in v) for k, v in self._away.items()}
        outcome.within_rule = (
            scene.load == "within"
            and outcome.rate * stage.seconds_to_absorb() <= free
            and not (during["machine"] or during["chore"] or during["replica"] > 1)
        )

    async def _write(self):
        await self.stage.sleep(self.scene.load_at)
        began = self.stage.now()
        await self.stage.write(self.outcome.rate, self.scene.volume * self.stage.quota)
        self._load = began, self.stage.now()

    async def _back_up(self):
        await self.stage.sleep(self.scene.backup_at)
        async with self._machines:
            await self.stage.back_up()

    async def _chore(self):
        await self.stage.sleep(self.scene.chore_at)
        self.stage.actions.begins("chore", 60)
        with self._absence("chore"):
            await self.stage.chore(self.scene.chore)

    async def _befall(self, number, event, load):
        stage = self.stage
        if self.protected:
            at, host = self.protected.moments[number]
            await stage.sleep(self._began + at - stage.now())
        else:
            host = await self._await_action(event, load)
        self.outcome.moments[number] = stage.now() - self._began, host
        if event.kind in ("pause", "clock step"):
            if not self.protected:
                await self._befall_replica(event)
            return
        async with self._machines:
            stage.note(f"{event.kind} of host {host}")
            if event.for_good or event.stranger:
                self._needs_a_person = stage.now() + _RESCUE_UNDER_WAY
                self._away["machine"].append((stage.now(), math.inf))
            with self._absence("machine"):
                await self._befall_machine(event, host)

    async def _await_action(self, event, load):
        """Return the host that the event hits. Without its action, it comes some time after the load."""

        async def too_late():
            await asyncio.shield(load)
            await self.stage.sleep(_WAITS_FOR_AN_ACTION)

        action = self.stage.actions.expect(event.during, event.nth)
        waiting = asyncio.create_task(too_late())
        await asyncio.wait([action, waiting], return_when=asyncio.FIRST_COMPLETED)
        waiting.cancel()
        if not action.done():
            return event.host
        seconds, host = action.result()
        await self.stage.sleep(event.late * seconds)
        self.outcome.hits.append(f"{event.kind} in {event.during}")
        return event.host if host is None else host

    async def _befall_replica(self, event):
        stage = self.stage
        replica = stage.replica(event.leads)
        stage.note(f"{event.kind} of {replica.name}")
        if event.kind == "pause":
            with self._absence("replica"):
                replica.pause()
                await stage.sleep(event.seconds)
                replica.resume()
        else:
            replica.set_clock(event.step)
            await stage.sleep(event.seconds)
            replica.set_clock(event.step * event.for_good)

    async def _befall_machine(self, event, host):
        stage = self.stage
        if event.kind == "restore":
            await stage.restore(bump=event.bump)
        elif event.kind == "replacement":
            await self._replace(event, host)
        else:
            replica = stage.replica(event.leads) if event.with_replica else None
            stage.power_off(host)
            if replica:
                replica.kill()
            await stage.sleep(event.seconds)
            if not event.for_good:
                await stage.power_on(host)
            if replica:
                await replica.start()

    async def _replace(self, event, host):
        """As an upgrade does: it goes on when the API takes writes, and the Pods move with their nodes."""
        stage = self.stage
        for number in range(event.machines):
            await stage.replace((host + number) % 3, stranger=event.stranger and not number)
            if not (self.protected or await self._heals()):
                return
            await stage.sleep(60)
        for replica in stage.replicas if event.machines == 3 else ():
            if not await self._heals():
                return
            await replica.stop()
            await replica.start()
            await stage.sleep(20)

    async def afterwards(self):
        """Once the events have ended, everything works again. Where a person is needed, no condition lies."""
        scene, stage, faults = self.scene, self.stage, self.outcome.faults
        stage.note("the events have ended")
        if scene.loses_a_host or scene.has_stranger:
            await self._keeps_its_promises()
            if scene.loses_a_host or stage.is_full() or faults:
                return
            stage.note("a person corrects the endpoints")
            await stage.correct_endpoints()
        if not await self._heals():
            self._fails("etcd stayed full")
            return
        await self._run()
        if not await self.until_true("Protected", NOTICES_WITHIN):
            faults.append("it was not Protected afterwards")
        else:
            await self._fill()

    async def _keeps_its_promises(self):
        stage = self.stage

        def promises():
            return {kind for kind in _PROMISES if stage.conditions().get(kind) == "True"}

        await stage.until(lambda: not (promises() or stage.is_full()), NOTICES_WITHIN)
        # No status can be written while etcd is full, so none is judged then.
        if stage.is_full():
            # A rescue that had begun could not know of the accident.
            if stage.dropped_all_since(self._needs_a_person) and not await self._heals():
                self.outcome.faults.append("history went in vain")
            return
        if promises() - {"Protected"}:
            await self._run()
        if "Protected" in promises():
            await self._fill()

    async def _run(self):
        stage = self.stage
        await stage.fragment()
        stage.note("a run is asked for")
        await stage.ask_for_run()
        if await stage.until(lambda: not stage.due() and stage.is_idle(), RUNS_WITHIN):
            await stage.ask_no_more()
        else:
            self._fails(f"a run did not defragment {stage.due()} and end", "Ready", "Healthy")

    async def _fill(self):
        self.stage.note("etcd is filled")
        await self.stage.fill()
        began = self.stage.now()
        if not await self._heals():
            self._fails("a full etcd did not heal", "Protected")
        self.outcome.last_outage = self.stage.now() - began

    def _fails(self, what, *promises):
        kept = [each for each in promises if self.stage.conditions().get(each) == "True"]
        self.outcome.faults.append(f"{what}, with {' and '.join(kept)} True" if kept else what)
