"""Opens what a command reads from: an etcd, a snapshot file or an API server.

Begin with `with_connection.py`, which turns the flags of `connection_flags.py` into the
`ConnectionOptions` of `connection.py`. `resolution.py` decides which etcd those flags name.
`scanning.py` reads many keys through that, as the flags of `scan_flags.py` say, and `file_input.py`
opens the database of --file.
"""
