"""Starts runs of one operator on fake etcds, for the tests of --max-concurrent-runs."""

import asyncio

from .pretended import PretendedCluster, Process, World


def asked(world):
    return sum(member.asked for member in world.members.values())


def start(process, queue, name="a/run", state=None, **request):
    sweep = process.sweep(
        queue=queue, name=name, uid=name, cluster_ref=name, unattended=True, **request
    )
    return asyncio.create_task(sweep.run(state))


def other_process(world, cluster_id=2):
    def cluster(process):
        found = PretendedCluster(process)
        found.cluster_id = cluster_id
        return found

    return Process(world, "1", cluster=cluster)


def elsewhere(queue, takes=1.0, name="a/other", cluster_id=2, **world):
    """Start a run on another etcd of two members."""
    world = World([takes] * 2, **world)
    return world, start(other_process(world, cluster_id), queue, name, created="2026")
