"""The parts of `etcdmaint compact`.

Begin with `compacting.py`, which has the order of its steps. `result.py` has its messages and exit codes. The
checks and the steps are in `protection/requested_compaction/`.
"""
