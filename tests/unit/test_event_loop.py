"""Our loops beside readers that stand for grpc.aio's, as it is and as it may become."""

import asyncio
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest

import etcdmaint
from etcdmaint.event_loop import run_in_new_loop

WAITING = 100


async def passes_to_read(size, *, closes=False):
    """Count the passes until a reader that takes `size` bytes a call has got all, or has hung up."""
    loop = asyncio.get_running_loop()
    faults = []
    loop.set_exception_handler(lambda _, context: faults.append(context))
    source, sink = socket.socketpair()
    source.setblocking(False)
    got = bytearray()

    def read(count):
        got.extend(source.recv(count))
        if closes or len(got) == WAITING:
            loop.remove_reader(source)
            source.close()

    with sink:
        sink.send(bytes(range(WAITING)))
        loop.add_reader(source, read, size)
        passes = 0
        while source.fileno() >= 0:
            await asyncio.sleep(0)
            passes += 1
    assert (faults, got) == ([], bytes(range(size if closes else WAITING)))
    return passes


@pytest.mark.parametrize("size", [1, 7, 4096])
def test_a_reader_gets_every_byte_itself_within_one_pass(size):
    assert run_in_new_loop(passes_to_read(size)) == 2


def test_a_reader_that_closes_its_socket_is_not_called_again():
    assert run_in_new_loop(passes_to_read(1, closes=True)) == 2


def test_a_reader_that_reads_nothing_does_not_take_the_loop():
    async def main():
        source, sink = socket.socketpair()
        with source, sink:
            sink.send(b"1")
            called = asyncio.Event()
            asyncio.get_running_loop().add_reader(source, called.set)
            await called.wait()
            return asyncio.get_running_loop().remove_reader(source)

    assert run_in_new_loop(main())


def test_the_loop_of_a_program_that_imports_us_stays_as_it_is():
    run_in_new_loop(passes_to_read(1))
    assert asyncio.run(passes_to_read(1)) > WAITING


# The first loop's work ends before its results are ready. The last come while a second loop runs.
LATE_RESULT = """
import asyncio, gc, signal, socket
import grpc
from etcdmaint.event_loop import run_in_new_loop

silent = socket.create_server(("127.0.0.1", 0))
address = f"127.0.0.1:{silent.getsockname()[1]}"
CONNECTING = grpc.ChannelConnectivity.CONNECTING

async def abandon():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, print)
    channel = grpc.aio.insecure_channel(address)
    while channel.get_state(try_to_connect=True) != CONNECTING:
        await asyncio.sleep(0.001)
    waits = (
        channel.wait_for_state_change(CONNECTING),
        channel.channel_ready(),
        channel.unary_unary("/a/b")(b""),
        channel.unary_stream("/a/b")(b"").read(),
    )
    tasks = [asyncio.ensure_future(each) for each in waits]
    for _ in range(5):
        await asyncio.sleep(0)
    return asyncio.get_running_loop(), channel, tasks

async def go_on(loop):
    arrived = asyncio.Event()
    hand_over = loop.call_soon_threadsafe
    loop.call_soon_threadsafe = lambda *result: arrived.set() or hand_over(*result)
    async with grpc.aio.insecure_channel(address), asyncio.timeout(60):
        silent.close()
        await arrived.wait()

async def dial():
    await grpc.aio.insecure_channel(address).close()

loop, *abandoned = run_in_new_loop(abandon())
print(loop.is_closed(), signal.getsignal(signal.SIGTERM).name)
run_in_new_loop(go_on(loop))
del abandoned
gc.collect()
run_in_new_loop(dial())
print(loop.is_closed())
"""


def test_a_loop_is_closed_only_after_the_last_result_that_grpc_owes_it():
    words = [sys.executable, "-W", "error", "-c", LATE_RESULT]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.stdout, done.stderr) == ("False SIG_DFL\nTrue\n", "")


def test_the_operator_and_every_command_start_such_a_loop():
    package = Path(etcdmaint.__file__).parent
    starting = {
        path.relative_to(package).as_posix()
        for path in package.rglob("*.py")
        if re.search(r"asyncio\.(run|Runner)\(", path.read_text("utf-8"))
    }
    # A tunnel's loop only copies bytes.
    assert starting - {"kube/pods/tunnels.py"} == {"event_loop.py"}
