"""Reading what etcd stores, on real etcd servers."""
