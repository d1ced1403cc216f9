"""Has the reconcile loop that all kinds share, and what a reconcile needs. Begin with `controller.py`."""
