applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"found":{"endpoints":["https://cp.example:31267"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"}}'}
      creationTimestamp: '2026-12-30T00:11:07Z'
      generation: 1
      managedFields:
      - apiVersion: etcdmaint.io/v1alpha1
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:endpoints: {}
            f:kubernetesStorage:
              f:prefix: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-30T00:11:07Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '251'
      uid: 6a36cc45-aeac-48a3-9206-1f108f02085a
    spec:
      endpoints: ['https://cp.example:31267']
      kubernetesStorage: {prefix: /registry}
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","replaced":{"dryRun":null},"on_request":true}'}
      creationTimestamp: '2026-12-30T00:11:07Z'
      generation: 1
      managedFields:
      - apiVersion: etcd-operator.cozystack.io/v1alpha2
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:clusterRef: {}
            f:dryRun: {}
            f:rule:
              f:fragmentationAbove: {}
            f:schedule:
              f:cron: {}
              f:jitterSeconds: {}
            f:startingDeadlineSeconds: {}
            f:when:
              f:noSpace: {}
              f:quotaUsageAbove: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-30T00:11:07Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '250'
      uid: 85d7ab60-206b-4849-91d6-bf7709b9fe9c
    spec:
      clusterRef: {kind: EtcdConnection, name: kube-etcd}
      concurrencyPolicy: Forbid
      dryRun: true
      leaderTransfer: Always
      rule: {fragmentationAbove: 45%}
      schedule: {cron: 0 3 * * *, jitterSeconds: 3600}
      startingDeadlineSeconds: 3600
      when: {minIntervalSeconds: 3600, noSpace: true, quotaUsageAbove: 80%}
    status: {observedGeneration: 0}
  'off':
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"found":{"endpoints":["https://cp.example:31267"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"}}'}
      creationTimestamp: '2026-12-30T00:11:07Z'
      generation: 3
      managedFields:
      - apiVersion: etcdmaint.io/v1alpha1
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:endpoints: {}
            f:kubernetesStorage:
              f:prefix: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-30T00:11:49Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '275'
      uid: 6a36cc45-aeac-48a3-9206-1f108f02085a
    spec:
      endpoints: ['https://cp.example:31267']
      kubernetesStorage: {prefix: /registry}
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","replaced":{"suspend":null},"on_request":true}'}
      creationTimestamp: '2026-12-30T00:11:07Z'
      generation: 3
      managedFields:
      - apiVersion: etcd-operator.cozystack.io/v1alpha2
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:clusterRef: {}
            f:rule:
              f:fragmentationAbove: {}
            f:schedule:
              f:cron: {}
              f:jitterSeconds: {}
            f:startingDeadlineSeconds: {}
            f:suspend: {}
            f:when:
              f:noSpace: {}
              f:quotaUsageAbove: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-30T00:11:47Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '272'
      uid: 85d7ab60-206b-4849-91d6-bf7709b9fe9c
    spec:
      clusterRef: {kind: EtcdConnection, name: kube-etcd}
      concurrencyPolicy: Forbid
      leaderTransfer: Always
      rule: {fragmentationAbove: 45%}
      schedule: {cron: 0 3 * * *, jitterSeconds: 3600}
      startingDeadlineSeconds: 3600
      suspend: true
      when: {minIntervalSeconds: 3600, noSpace: true, quotaUsageAbove: 80%}
    status: {observedGeneration: 0}
  protect:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:31267"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"}}'}
      creationTimestamp: '2026-12-30T00:11:07Z'
      generation: 2
      managedFields:
      - apiVersion: etcdmaint.io/v1alpha1
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:compaction:
              f:interval: {}
            f:endpoints: {}
            f:kubernetesStorage:
              f:prefix: {}
            f:quotaProtection:
              f:earlyCompaction: {}
              f:rescue: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-30T00:11:29Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '262'
      uid: 6a36cc45-aeac-48a3-9206-1f108f02085a
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:31267']
      kubernetesStorage: {prefix: /registry}
      quotaProtection: {earlyCompaction: true, rescue: true}
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","on_request":true}'}
      creationTimestamp: '2026-12-30T00:11:07Z'
      generation: 2
      managedFields:
      - apiVersion: etcd-operator.cozystack.io/v1alpha2
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:clusterRef: {}
            f:rule:
              f:fragmentationAbove: {}
            f:schedule:
              f:cron: {}
              f:jitterSeconds: {}
            f:startingDeadlineSeconds: {}
            f:when:
              f:noSpace: {}
              f:quotaUsageAbove: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-30T00:11:29Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '261'
      uid: 85d7ab60-206b-4849-91d6-bf7709b9fe9c
    spec:
      clusterRef: {kind: EtcdConnection, name: kube-etcd}
      concurrencyPolicy: Forbid
      leaderTransfer: Always
      rule: {fragmentationAbove: 45%}
      schedule: {cron: 0 3 * * *, jitterSeconds: 3600}
      startingDeadlineSeconds: 3600
      when: {minIntervalSeconds: 3600, noSpace: true, quotaUsageAbove: 80%}
    status: {observedGeneration: 0}
brakes:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata:
    creationTimestamp: '2026-12-30T00:04:58Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-30000458
    resourceVersion: '1045'
    uid: 278bffdf-0669-421b-abe5-d875a288025f
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2026-12-30T00:14:58Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2026-12-30T00:03:44Z', generation: 1, name: secrets-595bf5, resourceVersion: '266', uid: 2bb10bef-c807-4015-b786-8c0bdd1839af}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2026-12-30T01:03:44Z', user: shop}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"79ee7b96-36a8-4d07-a9be-73b138a71cfd\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/3c2cc92c-128b-4872-9e4f-6dfa997784c4","epoch":"0-e0e025b9","run":"default/now","uid":"981bdd61-1167-4149-9ea9-58d382c4c701","member":"1ed7d0747fa7849d","since":"2026-12-29T23:59:21+00:00","defragCount":0,"processStart":1798588695.66}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"1ed7d0747fa7849d","finishedAt":"2026-12-29T23:59:28+00:00","inUse":105799680,"seconds":6.2,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-29T23:58:41Z', generation: 1, name: etcd, namespace: default, resourceVersion: '347',
    uid: 4b385855-8cec-408d-b755-dd5ab8a1f9f7}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:28026']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 2996677312c12e2c
    compaction: {}
    conditions:
    - {lastTransitionTime: '2026-12-29T23:59:04Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T23:59:04Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-29T23:59:04Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-29T23:59:04Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-29T23:59:04Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-29T23:59:28Z'
    members:
    - {dbSize: 105721856, dbSizeInUse: 105713664, endpoint: 'http://127.0.0.1:28026', memberID: 1ed7d0747fa7849d, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:28026']
    observedGeneration: 1
    protected: 'Off'
    sizes:
    - {dbSize: 105721856, hour: '2026-12-29T23:00:00Z', inUseHigh: 105713664, inUseLow: 557056, revision: 346}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-29T23:58:42Z', generation: 1, name: nightly, namespace: default, resourceVersion: '224',
    uid: cee9f6ae-4ea0-49d4-b0e5-bc428ed7bcc3}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-29T23:59:03Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T23:59:03Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-29T23:59:03Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2026-12-30T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-29T23:59:19Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '352'
    uid: 981bdd61-1167-4149-9ea9-58d382c4c701
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2026-12-29T23:59:29Z'
    conditions:
    - {lastTransitionTime: '2026-12-29T23:59:29Z', message: '1 of 1 member defragmented, 640Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-29T23:59:29Z', message: '1 of 1 member defragmented, 640Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T23:59:29Z', message: '1 of 1 member defragmented, 640Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105721856, dbSizeBefore: 106377216, dbSizeInUseBefore: 105799680, finishedAt: '2026-12-29T23:59:28Z',
      memberID: 1ed7d0747fa7849d, message: '564Ki reclaimable; rule.all; a defragmentation of 2.1s is expected (at an assumed
        50 MB/s); leadership stays: there is one voter; done in 6.2 s, now 100.8Mi', name: etcd-0, outcome: Defragmented,
      quotaBytes: 2147483648, reclaimedBytes: 655360, role: leader, startedAt: '2026-12-29T23:59:21Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 640Ki
    reclaimedBytes: 655360
    startedAt: '2026-12-29T23:59:21Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-29T23:58:44Z', generation: 1, name: etcd, namespace: default, resourceVersion: '230',
    uid: e84fa5be-47a2-4a62-b104-ff1321d21560}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: 2996677312c12e2c
    conditions:
    - {lastTransitionTime: '2026-12-29T23:59:08Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-29T23:59:08Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-29T23:59:08Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2026-12-29T23:59:13Z', message: 196 values at revision 228, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-29T23:59:13Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-29T23:59:08Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2026-12-29T23:59:12Z'
      compressed: []
      gateways: []
      policyRevision: 226
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 2996677312c12e2c
      completedAt: '2026-12-29T23:59:08Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 228
      forms:
      - {form: protobuf, values: 165}
      - {form: json, values: 31}
      lastRevision: 228
      resources:
      - forms: {protobuf: 68}
        resource: clusterroles.rbac.authorization.k8s.io
        values: 68
      - forms: {protobuf: 49}
        resource: clusterrolebindings.rbac.authorization.k8s.io
        values: 49
      - forms: {json: 23}
        resource: apiservices.apiregistration.k8s.io
        values: 23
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
      - forms: {json: 5}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 5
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
      saved: 0B
      savedBytes: 0
      startedAt: '2026-12-29T23:59:08Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-29T23:59:57Z', generation: 2, name: etcd, namespace: default, resourceVersion: '320',
    uid: 0b760c5a-efa1-4c09-8dbf-53a8d8d351b7}
  spec:
    endpoints: ['http://127.0.0.1:19436', 'http://127.0.0.1:20528', 'http://127.0.0.1:17379']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: 3d5c6edbd92cdfec
    conditions:
    - {lastTransitionTime: '2026-12-30T00:00:10Z', message: '3 members answer. Member etcd-2 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:00:10Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-30T00:00:10Z', message: 'Member etcd-2 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-30T00:01:43Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-30T00:00:10Z', message: 'Rescued: dropped history up to revision 309, defragmented 3 members
        (87.9Mi reclaimed), disarmed NOSPACE.', observedGeneration: 2, reason: Rescued, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 1s
      firstSeenAt: '2026-12-30T00:01:27Z'
      historyKeptSeconds: 65
      lastSeenAt: '2026-12-30T00:01:28Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 309, defragmented 3 members (87.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 9s
      firstSeenAt: '2026-12-30T00:01:34Z'
      lastSeenAt: '2026-12-30T00:01:43Z'
      type: NoSpace
    measuredAt: '2026-12-30T00:01:43Z'
    members:
    - {dbSize: 851968, dbSizeInUse: 851968, endpoint: 'http://127.0.0.1:17379', memberID: 9ae026691568141d, name: etcd-2,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 839680, dbSizeInUse: 839680, endpoint: 'http://127.0.0.1:20528', memberID: b9947efadece974e, name: etcd-1,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 827392, dbSizeInUse: 827392, endpoint: 'http://127.0.0.1:19436', memberID: d1dcf67ebadc9b97, name: etcd-0,
      quota: 33554432, role: follower, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:19436', 'http://127.0.0.1:20528', 'http://127.0.0.1:17379']
    observedGeneration: 2
    protected: 'True'
    sizes:
    - {dbSize: 851968, hour: '2026-12-30T00:00:00Z', inUseHigh: 21012480, inUseLow: 815104, revision: 317}
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-30T00:02:10Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '369',
    uid: 92294435-06fb-41dc-af3e-7721add2b8b3}
  spec:
    clusterRef: {kind: EtcdConnection, name: kube-etcd}
    migration: {enabled: true}
    resources:
    - algorithm: Deflate
      resources: [configmaps, '*.example.com']
    stage: alpha
  status:
    apiServer: {emulation: '1.38', minCompatibility: '1.37', version: v1.38.0-rc.0}
    apiServers:
    - {address: '127.0.0.1:29238', current: false, hash: '', version: v1.38.0-rc.0}
    clusterID: ee669ba0561c3e1f
    conditions:
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: 'the policy is not loaded by API server 127.0.0.1:29238: with
        kubeadm, run `etcdmaint compression install` on its host. Without kubeadm, `etcdmaint compression migrate` prints
        what to set, and then rewrites the stored objects', observedGeneration: 1, reason: NotLoaded, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: 'the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.37; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Behind a load balancer other replicas may differ', observedGeneration: 1, reason: MinCompatibilityTooLow, status: 'False',
      type: Published}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: nothing has been counted yet, observedGeneration: 1, reason: AuditPending,
      status: Unknown, type: Audited}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: nothing has been counted yet, observedGeneration: 1, reason: NotAudited,
      status: Unknown, type: Damaged}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: 'the policy is not loaded by API server 127.0.0.1:29238: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Converged}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: 'the policy is not loaded by API server 127.0.0.1:29238: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Migrated}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    migration:
      compressed: []
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: 'the policy is not loaded by API server 127.0.0.1:29238: with kubeadm, run `etcdmaint compression install`
        on its host'
      migrated: []
      minSizes: {}
      pending: []
      phase: Waiting
      reason: NotLoaded
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-30T00:02:10Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '557',
    uid: 92294435-06fb-41dc-af3e-7721add2b8b3}
  spec:
    clusterRef: {kind: EtcdConnection, name: kube-etcd}
    migration: {enabled: true}
    resources:
    - algorithm: Deflate
      resources: [configmaps, '*.example.com']
    stage: alpha
  status:
    apiServer: {emulation: '1.38', minCompatibility: '1.38', version: v1.38.0-rc.0}
    apiServers:
    - {address: '127.0.0.1:29238', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: ee669ba0561c3e1f
    conditions:
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: configmaps are migrated, observedGeneration: 1, reason: ResourceMigrated,
      status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: 256 values at revision 371, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: configmaps are migrated, observedGeneration: 1, reason: ResourceMigrated,
      status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: ee669ba0561c3e1f
      completedAt: '2026-12-30T00:02:32Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 371
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 371
      resources:
      - forms: {protobuf: 73}
        resource: clusterroles.rbac.authorization.k8s.io
        values: 73
      - forms: {protobuf: 54}
        resource: clusterrolebindings.rbac.authorization.k8s.io
        values: 54
      - forms: {json: 25}
        resource: apiservices.apiregistration.k8s.io
        values: 25
      - forms: {protobuf: 23}
        resource: configmaps
        values: 23
      - forms: {json: 21}
        resource: widgets.example.com
        values: 21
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
      - forms: {json: 6}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 6
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
      - forms: {protobuf: 4}
        resource: serviceaccounts
        values: 4
      - forms: {protobuf: 2}
        resource: events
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
      saved: 0B
      savedBytes: 0
      startedAt: '2026-12-30T00:02:31Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: configmaps are migrated
      migrated: [configmaps]
      migratedRevision: 556
      minSizes: {configmaps: 1024}
      pending: [widgets.example.com]
      phase: Migrating
      progress: 1/2
      reason: ResourceMigrated
      revision: 466
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-30T00:02:10Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '562',
    uid: 92294435-06fb-41dc-af3e-7721add2b8b3}
  spec:
    clusterRef: {kind: EtcdConnection, name: kube-etcd}
    migration: {enabled: true}
    resources:
    - algorithm: Deflate
      resources: [configmaps, '*.example.com']
    stage: alpha
  status:
    apiServer: {emulation: '1.38', minCompatibility: '1.38', version: v1.38.0-rc.0}
    apiServers:
    - {address: '127.0.0.1:29238', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: ee669ba0561c3e1f
    conditions:
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: waiting for etcd to be compacted to revision 558, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: 256 values at revision 371, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: waiting for etcd to be compacted to revision 558, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: ee669ba0561c3e1f
      completedAt: '2026-12-30T00:02:32Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 371
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 371
      resources:
      - forms: {protobuf: 73}
        resource: clusterroles.rbac.authorization.k8s.io
        values: 73
      - forms: {protobuf: 54}
        resource: clusterrolebindings.rbac.authorization.k8s.io
        values: 54
      - forms: {json: 25}
        resource: apiservices.apiregistration.k8s.io
        values: 25
      - forms: {protobuf: 23}
        resource: configmaps
        values: 23
      - forms: {json: 21}
        resource: widgets.example.com
        values: 21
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
      - forms: {json: 6}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 6
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
      - forms: {protobuf: 4}
        resource: serviceaccounts
        values: 4
      - forms: {protobuf: 2}
        resource: events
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
      saved: 0B
      savedBytes: 0
      startedAt: '2026-12-30T00:02:31Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for etcd to be compacted to revision 558
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 558
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Compacting
      progress: 2/2
      reason: WaitingForCompaction
      revision: 466
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-30T00:02:10Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '569',
    uid: 92294435-06fb-41dc-af3e-7721add2b8b3}
  spec:
    clusterRef: {kind: EtcdConnection, name: kube-etcd}
    migration: {enabled: true}
    resources:
    - algorithm: Deflate
      resources: [configmaps, '*.example.com']
    stage: alpha
  status:
    apiServer: {emulation: '1.38', minCompatibility: '1.38', version: v1.38.0-rc.0}
    apiServers:
    - {address: '127.0.0.1:29238', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: ee669ba0561c3e1f
    conditions:
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: waiting for EtcdDefrag compression-0a693e58b4, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: 261 values at revision 560, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: none of 261 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: waiting for EtcdDefrag compression-0a693e58b4, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    - {lastTransitionTime: '2026-12-30T00:03:12Z', message: etcd has room to store everything uncompressed, observedGeneration: 1,
      reason: Fits, status: 'True', type: Reversible}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: ee669ba0561c3e1f
      completedAt: '2026-12-30T00:03:12Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 560
      forms:
      - {form: protobuf, values: 187}
      - {form: deflate, values: 40}
      - {form: json, values: 34}
      lastRevision: 560
      resources:
      - forms: {protobuf: 73}
        resource: clusterroles.rbac.authorization.k8s.io
        values: 73
      - forms: {protobuf: 54}
        resource: clusterrolebindings.rbac.authorization.k8s.io
        values: 54
      - forms: {json: 25}
        resource: apiservices.apiregistration.k8s.io
        values: 25
      - forms: {deflate: 20, protobuf: 4}
        resource: configmaps
        values: 24
      - forms: {deflate: 20, json: 1}
        resource: widgets.example.com
        values: 21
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
      - forms: {json: 6}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 6
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
      - forms: {protobuf: 4}
        resource: serviceaccounts
        values: 4
      - forms: {protobuf: 3}
        resource: events
        values: 3
      - forms: {protobuf: 3}
        resource: leases.coordination.k8s.io
        values: 3
      - forms: {protobuf: 2}
        resource: priorityclasses.scheduling.k8s.io
        values: 2
      - forms: {protobuf: 2}
        resource: storageversionmigrations.storagemigration.k8s.io
        values: 2
      - forms: {protobuf: 1}
        resource: apiServerPeerIPInfo
        values: 1
      - forms: {json: 1}
        resource: etcdconnections.etcdmaint.io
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
      reversible: true
      saved: 128Ki
      savedBytes: 131072
      startedAt: '2026-12-30T00:03:12Z'
      values: 261
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for EtcdDefrag compression-0a693e58b4
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 558
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Defragmenting
      progress: 2/2
      reason: Defragmenting
      revision: 466
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-30T00:02:10Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '606',
    uid: 92294435-06fb-41dc-af3e-7721add2b8b3}
  spec:
    clusterRef: {kind: EtcdConnection, name: kube-etcd}
    migration: {enabled: true}
    resources:
    - algorithm: Deflate
      resources: [configmaps, '*.example.com']
    stage: alpha
  status:
    apiServer: {emulation: '1.38', minCompatibility: '1.38', version: v1.38.0-rc.0}
    apiServers:
    - {address: '127.0.0.1:29238', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: ee669ba0561c3e1f
    conditions:
    - {lastTransitionTime: '2026-12-30T00:03:18Z', message: 'the policy has 1 entry. every API server has loaded the policy.
        ConfigMap kube-etcd-storage-compression has the file; the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.38, and behind a load balancer other replicas may differ. configmaps, widgets.example.com are migrated,
        and etcd is defragmented.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:02:31Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: 261 values at revision 560, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-30T00:02:32Z', message: none of 261 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-30T00:03:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-30T00:03:18Z', message: 'configmaps, widgets.example.com are migrated, and etcd is defragmented',
      observedGeneration: 1, reason: Complete, status: 'True', type: Migrated}
    - {lastTransitionTime: '2026-12-30T00:03:12Z', message: etcd has room to store everything uncompressed, observedGeneration: 1,
      reason: Fits, status: 'True', type: Reversible}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: ee669ba0561c3e1f
      completedAt: '2026-12-30T00:03:12Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 560
      forms:
      - {form: protobuf, values: 187}
      - {form: deflate, values: 40}
      - {form: json, values: 34}
      lastRevision: 560
      resources:
      - forms: {protobuf: 73}
        resource: clusterroles.rbac.authorization.k8s.io
        values: 73
      - forms: {protobuf: 54}
        resource: clusterrolebindings.rbac.authorization.k8s.io
        values: 54
      - forms: {json: 25}
        resource: apiservices.apiregistration.k8s.io
        values: 25
      - forms: {deflate: 20, protobuf: 4}
        resource: configmaps
        values: 24
      - forms: {deflate: 20, json: 1}
        resource: widgets.example.com
        values: 21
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
      - forms: {json: 6}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 6
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
      - forms: {protobuf: 4}
        resource: serviceaccounts
        values: 4
      - forms: {protobuf: 3}
        resource: events
        values: 3
      - forms: {protobuf: 3}
        resource: leases.coordination.k8s.io
        values: 3
      - forms: {protobuf: 2}
        resource: priorityclasses.scheduling.k8s.io
        values: 2
      - forms: {protobuf: 2}
        resource: storageversionmigrations.storagemigration.k8s.io
        values: 2
      - forms: {protobuf: 1}
        resource: apiServerPeerIPInfo
        values: 1
      - forms: {json: 1}
        resource: etcdconnections.etcdmaint.io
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
      reversible: true
      saved: 128Ki
      savedBytes: 131072
      startedAt: '2026-12-30T00:03:12Z'
      values: 261
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: configmaps, widgets.example.com are migrated, and etcd is defragmented
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 558
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Complete
      progress: 2/2
      reason: Complete
      revision: 466
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-30T00:03:39Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '1049',
    uid: 791048a9-db9f-4d31-aba2-4c62c203c948}
  spec:
    endpoints: ['http://127.0.0.1:30494']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: 8601e8f203f1b5ea
    conditions:
    - {lastTransitionTime: '2026-12-30T00:03:53Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:03:53Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-30T00:03:53Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-30T00:04:58Z', message: 'Failed: Space. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: SpaceFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-30T00:04:31Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 12.2Mi a minute. Live data takes about 74 % of the quota at most. It fills the quota within 41s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner`. The operator sets a brake itself when the other clients need the room.', observedGeneration: 1,
      reason: LiveDataGrows, status: 'False', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-30T00:04:58Z'
    members:
    - {dbSize: 27635712, dbSizeInUse: 25743360, endpoint: 'http://127.0.0.1:30494', memberID: 6265cf349f458608, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:30494']
    observedGeneration: 1
    protected: 'False'
    sizes:
    - {dbSize: 27635712, hour: '2026-12-30T00:00:00Z', inUseHigh: 25743360, inUseLow: 876544, revision: 1044}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-30T00:03:39Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '1062',
    uid: 791048a9-db9f-4d31-aba2-4c62c203c948}
  spec:
    endpoints: ['http://127.0.0.1:30494']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: 8601e8f203f1b5ea
    conditions:
    - {lastTransitionTime: '2026-12-30T00:03:53Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:03:53Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-30T00:03:53Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-30T00:04:58Z', message: 'Failed: Space. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: SpaceFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-30T00:04:59Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-30T00:05:09Z'
    members:
    - {dbSize: 27680768, dbSizeInUse: 25608192, endpoint: 'http://127.0.0.1:30494', memberID: 6265cf349f458608, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:30494']
    observedGeneration: 1
    protected: 'True'
    sizes:
    - {dbSize: 27680768, hour: '2026-12-30T00:00:00Z', inUseHigh: 25743360, inUseLow: 876544, revision: 1060}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-30T00:05:44Z', generation: 1, name: etcd, namespace: default, resourceVersion: '232',
    uid: 36840652-cab7-430b-b450-e9a92bddf1a1}
  spec:
    endpoints: ['http://127.0.0.1:21206']
  status:
    clusterID: 8548479afc504032
    conditions:
    - {lastTransitionTime: '2026-12-30T00:07:03Z', message: '2 members answer. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:07:03Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-30T00:07:03Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-30T00:06:33Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-30T00:07:03Z', message: 'No member of this cluster is at http://127.0.0.1:21206. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-30T00:07:03Z'
    members:
    - {dbSize: 24576, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:32412', memberID: 3350e3295140f0cc, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:18140', memberID: a53c09d07e15fe0f, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:21206']
    observedGeneration: 1
    protected: 'Off'
    sizes:
    - {dbSize: 28672, hour: '2026-12-30T00:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-30T00:08:10Z', generation: 1, name: often, namespace: default, resourceVersion: '278',
    uid: 8413b8af-79e8-48eb-b5f1-de3fbe0814c7}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-30T00:08:23Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:08:23Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-30T00:09:10Z', message: often-29976490 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2026-12-30T00:10:18Z', name: often-29976490, phase: Complete, reason: Complete,
      reclaimed: 56Ki}
    lastScheduleTime: '2026-12-30T00:10:00Z'
    lastSuccessfulTime: '2026-12-30T00:10:18Z'
    members:
    - {defragmentedAt: '2026-12-30T00:09:03Z', memberID: 736ca30ee8ade2e3}
    - {defragmentedAt: '2026-12-30T00:10:04Z', memberID: 848cb7eacd500699}
    - {defragmentedAt: '2026-12-30T00:10:05Z', memberID: 853be412e3080a0f}
    nextScheduleTime: '2026-12-30T00:11:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1040384, memberID: 736ca30ee8ade2e3, retryAt: '2026-12-30T01:09:21Z', skippedAt: '2026-12-30T00:10:18Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-30T00:12:21Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '235'
    uid: e1773c60-9474-4fde-aac4-65b4938ceb8b
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    clusterKind: EtcdConnection
    completedAt: '2026-12-30T00:12:42Z'
    conditions:
    - {lastTransitionTime: '2026-12-30T00:12:42Z', message: '1 of 1 member defragmented, 460Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-30T00:12:42Z', message: '1 of 1 member defragmented, 460Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-30T00:12:42Z', message: '1 of 1 member defragmented, 460Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 737280, dbSizeBefore: 1208320, dbSizeInUseBefore: 811008, finishedAt: '2026-12-30T00:12:42Z', memberID: 50f13f2a2a32d760,
      message: '388Ki reclaimable; rule.all; a defragmentation of 20ms is expected (at an assumed 50 MB/s); leadership stays:
        there is one voter; done in 0.1 s, now 720Ki', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 471040,
      role: leader, startedAt: '2026-12-30T00:12:41Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 460Ki
    reclaimedBytes: 471040
    startedAt: '2026-12-30T00:12:41Z'
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-29T23:59:19Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '345'
    uid: 981bdd61-1167-4149-9ea9-58d382c4c701
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2026-12-29T23:59:21Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2026-12-29T23:59:19Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106377216, dbSizeInUseBefore: 105799680, memberID: 1ed7d0747fa7849d, message: '564Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2026-12-29T23:59:21Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2026-12-29T23:59:21Z'
restarts: {confirmed: '{"v":1,"turns":[{"member":"5504b8ee2d3bf7c8","finishedAt":"2026-12-30T00:07:41+00:00","inUse":5181440,"seconds":12.2,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"dea2b14227832d31","finishedAt":"2026-12-30T00:07:13+00:00","inUse":5287936,"seconds":0.2,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"dea2b14227832d31","finishedAt":"2026-12-30T00:07:20+00:00","inUse":5091328,"seconds":0.1,"restarted":true,"budget":3600.0,"repeated":true}]}'}
rewritten: {key: /etcdmaint.io/gateway/registry/rewritten, value: ''}
tickets:
  free: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000440': '', '00000000000000000441': '', '00000000000000000442': '',
    '00000000000000000443': '', '00000000000000000444': '', '00000000000000000445': '', '00000000000000000446': '', '00000000000000000447': '',
    00000000000000000448: '', 00000000000000000449: '', '00000000000000000450': '', '00000000000000000451': '', '00000000000000000452': '',
    '00000000000000000453': '', '00000000000000000454': '', '00000000000000000455': '', '00000000000000000456': '', '00000000000000000457': '',
    00000000000000000458: '', 00000000000000000459: '', '00000000000000000460': '', '00000000000000000461': '', '00000000000000000462': '',
    '00000000000000000463': '', '00000000000000000464': '', '00000000000000000465': '', '00000000000000000466': '', '00000000000000000467': '',
    00000000000000000468: '', 00000000000000000469: '', '00000000000000000470': '', '00000000000000000471': '', '00000000000000000472': '',
    '00000000000000000473': '', '00000000000000000474': '', '00000000000000000475': '', '00000000000000000476': '', '00000000000000000477': '',
    00000000000000000478: '', 00000000000000000479: '', 00000000000000000480: '', 00000000000000000481: '', 00000000000000000482: '',
    00000000000000000483: '', 00000000000000000484: '', 00000000000000000485: '', 00000000000000000486: '', 00000000000000000487: '',
    00000000000000000488: '', 00000000000000000489: '', 00000000000000000490: '', 00000000000000000491: '', 00000000000000000492: '',
    00000000000000000493: '', 00000000000000000494: '', 00000000000000000495: '', 00000000000000000496: '', 00000000000000000497: '',
    00000000000000000498: '', 00000000000000000499: '', '00000000000000000500': '', '00000000000000000501': '', '00000000000000000502': '',
    '00000000000000000503': '', '00000000000000000504': '', '00000000000000000505': '', '00000000000000000506': '', '00000000000000000507': '',
    00000000000000000508: '', 00000000000000000509: '', '00000000000000000510': '', '00000000000000000511': '', '00000000000000000512': '',
    '00000000000000000513': '', '00000000000000000514': '', '00000000000000000515': '', '00000000000000000516': '', '00000000000000000517': '',
    00000000000000000518: '', 00000000000000000519: '', '00000000000000000520': '', '00000000000000000521': '', '00000000000000000522': '',
    '00000000000000000523': '', '00000000000000000524': '', '00000000000000000525': '', '00000000000000000526': '', '00000000000000000527': '',
    00000000000000000528: '', 00000000000000000529: '', '00000000000000000530': '', '00000000000000000531': '', '00000000000000000532': '',
    '00000000000000000533': '', '00000000000000000534': '', '00000000000000000535': '', '00000000000000000536': '', '00000000000000000537': '',
    00000000000000000538: '', 00000000000000000539: '', '00000000000000000540': '', '00000000000000000541': '', '00000000000000000542': '',
    '00000000000000000543': '', '00000000000000000544': '', '00000000000000000545': '', '00000000000000000546': '', '00000000000000000547': '',
    00000000000000000548: '', 00000000000000000549: '', '00000000000000000550': '', '00000000000000000551': '', '00000000000000000552': '',
    '00000000000000000553': '', '00000000000000000554': '', '00000000000000000555': '', '00000000000000000556': '', '00000000000000000557': '',
    00000000000000000558: '', 00000000000000000559: '', '00000000000000000560': '', '00000000000000000561': '', '00000000000000000562': '',
    '00000000000000000563': '', '00000000000000000564': '', '00000000000000000565': '', '00000000000000000566': '', '00000000000000000567': '',
    00000000000000000568: '', 00000000000000000569: '', '00000000000000000570': '', '00000000000000000571': '', '00000000000000000572': '',
    '00000000000000000573': '', '00000000000000000574': '', '00000000000000000575': '', '00000000000000000576': '', '00000000000000000577': '',
    00000000000000000578: '', 00000000000000000579: '', 00000000000000000580: '', 00000000000000000581: '', 00000000000000000582: '',
    00000000000000000583: '', 00000000000000000584: '', 00000000000000000585: '', 00000000000000000586: '', 00000000000000000587: '',
    00000000000000000588: '', 00000000000000000589: '', 00000000000000000590: '', 00000000000000000591: '', 00000000000000000592: '',
    00000000000000000593: '', 00000000000000000594: '', 00000000000000000595: '', 00000000000000000596: '', 00000000000000000597: '',
    00000000000000000598: '', 00000000000000000599: '', '00000000000000000600': '', '00000000000000000601': '', '00000000000000000602': '',
    '00000000000000000603': '', '00000000000000000604': '', '00000000000000000605': '', '00000000000000000606': '', '00000000000000000607': '',
    00000000000000000608: '', 00000000000000000609: '', '00000000000000000610': '', '00000000000000000611': '', '00000000000000000612': '',
    '00000000000000000613': '', '00000000000000000614': '', '00000000000000000615': '', '00000000000000000616': '', '00000000000000000617': '',
    00000000000000000618: '', 00000000000000000619: '', '00000000000000000620': '', '00000000000000000621': '', '00000000000000000622': '',
    '00000000000000000623': '', '00000000000000000624': '', '00000000000000000625': '', '00000000000000000626': '', '00000000000000000627': '',
    00000000000000000628: '', 00000000000000000629: '', '00000000000000000630': '', '00000000000000000631': '', '00000000000000000632': '',
    '00000000000000000633': '', '00000000000000000634': '', '00000000000000000635': '', '00000000000000000636': '', '00000000000000000637': '',
    00000000000000000638: '', 00000000000000000639: '', '00000000000000000640': '', '00000000000000000641': '', '00000000000000000642': '',
    '00000000000000000643': '', '00000000000000000644': '', '00000000000000000645': '', '00000000000000000646': '', '00000000000000000647': '',
    00000000000000000648: '', 00000000000000000649: '', '00000000000000000650': '', '00000000000000000651': '', '00000000000000000652': '',
    '00000000000000000653': '', '00000000000000000654': '', '00000000000000000655': '', '00000000000000000656': '', '00000000000000000657': '',
    00000000000000000658: '', 00000000000000000659: '', '00000000000000000660': '', '00000000000000000661': '', '00000000000000000662': '',
    '00000000000000000663': '', '00000000000000000664': '', '00000000000000000665': '', '00000000000000000666': '', '00000000000000000667': '',
    00000000000000000668: '', 00000000000000000669: '', '00000000000000000670': '', '00000000000000000671': '', '00000000000000000672': '',
    '00000000000000000673': '', '00000000000000000674': '', '00000000000000000675': '', '00000000000000000676': '', '00000000000000000677': '',
    00000000000000000678: '', 00000000000000000679: '', 00000000000000000680: '', 00000000000000000681: '', 00000000000000000682: '',
    00000000000000000683: '', 00000000000000000684: '', 00000000000000000685: '', 00000000000000000686: '', 00000000000000000687: '',
    00000000000000000688: '', 00000000000000000689: '', 00000000000000000690: '', 00000000000000000691: '', 00000000000000000692: '',
    00000000000000000693: '', 00000000000000000694: '', 00000000000000000695: ''}
  held: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000441': '', '00000000000000000442': '', '00000000000000000443': '',
    '00000000000000000444': '', '00000000000000000445': '', '00000000000000000446': '', '00000000000000000447': '', 00000000000000000448: '',
    00000000000000000449: '', '00000000000000000450': '', '00000000000000000451': '', '00000000000000000452': '', '00000000000000000453': '',
    '00000000000000000454': '', '00000000000000000455': '', '00000000000000000456': '', '00000000000000000457': '', 00000000000000000458: '',
    00000000000000000459: '', '00000000000000000460': '', '00000000000000000461': '', '00000000000000000462': '', '00000000000000000463': '',
    '00000000000000000464': '', '00000000000000000465': '', '00000000000000000466': '', '00000000000000000467': '', 00000000000000000468: '',
    00000000000000000469: '', '00000000000000000470': '', '00000000000000000471': '', '00000000000000000472': '', '00000000000000000473': '',
    '00000000000000000474': '', '00000000000000000475': '', '00000000000000000476': '', '00000000000000000477': '', 00000000000000000478: '',
    00000000000000000479: '', 00000000000000000480: '', 00000000000000000481: '', 00000000000000000482: '', 00000000000000000483: '',
    00000000000000000484: '', 00000000000000000485: '', 00000000000000000486: '', 00000000000000000487: '', 00000000000000000488: '',
    00000000000000000489: '', 00000000000000000490: '', 00000000000000000491: '', 00000000000000000492: '', 00000000000000000493: '',
    00000000000000000494: '', 00000000000000000495: '', 00000000000000000496: '', 00000000000000000497: '', 00000000000000000498: '',
    00000000000000000499: '', '00000000000000000500': '', '00000000000000000501': '', '00000000000000000502': '', '00000000000000000503': '',
    '00000000000000000504': '', '00000000000000000505': '', '00000000000000000506': '', '00000000000000000507': '', 00000000000000000508: '',
    00000000000000000509: '', '00000000000000000510': '', '00000000000000000511': '', '00000000000000000512': '', '00000000000000000513': '',
    '00000000000000000514': '', '00000000000000000515': '', '00000000000000000516': '', '00000000000000000517': '', 00000000000000000518: '',
    00000000000000000519: '', '00000000000000000520': '', '00000000000000000521': '', '00000000000000000522': '', '00000000000000000523': '',
    '00000000000000000524': '', '00000000000000000525': '', '00000000000000000526': '', '00000000000000000527': '', 00000000000000000528: '',
    00000000000000000529: '', '00000000000000000530': '', '00000000000000000531': '', '00000000000000000532': '', '00000000000000000533': '',
    '00000000000000000534': '', '00000000000000000535': '', '00000000000000000536': '', '00000000000000000537': '', 00000000000000000538: '',
    00000000000000000539: '', '00000000000000000540': '', '00000000000000000541': '', '00000000000000000542': '', '00000000000000000543': '',
    '00000000000000000544': '', '00000000000000000545': '', '00000000000000000546': '', '00000000000000000547': '', 00000000000000000548: '',
    00000000000000000549: '', '00000000000000000550': '', '00000000000000000551': '', '00000000000000000552': '', '00000000000000000553': '',
    '00000000000000000554': '', '00000000000000000555': '', '00000000000000000556': '', '00000000000000000557': '', 00000000000000000558: '',
    00000000000000000559: '', '00000000000000000560': '', '00000000000000000561': '', '00000000000000000562': '', '00000000000000000563': '',
    '00000000000000000564': '', '00000000000000000565': '', '00000000000000000566': '', '00000000000000000567': '', 00000000000000000568: '',
    00000000000000000569: '', '00000000000000000570': '', '00000000000000000571': '', '00000000000000000572': '', '00000000000000000573': '',
    '00000000000000000574': '', '00000000000000000575': '', '00000000000000000576': '', '00000000000000000577': '', 00000000000000000578: '',
    00000000000000000579: '', 00000000000000000580: '', 00000000000000000581: '', 00000000000000000582: '', 00000000000000000583: '',
    00000000000000000584: '', 00000000000000000585: '', 00000000000000000586: '', 00000000000000000587: '', 00000000000000000588: '',
    00000000000000000589: '', 00000000000000000590: '', 00000000000000000591: '', 00000000000000000592: '', 00000000000000000593: '',
    00000000000000000594: '', 00000000000000000595: '', 00000000000000000596: '', 00000000000000000597: '', 00000000000000000598: '',
    00000000000000000599: '', '00000000000000000600': '', '00000000000000000601': '', '00000000000000000602': '', '00000000000000000603': '',
    '00000000000000000604': '', '00000000000000000605': '', '00000000000000000606': '', '00000000000000000607': '', 00000000000000000608: '',
    00000000000000000609: '', '00000000000000000610': '', '00000000000000000611': '', '00000000000000000612': '', '00000000000000000613': '',
    '00000000000000000614': '', '00000000000000000615': '', '00000000000000000616': '', '00000000000000000617': '', 00000000000000000618: '',
    00000000000000000619: '', '00000000000000000620': '', '00000000000000000621': '', '00000000000000000622': '', '00000000000000000623': '',
    '00000000000000000624': '', '00000000000000000625': '', '00000000000000000626': '', '00000000000000000627': '', 00000000000000000628: '',
    00000000000000000629: '', '00000000000000000630': '', '00000000000000000631': '', '00000000000000000632': '', '00000000000000000633': '',
    '00000000000000000634': '', '00000000000000000635': '', '00000000000000000636': '', '00000000000000000637': '', 00000000000000000638: '',
    00000000000000000639: '', '00000000000000000640': '', '00000000000000000641': '', '00000000000000000642': '', '00000000000000000643': '',
    '00000000000000000644': '', '00000000000000000645': '', '00000000000000000646': '', '00000000000000000647': '', 00000000000000000648: '',
    00000000000000000649: '', '00000000000000000650': '', '00000000000000000651': '', '00000000000000000652': '', '00000000000000000653': '',
    '00000000000000000654': '', '00000000000000000655': '', '00000000000000000656': '', '00000000000000000657': '', 00000000000000000658: '',
    00000000000000000659: '', '00000000000000000660': '', '00000000000000000661': '', '00000000000000000662': '', '00000000000000000663': '',
    '00000000000000000664': '', '00000000000000000665': '', '00000000000000000666': '', '00000000000000000667': '', 00000000000000000668: '',
    00000000000000000669: '', '00000000000000000670': '', '00000000000000000671': '', '00000000000000000672': '', '00000000000000000673': '',
    '00000000000000000674': '', '00000000000000000675': '', '00000000000000000676': '', '00000000000000000677': '', 00000000000000000678: '',
    00000000000000000679: '', 00000000000000000680: '', 00000000000000000681: '', 00000000000000000682: '', 00000000000000000683: '',
    00000000000000000684: '', 00000000000000000685: '', 00000000000000000686: '', 00000000000000000687: '', 00000000000000000688: '',
    00000000000000000689: '', 00000000000000000690: '', 00000000000000000691: '', 00000000000000000692: '', 00000000000000000693: '',
    00000000000000000694: '', 00000000000000000695: ''}
transfer: {key: etcdmaint.io/transfer, ttl: 3603, value: ''}
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3a17c4e312347428bcf511963b1359c12f0eec90afda597055282e467892ed48ad0a144dba76a9716be7e7b748e8bf03c961a36646c88c14a8d5b3a6c6a660abcb380db9d368625053eea57de8bdb8204aefd44b210654ed7b7fc63d4b10ba94deaa10fac490fced03121c5906d021a4b9ae87894e945c806d7d641d343791c07afb893ebec80cada89ae71f310c46c6d4,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3a2a8fff109fac98323867d58ca4f11d460ca17ed9693e44096374a10a6d59741c86f1c52ef39fc0152e09c5d7a5cc7ca5fed2d85446bf057dafdcee654cd0c08371370dce25992fa936d0533013611489b1ee2e4fee00691c515a922a586ad8cf355499b5b5dc69b2dcc6056827c170e84305b479c8f90a611ae31a769c5d3416fc93fe1b50b1b33676a408c388731e478fec,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a0003577f21548058d77cf9a72fc7045f03fc7d4279117b3cfc6ef00de28ab6287bde022be0ea2774f6e373ab67d5289af79260791430029c3cbe6fd484d2b5245f7b488c49eac0eb9979f022e3fcf4c884890aefd4606eb1cf07ce609de98b067bb737b9fbbc1f80b31ffcbbb7cf5bd0e5471437816cb86b4955cf83fe265713234dbac353edc5c0c9c7905b678841764c2f50ac2d6e36b5898c43b2b2e5}
