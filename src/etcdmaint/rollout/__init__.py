"""Turns compression on and off, for the operator and the commands alike.

`decision` and `_decision` have the rules, and read only an `observation`. `report` makes the status.

- Which file do API servers get, and may they load it? `policy`. Which one has each loaded? `fleet`.
- Does each read through a gateway? `routes`. Does the setup survive `kubeadm upgrade`? `kubeadm`.
- Are frames left? `_frames_left`, and under encryption `_selected`. Who cannot read them? `_readers`.
- Which values are written again? `plan`. Has etcd room for that? `portions`.
- In which order? `_worklist`. When is etcd compacted and defragmented? `_batches` and `_batch_plan`.
- How are they written? `migrations` and `checked_write` through the API server, and `rewrite` directly in etcd.
- May a StorageVersionMigration do it? `migrator_risks`. Is a downgrade safe? `verification`.
"""
