"""The package etcd.transport."""
