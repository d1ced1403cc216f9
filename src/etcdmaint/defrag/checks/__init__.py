"""The checks that decide whether a run, or a member's defragmentation, may begin. Begin with `checklist.py`."""
