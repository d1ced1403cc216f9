"""Has API servers write stored objects again, so that they follow a new compression policy.

Begin with `by_api.py`. `migrator_risks.py` says when a StorageVersionMigration could change the objects, and
`checked_write.py` writes one object with a check. `room.py` decides whether etcd has room for uncompressed
values.
"""
