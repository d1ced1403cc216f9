"""Reads from etcd what the rules in `health/room/` need, and writes within the room that they find.

Begin with `quota_usage.py`, which measures how full the members are. `portions.py` has the loop in which a
migration, a rewrite and a purge write. The other files estimate what a compaction or a defragmentation copies.
"""
