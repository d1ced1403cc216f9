"""Writes stored values again in batches that etcd has room for.

Begin with `batches.py`, which also serves `compression migrate`. `worklist.py` has the order of the values, and
`batch_plan.py` says when etcd is defragmented. `in_etcd.py` writes directly in etcd, past the API server.
"""
