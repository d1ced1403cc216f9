"""What a real member's Status shows of a restore, and of everything else."""

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.etcd.target import Target
from etcdmaint.protection.sampler import ClusterSampler
from tests.etcd.compacting import connect
from tests.sampling import soak

pytestmark = pytest.mark.etcd


@pytest.mark.parametrize("flags", [(), ("--bump-revision=1000000000", "--mark-compacted")])
@pytest.mark.parametrize("version", ["3.7", *soak("3.6")])
async def test_a_restore_is_noticed_and_writes_and_crashes_are_not(
    etcd_cluster_factory, tmp_path, version, flags
):
    cluster, sampler = etcd_cluster_factory(size=1, version=version), ClusterSampler(SystemClock())
    (member,) = cluster.members

    async def restores_after(writes):
        for _ in range(writes):
            member.gateway.put(b"key", b"value")
        async with await connect(cluster) as client:
            await sampler.sample(client, Target(seeds=()), everyone=False)
        return sampler.restore_count

    assert [await restores_after(n) for n in (0, 200)] == [0, 0]
    member.kill()
    member.start()
    assert await restores_after(0) == 0
    cluster.etcdctl("snapshot", "save", str(tmp_path / "backup.db"))
    cluster.restore(tmp_path / "backup.db", *flags)
    # Even without a bump, the revision is above the last one that was seen.
    assert [await restores_after(n) for n in (10, 200)] == [1, 1]
