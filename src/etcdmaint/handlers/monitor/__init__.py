"""Keeps a connection to the etcd of an EtcdConnection or an EtcdCluster, and measures its health.

Begin with `etcd_monitor.py`. `surveyor.py` does the measuring. The tasks of the status, of compaction and of
protection each have an `EtcdMonitor` for an etcd, and those share one connection through `dialer.py`.
"""
