"""Reads and measures what etcd stores: its keys, their sizes, and who writes them.

Begin with `scan`, which reads every value, or with `sample`, which reads a few. `storage_statistics`, `usage`
and `estimate` count what those read. `activity`, `latest_changes` and `history` show the writes, and `export`
turns stored objects into manifests.
"""
