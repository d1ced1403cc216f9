"""Opens what a command reads from: an etcd, a snapshot file or an API server.

Begin with `connection`, which turns the flags into a `ConnectionOptions`. `scanning` reads many keys through
that, `key_reader` single ones, and `file_input` opens the database of --file.
"""
