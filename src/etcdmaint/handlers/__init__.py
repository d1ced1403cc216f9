"""Reconciles the operator's custom resources. Each kind has a file or a folder here.

Begin with `runtime.controller`. Its `watch_kind` registers one kopf handler for each kind, and its `Controller`
calls `reconcile` for each object. `etcdmaint.operator` builds and starts all controllers.

- An EtcdDefrag: `defrag`. The work in etcd is in the package `etcdmaint.defrag`.
- An EtcdDefragPolicy, which creates EtcdDefrags: `policy`, with `policy_runs`.
- A StorageCompressionConfiguration: `compression.controller`.
- The status of an EtcdConnection: `clusters.connection`. Cozystack's EtcdCluster: `clusters.cluster`.
- Starting and stopping regular compaction: `clusters.compaction`.
- Compacting from every replica, also without the leader Lease: `clusters._contenders`.
- Quota protection: `clusters.protection`, with `clusters.floods` and `clusters.brakes`.
- Whether an object is left to another operator: `runtime.authority`.
- kopf's settings and login: `runtime.kopf_setup`.
"""

import etcdmaint  # noqa: F401  # It refuses `kopf run FILE`, which runs this file without its package.
