"""The parts of `storage estimate`.

`report.py` has the tables, and `notes.py` the advice. `rollout/by_command/estimate/` reads etcd for them.
"""
