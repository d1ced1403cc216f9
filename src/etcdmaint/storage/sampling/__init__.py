"""Estimates the live data from a few values, without reading all of etcd.

Begin with `live_sample.py`, and then `sampler.py`, which has the steps. It finds the resources
(`resource_finder.py`), and divides each (`budget.py`, `dividing.py`, `guessing.py`) into ranges
whose first values are read (`parts.py`). `folders.py`, `heaviest_folder.py` and `mixed_folders.py`
deal with keys that are not Kubernetes'. `every_nth.py` and `part_lister.py` correct a sample of
uneven sizes. `estimate.py` says what fills etcd, by resource, namespace and writer.
"""
