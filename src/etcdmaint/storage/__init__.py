"""Reads and measures what etcd stores: its keys, their sizes, and who writes them.

Begin with `scan.py`, which reads every value, or with `sampling/`, which reads a few. `statistics.py`,
`space/` and `savings/` count what those read. `history.py` measures the old revisions, and `export/`
turns stored objects into manifests, which `export_reading.py` reads for it. `reading.py` scans a file like a
running etcd, and `key_reader.py` reads single keys and their past. `read_ahead.py` fetches a scan's pages.

`writes/` shows who writes, `room/` measures the room that a change needs, and `frames/` finds compressed
values.
"""
