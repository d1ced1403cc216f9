"""Estimates what a change of etcd's leader costs.

Begin with `leases.py`, which judges the sample of leases that `lease_sample.py` reads. `distance.py` finds the
members that would be slow leaders.
"""
