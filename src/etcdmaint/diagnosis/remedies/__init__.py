"""Words the advised steps that several findings share. Pure.

Begin with `cures.py` (etcd's settings), `writers.py` (whom to stop) or `deletion.py` (what to delete).
"""
