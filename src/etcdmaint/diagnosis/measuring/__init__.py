"""Gathers single parts of the `Facts`. Begin with `contents.py`, which measures what etcd stores."""
