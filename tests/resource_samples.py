"""Samples a store and counts each of its resources, with the parts that `diagnose` uses."""

from etcdmaint.storage.groups import GroupBy, Grouper
from etcdmaint.storage.sampling.estimate import ResourceSample
from etcdmaint.storage.sampling.live_sample import sample_live


async def sample(client, object_reader):
    """Return the counted sample of each resource, the largest first."""
    grouper = Grouper(object_reader, GroupBy.WRITER)
    live = await sample_live(client, object_reader.keyspace, keep_values=True)
    resources = [ResourceSample.of(grouper, *each) for each in live.resources.items()]
    resources = [await each.with_exact_namespace_count(client) for each in resources]
    return sorted(resources, key=lambda each: -each.bytes)
