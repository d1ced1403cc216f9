"""Compacts history before it fills etcd, ahead of the regular compactor.

Begin with `prevention.py`, which runs one compaction at a time.

- How fast does etcd fill? `monitor.py` samples it, into `growth.py`, `timeline.py` and `backend.py`.
- When to compact, and how far? `decision.py` and `goal.py`.
- What limits a compaction? `room.py`, `snapshots.py` and `new_objects.py`.
- What about kube-apiserver's own compactions? `other_compactor.py`, `regular_compactor.py` and `overdue.py`.
- `election.py` sends the compaction, and `waiting.py` waits for its end.
"""
