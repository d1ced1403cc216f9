"""Gathers the `DiagnosisFacts` of a diagnosis.

Begin with `examination.py` for a running etcd, or `snapshot_file.py` for a database file. The other files
gather single parts: `contents.py` measures what etcd stores, and `local_member.py` finds this host's member.
"""
