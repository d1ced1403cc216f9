"""Compression, on real etcd servers."""
