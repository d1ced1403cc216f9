"""Compacts etcd for a command, in steps that fill neither the quota nor a disk.

Begin with `stepping.py`, which compacts for a purge or a rewrite. `before_round.py` takes the steps of
`etcdmaint compact`, and `after_round.py` waits for its end. `preconditions.py` and `disk_guard.py` have the
checks before a compaction, and `meter.py` measures etcd for all steps. `prediction.py` tells `diagnose` whether
`compact` has room.

This is no part of `compaction/`, because it checks the disks as a rescue does, and yields to a run's lock.
"""
