"""Decides what a purge may delete, and what the deletion sets off.

- Is it safe to delete this object? Begin with `disposable.py`. `relatives.py` reads the owners and dependents
  for it.
- May it be deleted past the API server? `deletable.py`. Which webhooks does that skip? `admission.py`.
- What does the garbage collector delete with it? `dependents.py`.
"""
