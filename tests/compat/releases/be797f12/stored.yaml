applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:18666"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-09T02:29:32Z'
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
        time: '2027-01-09T02:29:32Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '251'
      uid: 35518e75-cf1a-4ce7-9a1e-3cb1cb7a7c49
    spec:
      endpoints: ['https://cp.example:18666']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","trial":true,"replaced":{"dryRun":null},"on_request":true}'}
      creationTimestamp: '2027-01-09T02:29:32Z'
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
        time: '2027-01-09T02:29:32Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '250'
      uid: 2db47145-7bb0-471e-ad85-b77e0e11bfcd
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:18666"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-09T02:29:32Z'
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
        time: '2027-01-09T02:29:55Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '274'
      uid: 35518e75-cf1a-4ce7-9a1e-3cb1cb7a7c49
    spec:
      endpoints: ['https://cp.example:18666']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","trial":true,"replaced":{"suspend":null},"on_request":true}'}
      creationTimestamp: '2027-01-09T02:29:32Z'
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
        time: '2027-01-09T02:29:55Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '273'
      uid: 2db47145-7bb0-471e-ad85-b77e0e11bfcd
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaBackendBytes":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:18666"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-09T02:29:32Z'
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
        time: '2027-01-09T02:29:44Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '261'
      uid: 35518e75-cf1a-4ce7-9a1e-3cb1cb7a7c49
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:18666']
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
      creationTimestamp: '2027-01-09T02:29:32Z'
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
        time: '2027-01-09T02:29:44Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '260'
      uid: 2db47145-7bb0-471e-ad85-b77e0e11bfcd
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
    creationTimestamp: '2027-01-09T02:25:54Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-09022554
    resourceVersion: '983'
    uid: 3c1fb75b-c603-4e62-a1b2-dac7a351f03d
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2027-01-09T02:35:54Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2027-01-09T02:25:01Z', generation: 1, name: secrets-595bf5, resourceVersion: '265', uid: 57b19aad-3f88-49ed-b4cf-c493dc811cd9}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2027-01-09T03:25:01Z', user: shop}
holds:
  '3.5':
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
  '3.7':
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"be13c93b-98b6-4cea-8b71-446e3ab823c5\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/d44bb3a3-4105-46fd-acb9-899219ada565","epoch":"0-cddefb26","run":"default/now","uid":"346fc4f7-ea8c-4a30-8f76-74e029f6eeb6","member":"f330ef760ebcf619","since":"2027-01-09T02:23:39+00:00","defragCount":0,"processStart":1799461402.37}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"f330ef760ebcf619","finishedAt":"2027-01-09T02:23:41+00:00","inUse":105791488,"seconds":2.1,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:23:29Z', generation: 1, name: etcd, namespace: default, resourceVersion: '221',
    uid: 7b55ffb8-b9b1-4fa2-a38c-2a393e802d10}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:23939']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 12eb8c56169b09c8
    compaction: {}
    conditions:
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.
        Quota protection would be limited, because the sizes of etcd''s volume and memory are not known: set spec.volumeSize
        and spec.memorySize of the EtcdConnection.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: 'No check failed. Room on the disk is not checked: set spec.volumeSize
        of the EtcdConnection.', observedGeneration: 1, reason: ChecksPassed, status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    fingerprint:
      clusterID: 12eb8c56169b09c8
      endpoints: ['http://127.0.0.1:23939']
      kubeSystemDigest: 5fb473d213bbda18a2af4bda2d6a4d1ae2bd54bf4fb0e4de8e4eb05be7093f5b
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:22812'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: f330ef760ebcf619, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:23:31Z'
    members:
    - {dbSize: 811008, dbSizeInUse: 630784, endpoint: 'http://127.0.0.1:23939', memberID: f330ef760ebcf619, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:23939']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 792Ki
    sizes:
    - {dbSize: 811008, hour: '2027-01-09T02:00:00Z', inUseHigh: 630784, inUseLow: 630784, revision: 220}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-09T02:23:29Z', generation: 1, name: nightly, namespace: default, resourceVersion: '220',
    uid: d35356e6-7f5a-43e0-be40-b01d2c4137ec}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: 'No run is due. The next is made at 2027-01-09 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: 'No run is due. The next is made at 2027-01-09 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-09T02:23:31Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    dryRun: false
    members: []
    nextScheduleTime: '2027-01-09T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-09T02:23:38Z', generation: 1, name: now, namespace: default, resourceVersion: '348',
    uid: 346fc4f7-ea8c-4a30-8f76-74e029f6eeb6}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    blocked: 2.1s
    blockedSeconds: 2.056
    completedAt: '2027-01-09T02:23:41Z'
    conditions:
    - {lastTransitionTime: '2027-01-09T02:23:41Z', message: '1 of 1 member defragmented, 608Ki reclaimed. Every client had
        to wait: etcd-0 did not answer for 2.1s', observedGeneration: 1, reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-09T02:23:41Z', message: '1 of 1 member defragmented, 608Ki reclaimed. Every client had
        to wait: etcd-0 did not answer for 2.1s', observedGeneration: 1, reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:23:41Z', message: '1 of 1 member defragmented, 608Ki reclaimed. Every client had
        to wait: etcd-0 did not answer for 2.1s', observedGeneration: 1, reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {blockedSeconds: 2.056, dbSizeAfter: 105758720, dbSizeBefore: 106381312, dbSizeInUseBefore: 105791488, finishedAt: '2027-01-09T02:23:41Z',
      memberID: f330ef760ebcf619, message: '576Ki reclaimable; rule.all; leadership stays: there is one voter; done in 2.1
        s, now 100.9Mi', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 622592, role: leader,
      startedAt: '2027-01-09T02:23:39Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 608Ki
    reclaimedBytes: 622592
    startedAt: '2027-01-09T02:23:39Z'
    summary: defragmented 1 of 1 member
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2027-01-09T02:23:29Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: 8ac92250-c173-4e90-b7a1-6278938b9a70}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: 12eb8c56169b09c8
    conditions:
    - {lastTransitionTime: '2027-01-09T02:23:34Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:23:34Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2027-01-09T02:23:34Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2027-01-09T02:23:37Z', message: 196 values at revision 224, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2027-01-09T02:23:37Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2027-01-09T02:23:34Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2027-01-09T02:23:37Z'
      compressed: []
      gateways: []
      policyRevision: 222
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 12eb8c56169b09c8
      completedAt: '2027-01-09T02:23:34Z'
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
      startedAt: '2027-01-09T02:23:34Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:23:47Z', generation: 2, name: etcd, namespace: default, resourceVersion: '321',
    uid: a42fb997-5296-4481-b0e0-61a424ddcb5b}
  spec:
    endpoints: ['http://127.0.0.1:28456', 'http://127.0.0.1:28989', 'http://127.0.0.1:24053']
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: false, rescue: true}
    volumeSize: 1Ti
  status:
    clusterID: ca260094dacd6c65
    conditions:
    - {lastTransitionTime: '2027-01-09T02:23:49Z', message: '3 members answer. Member etcd-2 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:23:49Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:23:49Z', message: 'Member etcd-2 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:24:53Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:23:49Z', message: 'Rescued: dropped history up to revision 310, defragmented 3 members
        (91.9Mi reclaimed), disarmed NOSPACE.', observedGeneration: 2, reason: Rescued, status: 'True', type: Protected}
    fingerprint:
      clusterID: ca260094dacd6c65
      endpoints: ['http://127.0.0.1:28456', 'http://127.0.0.1:28989', 'http://127.0.0.1:24053']
      kubeSystemDigest: e4f0c46b4629c73e071e664be4793f684831eb6544b44c7bafc9f45091a6963b
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:31751'}
      - {name: etcd-1, url: 'http://127.0.0.1:15652'}
      - {name: etcd-2, url: 'http://127.0.0.1:23921'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-1, memberID: 6efec1decee325a3, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    - {member: etcd-2, memberID: 7a93f9656667a769, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    - {member: etcd-0, memberID: 7f79ec3015c99994, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 0s
      firstSeenAt: '2027-01-09T02:24:50Z'
      historyKeptSeconds: 49
      lastSeenAt: '2027-01-09T02:24:50Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 310, defragmented 3 members (91.9Mi reclaimed), disarmed NOSPACE.'
      blockedSeconds: 0.052
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 2s
      firstSeenAt: '2027-01-09T02:24:51Z'
      lastSeenAt: '2027-01-09T02:24:53Z'
      type: NoSpace
    measuredAt: '2027-01-09T02:24:53Z'
    members:
    - {dbSize: 860160, dbSizeInUse: 860160, endpoint: 'http://127.0.0.1:28989', memberID: 6efec1decee325a3, name: etcd-1,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 872448, dbSizeInUse: 872448, endpoint: 'http://127.0.0.1:24053', memberID: 7a93f9656667a769, name: etcd-2,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 872448, dbSizeInUse: 872448, endpoint: 'http://127.0.0.1:28456', memberID: 7f79ec3015c99994, name: etcd-0,
      quota: 33554432, role: follower, version: 3.7.5}
    message: Member etcd-2 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:28456', 'http://127.0.0.1:28989', 'http://127.0.0.1:24053']
    observedGeneration: 2
    protected: 'True'
    quotaUsed: 2%
    size: 852Ki
    sizes:
    - {dbSize: 872448, hour: '2027-01-09T02:00:00Z', inUseHigh: 23724032, inUseLow: 872448, revision: 318}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:25:00Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '986',
    uid: b6f17055-8a90-4559-916b-7d173029afcd}
  spec:
    endpoints: ['http://127.0.0.1:16704']
    kubernetesStorage: {prefix: /registry}
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, rescue: true}
    volumeSize: 1Ti
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: 122ff755f9ff2bed
    conditions:
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:25:54Z', message: An EtcdBrake denies new secrets in namespace shop by user shop.
        An EtcdBrake denies new reports.example.com in namespace scanner with field manager scanner. Early compaction is on.
        The rescue is on., observedGeneration: 1, reason: Braked, status: 'True', type: Protected}
    fingerprint:
      clusterID: 122ff755f9ff2bed
      endpoints: ['http://127.0.0.1:16704']
      kubeSystemDigest: 8358bb545dde1d2cf7fc833e15a88fb3c251d851cd687a4d9e0a2e2a22fca157
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:30752'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 3968f43cb2779980, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    measuredAt: '2027-01-09T02:25:54Z'
    members:
    - {dbSize: 26255360, dbSizeInUse: 24621056, endpoint: 'http://127.0.0.1:16704', memberID: 3968f43cb2779980, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:16704']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 78%
    size: 25.0Mi
    sizes:
    - {dbSize: 26255360, hour: '2027-01-09T02:00:00Z', inUseHigh: 24621056, inUseLow: 884736, revision: 985}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:25:00Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '997',
    uid: b6f17055-8a90-4559-916b-7d173029afcd}
  spec:
    endpoints: ['http://127.0.0.1:16704']
    kubernetesStorage: {prefix: /registry}
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, rescue: true}
    volumeSize: 1Ti
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: 122ff755f9ff2bed
    conditions:
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:25:02Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:25:54Z', message: Early compaction is on. The rescue is on., observedGeneration: 1,
      reason: Protected, status: 'True', type: Protected}
    fingerprint:
      clusterID: 122ff755f9ff2bed
      endpoints: ['http://127.0.0.1:16704']
      kubeSystemDigest: 8358bb545dde1d2cf7fc833e15a88fb3c251d851cd687a4d9e0a2e2a22fca157
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:30752'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 3968f43cb2779980, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    measuredAt: '2027-01-09T02:26:06Z'
    members:
    - {dbSize: 26255360, dbSizeInUse: 24616960, endpoint: 'http://127.0.0.1:16704', memberID: 3968f43cb2779980, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:16704']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 78%
    size: 25.0Mi
    sizes:
    - {dbSize: 26255360, hour: '2027-01-09T02:00:00Z', inUseHigh: 24621056, inUseLow: 884736, revision: 995}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:26:14Z', generation: 1, name: etcd, namespace: default, resourceVersion: '228',
    uid: 5f64ce28-4e0a-4518-a591-3d3b006f590c}
  spec:
    endpoints: ['http://127.0.0.1:26088']
  status:
    absences:
    - {duration: 30s, losses: 1, lostAt: '2027-01-09T02:26:37Z', member: etcd-0, memberID: ce77b9bd24aacb61, reason: MemberUnreachable,
      removedAt: '2027-01-09T02:27:07Z'}
    clusterID: 3931d55de2baf77b
    conditions:
    - {lastTransitionTime: '2027-01-09T02:27:07Z', message: '2 members answer. Member etcd-2 leads, and no alarm is armed.
        Quota protection would be limited, because the sizes of etcd''s volume and memory are not known: set spec.volumeSize
        and spec.memorySize of the EtcdConnection.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:27:07Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:27:07Z', message: 'Member etcd-2 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:26:37Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details. Room on the disk is not checked: set spec.volumeSize of the EtcdConnection.', observedGeneration: 1,
      reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:27:07Z', message: 'No member of this cluster is at http://127.0.0.1:26088. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    fingerprint:
      clusterID: 3931d55de2baf77b
      endpoints: ['http://127.0.0.1:26088']
      peers:
      - {name: etcd-1, url: 'http://127.0.0.1:16806'}
      - {name: etcd-2, url: 'http://127.0.0.1:24072'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-1, memberID: 1ca8952323031ea1, memory: unknown, volume: unknown}
    - {member: etcd-2, memberID: 445e56828b1ea952, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:27:07Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:30587', memberID: 1ca8952323031ea1, name: etcd-1, quota: 2147483648,
      role: follower, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:26879', memberID: 445e56828b1ea952, name: etcd-2, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: 'ChecksPassed=False (VotersFailed): Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection for details.
      Room on the disk is not checked: set spec.volumeSize of the EtcdConnection. Also EndpointsOutdated=True (NoMemberThere).'
    observedEndpoints: ['http://127.0.0.1:26088']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-09T02:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-09T02:27:46Z', generation: 1, name: often, namespace: default, resourceVersion: '272',
    uid: fd077ccf-db4b-4fba-834b-cb7bde06d77c}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-09T02:27:49Z', message: 'No run is due. The next is made at 2027-01-09 02:30:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:27:49Z', message: 'No run is due. The next is made at 2027-01-09 02:30:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-09T02:28:01Z', message: often-29991029 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    dryRun: false
    lastRun: {cause: Schedule, completedAt: '2027-01-09T02:29:12Z', name: often-29991029, phase: Complete, reason: Complete,
      reclaimed: 48Ki}
    lastScheduleTime: '2027-01-09T02:29:00Z'
    lastSuccessfulTime: '2027-01-09T02:29:12Z'
    members:
    - {defragmentedAt: '2027-01-09T02:28:01Z', memberID: a0ecbd28afe367df}
    - {defragmentedAt: '2027-01-09T02:29:01Z', memberID: b0a45238e748e064}
    - {defragmentedAt: '2027-01-09T02:29:01Z', memberID: dd58e01f4944cad3}
    nextScheduleTime: '2027-01-09T02:30:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1028096, memberID: a0ecbd28afe367df, retryAt: '2027-01-09T03:28:15Z', skippedAt: '2027-01-09T02:29:12Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-09T02:30:13Z', generation: 1, name: now, namespace: default, resourceVersion: '235',
    uid: 496c5452-6280-4a62-acdf-e049face6d55}
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    blocked: 70ms
    blockedSeconds: 0.071
    clusterKind: EtcdConnection
    completedAt: '2027-01-09T02:30:19Z'
    conditions:
    - {lastTransitionTime: '2027-01-09T02:30:19Z', message: '1 of 1 member defragmented, 508Ki reclaimed. Every client had
        to wait: etcd-0 did not answer for 70ms', observedGeneration: 1, reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-09T02:30:19Z', message: '1 of 1 member defragmented, 508Ki reclaimed. Every client had
        to wait: etcd-0 did not answer for 70ms', observedGeneration: 1, reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:30:19Z', message: '1 of 1 member defragmented, 508Ki reclaimed. Every client had
        to wait: etcd-0 did not answer for 70ms', observedGeneration: 1, reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {blockedSeconds: 0.071, dbSizeAfter: 794624, dbSizeBefore: 1314816, dbSizeInUseBefore: 860160, finishedAt: '2027-01-09T02:30:19Z',
      memberID: d59c526614b4a24c, message: '444Ki reclaimable; rule.all; leadership stays: there is one voter; done in 0.1
        s, now 776Ki', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 520192, role: leader,
      startedAt: '2027-01-09T02:30:19Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 508Ki
    reclaimedBytes: 520192
    startedAt: '2027-01-09T02:30:18Z'
    summary: defragmented 1 of 1 member
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-09T02:30:33Z', generation: 1, name: now, namespace: default, resourceVersion: '224',
    uid: 66e810fe-6416-410a-920d-7c70626867ae}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    dryRun: true
    leaderTransfer: Always
    rule: {all: true}
  status:
    blocked: 0s
    blockedSeconds: 0
    completedAt: '2027-01-09T02:30:36Z'
    conditions:
    - {lastTransitionTime: '2027-01-09T02:30:36Z', message: 'dry run: 1 of 1 member would be defragmented. Every client stops
        during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1, reason: Complete,
      status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-09T02:30:36Z', message: 'dry run: 1 of 1 member would be defragmented. Every client stops
        during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1, reason: Complete,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:30:36Z', message: 'dry run: 1 of 1 member would be defragmented. Every client stops
        during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1, reason: Complete,
      status: 'True', type: Complete}
    defragmented: 0
    dryRun: true
    members:
    - {dbSizeBefore: 1335296, dbSizeInUseBefore: 1032192, memberID: 017a8a5b7a186bf1, message: 296Ki reclaimable; rule.all;
        a defragmentation of 20ms is expected (at an assumed 50 MB/s), name: etcd-0, outcome: Skipped, quotaBytes: 2147483648,
      reason: WouldDefragment, role: leader}
    observedGeneration: 1
    phase: Complete
    plan: would defragment 1 of 1 member, to reclaim about 296Ki
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-09T02:30:36Z'
    summary: 'dry run: would defragment 1 of 1 member, to reclaim about 296Ki'
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:30:51Z', generation: 1, name: etcd, namespace: default, resourceVersion: '237',
    uid: 5deca37d-e68f-4239-9141-9f69ae35eb35}
  spec:
    endpoints: ['http://127.0.0.1:18943']
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: f1b1f4189d3b7371
    conditions:
    - {lastTransitionTime: '2027-01-09T02:31:47Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:30:54Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:31:47Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:31:04Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:31:20Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi (stated) with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run
        `etcdmaint rescue`. If that size is wrong, also correct spec.volumeSize of the EtcdConnection (--volume-size of a
        command).', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    fingerprint:
      clusterID: f1b1f4189d3b7371
      endpoints: ['http://127.0.0.1:18943']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:18326'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 7cb61f7a29e11556, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 768Mi,
      volumeBytes: 805306368, volumeSource: Stated}
    incidents:
    - action: 'Rescued: dropped history up to revision 3256, defragmented 1 member (129.4Mi reclaimed), disarmed NOSPACE.'
      blockedSeconds: 0.196
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-09T02:31:02Z'
      lastSeenAt: '2027-01-09T02:31:04Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 10s
      firstSeenAt: '2027-01-09T02:31:08Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-09T02:31:18Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi (stated) with its write-ahead
        log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. If that size is wrong,
        also correct spec.volumeSize of the EtcdConnection (--volume-size of a command).'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-09T02:31:23Z'
      lastSeenAt: '2027-01-09T02:31:24Z'
      type: NoSpace
    measuredAt: '2027-01-09T02:31:47Z'
    members:
    - {dbSize: 133902336, dbSizeInUse: 114536448, endpoint: 'http://127.0.0.1:18943', memberID: 7cb61f7a29e11556, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      (stated) with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.
      If that size is wrong, also correct spec.volumeSize of the EtcdConnection (--volume-size of a command). Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:18943']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 99%
    size: 127.7Mi
    sizes:
    - {dbSize: 133902336, hour: '2027-01-09T02:00:00Z', inUseHigh: 114536448, inUseLow: 86016, revision: 3887}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:30:51Z', generation: 2, name: etcd, namespace: default, resourceVersion: '291',
    uid: 5deca37d-e68f-4239-9141-9f69ae35eb35}
  spec:
    endpoints: ['http://127.0.0.1:18943']
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 1Ti
  status:
    clusterID: f1b1f4189d3b7371
    conditions:
    - {lastTransitionTime: '2027-01-09T02:31:47Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 2,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:30:54Z', message: 1 member answers., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:31:47Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 2,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:31:04Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 2, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:36:35Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 2, reason: ProtectionHolds, status: 'False', type: Protected}
    fingerprint:
      clusterID: f1b1f4189d3b7371
      endpoints: ['http://127.0.0.1:18943']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:18326'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 7cb61f7a29e11556, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    incidents:
    - action: 'Rescued: dropped history up to revision 3256, defragmented 1 member (129.4Mi reclaimed), disarmed NOSPACE.'
      blockedSeconds: 0.196
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-09T02:31:02Z'
      lastSeenAt: '2027-01-09T02:31:04Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 10s
      firstSeenAt: '2027-01-09T02:31:08Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-09T02:31:18Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi (stated) with its write-ahead
        log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. If that size is wrong,
        also correct spec.volumeSize of the EtcdConnection (--volume-size of a command).'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-09T02:31:23Z'
      lastSeenAt: '2027-01-09T02:31:24Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi (stated) with its write-ahead
        log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. If that size is wrong,
        also correct spec.volumeSize of the EtcdConnection (--volume-size of a command).'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 4m5s
      firstSeenAt: '2027-01-09T02:31:53Z'
      lastSeenAt: '2027-01-09T02:35:58Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-09T02:36:34Z'
      lastSeenAt: '2027-01-09T02:36:35Z'
      type: NoSpace
    measuredAt: '2027-01-09T02:36:35Z'
    members:
    - {dbSize: 133902336, dbSizeInUse: 112521216, endpoint: 'http://127.0.0.1:18943', memberID: 7cb61f7a29e11556, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:18943']
    observedGeneration: 2
    protected: 'False'
    quotaUsed: 99%
    size: 127.7Mi
    sizes:
    - {dbSize: 133902336, hour: '2027-01-09T02:00:00Z', inUseHigh: 114536448, inUseLow: 86016, revision: 3887}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-09T02:31:49Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '260'
    uid: ea019293-05f5-4187-a845-abd80c1166a0
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-09T02:34:10Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-09T02:34:10Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
    summary: ProtectionHolds
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:36:48Z', generation: 1, name: etcd, namespace: default, resourceVersion: '240',
    uid: 99c2cd71-d33f-42f6-8725-29bbb18807a4}
  spec:
    endpoints: ['http://127.0.0.1:32386']
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: dafebb2aedf1e190
    conditions:
    - {lastTransitionTime: '2027-01-09T02:38:02Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:36:51Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:38:02Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:38:02Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:37:35Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi (stated) with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run
        `etcdmaint rescue`. If that size is wrong, also correct spec.volumeSize of the EtcdConnection (--volume-size of a
        command).', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    fingerprint:
      clusterID: dafebb2aedf1e190
      endpoints: ['http://127.0.0.1:32386']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:29112'}
    forecast: {file: full, fileFullAt: '2027-01-09T02:38:02Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    hosts:
    - {member: etcd-0, memberID: 44c7a53f3468a7d2, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 768Mi,
      volumeBytes: 805306368, volumeSource: Stated}
    incidents:
    - action: 'Rescued: dropped history up to revision 3259, defragmented 1 member (128.9Mi reclaimed), disarmed NOSPACE.'
      blockedSeconds: 0.151
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-09T02:37:02Z'
      lastSeenAt: '2027-01-09T02:37:04Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 25s
      firstSeenAt: '2027-01-09T02:37:08Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-09T02:37:33Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi (stated) with its write-ahead
        log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. If that size is wrong,
        also correct spec.volumeSize of the EtcdConnection (--volume-size of a command).'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-09T02:37:39Z'
      lastSeenAt: '2027-01-09T02:37:40Z'
      type: NoSpace
    measuredAt: '2027-01-09T02:38:02Z'
    members:
    - {dbSize: 137908224, dbSizeInUse: 120565760, endpoint: 'http://127.0.0.1:32386', memberID: 44c7a53f3468a7d2, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      (stated) with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.
      If that size is wrong, also correct spec.volumeSize of the EtcdConnection (--volume-size of a command). Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:32386']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 102%
    size: 131.5Mi
    sizes:
    - {dbSize: 137908224, hour: '2027-01-09T02:00:00Z', inUseHigh: 120565760, inUseLow: 73728, revision: 4266}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:36:48Z', generation: 2, name: etcd, namespace: default, resourceVersion: '264',
    uid: 99c2cd71-d33f-42f6-8725-29bbb18807a4}
  spec:
    endpoints: ['http://127.0.0.1:32386']
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 1Ti
  status:
    clusterID: dafebb2aedf1e190
    conditions:
    - {lastTransitionTime: '2027-01-09T02:38:02Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 2,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:36:51Z', message: 1 member answers., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:38:02Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 2,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:38:02Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 2, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:37:35Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 2, reason: ProtectionHolds, status: 'False', type: Protected}
    fingerprint:
      clusterID: dafebb2aedf1e190
      endpoints: ['http://127.0.0.1:32386']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:29112'}
    forecast: {file: full, fileFullAt: '2027-01-09T02:40:27Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    hosts:
    - {member: etcd-0, memberID: 44c7a53f3468a7d2, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    incidents:
    - action: 'Rescued: dropped history up to revision 3259, defragmented 1 member (128.9Mi reclaimed), disarmed NOSPACE.'
      blockedSeconds: 0.151
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-09T02:37:02Z'
      lastSeenAt: '2027-01-09T02:37:04Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 25s
      firstSeenAt: '2027-01-09T02:37:08Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-09T02:37:33Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi (stated) with its write-ahead
        log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. If that size is wrong,
        also correct spec.volumeSize of the EtcdConnection (--volume-size of a command).'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-09T02:37:39Z'
      lastSeenAt: '2027-01-09T02:37:40Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m2s
      firstSeenAt: '2027-01-09T02:38:10Z'
      lastSeenAt: '2027-01-09T02:40:12Z'
      type: NoSpace
    measuredAt: '2027-01-09T02:40:27Z'
    members:
    - {dbSize: 137908224, dbSizeInUse: 117039104, endpoint: 'http://127.0.0.1:32386', memberID: 44c7a53f3468a7d2, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:32386']
    observedGeneration: 2
    protected: 'False'
    quotaUsed: 102%
    size: 131.5Mi
    sizes:
    - {dbSize: 137908224, hour: '2027-01-09T02:00:00Z', inUseHigh: 120565760, inUseLow: 73728, revision: 4266}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-09T02:38:04Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '265'
    uid: f4ae865f-f3ac-4c36-b1a0-9e72b49680fa
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-09T02:40:27Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-09T02:40:27Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
    summary: ProtectionHolds
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:40:41Z', generation: 1, name: etcd, namespace: default, resourceVersion: '219',
    uid: 756c04be-360d-469c-8be9-1cf8f2b89646}
  spec:
    auth:
      credentialsSecretRef: {name: etcd, passwordKey: root-password}
    endpoints: ['https://127.0.0.1:23832']
    tls:
      caSecretRef: {key: authority.pem, name: etcd}
      clientCertSecretRef: {certificateKey: client.pem, name: etcd, privateKeyKey: client-key.pem}
  status:
    clientCertificateExpires: '2027-01-10T02:40:34Z'
    clusterID: 4de35b9b938d7a7c
    conditions:
    - {lastTransitionTime: '2027-01-09T02:40:43Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.
        Quota protection would be limited, because the sizes of etcd''s volume and memory are not known: set spec.volumeSize
        and spec.memorySize of the EtcdConnection.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:40:43Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:40:43Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:40:43Z', message: 'No check failed. Room on the disk is not checked: set spec.volumeSize
        of the EtcdConnection.', observedGeneration: 1, reason: ChecksPassed, status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:40:43Z', message: 'The client certificate in Secret default/etcd expires on 2027-01-10T02:40:34Z.
        From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
        it in that Secret.', observedGeneration: 1, reason: ExpiresSoon, status: 'True', type: ClientCertificateExpiring}
    fingerprint:
      clusterID: 4de35b9b938d7a7c
      endpoints: ['https://127.0.0.1:23832']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:16118'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 031f675d68199562, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:40:43Z'
    members:
    - {dbSize: 36864, dbSizeInUse: 24576, endpoint: 'https://127.0.0.1:23832', memberID: 031f675d68199562, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: 'ClientCertificateExpiring=True (ExpiresSoon): The client certificate in Secret default/etcd expires on 2027-01-10T02:40:34Z.
      From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
      it in that Secret.'
    observedEndpoints: ['https://127.0.0.1:23832']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 36Ki
    sizes:
    - {dbSize: 36864, hour: '2027-01-09T02:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:40:49Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '584',
    uid: d1efbc35-544c-4451-b489-d828e57d5caa}
  spec:
    endpoints: ['http://127.0.0.1:28760']
    kubernetesStorage: {prefix: /registry}
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, rescue: true}
    volumeSize: 1Ti
  status:
    clusterID: 221d4f101302385a
    conditions:
    - {lastTransitionTime: '2027-01-09T02:40:51Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:40:51Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:40:51Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:40:51Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:41:11Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 12.7Mi a minute. Live data takes about 56 % of the quota at most. It fills the quota within 1m6s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner` in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources
        does not list them.', observedGeneration: 1, reason: LiveDataGrows, status: 'False', type: Protected}
    fingerprint:
      clusterID: 221d4f101302385a
      endpoints: ['http://127.0.0.1:28760']
      kubeSystemDigest: abd6cb5c888ea3f9d7cdab373bcbb7f3adbe672fd64551987f0204f1404dd5e0
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:28013'}
    flood: {namespace: scanner, resource: reports.example.com, writer: scanner}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 3447e6b992ecda1c, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    measuredAt: '2027-01-09T02:41:11Z'
    members:
    - {dbSize: 19922944, dbSizeInUse: 19316736, endpoint: 'http://127.0.0.1:28760', memberID: 3447e6b992ecda1c, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New reports.example.com in namespace scanner, written by scanner, are filling
      etcd, by 12.7Mi a minute. Live data takes about 56 % of the quota at most. It fills the quota within 1m6s at this pace.
      Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner --manager=scanner`
      in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources does not list
      them.'
    observedEndpoints: ['http://127.0.0.1:28760']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 59%
    size: 19Mi
    sizes:
    - {dbSize: 19922944, hour: '2027-01-09T02:00:00Z', inUseHigh: 19316736, inUseLow: 14766080, revision: 582}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:41:20Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '768',
    uid: 1da2c5d2-2ade-4813-b709-3ce3c315daa7}
  spec:
    endpoints: ['http://127.0.0.1:21381']
    kubernetesStorage: {prefix: /registry}
    memorySize: 1Ti
    quotaProtection: {earlyCompaction: true, rescue: true}
    volumeSize: 1Ti
  status:
    clusterID: 2c2a69373781fa15
    conditions:
    - {lastTransitionTime: '2027-01-09T02:41:24Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:41:24Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:41:24Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:41:24Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:41:58Z', message: 'New keys below /queue/jobs/ are filling etcd, by 11.5Mi a minute.
        Live data takes about 63 % of the quota at most. It fills the quota within 1m1s at this pace. Compaction does not
        help. Stop the writer. `etcdmaint diagnose` shows what to delete.', observedGeneration: 1, reason: LiveDataGrows,
      status: 'False', type: Protected}
    fingerprint:
      clusterID: 2c2a69373781fa15
      endpoints: ['http://127.0.0.1:21381']
      kubeSystemDigest: 5a32efb35069a94ac6f2e5ab4d3e6db16411b0f451571ddfdc158e74a6036fed
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:23382'}
    flood: {prefix: /queue/jobs/}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 2f36e8e1c83af4f2, memory: 1Ti, memoryBytes: 1099511627776, memorySource: Stated, volume: 1Ti,
      volumeBytes: 1099511627776, volumeSource: Stated}
    measuredAt: '2027-01-09T02:41:58Z'
    members:
    - {dbSize: 22196224, dbSizeInUse: 21610496, endpoint: 'http://127.0.0.1:21381', memberID: 2f36e8e1c83af4f2, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New keys below /queue/jobs/ are filling etcd, by 11.5Mi a minute. Live data
      takes about 63 % of the quota at most. It fills the quota within 1m1s at this pace. Compaction does not help. Stop the
      writer. `etcdmaint diagnose` shows what to delete.'
    observedEndpoints: ['http://127.0.0.1:21381']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 66%
    size: 21.2Mi
    sizes:
    - {dbSize: 22196224, hour: '2027-01-09T02:00:00Z', inUseHigh: 21610496, inUseLow: 15327232, revision: 766}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:42:05Z', generation: 1, name: etcd, namespace: default, resourceVersion: '234',
    uid: 25e078c6-a642-498d-8a51-2797d22d7eb2}
  spec:
    compaction: {interval: 1h}
    endpoints: ['http://127.0.0.1:23751']
  status:
    clusterID: bc35acfccbf95df5
    compaction:
      awaited: {afterRevision: 0, since: '2027-01-09T02:44:24Z'}
    conditions:
    - {lastTransitionTime: '2027-01-09T02:42:06Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.
        Quota protection would be limited, because the sizes of etcd''s volume and memory are not known: set spec.volumeSize
        and spec.memorySize of the EtcdConnection.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:42:06Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:42:06Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:42:06Z', message: 'No check failed. Room on the disk is not checked: set spec.volumeSize
        of the EtcdConnection.', observedGeneration: 1, reason: ChecksPassed, status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:42:06Z', message: 'The first compaction takes up to two intervals of 1h. They count
        from 2027-01-09T02:44:24Z.', observedGeneration: 1, reason: Starting, status: Unknown, type: Compacting}
    fingerprint:
      clusterID: bc35acfccbf95df5
      endpoints: ['http://127.0.0.1:23751']
      kubeSystemDigest: 0ce12ed942d1e3ddc8ae1d9cbeab027270765a347fe60dcb0b1a32cd438fb315
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:17080'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 8140022c7c41fd8c, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:44:24Z'
    members:
    - {dbSize: 1245184, dbSizeInUse: 819200, endpoint: 'http://127.0.0.1:23751', memberID: 8140022c7c41fd8c, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:23751']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 1.2Mi
    sizes:
    - {dbSize: 1245184, hour: '2027-01-09T02:00:00Z', inUseHigh: 1179648, inUseLow: 819200, revision: 233}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata:
    annotations: {etcdmaint.io/applied-values: '{"mode":"protect","replaced":{"compaction.interval":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:23666"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"}}'}
    creationTimestamp: '2027-01-09T02:29:42Z'
    generation: 1
    name: kube-etcd
    namespace: kube-system
    resourceVersion: '259'
    uid: 4d0ca7db-fa8f-4a29-8bb5-866039579ecd
  spec:
    compaction: {interval: 5m}
    endpoints: ['https://cp.example:23666']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
    tls:
      caSecretRef: {key: ca.crt, name: kube-etcd-ca}
      clientCertSecretRef: {name: kube-etcd-client}
  status:
    clientCertificateExpires: '2027-11-05T02:29:35Z'
    clusterID: 1b4129a7bedcccff
    compaction: {}
    conditions:
    - {lastTransitionTime: '2027-01-09T02:29:47Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:29:47Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:29:47Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:29:47Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-09T02:29:47Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    - {lastTransitionTime: '2027-01-09T02:29:47Z', message: 'The client certificate is valid until 2027-11-05T02:29:35Z.',
      observedGeneration: 1, reason: Valid, status: 'False', type: ClientCertificateExpiring}
    - {lastTransitionTime: '2027-01-09T02:29:47Z', message: Quota protection has not started yet., observedGeneration: 1,
      reason: Starting, status: 'True', type: Reconciling}
    fingerprint:
      clusterID: 1b4129a7bedcccff
      endpoints: ['https://cp.example:23666']
      kubeSystemDigest: 127979dc676951fffcbcda78277ca60f4b9a030d57f61d17a9ab9758d8aee138
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:25736'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {age: 0m, measuredAt: '2027-01-09T02:29:42Z', member: etcd-0, memberID: 37addad873c3f60c, memory: 200Mi, memoryBytes: 209715200,
      memorySource: Measured, snapshotCount: 10000, volume: 73.6Gi, volumeBytes: 79001169920, volumeSource: Measured}
    measuredAt: '2027-01-09T02:29:47Z'
    members:
    - {dbSize: 1466368, dbSizeInUse: 983040, endpoint: 'https://cp.example:23666', memberID: 37addad873c3f60c, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['https://cp.example:23666']
    observedGeneration: 1
    protected: Unknown
    quotaUsed: 0%
    size: 1.4Mi
    sizes:
    - {dbSize: 1466368, hour: '2027-01-09T02:00:00Z', inUseHigh: 983040, inUseLow: 983040, revision: 254}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:31:15Z', generation: 1, name: etcd, namespace: default, resourceVersion: '222',
    uid: 2b5d0b3a-a2dd-40ec-930e-6f8fbd3b715c}
  spec:
    endpoints: ['http://127.0.0.1:28536', 'http://127.0.0.1:21679', 'http://127.0.0.1:25852']
  status:
    absences:
    - {losses: 1, lostAt: '2027-01-09T02:31:42Z', member: etcd-1, memberID: c4fbc007e721e7d9, reason: MemberUnreachable}
    clusterID: 1ab85f9dccefa5e3
    conditions:
    - {lastTransitionTime: '2027-01-09T02:31:42Z', message: 'member etcd-1: http://127.0.0.1:21679: connection refused', observedGeneration: 1,
      reason: MemberUnreachable, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:31:42Z', message: 'member etcd-1: http://127.0.0.1:21679: connection refused', observedGeneration: 1,
      reason: MemberUnreachable, status: 'False', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:31:42Z', message: 'member etcd-1: http://127.0.0.1:21679: connection refused', observedGeneration: 1,
      reason: MemberUnreachable, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:31:42Z', message: 'Failed: Members. Run `etcdmaint diagnose -o wide` with --connection
        for details. Room on the disk is not checked: set spec.volumeSize of the EtcdConnection for etcd-0, etcd-2.', observedGeneration: 1,
      reason: MembersFailed, status: 'False', type: ChecksPassed}
    fingerprint:
      clusterID: 1ab85f9dccefa5e3
      endpoints: ['http://127.0.0.1:28536', 'http://127.0.0.1:21679', 'http://127.0.0.1:25852']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:17578'}
      - {name: etcd-1, url: 'http://127.0.0.1:25705'}
      - {name: etcd-2, url: 'http://127.0.0.1:31029'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 62006f4aa434758f, memory: unknown, volume: unknown}
    - {member: etcd-2, memberID: 98600848653bcae7, memory: unknown, volume: unknown}
    - {member: etcd-1, memberID: c4fbc007e721e7d9, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:31:42Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:28536', memberID: 62006f4aa434758f, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:25852', memberID: 98600848653bcae7, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    - {endpoint: 'http://127.0.0.1:21679', memberID: c4fbc007e721e7d9, name: etcd-1}
    message: 'Healthy=False (MemberUnreachable): member etcd-1: http://127.0.0.1:21679: connection refused. Also ChecksPassed=False
      (MembersFailed).'
    observedEndpoints: ['http://127.0.0.1:28536', 'http://127.0.0.1:21679', 'http://127.0.0.1:25852']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-09T02:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:31:15Z', generation: 1, name: etcd, namespace: default, resourceVersion: '229',
    uid: 2b5d0b3a-a2dd-40ec-930e-6f8fbd3b715c}
  spec:
    endpoints: ['http://127.0.0.1:28536', 'http://127.0.0.1:21679', 'http://127.0.0.1:25852']
  status:
    absences:
    - {duration: 30s, losses: 1, lostAt: '2027-01-09T02:31:42Z', member: etcd-1, memberID: c4fbc007e721e7d9, reason: MemberUnreachable,
      returnedAt: '2027-01-09T02:32:12Z'}
    clusterID: 1ab85f9dccefa5e3
    conditions:
    - {lastTransitionTime: '2027-01-09T02:32:12Z', message: '3 members answer. Member etcd-0 leads, and no alarm is armed.
        Quota protection would be limited, because the sizes of etcd''s volume and memory are not known: set spec.volumeSize
        and spec.memorySize of the EtcdConnection.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:32:12Z', message: 3 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:32:12Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:32:12Z', message: 'No check failed. Room on the disk is not checked: set spec.volumeSize
        of the EtcdConnection.', observedGeneration: 1, reason: ChecksPassed, status: 'True', type: ChecksPassed}
    fingerprint:
      clusterID: 1ab85f9dccefa5e3
      endpoints: ['http://127.0.0.1:28536', 'http://127.0.0.1:21679', 'http://127.0.0.1:25852']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:17578'}
      - {name: etcd-1, url: 'http://127.0.0.1:25705'}
      - {name: etcd-2, url: 'http://127.0.0.1:31029'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: 62006f4aa434758f, memory: unknown, volume: unknown}
    - {member: etcd-2, memberID: 98600848653bcae7, memory: unknown, volume: unknown}
    - {member: etcd-1, memberID: c4fbc007e721e7d9, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:32:12Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 20480, endpoint: 'http://127.0.0.1:28536', memberID: 62006f4aa434758f, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:25852', memberID: 98600848653bcae7, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    - {dbSize: 32768, dbSizeInUse: 32768, endpoint: 'http://127.0.0.1:21679', memberID: c4fbc007e721e7d9, name: etcd-1, quota: 2147483648,
      role: follower, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:28536', 'http://127.0.0.1:21679', 'http://127.0.0.1:25852']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 32Ki
    sizes:
    - {dbSize: 32768, hour: '2027-01-09T02:00:00Z', inUseHigh: 32768, inUseLow: 24576, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-09T02:30:04Z', generation: 1, name: etcd, namespace: default, resourceVersion: '228',
    uid: 03ff33c1-de29-4fe9-b226-c4c35f37b472}
  spec:
    endpoints: ['http://127.0.0.1:22867']
  status:
    clusterID: 210141a8184f9e97
    conditions:
    - {lastTransitionTime: '2027-01-09T02:30:32Z', message: 'http://127.0.0.1:22867 leads to cluster 4d4efbb9d1812517 (members:
        birch=http://127.0.0.1:16577), and not to cluster 210141a8184f9e97. It may be somebody else''s etcd, so it is left
        alone. If it has replaced yours, as after a restore, run `kubectl annotate --overwrite -n default etcdconnection etcd
        etcdmaint.io/accept-cluster-id=4d4efbb9d1812517`', observedGeneration: 1, reason: UnknownCluster, status: 'False',
      type: Ready}
    - {lastTransitionTime: '2027-01-09T02:30:32Z', message: 'http://127.0.0.1:22867 leads to cluster 4d4efbb9d1812517 (members:
        birch=http://127.0.0.1:16577), and not to cluster 210141a8184f9e97. It may be somebody else''s etcd, so it is left
        alone. If it has replaced yours, as after a restore, run `kubectl annotate --overwrite -n default etcdconnection etcd
        etcdmaint.io/accept-cluster-id=4d4efbb9d1812517`', observedGeneration: 1, reason: UnknownCluster, status: 'False',
      type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:30:47Z', message: 'No member could be asked: http://127.0.0.1:22867 leads to cluster
        4d4efbb9d1812517 (members: birch=http://127.0.0.1:16577), and not to cluster 210141a8184f9e97. It may be somebody
        else''s etcd, so it is left alone. If it has replaced yours, as after a restore, run `kubectl annotate --overwrite
        -n default etcdconnection etcd etcdmaint.io/accept-cluster-id=4d4efbb9d1812517`', observedGeneration: 1, reason: NotMeasured,
      status: Unknown, type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:30:47Z', message: No member could be asked., observedGeneration: 1, reason: NotMeasured,
      status: Unknown, type: ChecksPassed}
    fingerprint:
      clusterID: 210141a8184f9e97
      endpoints: ['http://127.0.0.1:22867']
      peers:
      - {name: etcd-0, url: 'http://127.0.0.1:16577'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: etcd-0, memberID: c96e234ce4738d87, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:31:02Z'
    members:
    - {endpoint: 'http://127.0.0.1:22867', memberID: c96e234ce4738d87, name: etcd-0}
    message: 'Healthy=Unknown (NotMeasured): No member could be asked: http://127.0.0.1:22867 leads to cluster 4d4efbb9d1812517
      (members: birch=http://127.0.0.1:16577), and not to cluster 210141a8184f9e97. It may be somebody else''s etcd, so it
      is left alone. If it has replaced yours, as after a restore, run `kubectl annotate --overwrite -n default etcdconnection
      etcd etcdmaint.io/accept-cluster-id=4d4efbb9d1812517`. Also Reachable=False (UnknownCluster).'
    observedEndpoints: ['http://127.0.0.1:22867']
    observedGeneration: 1
    protected: 'Off'
    sizes:
    - {dbSize: 36864, hour: '2027-01-09T02:00:00Z', inUseHigh: 16384, inUseLow: 16384, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata:
    annotations: {etcdmaint.io/accept-cluster-id: 4d4efbb9d1812517}
    creationTimestamp: '2027-01-09T02:30:04Z'
    generation: 1
    name: etcd
    namespace: default
    resourceVersion: '230'
    uid: 03ff33c1-de29-4fe9-b226-c4c35f37b472
  spec:
    endpoints: ['http://127.0.0.1:22867']
  status:
    clusterID: 4d4efbb9d1812517
    conditions:
    - {lastTransitionTime: '2027-01-09T02:31:02Z', message: '1 member answers. Member birch leads, and no alarm is armed.
        Quota protection would be limited, because the sizes of etcd''s volume and memory are not known: set spec.volumeSize
        and spec.memorySize of the EtcdConnection.', observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-09T02:31:02Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-09T02:31:02Z', message: 'Member birch leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-09T02:31:02Z', message: 'No check failed. Room on the disk is not checked: set spec.volumeSize
        of the EtcdConnection.', observedGeneration: 1, reason: ChecksPassed, status: 'True', type: ChecksPassed}
    fingerprint:
      clusterID: 4d4efbb9d1812517
      endpoints: ['http://127.0.0.1:22867']
      peers:
      - {name: birch, url: 'http://127.0.0.1:16577'}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    hosts:
    - {member: birch, memberID: 94875e8b101ae4da, memory: unknown, volume: unknown}
    measuredAt: '2027-01-09T02:31:02Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:22867', memberID: 94875e8b101ae4da, name: birch, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: Member birch leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:22867']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-09T02:00:00Z', inUseHigh: 16384, inUseLow: 16384, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-09T02:23:38Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '340'
    uid: 346fc4f7-ea8c-4a30-8f76-74e029f6eeb6
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    blocked: unknown
    conditions:
    - {lastTransitionTime: '2027-01-09T02:23:39Z', message: 'member etcd-0 is being defragmented

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2027-01-09T02:23:38Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106381312, dbSizeInUseBefore: 105791488, memberID: f330ef760ebcf619, message: '576Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2027-01-09T02:23:39Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-09T02:23:39Z'
    summary: defragmenting etcd-0
read: '{"v":1,"turns":[{"member":"a55e7dde23252910","finishedAt":"2027-01-09T02:40:34+00:00","inUse":105443328,"seconds":0.6,"restarted":false,"budget":null,"read":1.5}]}'
restarts: {confirmed: '{"v":1,"turns":[{"member":"16a5d2c44184ebff","finishedAt":"2027-01-09T02:27:34+00:00","inUse":5292032,"seconds":12.1,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"04d7c45fdc9317cc","finishedAt":"2027-01-09T02:27:13+00:00","inUse":5287936,"seconds":0.1,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"04d7c45fdc9317cc","finishedAt":"2027-01-09T02:27:17+00:00","inUse":5079040,"seconds":0.1,"restarted":true,"budget":3600.0,"repeated":true}]}'}
rewritten: {key: /etcdmaint.io/gateway/registry/rewritten, value: ''}
secrets:
  kube-etcd-ca:
    annotations: {etcdmaint.io/hosts: '{"v":1,"connections":{"kube-etcd":{"37addad873c3f60c":{"at":"2027-01-09T02:29:42Z","memory":209715200,"heap":23034154,"snapshotCount":10000,"volume":{"bytes":79001169920,"at":"2027-01-09T02:29:42Z","dataDir":"/var/lib/etcd","keptFree":0}}}}}',
      etcdmaint.io/made-by: etcdmaint-chart}
    creationTimestamp: '2027-01-09T02:29:42Z'
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          f:ca.crt: {}
        f:type: {}
      manager: etcdmaint
      operation: Apply
      time: '2027-01-09T02:29:42Z'
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            .: {}
            f:etcdmaint.io/hosts: {}
            f:etcdmaint.io/made-by: {}
      manager: etcdmaint
      operation: Update
      time: '2027-01-09T02:29:42Z'
    name: kube-etcd-ca
    namespace: kube-system
    resourceVersion: '249'
    uid: a2770e0a-cf9d-4b9f-9d1c-76490db2a77a
  kube-etcd-client:
    annotations: {etcdmaint.io/made-by: etcdmaint-chart}
    creationTimestamp: '2027-01-09T02:29:42Z'
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          f:tls.crt: {}
          f:tls.key: {}
        f:type: {}
      manager: etcdmaint
      operation: Apply
      time: '2027-01-09T02:29:42Z'
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            .: {}
            f:etcdmaint.io/made-by: {}
      manager: etcdmaint
      operation: Update
      time: '2027-01-09T02:29:42Z'
    name: kube-etcd-client
    namespace: kube-system
    resourceVersion: '248'
    uid: 65cb7df2-bfd2-4d10-8d20-13bb6035fdb6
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
  held: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000000439: '', '00000000000000000440': '', '00000000000000000441': '',
    '00000000000000000442': '', '00000000000000000443': '', '00000000000000000444': '', '00000000000000000445': '', '00000000000000000446': '',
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
    00000000000000000687: '', 00000000000000000688: '', 00000000000000000689: '', 00000000000000000690: '', 00000000000000000691: ''}
transfer: {key: etcdmaint.io/transfer, ttl: 3603, value: ''}
unfinished:
  compression: {key: /etcdmaint.io/gateway/registry/unfinished/compression, value: ''}
  gateway: {key: /etcdmaint.io/gateway/registry/unfinished/gateway, value: ''}
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3a7ca99741e3edb943bf250a58a920fe5445e4c1d0a15368e58f26cbb040690f16512beb1bb619345eb39004930a88a38fbd4d2234199252eee63f22cefa6292b38f0f227728dca9fbe11878a0317ccfaad6322a5e8996fad8292fcd7952a6bb312b255e4aa3d3c334119eb9dc6e99b99a057706aad129684d73dac25628188347ac03df713910532fe0b075e3c0996c40,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3a534db8c4d1e12d4154e87c1a9242610f249ec997985e7191662efd497a0dd182fc135a68297bf17ebba1dda57818e4987da10119c5a39512636cfb4ab38cc9998aea9d6b5f69b4f52f283406aa26e80674cd5e59097b733ba2897309f7b2c7014cdde6033f3297bf68d2369d696281fe7ac3f707993e9e1ea0e035402d09e74eb5bc978dfe6d9e1e175f5182833109511254,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a8aa72be17f11b948bb68d9ed1c0f37cd1524bcb23c74d340bfd9006d10736a2a04135d3d0f66457541c88ff6115356fe886b4eb42eda54441ea5baae99d4157aeedffacf6037f1ceda8a6d08564531f91e3fb98f2458854266698264d21de61e62e05d4122b9866873e9cbfdcf9629da678cf0578a9034bdeb75103c5b9f735775f60c4ddf66fcda461fb2915edeb635efb79690c4eb7a5a9d8132f9b0ab}
