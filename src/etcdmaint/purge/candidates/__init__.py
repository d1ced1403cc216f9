"""Finds the group of objects that `diagnose` offers for a purge.

Begin with `kin.py`, which finds the group in the sample of `picks.py`. `disposal.py` estimates how much of it
may go, and `submitters.py` finds who keeps creating it. `undeletable.py` says whether a deletion would remove
it at all.
"""
