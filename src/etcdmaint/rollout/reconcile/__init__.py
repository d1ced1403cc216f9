"""Decides what the operator does next for a StorageCompressionConfiguration, and what its status says. Pure.

Begin with `decide` in `decision.py`. `actions.py` lists what it can return, and `report.py` builds the status.

A rule gets `state`, what one reconcile has observed (`observation.py`). If it lacks a fact, it returns the
action that reads that fact, and is called again with the action in `state.completed_actions`.
"""
