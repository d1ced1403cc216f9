"""Helpers for one member's defragmentation: waits before it, moving leadership, and its outcome and history.

The checks in `_checks/` and `defragment.py` call them. Each file can be read alone.
"""
