"""The modes of `etcdmaint connect`. They call `chart/connect/`, and print the outcome.

Begin with `create.py`, the default mode, or `chart_job.py`, the mode of the Helm chart's Job. `statefulset.py`
connects an etcd in Pods. `objects.py` has what --policy and --protect add, and `notes.py` prints what the user
should know about a connection.
"""
