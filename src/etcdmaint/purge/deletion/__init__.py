"""Deletes the objects of a purge without filling etcd.

Begin with `api_run.py`, which deletes through the API server, or with `etcd_run.py`, which deletes the keys in
etcd itself. Both build on `room.py`, which keeps the deletions within the quota by deleting in portions.
`api_deleter.py` and `key_deleter.py` send the requests. `disk_check.py` protects the members' disks.
"""
