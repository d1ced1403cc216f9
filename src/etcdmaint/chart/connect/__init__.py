"""Gathers and stores what `etcdmaint connect` tells the operator about an etcd, also in the chart's Jobs.

Begin with `plan.py`, which builds the objects of `objects.py` from what `facts.py` finds. `naming.py` checks
their names, and `store.py` writes them. `measure.py` measures this host, and `hosts.py` records that.
`statefulset.py` has the steps for an etcd in Pods.
"""
