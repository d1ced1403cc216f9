"""Gathers and stores what `etcdmaint connect` tells the operator about an etcd.

Begin with `create.py`, the default mode, or `chart_job.py`, the mode of the Helm chart's Job. Both use
`plan.py`, which builds the objects of `objects.py` from what `facts.py` finds. `naming.py` checks their
names, `store.py` writes them, and `notes.py` prints what the user should know about them.
`measure.py` measures this host, and `statefulset.py` connects an etcd in Pods.
"""
