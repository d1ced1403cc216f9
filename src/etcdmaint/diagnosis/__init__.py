"""Finds out what is wrong with an etcd cluster, why, what to do about it, and when it will be full.

Begin with `facts.py`, which defines the data from the types in `model/`. The command `diagnose` then takes
three stages:

1. `measuring/` gathers the `DiagnosisFacts`, from a running etcd or a database file. `old_revisions/`
   samples the history.
2. `conclusions.py` applies the rules in `findings/` and `analysis/`, which turn the facts into findings, each
   with its advised steps. `remedies/` words the steps that several findings share.
3. `planning/` finds the cause of a full etcd, and orders the steps of all findings into one numbered plan.

A module that is called *pure* does no I/O. `summary.py` also serves `status`.
"""
