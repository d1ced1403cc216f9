"""Compacts history before it fills etcd.

- When, and how far? `decision`, from the samples in `growth` and the metrics in `backend`.
- What observes and acts? `prevention`. It holds a round of the `election`.
"""
