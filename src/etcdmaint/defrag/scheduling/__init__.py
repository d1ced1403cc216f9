"""Decides when an EtcdDefragPolicy creates a run (an EtcdDefrag), and what the policy's status says.

All of it is pure. Begin with `decide` in `policy.py`, which `handlers/policy.py` calls and carries out.
"""
