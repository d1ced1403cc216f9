"""What concerns the operator's process as a whole: kopf, memory, and whether a full etcd is being rescued.

Begin with `kopf_setup.py`, which has kopf's settings and login. `kopf_loop.py` restarts kopf.
"""
