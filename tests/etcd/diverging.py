"""Makes real members hold different data, by changing the database of a stopped one."""

import re

from tests.controlplane.processes import wait_until


def _stop_up_to_date(member):
    member.gateway.get_value(b"any")  # linearizable: it has applied everything
    member.stop()


def lose_writes(cluster, member, count=30):
    """The member skips raft entries that it believes it has applied, and raises no alarm."""
    member.gateway.put(b"/lost/before", b"")
    _stop_up_to_date(member)
    cluster.wait_healthy()
    leader = cluster.leader()
    for number in range(count + 10):
        leader.gateway.put(b"/lost/%d" % number, b"")
    changed, found = re.subn(
        rb"(?s)(?<=consistent_index).{8}",
        lambda index: (int.from_bytes(index[0]) + count).to_bytes(8),
        member.db_file.read_bytes(),
    )
    assert found
    member.db_file.write_bytes(changed)
    member.start()
    cluster.wait_healthy()
    assert member.status().revision < leader.status().revision


def change_value(member, old, new):
    """Some bytes of a key or a value change on the member's disk. Its revision stays right."""
    _stop_up_to_date(member)
    data = member.db_file.read_bytes()
    assert old in data
    assert len(old) == len(new)
    member.db_file.write_bytes(data.replace(old, new))
    member.start()


def secede(member):
    """The member becomes a cluster of its own, with the same cluster ID and the same data."""
    _stop_up_to_date(member)
    # Peers that reach it are told that they were removed, and exit.
    member.server.arguments += ["--force-new-cluster", "--listen-peer-urls=http://127.0.0.1:0"]
    member.start()
    wait_until(lambda: member.status().leader == member.id, "it leads itself")
