"""What is wrong with an etcd cluster, why, what to do about it, and when it will be full."""
