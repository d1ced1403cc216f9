"""Finding and connecting an etcd, on real etcd servers."""
