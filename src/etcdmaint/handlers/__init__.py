"""The operator's controllers, with a folder for each subject.

Begin with `runtime/controller.py`. Its `watch_kind` registers one kopf handler for each kind, and its
`KindController` calls `reconcile` for each object. `operator.py` starts all controllers. It builds those of
every replica, and `process/term.py` those of the leader.

- An EtcdDefrag, and an EtcdDefragPolicy, which creates EtcdDefrags: `defrag/`.
- A StorageCompressionConfiguration: `compression/`.
- An EtcdConnection, Cozystack's EtcdCluster, and the tasks of their etcd: `clusters/`. `monitor/` measures it.
- Regular compaction: `compaction/`.
- Quota protection, floods and brakes: `protection/`.
- Whether an object is left to another operator: `runtime/authority.py`.
- kopf's settings, login and restarts: `process/`.
"""

import etcdmaint  # noqa: F401  # It refuses `kopf run FILE`, which runs this file without its package.
