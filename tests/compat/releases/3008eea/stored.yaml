keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"0a8de6f5-c0e2-461c-91c7-c0d4c12542b6\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/4225cffb-8d54-4b0c-b64a-13b7e0b34399","epoch":"0-437219c3","run":"default/now","uid":"d0eb037a-2028-402d-ac54-5707ecbe7dff","member":"b4bd5340559d4882","since":"2026-12-25T04:17:58+00:00","defragCount":0,"processStart":1798172257.13}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"b4bd5340559d4882","finishedAt":"2026-12-25T04:17:59+00:00","inUse":105824256,"seconds":1.4,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-25T04:17:44Z', generation: 1, name: etcd, namespace: default, resourceVersion: '230',
    uid: f61fa06d-4f74-46d9-a20f-8be897be2593}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:24032']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 7e4960baad9c8182
    compaction: {}
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:46Z', message: '1 members answer. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-25T04:17:46Z', message: 1 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-25T04:17:46Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-25T04:17:46Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: 'not known: 1 of 6 hours measured', inUse: 'not known: 1 of 6 hours measured'}
    measuredAt: '2026-12-25T04:17:46Z'
    members:
    - {dbSize: 630784, dbSizeInUse: 462848, endpoint: 'http://127.0.0.1:24032', memberID: b4bd5340559d4882, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.3}
    observedGeneration: 1
    sizes:
    - {dbSize: 630784, hour: '2026-12-25T04:00:00Z', inUseHigh: 462848, inUseLow: 462848, revision: 229}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-25T04:17:44Z', generation: 1, name: nightly, namespace: default, resourceVersion: '229',
    uid: fed25db4-fdac-48f9-b43b-eb69dc10f70d}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:46Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-25T04:17:46Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-25T04:17:46Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2026-12-26T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2026-12-25T04:17:57Z', generation: 1, name: now, namespace: default, resourceVersion: '358',
    uid: d0eb037a-2028-402d-ac54-5707ecbe7dff}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2026-12-25T04:17:59Z'
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:59Z', message: '1 of 1 members defragmented, 3.3Mi reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. Whether a liveness probe allows a turn is not known: set
        spec.maxTurn', observedGeneration: 1, reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-25T04:17:59Z', message: '1 of 1 members defragmented, 3.3Mi reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. Whether a liveness probe allows a turn is not known: set
        spec.maxTurn', observedGeneration: 1, reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-25T04:17:59Z', message: '1 of 1 members defragmented, 3.3Mi reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. Whether a liveness probe allows a turn is not known: set
        spec.maxTurn', observedGeneration: 1, reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105680896, dbSizeBefore: 109187072, dbSizeInUseBefore: 105824256, finishedAt: '2026-12-25T04:17:59Z',
      memberID: b4bd5340559d4882, message: '3.2Mi reclaimable; rule.all; a turn of 2.1s is expected (at an assumed 50 MB/s);
        leadership stays: there is one voter; done in 1.4 s, now 100.8Mi', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648,
      reclaimedBytes: 3506176, role: leader, startedAt: '2026-12-25T04:17:58Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 3.3Mi
    reclaimedBytes: 3506176
    startedAt: '2026-12-25T04:17:58Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-25T04:17:44Z', generation: 1, name: etcd, namespace: default, resourceVersion: '236',
    uid: d244fa13-7e73-413e-a6da-379f6accf8a2}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.37', minCompatibility: '1.36', version: v1.37.2}
    clusterID: 7e4960baad9c8182
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:50Z', message: no gateway runs in front of this etcd, observedGeneration: 1,
      reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-25T04:17:50Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-25T04:17:50Z', message: 'the API server that answered is v1.37.2, minimum compatibility
        version 1.36; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Behind a load balancer other replicas may differ', observedGeneration: 1, reason: MinCompatibilityTooLow, status: 'False',
      type: Published}
    - {lastTransitionTime: '2026-12-25T04:17:53Z', message: 207 values at revision 233, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-25T04:17:53Z', message: none of 207 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-25T04:17:50Z', message: no gateway runs in front of this etcd, observedGeneration: 1,
      reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2026-12-25T04:17:53Z'
      compressed: []
      gateways: []
      policyRevision: 231
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 7e4960baad9c8182
      completedAt: '2026-12-25T04:17:50Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 233
      forms:
      - {form: protobuf, values: 176}
      - {form: json, values: 31}
      lastRevision: 233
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
      - forms: {json: 4}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 4
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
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
      - forms: {json: 1}
        resource: etcddefragpolicies.etcd-operator.cozystack.io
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
      startedAt: '2026-12-25T04:17:50Z'
      values: 207
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-25T04:17:57Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '350'
    uid: d0eb037a-2028-402d-ac54-5707ecbe7dff
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2026-12-25T04:17:58Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        Whether a liveness probe allows a turn is not known: set spec.maxTurn', observedGeneration: 1, reason: Running, status: 'True',
      type: Progressing}
    - {lastTransitionTime: '2026-12-25T04:17:57Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 109187072, dbSizeInUseBefore: 105824256, memberID: b4bd5340559d4882, message: '3.2Mi reclaimable; rule.all;
        a turn of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0, outcome: Pending,
      quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2026-12-25T04:17:58Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2026-12-25T04:17:58Z'
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3aeb29fe14d6b85760771e5521c728d20c161ad120d1d6cf41fc228abe972279b7384699eaaff0b9a53916f02dc3a44529a02d9d7a43ea19d199a15ceb5aa2304437a72fb6f1165e0235cf8c5de02c3f4dc18733f1fe918ee089593276f2084b8f094c9d9982ef84fd558bb184659339d3896a5a1b6dc6cfb5dbe97f8ba5dddf3389b2224e335080255f8dbf1ccdb5c43c,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3a49483b99639cadf69af0fac9ef7eb553c2a54b6242509421db922676ab67cfaa3d372b8f83d32232b0b98df4f78d7bee9dcc9eb4f53f7772b8e4a7bb9520dd19bec9dcd7b0cd805b70ff7ae81aad5ae6b18f8b098faa36c0acd08ea2801d34f28489ce3da94d8423e191660c6453ae9e9c3a4798a4dec0307d308aeb91889105bf05e95e58934491405894b1f5da03345c33,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a2cb6c8b99a6cb799c361f9087229939f9c6e4d2a2cf378969e37dbd11fe9017ff411dfb17b4e62e1b0bdd7d271894aac52fe2c9e3ebf0c29f625316e2f98134ca3c2f35d59be367dcd1e41b7a43e3188b064176b0db2807e6539f47e7c17e6404f9c62509b661e7ba4f97d0c68bcbc26871cebbbd6cd2d2700f47c435247c4d37b7339e2d9c80c5cf11440e789d120b5ae69d7befc35fc2ff0fc860a9760}
