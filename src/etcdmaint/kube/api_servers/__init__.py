"""Finds out about the API servers of a cluster: which exist, which etcd they use, and how they reach it.

Begin with `known_servers.py`, which lists them, or `cluster_identity.py`, which proves that an etcd is theirs.
`own_etcd.py` requires that proof for a command. `gateway_routes.py` finds those that read through a gateway.
"""
