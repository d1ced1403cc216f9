applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:30572"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2026-12-31T19:34:53Z'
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
        time: '2026-12-31T19:34:53Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '250'
      uid: 16d45df8-b4cb-4bc7-8782-2d681838cf2e
    spec:
      endpoints: ['https://cp.example:30572']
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
      creationTimestamp: '2026-12-31T19:34:53Z'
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
        time: '2026-12-31T19:34:53Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '249'
      uid: 54a64e26-83bc-48d9-82e7-fe07bdfa3016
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:30572"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2026-12-31T19:34:53Z'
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
        time: '2026-12-31T19:35:59Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '277'
      uid: 16d45df8-b4cb-4bc7-8782-2d681838cf2e
    spec:
      endpoints: ['https://cp.example:30572']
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
      creationTimestamp: '2026-12-31T19:34:53Z'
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
        time: '2026-12-31T19:35:56Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '273'
      uid: 54a64e26-83bc-48d9-82e7-fe07bdfa3016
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaBackendBytes":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:30572"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2026-12-31T19:34:53Z'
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
        time: '2026-12-31T19:35:28Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '263'
      uid: 16d45df8-b4cb-4bc7-8782-2d681838cf2e
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:30572']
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
      creationTimestamp: '2026-12-31T19:34:53Z'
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
        time: '2026-12-31T19:35:28Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '262'
      uid: 54a64e26-83bc-48d9-82e7-fe07bdfa3016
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
    creationTimestamp: '2026-12-31T19:31:04Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-31193104
    resourceVersion: '981'
    uid: 6d0fc8ee-8c18-419a-b606-4c08cdd80c2b
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2026-12-31T19:41:04Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2026-12-31T19:30:08Z', generation: 1, name: secrets-595bf5, resourceVersion: '265', uid: 9eeae99d-58a4-421b-a306-f998687ca22d}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2026-12-31T20:30:08Z', user: shop}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"6870f884-2ba8-4ac7-80d4-a20fc048aa86\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/f018ce44-f913-4239-826e-9fcedcaf4dad","epoch":"0-31a7c85f","run":"default/now","uid":"2997195d-6b82-4f27-8157-92a09b6a9a95","member":"eca422a73852363b","since":"2026-12-31T19:27:53+00:00","defragCount":0,"processStart":1798745249.03}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"eca422a73852363b","finishedAt":"2026-12-31T19:27:55+00:00","inUse":105775104,"seconds":2.1,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T19:27:39Z', generation: 1, name: etcd, namespace: default, resourceVersion: '344',
    uid: ee53f6b8-3578-4075-80eb-78c85cc727bf}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:17769']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 8a3f41495b8d917e
    compaction: {}
    conditions:
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-31T19:27:55Z'
    members:
    - {dbSize: 105730048, dbSizeInUse: 105721856, endpoint: 'http://127.0.0.1:17769', memberID: eca422a73852363b, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:17769']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 4%
    size: 100.8Mi
    sizes:
    - {dbSize: 105730048, hour: '2026-12-31T19:00:00Z', inUseHigh: 105721856, inUseLow: 659456, revision: 342}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-31T19:27:39Z', generation: 1, name: nightly, namespace: default, resourceVersion: '220',
    uid: 1fdfbc0d-2cf8-441c-8eca-c926a7505606}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-31T19:27:43Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2027-01-01T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2026-12-31T19:27:52Z', generation: 1, name: now, namespace: default, resourceVersion: '350',
    uid: 2997195d-6b82-4f27-8157-92a09b6a9a95}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2026-12-31T19:27:55Z'
    conditions:
    - {lastTransitionTime: '2026-12-31T19:27:55Z', message: '1 of 1 member defragmented, 536Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-31T19:27:55Z', message: '1 of 1 member defragmented, 536Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:27:55Z', message: '1 of 1 member defragmented, 536Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105730048, dbSizeBefore: 106278912, dbSizeInUseBefore: 105775104, finishedAt: '2026-12-31T19:27:55Z',
      memberID: eca422a73852363b, message: '492Ki reclaimable; rule.all; a defragmentation of 2.1s is expected (at an assumed
        50 MB/s); leadership stays: there is one voter; done in 2.1 s, now 100.8Mi', name: etcd-0, outcome: Defragmented,
      quotaBytes: 2147483648, reclaimedBytes: 548864, role: leader, startedAt: '2026-12-31T19:27:53Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 536Ki
    reclaimedBytes: 548864
    startedAt: '2026-12-31T19:27:53Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T19:27:39Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: 4eb01449-0253-40d6-8ed1-842aaffc0942}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: 8a3f41495b8d917e
    conditions:
    - {lastTransitionTime: '2026-12-31T19:27:46Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:27:46Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T19:27:46Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2026-12-31T19:27:49Z', message: 196 values at revision 225, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T19:27:49Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T19:27:46Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2026-12-31T19:27:49Z'
      compressed: []
      gateways: []
      policyRevision: 223
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 8a3f41495b8d917e
      completedAt: '2026-12-31T19:27:46Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 225
      forms:
      - {form: protobuf, values: 165}
      - {form: json, values: 31}
      lastRevision: 225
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
      startedAt: '2026-12-31T19:27:46Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T19:28:07Z', generation: 2, name: etcd, namespace: default, resourceVersion: '335',
    uid: ecadaf02-cbda-492c-b9cb-e31cb5a8e431}
  spec:
    endpoints: ['http://127.0.0.1:20490', 'http://127.0.0.1:17056', 'http://127.0.0.1:17535']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: 9dc233aae0badb91
    conditions:
    - {lastTransitionTime: '2026-12-31T19:28:10Z', message: '3 members answer. Member etcd-2 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:28:10Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T19:28:10Z', message: 'Member etcd-2 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T19:28:10Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T19:29:08Z', message: Early compaction is off. The rescue is on. Room on the disk is
        not checked., observedGeneration: 2, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 0s
      firstSeenAt: '2026-12-31T19:29:07Z'
      historyKeptSeconds: 32
      lastSeenAt: '2026-12-31T19:29:07Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 322, defragmented 3 members (87.7Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 3s
      firstSeenAt: '2026-12-31T19:29:15Z'
      lastSeenAt: '2026-12-31T19:29:18Z'
      type: NoSpace
    measuredAt: '2026-12-31T19:29:18Z'
    members:
    - {dbSize: 876544, dbSizeInUse: 876544, endpoint: 'http://127.0.0.1:17535', memberID: 8dd76a954c058edc, name: etcd-2,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 864256, dbSizeInUse: 839680, endpoint: 'http://127.0.0.1:20490', memberID: ad3091c6ab669caf, name: etcd-0,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 839680, dbSizeInUse: 839680, endpoint: 'http://127.0.0.1:17056', memberID: cf670b17382ed4b0, name: etcd-1,
      quota: 33554432, role: follower, version: 3.7.5}
    message: Member etcd-2 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:20490', 'http://127.0.0.1:17056', 'http://127.0.0.1:17535']
    observedGeneration: 2
    protected: 'True'
    quotaUsed: 2%
    size: 856Ki
    sizes:
    - {dbSize: 876544, hour: '2026-12-31T19:00:00Z', inUseHigh: 20066304, inUseLow: 864256, revision: 332}
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T19:29:27Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '302',
    uid: a744138f-70a8-4fef-91ee-1e72daf8c6d6}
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
    - {address: '127.0.0.1:29335', current: false, hash: '', version: v1.38.0-rc.0}
    clusterID: d421369161365963
    conditions:
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 'the policy is not loaded by API server 127.0.0.1:29335: with
        kubeadm, run `etcdmaint compression install` on its host. Without kubeadm, `etcdmaint compression migrate` prints
        what to set, and then rewrites the stored objects', observedGeneration: 1, reason: NotLoaded, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 'the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.37; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Behind a load balancer other replicas may differ', observedGeneration: 1, reason: MinCompatibilityTooLow, status: 'False',
      type: Published}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: nothing has been counted yet, observedGeneration: 1, reason: AuditPending,
      status: Unknown, type: Audited}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: nothing has been counted yet, observedGeneration: 1, reason: NotAudited,
      status: Unknown, type: Damaged}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 'the policy is not loaded by API server 127.0.0.1:29335: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Converged}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 'the policy is not loaded by API server 127.0.0.1:29335: with
        kubeadm, run `etcdmaint compression install` on its host', observedGeneration: 1, reason: NotLoaded, status: 'False',
      type: Migrated}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    migration:
      compressed: []
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: 'the policy is not loaded by API server 127.0.0.1:29335: with kubeadm, run `etcdmaint compression install`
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
  metadata: {creationTimestamp: '2026-12-31T19:29:27Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '428',
    uid: a744138f-70a8-4fef-91ee-1e72daf8c6d6}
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
    - {address: '127.0.0.1:29335', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: d421369161365963
    conditions:
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: configmaps are migrated, observedGeneration: 1, reason: ResourceMigrated,
      status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 256 values at revision 302, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: none of 256 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: configmaps are migrated, observedGeneration: 1, reason: ResourceMigrated,
      status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: d421369161365963
      completedAt: '2026-12-31T19:29:30Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 302
      forms:
      - {form: protobuf, values: 202}
      - {form: json, values: 54}
      lastRevision: 302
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
      startedAt: '2026-12-31T19:29:30Z'
      values: 256
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: configmaps are migrated
      migrated: [configmaps]
      migratedRevision: 427
      minSizes: {configmaps: 1024}
      pending: [widgets.example.com]
      phase: Migrating
      progress: 1/2
      reason: ResourceMigrated
      revision: 347
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T19:29:27Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '433',
    uid: a744138f-70a8-4fef-91ee-1e72daf8c6d6}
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
    - {address: '127.0.0.1:29335', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: d421369161365963
    conditions:
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: waiting for etcd to be compacted to revision 429, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 261 values at revision 430, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: none of 261 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: waiting for etcd to be compacted to revision 429, observedGeneration: 1,
      reason: WaitingForCompaction, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    - {lastTransitionTime: '2026-12-31T19:29:48Z', message: etcd has room to store everything uncompressed, observedGeneration: 1,
      reason: Fits, status: 'True', type: Reversible}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: d421369161365963
      completedAt: '2026-12-31T19:29:48Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 430
      forms:
      - {form: protobuf, values: 187}
      - {form: deflate, values: 40}
      - {form: json, values: 34}
      lastRevision: 430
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
      startedAt: '2026-12-31T19:29:48Z'
      values: 261
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for etcd to be compacted to revision 429
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 429
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Compacting
      progress: 2/2
      reason: WaitingForCompaction
      revision: 347
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T19:29:27Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '459',
    uid: a744138f-70a8-4fef-91ee-1e72daf8c6d6}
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
    - {address: '127.0.0.1:29335', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: d421369161365963
    conditions:
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: waiting for EtcdDefrag compression-3c97db1656, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 261 values at revision 430, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: none of 261 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: waiting for EtcdDefrag compression-3c97db1656, observedGeneration: 1,
      reason: Defragmenting, status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: etcd has room for the current objects under this policy, observedGeneration: 1,
      reason: Fits, status: 'True', type: Fits}
    - {lastTransitionTime: '2026-12-31T19:29:48Z', message: etcd has room to store everything uncompressed, observedGeneration: 1,
      reason: Fits, status: 'True', type: Reversible}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: d421369161365963
      completedAt: '2026-12-31T19:29:48Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 430
      forms:
      - {form: protobuf, values: 187}
      - {form: deflate, values: 40}
      - {form: json, values: 34}
      lastRevision: 430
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
      startedAt: '2026-12-31T19:29:48Z'
      values: 261
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: waiting for EtcdDefrag compression-3c97db1656
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 429
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Defragmenting
      progress: 2/2
      reason: Defragmenting
      revision: 347
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T19:29:27Z', generation: 1, name: kube-etcd, namespace: kube-system, resourceVersion: '497',
    uid: a744138f-70a8-4fef-91ee-1e72daf8c6d6}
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
    - {address: '127.0.0.1:29335', current: true, hash: 'sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e',
      version: v1.38.0-rc.0}
    clusterID: d421369161365963
    conditions:
    - {lastTransitionTime: '2026-12-31T19:29:58Z', message: 'the policy has 1 entry. every API server has loaded the policy.
        ConfigMap kube-etcd-storage-compression has the file; the API server that answered is v1.38.0-rc.0, minimum compatibility
        version 1.38, and behind a load balancer other replicas may differ. configmaps, widgets.example.com are migrated,
        and etcd is defragmented.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 1, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: 261 values at revision 430, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T19:29:30Z', message: none of 261 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T19:29:41Z', message: every API server has loaded the policy, observedGeneration: 1,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T19:29:58Z', message: 'configmaps, widgets.example.com are migrated, and etcd is defragmented',
      observedGeneration: 1, reason: Complete, status: 'True', type: Migrated}
    - {lastTransitionTime: '2026-12-31T19:29:48Z', message: etcd has room to store everything uncompressed, observedGeneration: 1,
      reason: Fits, status: 'True', type: Reversible}
    configMap: kube-etcd-storage-compression
    hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
    lastAudit:
      clusterID: d421369161365963
      completedAt: '2026-12-31T19:29:48Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 430
      forms:
      - {form: protobuf, values: 187}
      - {form: deflate, values: 40}
      - {form: json, values: 34}
      lastRevision: 430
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
      startedAt: '2026-12-31T19:29:48Z'
      values: 261
    migration:
      compressed: [configmaps, widgets.example.com]
      deferred: []
      hash: sha256:14f706829caf392e76ccbe4a84c0ba1c797094d5c716ab2349fbd5e374fdb49e
      incomplete: []
      message: configmaps, widgets.example.com are migrated, and etcd is defragmented
      migrated: [configmaps, widgets.example.com]
      migratedRevision: 429
      minSizes: {configmaps: 1024, widgets.example.com: 1024}
      pending: []
      phase: Complete
      progress: 2/2
      reason: Complete
      revision: 347
      selected: {'*.example.com': true, configmaps: true}
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T19:30:07Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '984',
    uid: 009e6430-4972-436c-8944-1c63007e2864}
  spec:
    endpoints: ['http://127.0.0.1:22479']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: 4325c4e9be55efe4
    conditions:
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T19:31:04Z', message: An EtcdBrake denies new secrets in namespace shop by user shop.
        An EtcdBrake denies new reports.example.com in namespace scanner with field manager scanner. Early compaction is on.
        The rescue is on. Room on the disk is not checked., observedGeneration: 1, reason: Braked, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-31T19:31:04Z'
    members:
    - {dbSize: 26046464, dbSizeInUse: 24629248, endpoint: 'http://127.0.0.1:22479', memberID: 8327f67f46c8b254, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:22479']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 77%
    size: 24.8Mi
    sizes:
    - {dbSize: 26046464, hour: '2026-12-31T19:00:00Z', inUseHigh: 24629248, inUseLow: 856064, revision: 983}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T19:30:07Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '996',
    uid: 009e6430-4972-436c-8944-1c63007e2864}
  spec:
    endpoints: ['http://127.0.0.1:22479']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: 4325c4e9be55efe4
    conditions:
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T19:30:10Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T19:31:04Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-31T19:31:15Z'
    members:
    - {dbSize: 26046464, dbSizeInUse: 24510464, endpoint: 'http://127.0.0.1:22479', memberID: 8327f67f46c8b254, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:22479']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 77%
    size: 24.8Mi
    sizes:
    - {dbSize: 26046464, hour: '2026-12-31T19:00:00Z', inUseHigh: 24629248, inUseLow: 856064, revision: 995}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2026-12-31T19:31:23Z', generation: 1, name: etcd, namespace: default, resourceVersion: '228',
    uid: 74f18c35-5cc5-4edd-a253-09669acfd68e}
  spec:
    endpoints: ['http://127.0.0.1:17204']
  status:
    clusterID: 4d7a3a8a029241cd
    conditions:
    - {lastTransitionTime: '2026-12-31T19:32:20Z', message: '2 members answer. Member etcd-1 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:32:20Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2026-12-31T19:32:20Z', message: 'Member etcd-1 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2026-12-31T19:31:50Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2026-12-31T19:32:20Z', message: 'No member of this cluster is at http://127.0.0.1:17204. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2026-12-31T19:32:20Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:26824', memberID: 728ec8b8b1b96fe8, name: etcd-1, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:17543', memberID: c852a19811919e1f, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    message: 'ChecksPassed=False (VotersFailed): Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection for details.
      Also EndpointsOutdated=True (NoMemberThere).'
    observedEndpoints: ['http://127.0.0.1:17204']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2026-12-31T19:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2026-12-31T19:32:59Z', generation: 1, name: often, namespace: default, resourceVersion: '270',
    uid: 0104f561-4471-496a-99a0-dff6df7e4681}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2026-12-31T19:33:02Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:33:02Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2026-12-31T19:33:04Z', message: often-29979094 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2026-12-31T19:34:12Z', name: often-29979094, phase: Complete, reason: Complete,
      reclaimed: 44Ki}
    lastScheduleTime: '2026-12-31T19:34:00Z'
    lastSuccessfulTime: '2026-12-31T19:34:12Z'
    members:
    - {defragmentedAt: '2026-12-31T19:34:01Z', memberID: 97b8d5de7bff635e}
    - {defragmentedAt: '2026-12-31T19:33:03Z', memberID: baed17dcf78974c1}
    - {defragmentedAt: '2026-12-31T19:34:01Z', memberID: e7decd1a9b331b2c}
    nextScheduleTime: '2026-12-31T19:35:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1040384, memberID: baed17dcf78974c1, retryAt: '2026-12-31T20:33:18Z', skippedAt: '2026-12-31T19:34:12Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-31T19:36:34Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '235'
    uid: 142bbf90-d95d-4034-a100-0d0e37e7e75d
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    clusterKind: EtcdConnection
    completedAt: '2026-12-31T19:36:50Z'
    conditions:
    - {lastTransitionTime: '2026-12-31T19:36:50Z', message: '1 of 1 member defragmented, 436Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-31T19:36:50Z', message: '1 of 1 member defragmented, 436Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:36:50Z', message: '1 of 1 member defragmented, 436Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 749568, dbSizeBefore: 1196032, dbSizeInUseBefore: 802816, finishedAt: '2026-12-31T19:36:49Z', memberID: edce752e89f1cafe,
      message: '384Ki reclaimable; rule.all; a defragmentation of 20ms is expected (at an assumed 50 MB/s); leadership stays:
        there is one voter; done in 0.1 s, now 732Ki', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 446464,
      role: leader, startedAt: '2026-12-31T19:36:49Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 436Ki
    reclaimedBytes: 446464
    startedAt: '2026-12-31T19:36:49Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2026-12-31T19:37:28Z', generation: 2, name: kube-etcd, namespace: kube-system, resourceVersion: '290',
    uid: 30b51d88-4dd9-45e3-a35f-9ce007f302a2}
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
    - {address: '127.0.0.1:19028', current: true, hash: 'sha256:156ac27e939c48a5dde5df4a8a6c425ff17da22104cd35790e0924742b82cd12',
      version: v1.38.0-rc.0}
    clusterID: c8d7944c1dd950cb
    conditions:
    - {lastTransitionTime: '2026-12-31T19:37:53Z', message: 'to migrate: configmaps', observedGeneration: 2, reason: Planned,
      status: 'False', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:37:53Z', message: the policy has 1 entry, observedGeneration: 2, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2026-12-31T19:38:22Z', message: 'ConfigMap kube-etcd-storage-compression has the file; the API
        server that answered is v1.38.0-rc.0, minimum compatibility version 1.38, and behind a load balancer other replicas
        may differ', observedGeneration: 2, reason: Published, status: 'True', type: Published}
    - {lastTransitionTime: '2026-12-31T19:37:54Z', message: 212 values at revision 253, observedGeneration: 2, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2026-12-31T19:37:54Z', message: none of 212 values is damaged; encrypted values were not decrypted,
      observedGeneration: 2, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2026-12-31T19:38:57Z', message: every API server has loaded the policy, observedGeneration: 2,
      reason: Converged, status: 'True', type: Converged}
    - {lastTransitionTime: '2026-12-31T19:37:53Z', message: 'to migrate: configmaps', observedGeneration: 2, reason: Planned,
      status: 'False', type: Migrated}
    - {lastTransitionTime: '2026-12-31T19:38:27Z', message: etcd has room for the current objects under this policy, observedGeneration: 2,
      reason: Fits, status: 'True', type: Fits}
    configMap: kube-etcd-storage-compression
    hash: sha256:156ac27e939c48a5dde5df4a8a6c425ff17da22104cd35790e0924742b82cd12
    lastAudit:
      clusterID: c8d7944c1dd950cb
      completedAt: '2026-12-31T19:37:54Z'
      consistent: true
      damaged: 0
      encryption:
      - {keyName: one, provider: aescbc, values: 2}
      firstRevision: 253
      forms:
      - {form: protobuf, values: 179}
      - {form: json, values: 31}
      - {form: encrypted, values: 2}
      lastRevision: 253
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
      startedAt: '2026-12-31T19:37:53Z'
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
      revision: 289
      selected: {pods: true}
      unverified: [configmaps]
    observedGeneration: 2
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2026-12-31T19:39:21Z', generation: 1, name: now, namespace: default, resourceVersion: '225',
    uid: 1c38bdcd-e4ee-4d75-a72e-302fedf06b2e}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    dryRun: true
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2026-12-31T19:39:29Z'
    conditions:
    - {lastTransitionTime: '2026-12-31T19:39:29Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2026-12-31T19:39:29Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2026-12-31T19:39:29Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 0
    dryRun: true
    members:
    - {dbSizeBefore: 1355776, dbSizeInUseBefore: 786432, memberID: a1f4e522a98b70d1, message: 556Ki reclaimable; rule.all;
        a defragmentation of 20ms is expected (at an assumed 50 MB/s), name: etcd-0, outcome: Skipped, quotaBytes: 2147483648,
      reason: WouldDefragment, role: leader}
    observedGeneration: 1
    phase: Complete
    plan: would defragment 1 of 1 member, to reclaim about 556Ki
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2026-12-31T19:39:29Z'
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2026-12-31T19:27:52Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '341'
    uid: 2997195d-6b82-4f27-8157-92a09b6a9a95
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2026-12-31T19:27:53Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2026-12-31T19:27:53Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106278912, dbSizeInUseBefore: 105775104, memberID: eca422a73852363b, message: '492Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2026-12-31T19:27:53Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2026-12-31T19:27:53Z'
restarts: {confirmed: '{"v":1,"turns":[{"member":"6f4e6fcdcd66c227","finishedAt":"2026-12-31T19:32:49+00:00","inUse":5070848,"seconds":12.1,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"16c961e8f1ace43f","finishedAt":"2026-12-31T19:32:26+00:00","inUse":5066752,"seconds":0.1,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"16c961e8f1ace43f","finishedAt":"2026-12-31T19:32:31+00:00","inUse":5091328,"seconds":0.1,"restarted":true,"budget":3600.0,"repeated":true}]}'}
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
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3a744c5cd6839c0a32c41e4ff4d77535f97c15a85b3f9f7603d657976deb296024816a304e92cce336b264355c2d5013cb8e1ae27febed035d6db3494f88e146cdb9e4bf618c3213a12d0ed4003fe467951c56ebe7691144419226a87ddd16d681a9f587578f0b110dc8dbc538b9666c45039d317962f1e23389b106c100dd2d81e1c53f584d0b238ffe72349a4345f4f7,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3a6aeb92b045afa7d1fa33fe9233e880af3cd1c54eee15d67f1988885f2715b923a121701dbfe6c90b514730403fc959a375cd89fca1505a3bdca285a8be1e300cf5e84acf3487ebaa8b7140803a174f1694f34b090239a365a4ececd95182281533f4efa138b429b214e19321f18466802ab42a094382219ebd3b331b83135047b3b3735bd1241d00deb16f27aebf1db0f991,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3ae3d14289ca3bb64e28046b9f94c5a0def825d9d841db4e002f129d5261ae160f80277f62275e2f5f0839a15b1913733e89d96d480bd858e35c93df69e371f334b2f4a8b5b2a607677fb9067c14ee626da7cd889f8ddad678f684b8a3e2f2a0912f7e6060fcbe8379d1cfaf2aadbe06b2cb0da537cbece48fb3d2e540e2400c146e821b483a1f23fde930ca3dbb8cd99b7636d1ea2427fa11b73bdee2b964}
