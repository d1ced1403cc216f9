"""Kills an operator at a chosen write."""

import itertools
import os
import signal

from tests.cluster.operator_proxy import ApiProxy, Write
from tests.cluster.operators import OperatorProcess, until


class Killer:
    """Ends an operator with SIGKILL at its nth status write, before or after it is carried out."""

    def __init__(self, proxy: ApiProxy, name: str, nth: int, *, carried_out: bool) -> None:
        self.victim: OperatorProcess | None = None
        self.done = False
        self._numbers = itertools.count(1)
        self._name = name
        self._nth = nth
        if carried_out:
            proxy.after = self._strike
        else:
            proxy.before = self._strike

    def _strike(self, write: Write) -> None:
        if self.done or not write.is_status or write.name != self._name:
            return
        if next(self._numbers) == self._nth:
            # One that has work from its first moment on may be as quick as its start.
            victim = until(lambda: self.victim, "the operator has started").server
            os.kill(victim.pid, signal.SIGKILL)
            # Else its socket might still be open when it is asked whether anybody waits.
            until(lambda: not victim.running, "the operator is dead")
            self.done = True
