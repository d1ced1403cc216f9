"""Estimates the live data from a few values, without reading all of etcd.

Begin with `live_sample`. It finds the resources (`resource_finder`), and divides each into ranges whose first
values are read (`parts`). `folders` does the same for keys that are not Kubernetes', and `every_nth` corrects a
sample of uneven sizes. `quick_sample` limits all that for a full etcd.
"""
