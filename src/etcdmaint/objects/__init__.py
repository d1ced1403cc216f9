"""Decodes the stored form of Kubernetes objects, and turns them into manifests. It does not know etcd.

Begin with `decoding`, which turns a value into a JSON document, and `manifest`, which prepares such a document
to be applied again.
"""
