"""A snapshot so large that its defragmentation needs no delay."""

import random

from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster

_VALUE = 1800
_BATCH = 128


def write_snapshot(folder, file, megabytes):
    """Write about that much in values of the size of a small object."""
    value = random.randbytes(_VALUE)
    with EtcdCluster(folder, size=1, quota_backend_bytes=8 << 30) as etcd:
        with BulkWriter(etcd.members[0].gateway) as writer:
            for batch in range(megabytes * 10**6 // _VALUE // _BATCH):
                writer.put([b"/ballast/%d/%d" % (batch, each) for each in range(_BATCH)], value)
        etcd.etcdctl("snapshot", "save", str(file), timeout=600)
