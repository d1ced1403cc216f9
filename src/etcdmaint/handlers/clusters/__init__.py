"""Reconciles the objects that lead to an etcd: EtcdConnections, and Cozystack's EtcdClusters.

Begin with `managed_etcd.py`, which owns the tasks of one etcd. `controller.py` runs them, and `etcds.py`
answers what the rest of the operator asks about them. The leader's task that measures is in `connection.py` and
`cluster.py`, which build on `measuring.py`. The others are in `compaction/`, `protection/` and `compression/`.
"""
