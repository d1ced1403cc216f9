"""Compacts etcd for `compact`, and for the commands that need room, such as a purge or a rewrite.

Begin with `compacting.py`. `preconditions.py` and `disk_check.py` have the checks before it, and `stepping.py`
compacts in steps. `before_round.py` has the steps of `compact`, and `meter.py` measures etcd for all steps.
"""
