"""Compacts etcd's history, by the election that kube-apiservers hold on the key `compact_rev_key`.

Begin with `election.py`, which runs one round of that election, and with `compactor.py`, which runs a
round in each interval. The package knows etcd and time, and neither Kubernetes objects nor Prometheus.

- Who starts the compactors, and which connection does one use? `daemon.py` and `participants.py`.
- How far is a cluster compacted, and by whom? `progress.py`.
- Was a compaction that another client announced carried out? `announcements.py`.
- How is the history read, and compacted without the election? `manual.py`.
- Do the pages that a compaction copies fit, and for how many revisions? `steps/decision.py`, for every caller.
- How is a compaction that does not fit divided into steps? `steps/stepped.py`.
- When is etcd compacted before the interval is over? `protection/early_compaction/`.
- How does a command compact without filling etcd? `protection/requested_compaction/`.
"""
