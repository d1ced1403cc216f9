"""Turns compression on and off, for the operator and the commands alike. Begin with `decision`.

A *frame* is the stored form of a compressed value. From Kubernetes 1.38 on, API servers write frames by a
policy file. Before that, a *gateway*, a proxy in front of etcd, does. A *migration* writes the stored objects
again, so that they follow a new policy. `decision` and `_decision` have the rules, and read only an
`observation`. `report` makes the status.

- Which file do API servers get, and may they load it? `policy`. Which one has each loaded? `fleet`.
- Does each read through a gateway? `routes`. Does the setup survive `kubeadm upgrade`? `kubeadm`.
- Are frames left? `_frames_left`, and under encryption `_selected`. Who cannot read them? `_readers`.
- Which values are written again? `plan`. Has etcd room for that? `portions`.
- In which order? `_worklist`. When is etcd compacted and defragmented? `_batches` and `_batch_plan`.
- How are they written? `migrations` and `checked_write` through the API server, and `rewrite` directly in etcd.
- May a StorageVersionMigration do it? `migrator_risks`. Is a downgrade safe? `verification`.
"""
