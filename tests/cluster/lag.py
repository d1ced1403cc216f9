"""Delays what an operator writes to the API and learns from it, as a busy machine does now and then.

A status, its Event, its metric and its log line appear one after the other. A test that waits for one and
asserts another fails once in many runs. With `ETCDMAINT_LAG=0.3`, in seconds, it fails each time.
"""

import asyncio
import os

import aiohttp

from etcdmaint.kube.client import KubeApi


def install():
    if not (seconds := float(os.environ.get("ETCDMAINT_LAG") or 0)):
        return
    exchange, iter_chunked = KubeApi._exchange, aiohttp.StreamReader.iter_chunked

    async def late_write(api, verb, resource, *arguments, **options):
        # Tests of the election have deadlines of a second or two.
        lag = 0 if verb in ("get", "list") or resource == "leases" else seconds
        await asyncio.sleep(lag)
        answer = await exchange(api, verb, resource, *arguments, **options)
        await asyncio.sleep(lag)
        return answer

    async def late_watch(stream, size):
        async for chunk in iter_chunked(stream, size):
            await asyncio.sleep(seconds)
            yield chunk

    KubeApi._exchange, aiohttp.StreamReader.iter_chunked = late_write, late_watch
