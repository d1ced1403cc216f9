"""Reconciles the objects that lead to an etcd: EtcdConnections, and Cozystack's EtcdClusters.

Begin with `connection.py`. It and `cluster.py` build on `cluster_object.py`, and run in the leading replica.
The controllers in `handlers/compaction/` and `handlers/protection/` track the same objects.
"""
