"""Has the etcd of an EtcdConnection or an EtcdCluster compacted, for as long as the object asks for it.

Begin with `compactors.py`, which starts and stops the daemons of the package `etcdmaint.compaction`.
`contenders.py` takes part in their election from every replica, also without the leader Lease.
"""
