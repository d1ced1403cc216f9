keys: {etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/4dd1fc09-1a16-4018-8a95-59c05f3d7855","epoch":"0-2bec8786","run":"default/now","uid":"bbec7bb5-8d68-4e5f-896f-bd260c05a23b","member":"b2e99f36bdcc7292","since":"2026-12-25T04:17:10+00:00","defragCount":0,"processStart":1798172204.92}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-25T04:16:55Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: 293b11dd-b365-42c3-94ef-698c79cc060f}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:19191']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: e895606045574b18
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: 1 members answer, observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: 'etcd-0 leads, no alarm is armed', observedGeneration: 1, reason: Healthy,
      status: 'True', type: Healthy}
    measuredAt: '2026-12-25T04:17:01Z'
    members:
    - {dbSize: 532480, dbSizeInUse: 483328, endpoint: 'http://127.0.0.1:19191', memberID: b2e99f36bdcc7292, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.3}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2026-12-25T04:17:09Z', generation: 1, name: now, namespace: default, resourceVersion: '352',
    uid: bbec7bb5-8d68-4e5f-896f-bd260c05a23b}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2026-12-25T04:17:12Z'
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:12Z', message: '1 of 1 members defragmented, 4.5Mi reclaimed', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-25T04:17:12Z', message: '1 of 1 members defragmented, 4.5Mi reclaimed', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105607168, dbSizeBefore: 110309376, dbSizeInUseBefore: 105656320, finishedAt: '2026-12-25T04:17:12Z',
      memberID: b2e99f36bdcc7292, message: '4.4Mi reclaimable; rule.all; leadership stays: there is one voter; done in 2.0
        s, now 100.7Mi', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 4702208, role: leader,
      startedAt: '2026-12-25T04:17:10Z'}
    phase: Complete
    reclaimed: 4.5Mi
    reclaimedBytes: 4702208
    startedAt: '2026-12-25T04:17:10Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-25T04:16:55Z', generation: 1, name: etcd, namespace: default, resourceVersion: '229',
    uid: 825af853-eb33-4765-9ac4-274c3d4330a8}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.37', minCompatibility: '1.36', version: v1.37.2}
    clusterID: e895606045574b18
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: 'the API server that answered is v1.37.2, minimum compatibility
        version 1.36; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Behind a load balancer other replicas may differ', observedGeneration: 1, reason: MinCompatibilityTooLow, status: 'False',
      type: Published}
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: this API server (v1.37.2) has no KEP-6264, observedGeneration: 1,
      reason: NoKEP6264, status: 'False', type: Supported}
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: 205 values at revision 228, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: 'no API server is known to have loaded this file, so nothing has
        to converge', observedGeneration: 1, reason: NotInForce, status: Unknown, type: Converged}
    - {lastTransitionTime: '2026-12-25T04:17:01Z', message: 'nothing is wrong with any of 205 values, as far as can be told
        undecrypted', observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    lastAudit:
      clusterID: e895606045574b18
      completedAt: '2026-12-25T04:17:01Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 228
      forms:
      - {form: protobuf, values: 176}
      - {form: json, values: 29}
      lastRevision: 228
      resources:
      - forms: {protobuf: 73}
        resource: clusterroles.rbac.authorization.k8s.io
        values: 73
      - forms: {protobuf: 54}
        resource: clusterrolebindings.rbac.authorization.k8s.io
        values: 54
      - forms: {json: 24}
        resource: apiservices.apiregistration.k8s.io
        values: 24
      - forms: {protobuf: 11}
        resource: flowschemas.flowcontrol.apiserver.k8s.io
        values: 11
      - forms: {protobuf: 8}
        resource: prioritylevelconfigurations.flowcontrol.apiserver.k8s.io
        values: 8
      - forms: {protobuf: 7}
        resource: rolebindings.rbac.authorization.k8s.io
        values: 7
      - forms: {protobuf: 7}
        resource: roles.rbac.authorization.k8s.io
        values: 7
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
      - forms: {json: 3}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 3
      - forms: {protobuf: 2}
        resource: configmaps
        values: 2
      - forms: {protobuf: 2}
        resource: leases.coordination.k8s.io
        values: 2
      - forms: {protobuf: 2}
        resource: priorityclasses.scheduling.k8s.io
        values: 2
      - forms: {protobuf: 1}
        resource: apiServerPeerIPInfo
        values: 1
      - forms: {json: 1}
        resource: etcdconnections.etcdmaint.io
        values: 1
      - forms: {protobuf: 1}
        resource: events
        values: 1
      - forms: {protobuf: 1}
        resource: ipaddresses.networking.k8s.io
        values: 1
      - forms: {protobuf: 1}
        resource: servicecidrs.networking.k8s.io
        values: 1
      - forms: {protobuf: 1}
        resource: servicenodeportallocations
        values: 1
      - forms: {protobuf: 1}
        resource: services
        values: 1
      - forms: {json: 1}
        resource: storagecompressionconfigurations.etcdmaint.io
        values: 1
      startedAt: '2026-12-25T04:17:01Z'
      values: 205
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-25T04:17:09Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '345'
    uid: bbec7bb5-8d68-4e5f-896f-bd260c05a23b
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:10Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Defragmenting,
      status: 'True', type: Progressing}
    defragmented: 0
    members:
    - {dbSizeBefore: 110309376, dbSizeInUseBefore: 105656320, memberID: b2e99f36bdcc7292, message: '4.4Mi reclaimable; rule.all;
        leadership stays: there is one voter', name: etcd-0, outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader,
      startedAt: '2026-12-25T04:17:10Z'}
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2026-12-25T04:17:10Z'
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3a89d47fcb61bc942029039146856c40bb250536e2691284884f73f2682cbf7f578d240d34bf0ff3ddff9299e227c340ae6dc64ffc309aa384f5848335ab07595d2721e00c5e4ed24e1af5361f3ecc673e113350c22ad4188c9ced77354450e6ecc74b6aef80077f80f2947357a82fde9dcf07bf6d58d1f47a92878f8e37234cd55e68cbc2094a19a6d1c92b0796e6b1b1,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3aac89728b13046a41e56e7ed574f1fc634fb261b998391f55b8809acbb540568426c89e06aeaddd94adfbc16218a06989ea6fa4f110c30155afddac2946f8aaeb6726e113ffcea3b4f415a9ef1671976c0806436315d25c07de0309814096f292d353871e4ad32e9f968919b6305ae9dd323635704bb2922cca4a6d6055316a67b1b5a8a061972d0047fb7d6294fffed22307,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a8ea325053ac6fe7aebb4a7f73d7e5f3c5c807ff6911efed91725b98cd8a4d519493eb0b7e900eafc6d292f77513264e713726f9f494714b326f1c366f2aeaf9fc228993b184cdcd738b3bce44054bc1e45cc644d7a25d9c3956fe85e22d4c3618f02ab8ebe90e7197020e3edaa768d16324d8a6364dc2a61ca0673fa705fc082344ff9d8d79d553c2a72c98827968e435a7066372ec7a35b542a6f6ab5e0}
