"""etcd's wire messages. Begin with `etcd.proto`.

The `.proto` files are written by hand, and the Python modules are generated from them.
"""
