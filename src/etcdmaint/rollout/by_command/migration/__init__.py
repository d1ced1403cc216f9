"""What the `compression` commands do about stored objects that do not follow a new policy yet.

`watch.py` talks to the operator, and `object_writer.py` writes the objects of one resource.
"""
