"""Measures, predicts and limits the duration of a member's defragmentation. Begin with `turn_limit.py`."""
