"""The package etcd.local."""
