"""Connects a run to its cluster, and keeps what the run has observed there. Begin with `view.py`."""
