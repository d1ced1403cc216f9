"""Decides when an EtcdDefragPolicy creates a run (an EtcdDefrag), and what the policy's status says.

All of it is pure. Begin with `decide` in `decision.py`, which `handlers/defrag/policy_controller.py` calls and
carries out.
"""
