"""Reading what etcd stores, on a real API server."""
