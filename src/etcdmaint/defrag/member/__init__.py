"""The parts of one member's defragmentation: waits before it, moving leadership, its outcome and history.

`defrag/checks/` and `defrag/defragment.py` call them. Each file can be read alone. Begin with `outcome.py`,
which works out whether a Defragment without an answer ran, or with `leadership.py`.
"""
