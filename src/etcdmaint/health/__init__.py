"""One survey of an etcd cluster, and the checks that read it."""
