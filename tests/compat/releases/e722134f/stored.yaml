applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:27876"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2026-12-31T05:04:27Z'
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
            f:quotaBackendBytes: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-31T05:04:27Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '248'
      uid: 1fb21b93-1d4c-43a3-a0b2-828e9fa5ed7d
    spec:
      endpoints: ['https://cp.example:27876']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","replaced":{"dryRun":null},"on_request":true}'}
      creationTimestamp: '2026-12-31T05:04:27Z'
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
        time: '2026-12-31T05:04:27Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '247'
      uid: 8ace327a-3006-463c-b20f-5491892b5699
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:27876"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2026-12-31T05:04:27Z'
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
            f:quotaBackendBytes: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2026-12-31T05:04:36Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '269'
      uid: 1fb21b93-1d4c-43a3-a0b2-828e9fa5ed7d
    spec:
      endpoints: ['https://cp.example:27876']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","replaced":{"suspend":null},"on_request":true}'}
      creationTimestamp: '2026-12-31T05:04:27Z'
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
        time: '2026-12-31T05:04:35Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '266'
      uid: 8ace327a-3006-463c-b20f-5491892b5699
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaBackendBytes":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:27876"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2026-12-31T05:04:27Z'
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
            f:quotaBackendBytes: {}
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
        time: '2026-12-31T05:04:31Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '258'
      uid: 1fb21b93-1d4c-43a3-a0b2-828e9fa5ed7d
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:27876']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      quotaProtection: {earlyCompaction: true, rescue: true}
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","on_request":true}'}
      creationTimestamp: '2026-12-31T05:04:27Z'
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
        time: '2026-12-31T05:04:31Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '257'
      uid: 8ace327a-3006-463c-b20f-5491892b5699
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
    creationTimestamp: '2026-12-31T05:00:18Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-31050018
    resourceVersion: '986'
    uid: 8c36474e-f938-41b4-a15c-14c654b83863
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2026-12-31T05:10:18Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2026-12-31T04:59:21Z', generation: 1, name: secrets-595bf5, resourceVersion: '265', uid: 94d58de4-c5d9-46c0-a3ca-ac8af72cc395}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2026-12-31T05:59:21Z', user: shop}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"c9da0446-7013-441e-9f15-7528e945520f\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/6bd8afa5-6a5d-45bb-b805-8d6e3b1b7065","epoch":"0-b17fa7be","run":"default/now","uid":"eb2c747c-3318-4ca5-ba56-3d02bd3f28ae","member":"6633042720e5166e","since":"2026-12-31T04:57:29+00:00","defragCount":0,"processStart":1798693030.74}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"6633042720e5166e","finishedAt":"2026-12-31T04:57:32+00:00","inUse":105742336,"seconds":2.2,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T04:57:19Z', generation: 1, name: etcd, namespace: default, resourceVersion: '221',
    uid: 16deec9e-3d7f-4adb-a741-2943799c839b}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:19293']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 998e302bad761846
    compaction: {}
    conditions:
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-31T04:57:20Z'
    members:
    - {dbSize: 737280, dbSizeInUse: 663552, endpoint: 'http://127.0.0.1:19293', memberID: 6633042720e5166e, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:19293']
    observedGeneration: 1
    protected: 'Off'
    sizes:
    - {dbSize: 737280, hour: '2026-12-31T04:00:00Z', inUseHigh: 663552, inUseLow: 663552, revision: 219}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-31T04:57:19Z', generation: 1, name: nightly, namespace: default, resourceVersion: '220',
    uid: 31befac7-6021-42c2-9a3a-396bf8621ebb}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-31T04:57:20Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2027-01-01T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2026-12-31T04:57:28Z', generation: 1, name: now, namespace: default, resourceVersion: '348',
    uid: eb2c747c-3318-4ca5-ba56-3d02bd3f28ae}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2026-12-31T04:57:32Z'
    conditions:
    - {lastTransitionTime: '2026-12-31T04:57:32Z', message: '1 of 1 member defragmented, 564Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-31T04:57:32Z', message: '1 of 1 member defragmented, 564Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:57:32Z', message: '1 of 1 member defragmented, 564Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105730048, dbSizeBefore: 106307584, dbSizeInUseBefore: 105742336, finishedAt: '2026-12-31T04:57:32Z',
      memberID: 6633042720e5166e, message: '552Ki reclaimable; rule.all; a defragmentation of 2.1s is expected (at an assumed
        50 MB/s); leadership stays: there is one voter; done in 2.2 s, now 100.8Mi', name: etcd-0, outcome: Defragmented,
      quotaBytes: 2147483648, reclaimedBytes: 577536, role: leader, startedAt: '2026-12-31T04:57:29Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 564Ki
    reclaimedBytes: 577536
    startedAt: '2026-12-31T04:57:29Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T04:57:19Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: f78e3838-7114-40a4-bb70-5a9f56cb6b43}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: 998e302bad761846
    conditions:
    - {lastTransitionTime: '2026-12-31T04:57:24Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:57:24Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T04:57:24Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2026-12-31T04:57:27Z', message: 196 values at revision 224, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T04:57:27Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T04:57:24Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2026-12-31T04:57:27Z'
      compressed: []
      gateways: []
      policyRevision: 222
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 998e302bad761846
      completedAt: '2026-12-31T04:57:24Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 224
      forms:
      - {form: protobuf, values: 165}
      - {form: json, values: 31}
      lastRevision: 224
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
      startedAt: '2026-12-31T04:57:24Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T04:57:40Z', generation: 2, name: etcd, namespace: default, resourceVersion: '327',
    uid: 138f3470-4162-4497-afee-5b90685a7327}
  spec:
    endpoints: ['http://127.0.0.1:16809', 'http://127.0.0.1:24495', 'http://127.0.0.1:19976']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: 7299bd4871a9c8ff
    conditions:
    - {lastTransitionTime: '2026-12-31T04:57:42Z', message: '3 members answer. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:57:42Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T04:57:42Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T04:58:46Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T04:58:40Z', message: Early compaction is off. The rescue is on. Room on the disk is
        not checked., observedGeneration: 2, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 0s
      firstSeenAt: '2026-12-31T04:58:38Z'
      historyKeptSeconds: 41
      lastSeenAt: '2026-12-31T04:58:38Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 314, defragmented 3 members (87.4Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 3s
      firstSeenAt: '2026-12-31T04:58:43Z'
      lastSeenAt: '2026-12-31T04:58:46Z'
      type: NoSpace
    measuredAt: '2026-12-31T04:58:46Z'
    members:
    - {dbSize: 872448, dbSizeInUse: 872448, endpoint: 'http://127.0.0.1:16809', memberID: 689a372756f98ce2, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 835584, dbSizeInUse: 835584, endpoint: 'http://127.0.0.1:19976', memberID: 69f1654fd3973de2, name: etcd-2,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 860160, dbSizeInUse: 835584, endpoint: 'http://127.0.0.1:24495', memberID: 7525e0ba2bc50902, name: etcd-1,
      quota: 33554432, role: follower, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:16809', 'http://127.0.0.1:24495', 'http://127.0.0.1:19976']
    observedGeneration: 2
    protected: 'True'
    sizes:
    - {dbSize: 872448, hour: '2026-12-31T04:00:00Z', inUseHigh: 16527360, inUseLow: 860160, revision: 324}
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T04:58:53Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '299',
    uid: 3087391e-c649-4155-8151-511a8cc8e9f5}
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
    - {address: '127.0.0.1:15694', current: false, hash: '', version: v1.38.0-rc.0}
    clusterID: e2885f0596adf60d
    conditions:
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 'the policy is not loaded by API server 127.0.0.1:15694: with
        kubeadm, run `etcdmaint compression install` on its host. Without kubeadm, `etcdmaint compression migrate` prints
        what to set, and then rewrites the stored objects', observedGeneration: 1, reason: NotLoaded, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 'the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.37; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Behind a load balancer other replicas may differ', observedGeneration: 1, reason: MinCompatibilityTooLow, status: 'False',
      type: Published}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: nothing has been counted yet, observedGeneration: 1, reason: AuditPending,
      status: Unknown, type: Audited}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: nothing has been counted yet, observedGeneration: 1, reason: NotAudited,
      status: Unknown, type: Damaged}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 'the policy is not loaded by API server 127.0.0.1:15694: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Converged}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 'the policy is not loaded by API server 127.0.0.1:15694: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Migrated}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    migration:
      compressed: []
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: 'the policy is not loaded by API server 127.0.0.1:15694: with kubeadm, run `etcdmaint compression install`
        on its host'
      migrated: []
      minSizes: {}
      pending: []
      phase: Waiting
      reason: NotLoaded
      selected: {}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T04:58:53Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '404',
    uid: 3087391e-c649-4155-8151-511a8cc8e9f5}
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
    - {address: '127.0.0.1:15694', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: e2885f0596adf60d
    conditions:
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: configmaps are migrated, observedGeneration: 1, reason: ResourceMigrated,
      status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 256 values at revision 299, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: configmaps are migrated, observedGeneration: 1, reason: ResourceMigrated,
      status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: e2885f0596adf60d
      completedAt: '2026-12-31T04:58:55Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 299
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 299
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
      startedAt: '2026-12-31T04:58:55Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: configmaps are migrated
      migrated: [configmaps]
      migratedRevision: 403
      minSizes: {configmaps: 1024}
      pending: [widgets.example.com]
      phase: Migrating
      progress: 1/2
      reason: ResourceMigrated
      revision: 327
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T04:58:53Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '407',
    uid: 3087391e-c649-4155-8151-511a8cc8e9f5}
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
    - {address: '127.0.0.1:15694', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: e2885f0596adf60d
    conditions:
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: waiting for etcd to be compacted to revision 405, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 256 values at revision 299, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: waiting for etcd to be compacted to revision 405, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: e2885f0596adf60d
      completedAt: '2026-12-31T04:58:55Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 299
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 299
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
      startedAt: '2026-12-31T04:58:55Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for etcd to be compacted to revision 405
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 405
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Compacting
      progress: 2/2
      reason: WaitingForCompaction
      revision: 327
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T04:58:53Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '413',
    uid: 3087391e-c649-4155-8151-511a8cc8e9f5}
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
    - {address: '127.0.0.1:15694', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: e2885f0596adf60d
    conditions:
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: waiting for EtcdDefrag compression-2be3999fec, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 261 values at revision 406, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: none of 261 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: waiting for EtcdDefrag compression-2be3999fec, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    - {lastTransitionTime: '2026-12-31T04:59:07Z', message: etcd has room to store everything uncompressed, observedGeneration: 1,
      reason: Fits, status: 'True', type: Reversible}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: e2885f0596adf60d
      completedAt: '2026-12-31T04:59:07Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 406
      forms:
      - {form: protobuf, values: 187}
      - {form: deflate, values: 40}
      - {form: json, values: 34}
      lastRevision: 406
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
      startedAt: '2026-12-31T04:59:07Z'
      values: 261
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for EtcdDefrag compression-2be3999fec
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 405
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Defragmenting
      progress: 2/2
      reason: Defragmenting
      revision: 327
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T04:58:53Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '451',
    uid: 3087391e-c649-4155-8151-511a8cc8e9f5}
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
    - {address: '127.0.0.1:15694', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: e2885f0596adf60d
    conditions:
    - {lastTransitionTime: '2026-12-31T04:59:12Z', message: 'the policy has 1 entry. every API server has loaded the policy.
        ConfigMap kube-etcd-storage-compression has the file; the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.38, and behind a load balancer other replicas may differ. configmaps, widgets.example.com are migrated,
        and etcd is defragmented.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: 261 values at revision 406, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T04:58:55Z', message: none of 261 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T04:59:01Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T04:59:12Z', message: 'configmaps, widgets.example.com are migrated, and etcd is defragmented',
      observedGeneration: 1, reason: Complete, status: 'True', type: Migrated}
    - {lastTransitionTime: '2026-12-31T04:59:07Z', message: etcd has room to store everything uncompressed, observedGeneration: 1,
      reason: Fits, status: 'True', type: Reversible}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: e2885f0596adf60d
      completedAt: '2026-12-31T04:59:07Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 406
      forms:
      - {form: protobuf, values: 187}
      - {form: deflate, values: 40}
      - {form: json, values: 34}
      lastRevision: 406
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
      startedAt: '2026-12-31T04:59:07Z'
      values: 261
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: configmaps, widgets.example.com are migrated, and etcd is defragmented
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 405
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Complete
      progress: 2/2
      reason: Complete
      revision: 327
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T04:59:20Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '987',
    uid: 22930de5-fb62-43b9-a3ca-4b9f25d8c540}
  spec:
    endpoints: ['http://127.0.0.1:18691']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: d573651f9e0396b8
    conditions:
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T04:59:46Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 12.6Mi a minute. Live data takes about 68 % of the quota at most. It fills the quota within 48s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner`. The operator sets a brake itself when the other clients need the room.', observedGeneration: 1,
      reason: LiveDataGrows, status: 'False', type: Protected}
    forecast: {file: not known until 6 hours are measured (2 so far), inUse: not known until 6 hours are measured (2 so far)}
    measuredAt: '2026-12-31T05:00:12Z'
    members:
    - {dbSize: 24502272, dbSizeInUse: 23310336, endpoint: 'http://127.0.0.1:18691', memberID: 3f9ceb4bf04ecb2a, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:18691']
    observedGeneration: 1
    protected: 'False'
    sizes:
    - {dbSize: 18100224, hour: '2026-12-31T04:00:00Z', inUseHigh: 17506304, inUseLow: 860160, revision: 580}
    - {dbSize: 24502272, hour: '2026-12-31T05:00:00Z', inUseHigh: 23310336, inUseLow: 23310336, revision: 906}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T04:59:20Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '1001',
    uid: 22930de5-fb62-43b9-a3ca-4b9f25d8c540}
  spec:
    endpoints: ['http://127.0.0.1:18691']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: d573651f9e0396b8
    conditions:
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T04:59:24Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T05:00:18Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (2 so far), inUse: not known until 6 hours are measured (2 so far)}
    measuredAt: '2026-12-31T05:00:29Z'
    members:
    - {dbSize: 26054656, dbSizeInUse: 24633344, endpoint: 'http://127.0.0.1:18691', memberID: 3f9ceb4bf04ecb2a, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:18691']
    observedGeneration: 1
    protected: 'True'
    sizes:
    - {dbSize: 18100224, hour: '2026-12-31T04:00:00Z', inUseHigh: 17506304, inUseLow: 860160, revision: 580}
    - {dbSize: 26054656, hour: '2026-12-31T05:00:00Z', inUseHigh: 24760320, inUseLow: 23310336, revision: 1000}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T05:00:39Z', generation: 1, name: etcd, namespace: default, resourceVersion: '228',
    uid: cfd45b6e-21e3-4e22-9a99-2f7b91ad87a8}
  spec:
    endpoints: ['http://127.0.0.1:15347']
  status:
    clusterID: 30b3eadba110bd9d
    conditions:
    - {lastTransitionTime: '2026-12-31T05:01:37Z', message: '2 members answer. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T05:01:37Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T05:01:37Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T05:01:07Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T05:01:37Z', message: 'No member of this cluster is at http://127.0.0.1:15347. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-31T05:01:37Z'
    members:
    - {dbSize: 32768, dbSizeInUse: 20480, endpoint: 'http://127.0.0.1:22935', memberID: abfe7e1285cdc0c9, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:26375', memberID: d9b4e083ab175920, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    observedEndpoints: ['http://127.0.0.1:15347']
    observedGeneration: 1
    protected: 'Off'
    sizes:
    - {dbSize: 32768, hour: '2026-12-31T05:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-31T05:02:17Z', generation: 1, name: often, namespace: default, resourceVersion: '276',
    uid: 97456cb3-2aac-4bed-9300-d8d7757a1a60}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-31T05:02:21Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T05:02:21Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-31T05:03:02Z', message: often-29978224 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2026-12-31T05:04:12Z', name: often-29978224, phase: Complete, reason: Complete,
      reclaimed: 56Ki}
    lastScheduleTime: '2026-12-31T05:04:00Z'
    lastSuccessfulTime: '2026-12-31T05:04:12Z'
    members:
    - {defragmentedAt: '2026-12-31T05:04:01Z', memberID: 1a884f2039f952b3}
    - {defragmentedAt: '2026-12-31T05:03:01Z', memberID: db8c66aa5dd0d330}
    - {defragmentedAt: '2026-12-31T05:04:01Z', memberID: e6e70f3fb86dc464}
    nextScheduleTime: '2026-12-31T05:05:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1040384, memberID: db8c66aa5dd0d330, retryAt: '2026-12-31T06:03:16Z', skippedAt: '2026-12-31T05:04:12Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2026-12-31T05:04:44Z', generation: 1, name: now, namespace: default, resourceVersion: '234',
    uid: b095a6cb-7912-4e04-a92e-e547fb11aa4f}
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    clusterKind: EtcdConnection
    completedAt: '2026-12-31T05:04:47Z'
    conditions:
    - {lastTransitionTime: '2026-12-31T05:04:47Z', message: '1 of 1 member defragmented, 384Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-31T05:04:47Z', message: '1 of 1 member defragmented, 384Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T05:04:47Z', message: '1 of 1 member defragmented, 384Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 745472, dbSizeBefore: 1138688, dbSizeInUseBefore: 827392, finishedAt: '2026-12-31T05:04:47Z', memberID: 02348fc09f65708f,
      message: '304Ki reclaimable; rule.all; a defragmentation of 20ms is expected (at an assumed 50 MB/s); leadership stays:
        there is one voter; done in 0.0 s, now 728Ki', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 393216,
      role: leader, startedAt: '2026-12-31T05:04:47Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 384Ki
    reclaimedBytes: 393216
    startedAt: '2026-12-31T05:04:47Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T05:05:00Z', generation: 2, name: kube-etcd, namespace: kube-system, resourceVersion: '276',
    uid: f554d499-7dbe-458c-af1a-df55ee3c9414}
  spec:
    clusterRef: {kind: EtcdConnection, name: kube-etcd}
    migration: {enabled: true}
    resources:
    - algorithm: Deflate
      resources: [pods]
    stage: alpha
  status:
    apiServer: {emulation: '1.38', minCompatibility: '1.38', version: v1.38.0-rc.0}
    apiServers:
    - {address: '127.0.0.1:23379', current: true, hash: 'sha256:156ac27e939c48a5dde5df4a8a6c425ff17da22104cd35790e0924742b82cd12',
      version: v1.38.0-rc.0}
    clusterID: f2b24f66956ee0c2
    conditions:
    - {lastTransitionTime: '2026-12-31T05:05:07Z', message: 'to migrate: configmaps', observedGeneration: 2, reason: Planned,
      status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T05:05:07Z', message: the policy has 1 entry, observedGeneration: 2, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T05:05:19Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 2, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T05:05:07Z', message: 212 values at revision 247, observedGeneration: 2, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T05:05:07Z', message: none of 212 values is damaged; encrypted values were not decrypted,
      observedGeneration: 2, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T05:05:33Z', message: every API server has loaded the policy, observedGeneration: 2,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T05:05:07Z', message: 'to migrate: configmaps', observedGeneration: 2, reason: Planned,
      status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T05:05:21Z', message: etcd has room for the current objects under this policy, observedGeneration: 2,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:156ac27e939c48a5dde5df4a8a6c425ff17da22104cd35790e0924742b82cd12
    lastAudit:
      clusterID: f2b24f66956ee0c2
      completedAt: '2026-12-31T05:05:07Z'
      consistent: true
      damaged: 0
      encryption:
      - {keyName: one, provider: aescbc, values: 2}
      firstRevision: 247
      forms:
      - {form: protobuf, values: 179}
      - {form: json, values: 31}
      - {form: encrypted, values: 2}
      lastRevision: 247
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
      - forms: {json: 5}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 5
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
      - forms: {protobuf: 4}
        resource: serviceaccounts
        values: 4
      - forms: {encrypted: 2}
        resource: configmaps
        values: 2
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
      saved: unknown
      savedBytes: 0
      startedAt: '2026-12-31T05:05:07Z'
      values: 212
    migration:
      compressed: [configmaps]
      deferred: []
      hash: sha256:156ac27e939c48a5dde5df4a8a6c425ff17da22104cd35790e0924742b82cd12
      incomplete: []
      message: 'to migrate: configmaps'
      migrated: []
      minSizes: {}
      pending: [configmaps]
      phase: Migrating
      progress: 0/1
      reason: Planned
      revision: 275
      selected: {pods: true}
      unverified: [configmaps]
    observedGeneration: 2
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-31T04:57:28Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '340'
    uid: eb2c747c-3318-4ca5-ba56-3d02bd3f28ae
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2026-12-31T04:57:29Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2026-12-31T04:57:29Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106307584, dbSizeInUseBefore: 105742336, memberID: 6633042720e5166e, message: '552Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2026-12-31T04:57:29Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2026-12-31T04:57:29Z'
restarts: {confirmed: '{"v":1,"turns":[{"member":"465d8667de96da5e","finishedAt":"2026-12-31T05:02:02+00:00","inUse":5177344,"seconds":12.1,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"290e1128a60eb690","finishedAt":"2026-12-31T05:01:42+00:00","inUse":5070848,"seconds":0.0,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"290e1128a60eb690","finishedAt":"2026-12-31T05:01:45+00:00","inUse":5095424,"seconds":0.0,"restarted":true,"budget":3600.0,"repeated":true}]}'}
rewritten: {key: /etcdmaint.io/gateway/registry/rewritten, value: ''}
tickets:
  free: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000436': '', '00000000000000000437': '', 00000000000000000438: '',
    00000000000000000439: '', '00000000000000000440': '', '00000000000000000441': '', '00000000000000000442': '', '00000000000000000443': '',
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
    00000000000000000689: '', 00000000000000000690: '', 00000000000000000691: ''}
  held: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000437': '', 00000000000000000438: '', 00000000000000000439: '',
    '00000000000000000440': '', '00000000000000000441': '', '00000000000000000442': '', '00000000000000000443': '', '00000000000000000444': '',
    '00000000000000000445': '', '00000000000000000446': '', '00000000000000000447': '', 00000000000000000448: '', 00000000000000000449: '',
    '00000000000000000450': '', '00000000000000000451': '', '00000000000000000452': '', '00000000000000000453': '', '00000000000000000454': '',
    '00000000000000000455': '', '00000000000000000456': '', '00000000000000000457': '', 00000000000000000458: '', 00000000000000000459: '',
    '00000000000000000460': '', '00000000000000000461': '', '00000000000000000462': '', '00000000000000000463': '', '00000000000000000464': '',
    '00000000000000000465': '', '00000000000000000466': '', '00000000000000000467': '', 00000000000000000468: '', 00000000000000000469: '',
    '00000000000000000470': '', '00000000000000000471': '', '00000000000000000472': '', '00000000000000000473': '', '00000000000000000474': '',
    '00000000000000000475': '', '00000000000000000476': '', '00000000000000000477': '', 00000000000000000478: '', 00000000000000000479: '',
    00000000000000000480: '', 00000000000000000481: '', 00000000000000000482: '', 00000000000000000483: '', 00000000000000000484: '',
    00000000000000000485: '', 00000000000000000486: '', 00000000000000000487: '', 00000000000000000488: '', 00000000000000000489: '',
    00000000000000000490: '', 00000000000000000491: '', 00000000000000000492: '', 00000000000000000493: '', 00000000000000000494: '',
    00000000000000000495: '', 00000000000000000496: '', 00000000000000000497: '', 00000000000000000498: '', 00000000000000000499: '',
    '00000000000000000500': '', '00000000000000000501': '', '00000000000000000502': '', '00000000000000000503': '', '00000000000000000504': '',
    '00000000000000000505': '', '00000000000000000506': '', '00000000000000000507': '', 00000000000000000508: '', 00000000000000000509: '',
    '00000000000000000510': '', '00000000000000000511': '', '00000000000000000512': '', '00000000000000000513': '', '00000000000000000514': '',
    '00000000000000000515': '', '00000000000000000516': '', '00000000000000000517': '', 00000000000000000518: '', 00000000000000000519: '',
    '00000000000000000520': '', '00000000000000000521': '', '00000000000000000522': '', '00000000000000000523': '', '00000000000000000524': '',
    '00000000000000000525': '', '00000000000000000526': '', '00000000000000000527': '', 00000000000000000528: '', 00000000000000000529: '',
    '00000000000000000530': '', '00000000000000000531': '', '00000000000000000532': '', '00000000000000000533': '', '00000000000000000534': '',
    '00000000000000000535': '', '00000000000000000536': '', '00000000000000000537': '', 00000000000000000538: '', 00000000000000000539: '',
    '00000000000000000540': '', '00000000000000000541': '', '00000000000000000542': '', '00000000000000000543': '', '00000000000000000544': '',
    '00000000000000000545': '', '00000000000000000546': '', '00000000000000000547': '', 00000000000000000548: '', 00000000000000000549: '',
    '00000000000000000550': '', '00000000000000000551': '', '00000000000000000552': '', '00000000000000000553': '', '00000000000000000554': '',
    '00000000000000000555': '', '00000000000000000556': '', '00000000000000000557': '', 00000000000000000558: '', 00000000000000000559: '',
    '00000000000000000560': '', '00000000000000000561': '', '00000000000000000562': '', '00000000000000000563': '', '00000000000000000564': '',
    '00000000000000000565': '', '00000000000000000566': '', '00000000000000000567': '', 00000000000000000568: '', 00000000000000000569: '',
    '00000000000000000570': '', '00000000000000000571': '', '00000000000000000572': '', '00000000000000000573': '', '00000000000000000574': '',
    '00000000000000000575': '', '00000000000000000576': '', '00000000000000000577': '', 00000000000000000578: '', 00000000000000000579: '',
    00000000000000000580: '', 00000000000000000581: '', 00000000000000000582: '', 00000000000000000583: '', 00000000000000000584: '',
    00000000000000000585: '', 00000000000000000586: '', 00000000000000000587: '', 00000000000000000588: '', 00000000000000000589: '',
    00000000000000000590: '', 00000000000000000591: '', 00000000000000000592: '', 00000000000000000593: '', 00000000000000000594: '',
    00000000000000000595: '', 00000000000000000596: '', 00000000000000000597: '', 00000000000000000598: '', 00000000000000000599: '',
    '00000000000000000600': '', '00000000000000000601': '', '00000000000000000602': '', '00000000000000000603': '', '00000000000000000604': '',
    '00000000000000000605': '', '00000000000000000606': '', '00000000000000000607': '', 00000000000000000608: '', 00000000000000000609: '',
    '00000000000000000610': '', '00000000000000000611': '', '00000000000000000612': '', '00000000000000000613': '', '00000000000000000614': '',
    '00000000000000000615': '', '00000000000000000616': '', '00000000000000000617': '', 00000000000000000618: '', 00000000000000000619: '',
    '00000000000000000620': '', '00000000000000000621': '', '00000000000000000622': '', '00000000000000000623': '', '00000000000000000624': '',
    '00000000000000000625': '', '00000000000000000626': '', '00000000000000000627': '', 00000000000000000628: '', 00000000000000000629: '',
    '00000000000000000630': '', '00000000000000000631': '', '00000000000000000632': '', '00000000000000000633': '', '00000000000000000634': '',
    '00000000000000000635': '', '00000000000000000636': '', '00000000000000000637': '', 00000000000000000638: '', 00000000000000000639: '',
    '00000000000000000640': '', '00000000000000000641': '', '00000000000000000642': '', '00000000000000000643': '', '00000000000000000644': '',
    '00000000000000000645': '', '00000000000000000646': '', '00000000000000000647': '', 00000000000000000648: '', 00000000000000000649: '',
    '00000000000000000650': '', '00000000000000000651': '', '00000000000000000652': '', '00000000000000000653': '', '00000000000000000654': '',
    '00000000000000000655': '', '00000000000000000656': '', '00000000000000000657': '', 00000000000000000658: '', 00000000000000000659: '',
    '00000000000000000660': '', '00000000000000000661': '', '00000000000000000662': '', '00000000000000000663': '', '00000000000000000664': '',
    '00000000000000000665': '', '00000000000000000666': '', '00000000000000000667': '', 00000000000000000668: '', 00000000000000000669: '',
    '00000000000000000670': '', '00000000000000000671': '', '00000000000000000672': '', '00000000000000000673': '', '00000000000000000674': '',
    '00000000000000000675': '', '00000000000000000676': '', '00000000000000000677': '', 00000000000000000678: '', 00000000000000000679: '',
    00000000000000000680: '', 00000000000000000681: '', 00000000000000000682: '', 00000000000000000683: '', 00000000000000000684: '',
    00000000000000000685: '', 00000000000000000686: '', 00000000000000000687: '', 00000000000000000688: '', 00000000000000000689: '',
    00000000000000000690: '', 00000000000000000691: ''}
transfer: {key: etcdmaint.io/transfer, ttl: 3603, value: ''}
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3af6574c554bfabc4a8a363a6301b6bee15231c1e09d859c0d9d9292f85244973202a14d4af2c45d7e603c315febdd5671ae645b027ddf31af24b7dd326e1e2cdef88062bd2165fe111c4f0eb272d54e7d71ce3e2b693b43d37e012217c846a0b64ea7918f7ca43c75f46ba3ac2d60c6a32a1c5996b5425f0f90f6debbceca717f91ffe14d5e1429e34e30aa349817e7e0,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3a5b9546571afba166c83ecb05384b74d16aec25e86a435a84b531b9d16e552ffc96c67fd6753ef5f666cd0341de3f72e6b1e98729964fe0647b736cfb193576b564abb3953a9f3bd0e284a1203a74bd893b74225629c53d97f2b2029b56d521cb1f15bcfc8a8872739bbd28c8039cf761f2c44783f773cf108fdb389c664f46abdac65e2ab0650894ac5f934691de84a00cb3,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a4bc3b3359437cd444599a540ca2cbf5e53f91b7c87ba31a47026439a355daee304839f9cd0918a6e889477c082ec18a6b911a6f4f4f6c98d864a3bac36ff3b0b6a8835e1e939e4a17c1376c0cf019cea9a283fa107faef85066d4eebee047b2af326c9ccfe4495eb798987eaea34a313f037a57b4fd2312ddf03644ca6ce32c3d43ed659f7bfc35209893914c187bd7b23367048e3d604383bcec07a31e6}
