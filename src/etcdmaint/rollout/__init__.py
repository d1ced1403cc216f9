"""Turns compression on and off, for the operator and the commands alike.

`decision` has the rules, and reads only an `observation`. `report` makes the status of them.

- Which file do API servers get, and may they load it? `policy`. Which one has each loaded? `fleet`.
- Does each read through a gateway? `routes`. Does the setup survive `kubeadm upgrade`? `kubeadm`.
- Which values are written again? `plan`. Has etcd room for that? `portions`.
- How are they written? `migrations` and `checked_write` through the API server, and `rewrite` directly in etcd.
- May a StorageVersionMigration do it? `migrator_risks`. Is a downgrade safe? `verification`.
"""
