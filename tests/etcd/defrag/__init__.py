"""Defragmentation, on real etcd servers."""
