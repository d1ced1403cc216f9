"""Reads etcd's files without a server: snapshots, data directories and the archives around them.

Begin with `backups.open_backup`, which finds a database, and `database_file`, which reads it.
"""
