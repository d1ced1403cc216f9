"""Reads from Kubernetes objects how to reach an etcd. Begin with `clusters`, which builds a `Target`."""
