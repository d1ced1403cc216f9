"""Finds out why etcd is full, and decides what a person should do first. Pure.

Begin with `space.py`, which builds the finding from `causes.py` (why etcd is full) and `space_steps.py` (the
steps against that). `across.py` then makes the steps of all findings fit together, and `plan.py` numbers them.
"""
