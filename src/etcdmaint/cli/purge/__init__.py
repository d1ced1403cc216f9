"""Carries out `storage purge`, which deletes the selected objects of one resource.

Begin with `by_api`, the default method, which deletes through the API server, or with `in_etcd`, which deletes
the keys in etcd itself. Both count the objects (`request`), show them (`preview`) and ask. `api_run` or
`etcd_run` then deletes them. Those two build on `room`, which keeps the deletions from filling etcd.
"""
