"""Forwards the calls of kube-apiserver to etcd, and compresses the values of chosen resources.

Begin with `server`, which listens, and `relay`, which joins a client's connection to a member's. `http2` is one
connection, `messages` knows where etcd's messages hold values, and `policy` follows what is to be compressed.
None of them imports kopf, pydantic or a Kubernetes client.
"""
