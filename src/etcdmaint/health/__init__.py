"""Reads the state of an etcd cluster, and judges its health and its free space.

Begin with `survey.py`, which asks the members, and `checks/`, which judges the answers. `observation.py` has
the health check before a defragmentation.

- Does a change fit, and when is etcd full? `room/`.
- What does a change of leader cost? `leadership/`.
- What reacts while a member is blocked? `control_plane/`.
"""
