"""Measures a member that runs on this host, through Linux's /proc and the member's files. It only reads.

Begin with `disk.py` for the member's disk, or `host.py` for its memory. etcd reports neither limit.
"""
