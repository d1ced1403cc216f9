"""Decides what a person should do first. Pure.

Begin with `causes.py` (why etcd is full) and `space_steps.py` (the steps against that). `across.py` then makes
the steps of all findings fit together, and `plan.py` numbers them.
"""
