"""A *purge* deletes the selected objects of one resource when they fill etcd.

`storage purge` carries a purge out, and `diagnose` uses the same rules to advise one. Begin with
`selection.py`. `cli/purge/` has the order in which the command does all of this.

- Which objects are meant? `selection.py` with its `field_selector.py`, and `matcher.py` in a running etcd.
- What is read of an object? `outline.py`, `origin.py` and `objects/finished.py`. Of its kind? `definitions.py`.
- How many are there? `count.py`.
- What may be deleted, and what does that set off? `safety/`.
- Which group does `diagnose` offer? `candidates/`.
- What deletes them without filling etcd? `deletion/`. What became of them? `result.py`.
"""
