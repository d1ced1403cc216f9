"""Fills two real etcds with large values on a tight volume: one protected, one not.

The members keep etcd's batch of 1,000 revisions, so a compaction can copy nearly all large values.
"""

import contextlib
import itertools
import random
from dataclasses import dataclass

from tests.controlplane.bulk import FILLING_RATE, BulkWriter
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import GatewayError
from tests.controlplane.scale import unscaled
from tests.etcd.planting import plant
from tests.etcd.twins import MIB, OPEN_WAL, on_volume

QUOTA = 48 * MIB
FLOOD = b"/registry/secrets/shop/report-"


@dataclass(frozen=True)
class TightScene:
    """`spare` is what a full member leaves of its volume. The share `new` of the large writes creates a key.

    The others replace one hot object. `helm` is the bytes of Helm's Secrets.
    """

    spare: int
    new: float
    size: int = 300_000
    helm: int = 0
    regular: bool = False
    version: str = "3.7"

    @classmethod
    def draw(cls, seed):
        pick = random.Random(seed)
        return cls(
            spare=pick.choice([8, 16, 24, 40]) * MIB,
            new=pick.choice([0, 0.3, 0.7, 1, 1]),
            size=pick.choice([60_000, 150_000, 500_000, 1_000_000]),
            helm=pick.choice([0, 2, 8]) * MIB,
            regular=pick.random() < 0.5,
            version=pick.choice(["3.7", "3.7", "3.6", "3.5"]),
        )

    @property
    def volume(self):
        return QUOTA + OPEN_WAL + self.spare

    def start(self, folder, stack):
        """Return an etcd with so many resources that a quick sample ends before the Secrets."""
        cluster = EtcdCluster(
            folder,
            size=1,
            version=self.version,
            quota_backend_bytes=QUOTA,
            data_dirs=on_volume(self.volume, folder, stack),
            extra_arguments=unscaled(self.version),
        )
        stack.enter_context(cluster)
        release = b"/registry/secrets/shop/sh.helm.release.v1.shop.v%d"
        plant(cluster, ((b"/registry/a.io/kind%ds/shop/one" % n, b"{}") for n in range(150)))
        plant(cluster, ((release % n, b"x" * 200_000) for n in range(self.helm // 200_000)))
        return cluster

    def fill(self, cluster):
        """Write large values, with a renewal after each, until etcd refuses."""
        writer = BulkWriter(cluster.members[0].gateway, FILLING_RATE)
        with writer, contextlib.suppress(GatewayError):
            for number in itertools.count():
                writer.put([FLOOD + b"%d" % (number * self.new)], b"x" * self.size)
                writer.put([b"/registry/leases/kube-node-lease/one"], b"%d" % number)
