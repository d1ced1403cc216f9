"""Estimates the live data from a few values, without reading all of etcd.

Begin with `live_sample.py`. It finds the resources (`resource_finder.py`), and divides each into ranges whose
first values are read (`parts.py`). `folders.py` does the same for keys that are not Kubernetes', and
`every_nth.py` corrects a sample of uneven sizes. `quick_sample.py` limits all that for a full etcd.
`estimate.py` says what fills etcd, by resource, namespace and writer.
"""
