"""Prints how many passes of our loop deliver the answers to a crowd of calls: `python -m … URL`.

It is a process of its own, since all loops of a process share grpc.aio's socket.
"""

import asyncio
import re
import sys
import time
import urllib.request

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Access
from etcdmaint.event_loop import run_in_new_loop

CALLS = 1500
SLOW_PASS = 0.02


def answered(url):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{url}/metrics") as page:
        rows = re.findall(
            r'\ngrpc_server_handled_total\{.*"Status".*\} (\d+)', page.read().decode()
        )
    return sum(map(int, rows))


def wait_until_answered(url, count):
    """The loop stands still meanwhile, so the speed of etcd does not count."""
    while answered(url) < count:
        time.sleep(SLOW_PASS)


async def main(url):
    async with MemberClient(Endpoint.parse(url), Access()) as client:
        await client.status()
        before = answered(url)
        calls = asyncio.gather(*(client.status(timeout=200) for _ in range(CALLS)))
        for _ in range(5):
            await asyncio.sleep(0)
        wait_until_answered(url, before + CALLS - 1)
        passes = 0
        while not calls.done():
            time.sleep(SLOW_PASS)  # noqa: ASYNC251  # other work, on a busy node
            await asyncio.sleep(0)
            passes += 1
        await calls
    return passes


if __name__ == "__main__":
    print(run_in_new_loop(main(sys.argv[1])))
