"""Does the work of the `compression` and `gateway` commands, with the user's rights.

Begin with `control_plane.py`, which has the checks and the scan before a change. Both groups of commands edit
the StorageCompressionConfiguration through `compression_object.py`.

- What would compression save? `estimate/`.
- Which spec do `compression enable` and `disable` write? `spec_edits.py`.
- How are stored objects rewritten through the API server? `migration/`.
- And directly in etcd? `rewriting.py`. `batching.py` makes room for both.
- How are gateways turned on and off? `gateways/`, and `room_to_stop.py`.
- Is no compressed value left? `downgrade.py`.
- Was an earlier command interrupted? `unfinished.py`.
"""
