"""Each command of compression is interrupted at each of its changes, and run again. The servers are fakes."""

import asyncio
import itertools

import pytest

from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, MARKER, OTHER, REWRITTEN, compress
from tests.unit.cli.fake_operator import COMPLETE, FakeOperator, deflate, report

# The values before and afterwards, and what the operator reports.
COMMANDS = {
    "gateway enable configmaps": (BARE, FRAME, report("Converged")),
    "gateway disable configmaps": (FRAME, BARE, report("Converged")),
    "storage rewrite --to=framed": (BARE, FRAME, None),
    "storage rewrite --to=bare": (FRAME, BARE, None),
    "compression enable configmaps": (BARE, FRAME, COMPLETE),
    "compression migrate": (BARE, FRAME, COMPLETE),
    "compression disable configmaps": (FRAME, BARE, COMPLETE),
}


def prepare(operator, command):
    before, after, reported = COMMANDS[command]
    operator.reports = [reported] * 20
    if reported == COMPLETE:
        operator.configure(deflate("configmaps"))
    else:
        operator.configure(deflate("configmaps"), gateway={"compress": ["configmaps"]})
        operator.etcd.write(MARKER, b"")
        compress(operator.etcd, *["configmaps"] * (after == FRAME))
    for key in (KEY, OTHER):
        operator.etcd.write(key, before)


def interrupt(operator, stage):
    """Cancel the command as a signal does, before its change with this number."""
    stages = itertools.count()

    def interruptible(call):
        async def change(*arguments, **options):
            if next(stages) == stage:
                (command,) = (t for t in asyncio.all_tasks() if "guarded" in repr(t.get_coro()))
                command.cancel()
                await asyncio.Event().wait()
            return await call(*arguments, **options)

        return change

    changes = {operator.etcd: "put txn delete_range compact", operator: "create replace merge"}
    for server, names in changes.items():
        for name in names.split():
            setattr(server, name, interruptible(getattr(server, name)))


def end_of(operator):
    etcd = operator.etcd
    return {
        "values": [etcd.value(KEY), etcd.value(OTHER)],
        "keys": etcd.entries.keys() - {REWRITTEN},
        "spec": operator.spec,
        "compacted": all(etcd.entries[key].mod_revision <= etcd.compacted for key in (KEY, OTHER)),
        "defragmented": "defragment" in operator.story,
    }


@pytest.mark.parametrize("command", COMMANDS)
def test_a_second_run_ends_as_one_that_is_not_interrupted(etcdmaint, monkeypatch, command):
    ends = []
    for stage in itertools.count():
        operator = FakeOperator(etcdmaint, monkeypatch)
        prepare(operator, command)
        interrupt(operator, stage)
        if (said := operator.run(*command.split(), "--yes")).code == 0:
            break
        assert (said.code, operator.run(*command.split(), "--yes").code) == (130, 0), said.err
        ends.append(end_of(operator))
    assert stage >= 2
    assert operator.etcd.value(KEY) == COMMANDS[command][1]
    assert ends == [end_of(operator)] * stage
