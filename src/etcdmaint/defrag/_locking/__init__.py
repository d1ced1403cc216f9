"""What keeps other clients off a cluster: the lock, and tickets while etcd is full."""
