"""Reads the state of an etcd cluster, and judges its health and its free space.

Begin with `survey`, which asks the members, and `checks`, which judges the answers. `observation` has the
health check before a defragmentation. `room` estimates the space that a change needs.
"""
