"""Adapts the Kubernetes API for the operator and the commands. Begin with `client.py`, the HTTP client.

The modules here turn objects into the values that packages such as `defrag` and `protection` need, and their
results into objects. Nothing here decides when a member is defragmented. Those packages work without
Kubernetes, so only the files for brakes and for a purge's deletions import this one: see `.importlinter`.

`auth/` logs in. `targets/` reads from objects how to reach an etcd, and `pods/` reaches one in a StatefulSet.
`api_servers/` finds out about the API servers themselves.
"""
