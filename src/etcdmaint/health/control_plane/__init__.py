"""Finds what runs on an etcd's hosts and reacts when a member does not answer for a while.

A member is blocked while it is defragmented. Liveness probes then restart containers: begin with `probes.py`.
Kubernetes' controllers exit when they cannot renew their Leases: see `controllers.py`. Both limit how long a
defragmentation may take.
"""
