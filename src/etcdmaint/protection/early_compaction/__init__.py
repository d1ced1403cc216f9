"""Compacts history before it fills etcd, ahead of the regular compactor.

Begin with `prevention`, which samples and acts. `decision` says when to compact and how far, from the rates in
`growth` and the metrics in `backend`. `election` sends the compaction.
"""
