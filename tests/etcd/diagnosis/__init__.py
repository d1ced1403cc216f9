"""`diagnose`, and the steps that it advises, on real etcd servers."""
