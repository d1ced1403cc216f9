"""Keeps other clients off a cluster during a run: by a lock key, or by tickets while etcd is full.

Begin with `run_lock.py`, which uses both. `lock_key.py` and `ticket_lock.py` have the two protocols, and
`lock.py` and `tickets.py` what they store. `scanning.py` opens etcd for a scan that waits for the lock.
"""
