"""Keeps history short, by the compaction election that kube-apiservers hold among themselves.

It knows etcd and time, and neither Kubernetes objects nor Prometheus. Where to look for what:

- Who compacts in this interval, and up to which revision? `election`: one transaction on `compact_rev_key`.
- What holds that election in the background? `compactor`, the daemon: one task for each etcd cluster.
- How far is a cluster compacted, and by whom? `progress`.
- Was an announced compaction carried out? `_announcements`, which asks `etcdmaint.health._compacted`.
- What does `etcdmaint compact` do, also on a full etcd? `manual`.
- Does a compaction have room, and how far? `_decision`, for every caller.
- How is one that does not fit taken in steps? `_steps`.
- When is etcd compacted before the interval is over? `etcdmaint.protection._early_compaction`.
"""
