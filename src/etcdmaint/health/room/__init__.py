"""The rules for room in a member's quota, disk and memory. `storage/room/` reads the keys that they need.

- Does a write or a compaction fit? Begin with `fit.py`.
- Does a purge or a defragmentation fit? `deletions.py`, `defrag_space.py` and `defrag_memory.py`.
- How large are a member's quota and disk? `members.py`, `disk.py`, `wal.py` and `hosts.py`.
- At which share of the quota does etcdmaint warn and act? `quota.py`.
- When is etcd full? `filling.py` by the history that is kept, and `size_trend.py` by hourly samples.
- Can a member bear one more fill of its quota? `next_fill.py`, with the three `fill_*` files.
"""
