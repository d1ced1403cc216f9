"""Compaction, on real etcd servers."""
