"""What the `compression` commands do about stored objects that do not follow a new policy yet.

Begin with `follower.py`. It talks to the operator through `watch.py`, and writes through `rewriter.py`, which
has one writer of `object_writer.py` for each resource.
"""
