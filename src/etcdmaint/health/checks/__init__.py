"""The health checks: pure functions that judge a survey of a cluster.

Begin with `checklist.py`, which runs them all. `health/check_result.py` has their names. The checks before a
defragmentation are in `defrag/checks/`.
"""
