"""What the `compression` commands do about stored objects that do not follow a new policy yet.

`effect.py` shows beforehand what the policy does to their sizes. For the migration itself, begin
with `follower.py`. It writes through `rewriter.py`.
"""
