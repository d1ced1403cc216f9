"""Members that have taken raft snapshots, on volumes that a runaway writer's log can fill."""

import random
from dataclasses import dataclass

from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED, GatewayError
from tests.controlplane.processes import wait_until
from tests.etcd.twins import MIB, on_volume

HOT = b"/registry/configmaps/shop/prices"
KUBEADM = 10_000
"""Its --snapshot-count."""


@dataclass(frozen=True)
class AgedScene:
    """`count` is --snapshot-count, or None for etcd's own. `age` is in intervals between two snapshots."""

    version: str = "3.7"
    count: int | None = None
    age: float = 1.01
    size: int = 500_000
    quota: int = 128 * MIB
    volume: int = 768 * MIB
    stated: bool = True
    members: int = 1
    gogc: int = 30

    @classmethod
    def draw(cls, seed):
        """Any four seeds in a row have both releases with both counts."""
        pick = random.Random(seed)
        return cls(
            version=["3.5", "3.7"][seed % 2],
            count=[None, KUBEADM][seed // 2 % 2],
            age=pick.uniform(1.01, 1.3),
            size=pick.choice([40_000, 120_000, 250_000, 1_000_000]),
            quota=pick.choice([128, 192]) * MIB,
            volume=pick.choice([768, 896, 1024]) * MIB,
            stated=pick.random() < 0.6,
        )

    @property
    def interval(self):
        return self.count or (100_000 if self.version == "3.5" else 10_000)

    def start(self, folder, stack):
        """Return an etcd that has lived for `age`, and is compacted."""
        volumes = (on_volume(self.volume, folder / str(n), stack) for n in range(self.members))
        cluster = EtcdCluster(
            folder,
            size=self.members,
            version=self.version,
            quota_backend_bytes=self.quota,
            data_dirs={n: each[0] for n, each in enumerate(volumes) if each},
            extra_arguments=[f"--snapshot-count={self.count}"] if self.count else [],
            # An election would cost the ageing some of its writes.
            election_ms=2500,
            extra_env={"GOGC": str(self.gogc)},
        )
        door = stack.enter_context(cluster).leader().gateway
        # A snapshot follows a whole batch of entries. Without a pause, that delays all later ones.
        snapshots = int(self.age)
        for due in range(1, snapshots + 1):
            renew(cluster, self.interval + 1)
            wait_until(
                lambda due=due: min(map(raft_snapshots, cluster.members)) >= due,
                "raft snapshots",
                60,
            )
        renew(cluster, int(self.age * self.interval) - snapshots * (self.interval + 1))
        door.compact(door.status().revision)
        return cluster

    def run_away(self, cluster, is_over):
        """Rewrite one value until `is_over(refused)`, a member has died, or more than the volume is written."""
        written, value = 0, b"x" * self.size
        with BulkWriter(cluster.leader().gateway, self.quota / 8) as writer:
            while written < 1.3 * self.volume and is_alive(cluster):
                try:
                    writer.put([HOT], value, timeout=10.0)
                    written += self.size
                except UNANSWERED as error:
                    if is_over(isinstance(error, GatewayError) and "space" in error.message):
                        break
        return written


def renew(cluster, requests):
    """Send so many small writes. Each is an entry of the raft log, also if etcd is full."""
    keys = (b"/registry/leases/kube-node-lease/%d" % (number % 100) for number in range(requests))
    with BulkWriter(cluster.leader().gateway) as writer:
        assert all("space exceeded" in each for each in writer.put_each(keys, b"x" * 300))


def is_alive(cluster):
    return all(member.server.running for member in cluster.members)


def raft_snapshots(member):
    return int(member.metric("etcd_snap_fsync_duration_seconds_count"))


def log_on_disk(member):
    return sum(each.stat().st_size for each in (member.data_dir / "member" / "wal").iterdir())
