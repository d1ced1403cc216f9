"""Estimates whose old revisions fill a member, from a sample. Begin with `estimate.py`."""
