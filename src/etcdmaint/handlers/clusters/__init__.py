"""Reconciles the objects that lead to an etcd: EtcdConnections, and Cozystack's EtcdClusters.

Several controllers track each object. Each has an `EtcdMonitor` (`etcd_monitor`) for its connection, except
that `floods` uses the one of `protection`.

- In the leading replica: `connection` and `cluster` measure the etcd, and `floods` watches for floods of new
  objects. Begin with `connection`.
- In every replica: `protection` keeps etcd below its quota, and `_contenders` takes part in compaction.
"""
