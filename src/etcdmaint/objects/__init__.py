"""Kubernetes objects: decodes their stored form, and turns them into manifests. It does not know etcd."""
