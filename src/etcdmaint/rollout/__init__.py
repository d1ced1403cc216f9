"""Turns compression on and off, for the operator and the commands alike.

A *frame* is the stored form of a compressed value. From Kubernetes 1.38 on, API servers write frames by a
policy file. Before that, a *gateway*, a proxy in front of etcd, does. A *migration* writes the stored objects
again, so that they follow a new policy. Begin with `reconcile/decision.py`, which lists the steps.

- Which file do API servers get, and may they load it? `published_policy.py`.
- Which file has each loaded, and does each read through a gateway? `servers/`.
- Are frames left? `reconcile/frames_left.py`, and under encryption `selected.py`.
- Which values are written again? `plan.py`. Has etcd room for that? `migration/room.py`.
- How are they written? `migration/` through the API server, and `rewrite/` directly in etcd.
- Is a downgrade safe? `verification.py`.
- What do the commands do that the operator does not? `by_command/`.
"""
