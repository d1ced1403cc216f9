"""What etcd holds: scans, samples, writers, estimates and rewrites of its keys and values."""
