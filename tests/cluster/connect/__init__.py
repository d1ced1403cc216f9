"""Finding and connecting an etcd, on a real API server."""
