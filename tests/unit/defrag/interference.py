"""Changes the fake etcd of `pretended` at one chosen call, between a check and the action that it allows."""

from dataclasses import dataclass, field, replace

from etcdmaint.defrag.locking.tickets import TICKETS_KEY, refill

from .pretended import PretendedCluster, Process, World, timeless

SLOW = 10.0
"""Seconds after which a health check is too old to act on. The lock outlasts them."""
WRITES = {"txn", "grant", "revoke", "compact", "defragment", "move leader", "disarm"}


@dataclass(eq=False)
class Scene(Process):
    """A process beside three members that are due, of which m1 leads."""

    world: World = field(default_factory=lambda: World([0.1, 0.1, 0.1]))
    epoch: str = "one"
    planned: list = field(default_factory=list)
    since: int = 0
    shown: dict = field(default_factory=dict)
    """What /metrics shows besides, at the members in `shown_by` if it names any."""
    shown_by: tuple = ()

    def before(self, call, change=lambda: None, *, when=lambda: True, takes=0.0):
        """Make a change just before the first such call for which `when` holds, and delay that call.

        Calls have the names of `Process.at`. "intent" is the record that names a member as in flight.
        """
        self.planned.append((call, change, when, takes))

    async def at(self, what, effect, *, sent=False):
        await self._interfere(what)
        return await super().at(what, effect, sent=sent)

    async def record(self, state):
        if state.in_flight:
            await self._interfere("intent")
        await super().record(state)

    async def _interfere(self, what):
        if self.planned and self.planned[0][0] == what and self.planned[0][2]():
            _, change, _, takes = self.planned.pop(0)
            change()
            self.since = len(self.world.awaited)
            if takes:
                await self.sleep(takes)

    @property
    def writes(self):
        """The calls that can change etcd, since the last planned change."""
        assert not self.planned, f"the moment never came: {self.planned[0][0]}"
        return [call for call in self.world.awaited[self.since :] if call in WRITES]

    def fill(self):
        """Write tickets, and then arm NOSPACE."""
        timeless(refill(PretendedCluster(self).client(1), 600.0, timeout=5.0))
        self.world.nospace = True
        self.world.awaited.clear()

    def run(self, **request):
        """Carry out a run that does not wait for long."""
        return timeless(self.sweep(**{"wait_limit_seconds": 0.0, **request}).run(self.state))

    def ask_to_stop(self):
        self.world.stopping = True

    def lose_lease(self):
        """Another replica of the operator leads."""
        self.replaced = True

    def move_tickets(self, count=2):
        """Another client deletes tickets. One takes a free lock, and two take a held one over."""
        for key in self.tickets[:count]:
            del self.world.keys[key]
        self.world.ticket_holder = None

    @property
    def tickets(self):
        return sorted(key for key in self.world.keys if key.startswith(TICKETS_KEY + b"0"))

    def lose_lock(self):
        self.world.hold_lock("ann@far")

    def turn_unhealthy(self):
        """Have members stream a snapshot. No call fails by that, so only a health check finds it."""
        self.shown["snapshot_streams"] = 1

    async def connect(self, *_, **__):
        return SceneCluster(self)


class SceneCluster(PretendedCluster):
    """Adds `Scene.shown` to /metrics."""

    async def metrics(self, member_id, timeout):
        found = await super().metrics(member_id, timeout)
        if member_id not in (self._process.shown_by or self._world.members):
            return found
        return found and replace(found, **self._process.shown)
