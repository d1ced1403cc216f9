"""Finds the writes of the lock and the tickets, so that a test can lose them."""

import pytest

from tests.unit.defrag.pretended import Fault, PretendedClient, Rival

LOST = pytest.mark.parametrize("fault", [Fault.REQUEST_LOST, Fault.ANSWER_LOST])


def other_client(world):
    return PretendedClient(Rival(world, "other"), world.members[1])


def writes(world):
    """The indexes of the awaits that are writes of the lock or the tickets."""
    names = world.awaited[-world.awaits :]
    return [at for at, name in enumerate(names) if name in {"grant", "txn", "keepalive", "revoke"}]
