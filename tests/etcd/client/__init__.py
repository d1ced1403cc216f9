"""The etcd client, on real etcd servers."""
