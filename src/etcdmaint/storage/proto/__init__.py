"""Messages that read single fields of Kubernetes objects. Begin with the `.proto` files.

`scripts/generate/proto.py` generates the Python modules from them.
"""
