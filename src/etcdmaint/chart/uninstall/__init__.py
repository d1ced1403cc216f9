"""The chart's uninstall Job. Begin with `hook.py`, which decides whether `leftovers.py` may clean up."""
