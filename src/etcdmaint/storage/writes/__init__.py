"""Finds out what is written to etcd, and by whom.

Begin with `activity.py`, which watches the writes. `latest_changes.py` reads the latest revisions, and
`watch_cost.py` limits how far in the past a watch may begin. `stamps.py` tells whether a field manager has
really made a write.
"""
