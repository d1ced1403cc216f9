"""Runs a defragmentation from a terminal, for `defrag` and `rescue`.

Begin with `run.py`, which shows the progress and answers Ctrl-C. `options.py` has the flags, `outcome.py` shows
how the run has ended, and `refusals.py` names the next step after a refusal.
"""
