"""Quota protection and the rescue, on real etcd servers."""
