"""Gathers and stores what `etcdmaint connect` tells the operator about an etcd.

Begin with `facts.py`, which finds what has to be recorded, and `store.py`, which writes the objects.
`measure.py` measures this host, and `statefulset.py` connects an etcd in Pods.
"""
