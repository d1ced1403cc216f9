applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"found":{"endpoints":["https://cp.example:22204"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"}}'}
      creationTimestamp: '2026-12-29T10:15:06Z'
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
        time: '2026-12-29T10:15:06Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '248'
      uid: b11f189c-7c05-4cb1-94f3-e86de6c3f859
    spec:
      endpoints: ['https://cp.example:22204']
      kubernetesStorage: {prefix: /registry}
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","replaced":{"dryRun":null},"on_request":true}'}
      creationTimestamp: '2026-12-29T10:15:06Z'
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
        time: '2026-12-29T10:15:06Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '247'
      uid: b899d3aa-7c08-4038-bb47-96e1f437aee2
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"found":{"endpoints":["https://cp.example:22204"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"}}'}
      creationTimestamp: '2026-12-29T10:15:06Z'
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
        time: '2026-12-29T10:16:29Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '276'
      uid: b11f189c-7c05-4cb1-94f3-e86de6c3f859
    spec:
      endpoints: ['https://cp.example:22204']
      kubernetesStorage: {prefix: /registry}
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","replaced":{"suspend":null},"on_request":true}'}
      creationTimestamp: '2026-12-29T10:15:06Z'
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
        time: '2026-12-29T10:16:29Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '275'
      uid: b899d3aa-7c08-4038-bb47-96e1f437aee2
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:22204"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"}}'}
      creationTimestamp: '2026-12-29T10:15:06Z'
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
        time: '2026-12-29T10:15:43Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '261'
      uid: b11f189c-7c05-4cb1-94f3-e86de6c3f859
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:22204']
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
      creationTimestamp: '2026-12-29T10:15:06Z'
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
        time: '2026-12-29T10:15:43Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '260'
      uid: b899d3aa-7c08-4038-bb47-96e1f437aee2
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
    creationTimestamp: '2026-12-29T10:09:02Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-29100902
    resourceVersion: '1087'
    uid: 59088936-beec-4ac6-bcc2-c5e448475433
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2026-12-29T10:19:02Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2026-12-29T10:07:36Z', generation: 1, name: secrets-595bf5, resourceVersion: '270', uid: 37b2d901-9e79-4ffd-b9f8-ae023015ead2}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2026-12-29T11:07:36Z', user: shop}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"b5f835dd-8b6e-4add-acac-cb3e6f653efb\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/13d7887b-672f-4365-acd7-110d4d9d598f","epoch":"0-036812ad","run":"default/now","uid":"10eff007-3c94-4243-a842-6b0fc599d5ec","member":"5a4fc37b2fd1f06e","since":"2026-12-29T10:00:50+00:00","defragCount":0,"processStart":1798538378.99}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"5a4fc37b2fd1f06e","finishedAt":"2026-12-29T10:00:58+00:00","inUse":105795584,"seconds":7.2,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-29T10:00:03Z', generation: 1, name: etcd, namespace: default, resourceVersion: '322',
    uid: faec988a-401a-4021-a1f4-0a6b174cda18}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:30170']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 6228d03cf2f50ecb
    compaction: {}
    conditions:
    - {lastTransitionTime: '2026-12-29T10:00:31Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:00:31Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-29T10:00:31Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-29T10:00:31Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-29T10:00:31Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-29T10:00:47Z'
    members:
    - {dbSize: 88834048, dbSizeInUse: 87175168, endpoint: 'http://127.0.0.1:30170', memberID: 5a4fc37b2fd1f06e, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.3}
    observedEndpoints: ['http://127.0.0.1:30170']
    observedGeneration: 1
    protected: 'Off'
    sizes:
    - {dbSize: 88834048, hour: '2026-12-29T10:00:00Z', inUseHigh: 87175168, inUseLow: 540672, revision: 316}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-29T10:00:03Z', generation: 1, name: nightly, namespace: default, resourceVersion: '223',
    uid: 005ebb3c-f08d-48ee-b414-b8c8db55a2d2}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-29T10:00:30Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:00:30Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-29T10:00:30Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2026-12-30T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2026-12-29T10:00:49Z', generation: 1, name: now, namespace: default, resourceVersion: '355',
    uid: 10eff007-3c94-4243-a842-6b0fc599d5ec}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2026-12-29T10:00:58Z'
    conditions:
    - {lastTransitionTime: '2026-12-29T10:00:58Z', message: '1 of 1 member defragmented, 2.5Mi reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-29T10:00:58Z', message: '1 of 1 member defragmented, 2.5Mi reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:00:58Z', message: '1 of 1 member defragmented, 2.5Mi reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105730048, dbSizeBefore: 108314624, dbSizeInUseBefore: 105795584, finishedAt: '2026-12-29T10:00:58Z',
      memberID: 5a4fc37b2fd1f06e, message: '2.4Mi reclaimable; rule.all; a defragmentation of 2.1s is expected (at an assumed
        50 MB/s); leadership stays: there is one voter; done in 7.2 s, now 100.8Mi', name: etcd-0, outcome: Defragmented,
      quotaBytes: 2147483648, reclaimedBytes: 2584576, role: leader, startedAt: '2026-12-29T10:00:50Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 2.5Mi
    reclaimedBytes: 2584576
    startedAt: '2026-12-29T10:00:50Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-29T10:00:05Z', generation: 1, name: etcd, namespace: default, resourceVersion: '229',
    uid: f6b95f7c-a0d4-4685-b5c7-ff4f1c962162}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: 6228d03cf2f50ecb
    conditions:
    - {lastTransitionTime: '2026-12-29T10:00:35Z', message: no gateway runs in front of this etcd, observedGeneration: 1,
      reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:00:35Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-29T10:00:35Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Behind a load balancer other replicas may differ', observedGeneration: 1, reason: MinCompatibilityTooLow, status: 'False',
      type: Published}
    - {lastTransitionTime: '2026-12-29T10:00:39Z', message: 196 values at revision 228, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-29T10:00:39Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-29T10:00:35Z', message: no gateway runs in front of this etcd, observedGeneration: 1,
      reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2026-12-29T10:00:39Z'
      compressed: []
      gateways: []
      policyRevision: 226
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 6228d03cf2f50ecb
      completedAt: '2026-12-29T10:00:35Z'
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
      startedAt: '2026-12-29T10:00:35Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-29T10:01:20Z', generation: 2, name: etcd, namespace: default, resourceVersion: '330',
    uid: 30c5ec83-fdbf-4df6-99f9-8adf1f98b04b}
  spec:
    endpoints: ['http://127.0.0.1:17804', 'http://127.0.0.1:25893', 'http://127.0.0.1:17720']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: 39da05219c3173a2
    conditions:
    - {lastTransitionTime: '2026-12-29T10:01:44Z', message: '3 members answer. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:01:44Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-29T10:01:44Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-29T10:01:44Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-29T10:01:44Z', message: 'Rescued: dropped history up to revision 318, defragmented 3 members
        (90.2Mi reclaimed), disarmed NOSPACE.', observedGeneration: 2, reason: Rescued, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 1s
      firstSeenAt: '2026-12-29T10:03:06Z'
      historyKeptSeconds: 74
      lastSeenAt: '2026-12-29T10:03:07Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 318, defragmented 3 members (90.2Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 21s
      firstSeenAt: '2026-12-29T10:03:25Z'
      lastSeenAt: '2026-12-29T10:03:46Z'
      type: NoSpace
    measuredAt: '2026-12-29T10:03:46Z'
    members:
    - {dbSize: 847872, dbSizeInUse: 847872, endpoint: 'http://127.0.0.1:17804', memberID: 375d49af7e795d2d, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.3}
    - {dbSize: 835584, dbSizeInUse: 835584, endpoint: 'http://127.0.0.1:25893', memberID: acd7e2fc1fea3496, name: etcd-1,
      quota: 33554432, role: follower, version: 3.7.3}
    - {dbSize: 847872, dbSizeInUse: 847872, endpoint: 'http://127.0.0.1:17720', memberID: f8f39ef528f497d1, name: etcd-2,
      quota: 33554432, role: follower, version: 3.7.3}
    observedEndpoints: ['http://127.0.0.1:17804', 'http://127.0.0.1:25893', 'http://127.0.0.1:17720']
    observedGeneration: 2
    protected: 'True'
    sizes:
    - {dbSize: 847872, hour: '2026-12-29T10:00:00Z', inUseHigh: 20987904, inUseLow: 811008, revision: 326}
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-29T10:04:17Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '406',
    uid: e2343063-1771-40db-b7ff-d06aba952ae2}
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
    - {address: '127.0.0.1:32496', current: false, hash: '', version: v1.38.0-rc.0}
    clusterID: 038399360f12f0b4
    conditions:
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 'the policy is not loaded by API server 127.0.0.1:32496: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Ready}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 'the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.37; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Behind a load balancer other replicas may differ', observedGeneration: 1, reason: MinCompatibilityTooLow, status: 'False',
      type: Published}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: nothing has been counted yet, observedGeneration: 1, reason: AuditPending,
      status: Unknown, type: Audited}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: nothing has been counted yet, observedGeneration: 1, reason: NotAudited,
      status: Unknown, type: Damaged}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 'the policy is not loaded by API server 127.0.0.1:32496: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Converged}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 'the policy is not loaded by API server 127.0.0.1:32496: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Migrated}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    migration:
      compressed: []
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: 'the policy is not loaded by API server 127.0.0.1:32496: with kubeadm, run `etcdmaint compression install`
        on its host'
      migrated: []
      minSizes: {}
      pending: []
      phase: Waiting
      reason: NotLoaded
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-29T10:04:17Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '703',
    uid: e2343063-1771-40db-b7ff-d06aba952ae2}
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
    - {address: '127.0.0.1:32496', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: 038399360f12f0b4
    conditions:
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: StorageVersionMigration compression-bd14ef2af0 migrates configmaps,
      observedGeneration: 1, reason: Running, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 256 values at revision 407, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: StorageVersionMigration compression-bd14ef2af0 migrates configmaps,
      observedGeneration: 1, reason: Running, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: 038399360f12f0b4
      completedAt: '2026-12-29T10:04:48Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 407
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 407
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
      startedAt: '2026-12-29T10:04:48Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: StorageVersionMigration compression-bd14ef2af0 migrates configmaps
      migrated: [widgets.example.com]
      migratedRevision: 658
      minSizes: {widgets.example.com: 1024}
      pending: [configmaps]
      phase: Migrating
      progress: 1/2
      reason: Running
      revision: 535
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-29T10:04:17Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '770',
    uid: e2343063-1771-40db-b7ff-d06aba952ae2}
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
    - {address: '127.0.0.1:32496', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: 038399360f12f0b4
    conditions:
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: waiting for etcd to be compacted to revision 745, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 256 values at revision 407, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: waiting for etcd to be compacted to revision 745, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: 038399360f12f0b4
      completedAt: '2026-12-29T10:04:48Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 407
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 407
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
      startedAt: '2026-12-29T10:04:48Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for etcd to be compacted to revision 745
      migrated: [widgets.example.com, configmaps]
      migratedRevision: 745
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Compacting
      progress: 2/2
      reason: WaitingForCompaction
      revision: 535
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-29T10:04:17Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '797',
    uid: e2343063-1771-40db-b7ff-d06aba952ae2}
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
    - {address: '127.0.0.1:32496', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: 038399360f12f0b4
    conditions:
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: waiting for EtcdDefrag compression-12a0790d8e, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 256 values at revision 407, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: waiting for EtcdDefrag compression-12a0790d8e, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: 038399360f12f0b4
      completedAt: '2026-12-29T10:04:48Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 407
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 407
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
      startedAt: '2026-12-29T10:04:48Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for EtcdDefrag compression-12a0790d8e
      migrated: [widgets.example.com, configmaps]
      migratedRevision: 745
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Defragmenting
      progress: 2/2
      reason: Defragmenting
      revision: 535
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-29T10:04:17Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '831',
    uid: e2343063-1771-40db-b7ff-d06aba952ae2}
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
    - {address: '127.0.0.1:32496', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: 038399360f12f0b4
    conditions:
    - {lastTransitionTime: '2026-12-29T10:06:30Z', message: 'the policy has 1 entry. every API server has loaded the policy.
        ConfigMap kube-etcd-storage-compression has the file; the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.38, and behind a load balancer other replicas may differ. widgets.example.com, configmaps are migrated,
        and etcd is defragmented.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: 256 values at revision 407, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-29T10:04:48Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-29T10:05:30Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-29T10:06:30Z', message: 'widgets.example.com, configmaps are migrated, and etcd is defragmented',
      observedGeneration: 1, reason: Complete, status: 'True', type: Migrated}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: 038399360f12f0b4
      completedAt: '2026-12-29T10:04:48Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 407
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 407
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
      startedAt: '2026-12-29T10:04:48Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: widgets.example.com, configmaps are migrated, and etcd is defragmented
      migrated: [widgets.example.com, configmaps]
      migratedRevision: 745
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Complete
      progress: 2/2
      reason: Complete
      revision: 535
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-29T10:07:12Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '1088',
    uid: 388bd440-a600-4d62-b1ad-d23969a85d2a}
  spec:
    endpoints: ['http://127.0.0.1:25871']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: aa4dea8044fae629
    conditions:
    - {lastTransitionTime: '2026-12-29T10:07:49Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:07:49Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-29T10:07:49Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-29T10:08:22Z', message: 'Failed: BackendCommit. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: BackendCommitFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-29T10:08:22Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 12.6Mi a minute. Live data takes about 67 % of the quota at most. It fills the quota within 49s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner`. The operator sets a brake itself when the other clients need the room.', observedGeneration: 1,
      reason: LiveDataGrows, status: 'False', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-29T10:08:47Z'
    members:
    - {dbSize: 24150016, dbSizeInUse: 22986752, endpoint: 'http://127.0.0.1:25871', memberID: 27ae6d4fe931f84f, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.3}
    observedEndpoints: ['http://127.0.0.1:25871']
    observedGeneration: 1
    protected: 'False'
    sizes:
    - {dbSize: 24150016, hour: '2026-12-29T10:00:00Z', inUseHigh: 22986752, inUseLow: 897024, revision: 897}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-29T10:07:12Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '1106',
    uid: 388bd440-a600-4d62-b1ad-d23969a85d2a}
  spec:
    endpoints: ['http://127.0.0.1:25871']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: aa4dea8044fae629
    conditions:
    - {lastTransitionTime: '2026-12-29T10:07:49Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:07:49Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-29T10:07:49Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-29T10:08:22Z', message: 'Failed: Space, BackendCommit. Run `etcdmaint diagnose -o wide`
        with --connection for details.', observedGeneration: 1, reason: SpaceFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-29T10:09:02Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: scanner, percent: 100, resource: reports.example.com, writer: scanner}
      duration: 3s
      firstSeenAt: '2026-12-29T10:09:04Z'
      historyKeptSeconds: 78
      lastSeenAt: '2026-12-29T10:09:07Z'
      type: EarlyCompaction
    measuredAt: '2026-12-29T10:09:13Z'
    members:
    - {dbSize: 27844608, dbSizeInUse: 26173440, endpoint: 'http://127.0.0.1:25871', memberID: 27ae6d4fe931f84f, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.3}
    observedEndpoints: ['http://127.0.0.1:25871']
    observedGeneration: 1
    protected: 'True'
    sizes:
    - {dbSize: 27844608, hour: '2026-12-29T10:00:00Z', inUseHigh: 26288128, inUseLow: 897024, revision: 1105}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-29T10:09:48Z', generation: 1, name: etcd, namespace: default, resourceVersion: '231',
    uid: 915d604e-ae10-49fa-9ceb-39938b64335d}
  spec:
    endpoints: ['http://127.0.0.1:16942']
  status:
    clusterID: a8d1b989401e40e6
    conditions:
    - {lastTransitionTime: '2026-12-29T10:11:22Z', message: '2 members answer. Member etcd-2 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:11:22Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-29T10:11:22Z', message: 'Member etcd-2 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-29T10:10:52Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-29T10:11:22Z', message: 'No member of this cluster is at http://127.0.0.1:16942. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-29T10:11:22Z'
    members:
    - {dbSize: 36864, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:26444', memberID: 0c9eb4fd20882ba5, name: etcd-1, quota: 2147483648,
      role: follower, version: 3.7.3}
    - {dbSize: 32768, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:28325', memberID: f25849e12a680e79, name: etcd-2, quota: 2147483648,
      role: leader, version: 3.7.3}
    observedEndpoints: ['http://127.0.0.1:16942']
    observedGeneration: 1
    protected: 'Off'
    sizes:
    - {dbSize: 36864, hour: '2026-12-29T10:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-29T10:12:28Z', generation: 1, name: often, namespace: default, resourceVersion: '274',
    uid: 3a2c36a3-1dd0-40a4-a365-d600f79bb592}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-29T10:13:03Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-29T10:13:03Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-29T10:13:13Z', message: often-29975654 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2026-12-29T10:14:19Z', name: often-29975654, phase: Complete, reason: Complete,
      reclaimed: 56Ki}
    lastScheduleTime: '2026-12-29T10:14:00Z'
    lastSuccessfulTime: '2026-12-29T10:14:19Z'
    members:
    - {defragmentedAt: '2026-12-29T10:14:06Z', memberID: 15cdc2b63982a64f}
    - {defragmentedAt: '2026-12-29T10:13:08Z', memberID: 7a98d450862d4eee}
    - {defragmentedAt: '2026-12-29T10:14:05Z', memberID: c17ce33d6afa3963}
    nextScheduleTime: '2026-12-29T10:15:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1032192, memberID: 7a98d450862d4eee, skippedAt: '2026-12-29T10:14:19Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-29T10:00:49Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '345'
    uid: 10eff007-3c94-4243-a842-6b0fc599d5ec
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2026-12-29T10:00:50Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2026-12-29T10:00:49Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 108314624, dbSizeInUseBefore: 105795584, memberID: 5a4fc37b2fd1f06e, message: '2.4Mi reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2026-12-29T10:00:50Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2026-12-29T10:00:50Z'
restarts: {confirmed: '{"v":1,"turns":[{"member":"e3d53643698849bf","finishedAt":"2026-12-29T10:12:01+00:00","inUse":5066752,"seconds":12.3,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"2fb96175f23252c4","finishedAt":"2026-12-29T10:11:32+00:00","inUse":5283840,"seconds":0.2,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"2fb96175f23252c4","finishedAt":"2026-12-29T10:11:39+00:00","inUse":5062656,"seconds":0.3,"restarted":true,"budget":3600.0,"repeated":true}]}'}
tickets:
  free: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000444': '', '00000000000000000445': '', '00000000000000000446': '',
    '00000000000000000447': '', 00000000000000000448: '', 00000000000000000449: '', '00000000000000000450': '', '00000000000000000451': '',
    '00000000000000000452': '', '00000000000000000453': '', '00000000000000000454': '', '00000000000000000455': '', '00000000000000000456': '',
    '00000000000000000457': '', 00000000000000000458: '', 00000000000000000459: '', '00000000000000000460': '', '00000000000000000461': '',
    '00000000000000000462': '', '00000000000000000463': '', '00000000000000000464': '', '00000000000000000465': '', '00000000000000000466': '',
    '00000000000000000467': '', 00000000000000000468: '', 00000000000000000469: '', '00000000000000000470': '', '00000000000000000471': '',
    '00000000000000000472': '', '00000000000000000473': '', '00000000000000000474': '', '00000000000000000475': '', '00000000000000000476': '',
    '00000000000000000477': '', 00000000000000000478: '', 00000000000000000479: '', 00000000000000000480: '', 00000000000000000481: '',
    00000000000000000482: '', 00000000000000000483: '', 00000000000000000484: '', 00000000000000000485: '', 00000000000000000486: '',
    00000000000000000487: '', 00000000000000000488: '', 00000000000000000489: '', 00000000000000000490: '', 00000000000000000491: '',
    00000000000000000492: '', 00000000000000000493: '', 00000000000000000494: '', 00000000000000000495: '', 00000000000000000496: '',
    00000000000000000497: '', 00000000000000000498: '', 00000000000000000499: '', '00000000000000000500': '', '00000000000000000501': '',
    '00000000000000000502': '', '00000000000000000503': '', '00000000000000000504': '', '00000000000000000505': '', '00000000000000000506': '',
    '00000000000000000507': '', 00000000000000000508: '', 00000000000000000509: '', '00000000000000000510': '', '00000000000000000511': '',
    '00000000000000000512': '', '00000000000000000513': '', '00000000000000000514': '', '00000000000000000515': '', '00000000000000000516': '',
    '00000000000000000517': '', 00000000000000000518: '', 00000000000000000519: '', '00000000000000000520': '', '00000000000000000521': '',
    '00000000000000000522': '', '00000000000000000523': '', '00000000000000000524': '', '00000000000000000525': '', '00000000000000000526': '',
    '00000000000000000527': '', 00000000000000000528: '', 00000000000000000529: '', '00000000000000000530': '', '00000000000000000531': '',
    '00000000000000000532': '', '00000000000000000533': '', '00000000000000000534': '', '00000000000000000535': '', '00000000000000000536': '',
    '00000000000000000537': '', 00000000000000000538: '', 00000000000000000539: '', '00000000000000000540': '', '00000000000000000541': '',
    '00000000000000000542': '', '00000000000000000543': '', '00000000000000000544': '', '00000000000000000545': '', '00000000000000000546': '',
    '00000000000000000547': '', 00000000000000000548: '', 00000000000000000549: '', '00000000000000000550': '', '00000000000000000551': '',
    '00000000000000000552': '', '00000000000000000553': '', '00000000000000000554': '', '00000000000000000555': '', '00000000000000000556': '',
    '00000000000000000557': '', 00000000000000000558: '', 00000000000000000559: '', '00000000000000000560': '', '00000000000000000561': '',
    '00000000000000000562': '', '00000000000000000563': '', '00000000000000000564': '', '00000000000000000565': '', '00000000000000000566': '',
    '00000000000000000567': '', 00000000000000000568: '', 00000000000000000569: '', '00000000000000000570': '', '00000000000000000571': '',
    '00000000000000000572': '', '00000000000000000573': '', '00000000000000000574': '', '00000000000000000575': '', '00000000000000000576': '',
    '00000000000000000577': '', 00000000000000000578: '', 00000000000000000579: '', 00000000000000000580: '', 00000000000000000581: '',
    00000000000000000582: '', 00000000000000000583: '', 00000000000000000584: '', 00000000000000000585: '', 00000000000000000586: '',
    00000000000000000587: '', 00000000000000000588: '', 00000000000000000589: '', 00000000000000000590: '', 00000000000000000591: '',
    00000000000000000592: '', 00000000000000000593: '', 00000000000000000594: '', 00000000000000000595: '', 00000000000000000596: '',
    00000000000000000597: '', 00000000000000000598: '', 00000000000000000599: '', '00000000000000000600': '', '00000000000000000601': '',
    '00000000000000000602': '', '00000000000000000603': '', '00000000000000000604': '', '00000000000000000605': '', '00000000000000000606': '',
    '00000000000000000607': '', 00000000000000000608: '', 00000000000000000609: '', '00000000000000000610': '', '00000000000000000611': '',
    '00000000000000000612': '', '00000000000000000613': '', '00000000000000000614': '', '00000000000000000615': '', '00000000000000000616': '',
    '00000000000000000617': '', 00000000000000000618: '', 00000000000000000619: '', '00000000000000000620': '', '00000000000000000621': '',
    '00000000000000000622': '', '00000000000000000623': '', '00000000000000000624': '', '00000000000000000625': '', '00000000000000000626': '',
    '00000000000000000627': '', 00000000000000000628: '', 00000000000000000629: '', '00000000000000000630': '', '00000000000000000631': '',
    '00000000000000000632': '', '00000000000000000633': '', '00000000000000000634': '', '00000000000000000635': '', '00000000000000000636': '',
    '00000000000000000637': '', 00000000000000000638: '', 00000000000000000639: '', '00000000000000000640': '', '00000000000000000641': '',
    '00000000000000000642': '', '00000000000000000643': '', '00000000000000000644': '', '00000000000000000645': '', '00000000000000000646': '',
    '00000000000000000647': '', 00000000000000000648: '', 00000000000000000649: '', '00000000000000000650': '', '00000000000000000651': '',
    '00000000000000000652': '', '00000000000000000653': '', '00000000000000000654': '', '00000000000000000655': '', '00000000000000000656': '',
    '00000000000000000657': '', 00000000000000000658: '', 00000000000000000659: '', '00000000000000000660': '', '00000000000000000661': '',
    '00000000000000000662': '', '00000000000000000663': '', '00000000000000000664': '', '00000000000000000665': '', '00000000000000000666': '',
    '00000000000000000667': '', 00000000000000000668: '', 00000000000000000669: '', '00000000000000000670': '', '00000000000000000671': '',
    '00000000000000000672': '', '00000000000000000673': '', '00000000000000000674': '', '00000000000000000675': '', '00000000000000000676': '',
    '00000000000000000677': '', 00000000000000000678: '', 00000000000000000679: '', 00000000000000000680: '', 00000000000000000681: '',
    00000000000000000682: '', 00000000000000000683: '', 00000000000000000684: '', 00000000000000000685: '', 00000000000000000686: '',
    00000000000000000687: '', 00000000000000000688: '', 00000000000000000689: '', 00000000000000000690: '', 00000000000000000691: '',
    00000000000000000692: '', 00000000000000000693: '', 00000000000000000694: '', 00000000000000000695: '', 00000000000000000696: '',
    00000000000000000697: '', 00000000000000000698: '', 00000000000000000699: ''}
  held: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000445': '', '00000000000000000446': '', '00000000000000000447': '',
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
    00000000000000000693: '', 00000000000000000694: '', 00000000000000000695: '', 00000000000000000696: '', 00000000000000000697: '',
    00000000000000000698: '', 00000000000000000699: ''}
transfer: {key: etcdmaint.io/transfer, ttl: 3603, value: ''}
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3a16bc34ff13df912bd5db77f652c3a867363d58b100a6ab376dad7ab9da211302939dbcd96d159dbc277d3cf6df5004dc6f6e8c1f08f262f71ac033607c4551b11549b7d4075f485f3be265b6c8ffd8f4802309fc48a07c27c98c7211f0daf2b9871fc6d98b1337ffd5cf3d6cb5768b504b378b3ad4bc7a85e87fd5366d58b6478b8d352cf959d70753bf4df67d6f132a,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3a1dbec4b242756f1a64e8ff754bd8018f276de62cd762e6c540dd2a6e541febc897f7675f8f562821f41d1fee5c4ef9ad8fd4d2dd44eea697a80559eee8e22fb5ebfb9c4d343d8093d345b3bf45413160f6f945a6c45cfb16b52ab81eb966c09371ba1e4dba506db810aaff1154160796ce99d323dd9c6d2b393b81db0f3df801da1341473af091511883a86d8bf24f48b4f7,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a5e67d19c4c40ea86da38bf791261c45f4ea34c398d51b637bcc9ca6769dfdbb93fc1882b5602b501fe580f1336ad1da4a564503dabd9222158003b460a56a36d29b975e6457b9813074765102e6c256d78fc3d3e08147dda5fe11eebe1e7843cf1707ac640d780ad9ef32409c5e4346bc0f8e3ef2d97e7f326f6a112a9c7c73122f48caf6ab70ccee35e3b57098006966cdeb0c86525f696513754f23553}
