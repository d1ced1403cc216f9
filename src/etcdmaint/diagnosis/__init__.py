"""Finds out what is wrong with an etcd cluster, why, what to do about it, and when it will be full.

Begin with `findings.py`, which defines the data. The command `diagnose` then takes three stages:

1. `examination.py` (a running etcd) or `file_examination.py` (a database file) gathers the `Facts`.
2. `conclusions.py` applies the rules that turn the facts into findings, each with its advised steps.
3. `_planning/plan.py` orders the steps of all findings into one numbered plan.

A module that is called *pure* does no I/O. `summary.py` also serves `status`, and `forecast.py` the operator.
"""
