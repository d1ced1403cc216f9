"""The rules that turn the `DiagnosisFacts` into findings, with one file for each kind of trouble.

Begin with `diagnosis/conclusions.py`, which applies them. `slow_disk.py` is an example of one. The finding that
etcd is full is in `diagnosis/planning/space.py`.
"""
